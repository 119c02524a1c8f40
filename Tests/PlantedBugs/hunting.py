"""Looks for many bugs at once. They are enabled in sets, so a survivor costs no runs of its own. A failing set is
halved until one bug fails alone, and only that counts."""

import itertools
import random

from simulation import reached, simulate

# A set that hangs is halved after this time. A bug alone gets the whole time.
SECONDS_FOR_A_SET = 3


def listed(numbers):
    return ",".join(map(str, numbers))


def culprits(numbers, failure, has_failed=False):
    """Yields each bug that fails alone, with what `failure` returns for it."""
    said = (has_failed and len(numbers) > 1) or failure(numbers)
    if said and len(numbers) == 1:
        yield numbers[0], said
    elif said:
        middle = len(numbers) // 2
        yield from culprits(numbers[:middle], failure)
        yield from culprits(numbers[middle:], failure)


def in_turns(text):
    """Deals out the seeds of the ranges `A..B,...`, one of each in turn."""
    ranges = [range(int(first), int(last) + 1) for first, last in (part.split("..") for part in text.split(","))]
    return [seed for turn in itertools.zip_longest(*ranges) for seed in turn if seed is not None]


def sets(numbers, passed):
    """Splits the bugs into sets that fail about every other time. The more seeds one has passed, the safer it is."""
    current, risk = [], 0.0
    for number in sorted(numbers, key=lambda number: passed[number].bit_length()):
        current.append(number)
        risk += (1 + passed[number]) ** -1.3
        if risk >= 1:
            yield current
            current, risk = [], 0.0
    if current:
        yield current


def hunt_seeds(program, numbers, seeds, seconds, is_wanted=lambda _: True):
    """Yields each bug that some seed finds, with the seed, the kind of failure and the message. A seed is tried only
    with the bugs whose code it runs."""
    def failure(seed, numbers):
        limit = seconds if len(numbers) == 1 else SECONDS_FOR_A_SET
        failed = simulate(program, listed(numbers), seed, seed, seconds=limit)
        return failed and (seed, failed[0], failed[1].splitlines()[0])

    passed = dict.fromkeys(numbers, 0)
    for seed in seeds:
        passed = {number: count for number, count in passed.items() if is_wanted(number)}
        if not passed:
            return
        # A seed that is slow anyway would seem to find every bug.
        waiting = sorted(reached(program, seed, max(1, seconds // 2)) & passed.keys())
        # Bugs may hide each other, or fail only together, so each seed mixes them anew.
        random.Random(seed).shuffle(waiting)
        for chosen in list(sets(waiting, passed)):
            for number in chosen:
                passed[number] += 1
            for number, said in culprits(chosen, lambda numbers, seed=seed: failure(seed, numbers)):
                del passed[number]
                yield number, said
