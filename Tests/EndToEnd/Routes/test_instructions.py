"""Every read costs what it returns: its instructions hardly grow in a state of ten times the size, unless it must scan.

The case's directory gets a profile of each read, for callgrind_annotate.
"""
import contextlib
import re
from collections.abc import Iterator
from typing import NamedTuple

from counter import Counter
from launcher import check
from packages import needs
from reads import Read, reads
from state import SCALE, State, Writer

GROWTH_MAX = 1.5
# A scan may grow with the state, and by as much again as any other read.
SCAN_GROWTH_MAX = SCALE * GROWTH_MAX
# First uses and the member's timers can only add to a count, so the least of several is the read's own.
SMALL_SAMPLES, LARGE_SAMPLES_MAX = 4, 10
# They add less than this, so a count that exceeds its bound by more needs no second sample.
NOISE_MAX = 50_000_000


class Cost(NamedTuple):
    instructions: int
    answer: bytes


def install() -> None:
    needs("valgrind", "binutils")


def sampled(read: Read, state: State, counter: Counter, samples: int, bound: float = 0) -> list[Cost]:
    """Returns the samples, the least first. It takes no more once one is within the bound, or far beyond it."""
    costs = []
    with Writer(state) as writer, contextlib.ExitStack() as stack:
        for sample in range(samples):
            # A stream uses up its connection.
            if sample == 0 or read.streams:
                stack.close()
                connection = stack.enter_context(read.connected(state))
            # No reply that the member has kept is valid after this.
            writer.change(read.subject)
            counter.take()
            answer = read.answer(connection)
            costs.append(Cost(counter.take(keep_as=re.sub(r"\W+", "-", read.name)), answer))
            if not bound < costs[-1].instructions < bound + NOISE_MAX:
                break
    return sorted(costs)


@contextlib.contextmanager
def counted(scale: int, only: str) -> Iterator[tuple[list[Read], State, Counter]]:
    state = State(scale)
    chosen = [read for read in reads(state) if only in read.name]
    check(chosen, f"no read has {only} in its name")
    yield chosen, state, Counter(state.member)
    state.member.process.kill()


def has_same_answer(small: Cost, large: Cost) -> bool:
    """Ids, revisions, counts and times differ between the states, and some have more digits."""
    return abs(len(large.answer) - len(small.answer)) <= 8 + len(small.answer) // 20


def holds(read: Read, small: Cost, state: State, counter: Counter) -> bool:
    growth_max = SCAN_GROWTH_MAX if read.scans else GROWTH_MAX
    large = sampled(read, state, counter, LARGE_SAMPLES_MAX, growth_max * small.instructions)[0]
    growth = large.instructions / small.instructions
    complaint = f"it may grow {growth_max:g} times" if growth > growth_max else ""
    if not (read.scans or read.varies or has_same_answer(small, large)):
        complaint = f"its answer has changed from {small.answer[:300]!r} to {large.answer[:300]!r}"
    note = f"FAILED: {complaint}" if complaint else read.scans
    print(f"{small.instructions:11,} {large.instructions:13,} {growth:5.2f}  {read.name}" + f"  ({note})" * bool(note))
    return not complaint


def main(only: str = "") -> bool:
    """--only runs the reads with this text in their name."""
    with counted(1, only) as (chosen, state, counter):
        # The very least may have had a turn less than usual, which the large state need not match.
        smalls = [sampled(read, state, counter, SMALL_SAMPLES)[:2][-1] for read in chosen]
    with counted(SCALE, only) as (chosen, state, counter):
        failed = [read.name for read, small in zip(chosen, smalls) if not holds(read, small, state, counter)]
    print(f"{len(failed)} of {len(chosen)} reads have failed", *failed, sep="\n  ")
    return not failed
