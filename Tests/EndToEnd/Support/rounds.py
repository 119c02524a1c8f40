"""Measures a client library beside another service's, in alternating rounds. A missed goal fails nothing.

A worker is a program that reads lines of `WORK CALLERS SECONDS`. It answers each with the number of operations, their
seconds, and its own processor seconds.
"""
import statistics
import subprocess
from collections.abc import Sequence
from typing import Any, NamedTuple

from launcher import ENVIRONMENT, Member, check, cluster, start_all

LOCKS = [("own-locks", 1), ("own-locks", 64), ("one-lock", 64)]
RATE_GOAL = 1.5
PROCESSOR_GOAL = 2


class Sample(NamedTuple):
    rate: float
    # These are microseconds of processor time for one operation.
    client: float
    servers: float


class Side:
    """A worker and the servers that it uses."""

    def __init__(self, name: str, servers: Sequence[Any], *words: object) -> None:
        self.name, self.servers = name, servers
        self.worker = subprocess.Popen([str(word) for word in words], env=ENVIRONMENT, stdin=subprocess.PIPE,
                                       stdout=subprocess.PIPE, text=True)

    def measure(self, work: str, callers: int, seconds: float) -> Sample:
        def servers_seconds() -> float:
            return sum(server.process.processor_seconds() for server in self.servers)

        before = servers_seconds()
        print(work, callers, seconds, file=self.worker.stdin, flush=True)
        check(answer := self.worker.stdout.readline(), f"the worker for {self.name} has failed")
        count, elapsed, used = map(float, answer.split())
        return Sample(count / elapsed, 1e6 * used / count, 1e6 * (servers_seconds() - before) / count)


def concord_side(*words: object) -> Side:
    """Starts three members, and gives the worker their leader."""
    members = start_all(cluster([Member(name) for name in "abc"]))
    return Side("Concord", members, *words, members[0].at_highest_level().url)


def compare(ours: Side, theirs: Side, work: str, callers: int, rounds: int, seconds: float) -> None:
    """Prints the medians. Locks are judged by their rate, and other work by the client's processor time."""
    # The first round warms up connections and heaps.
    pairs = [[side.measure(work, callers, seconds) for side in (ours, theirs)] for _ in range(1 + rounds)][1:]
    print(f"\n{f'{work}, callers: {callers}':26}{'a second':>9}{'range':>17}{'client µs':>11}{'servers µs':>12}")
    for side, samples in zip((ours, theirs), zip(*pairs, strict=True), strict=True):
        rate, client, servers = map(statistics.median, zip(*samples, strict=True))
        span = f"{min(samples).rate:.0f}-{max(samples).rate:.0f}"
        print(f"  {side.name:24}{rate:9.0f}{span:>17}{client:11.0f}{servers:12.0f}")
    if (work, callers) in LOCKS:
        ratio = statistics.median(our.rate / their.rate for our, their in pairs)
        print(f"  {ratio:.2f} × the rate; at least {RATE_GOAL} ×: {'met' if ratio >= RATE_GOAL else 'MISSED'}")
    else:
        ratio = statistics.median(our.client / their.client for our, their in pairs)
        verdict = "met" if ratio <= PROCESSOR_GOAL else "MISSED"
        print(f"  {ratio:.2f} × the client's processor time; at most {PROCESSOR_GOAL} ×: {verdict}")
