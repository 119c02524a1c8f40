"""Searches for requests within the limits that hold the event loop or take too much memory.

Starts one member after the other, with tokens and every port, and builds a state in each. Fails if a turn takes more
than 50 ms of processor time, or memory exceeds its budget. With --memory-mib, each member has that real limit, and the
search also fails if one is killed, or if a bystander loses a lock in any protocol.
"""
import random
import re
import time

from launcher import check
from search import MEASURES, WORLDS, Search

SEED = random.randrange(1 << 32)


def missing(patterns: tuple[str, ...], search: Search) -> list[str]:
    return [pattern for pattern in patterns
            if not any(re.search(pattern, text, re.DOTALL) for text in search.breaches)]


def main(seed: int = SEED, seconds: float = 1800.0, world: tuple[str, ...] = (), top: int = 3,
         expect: tuple[str, ...] = (), memory_mib: int = 0) -> bool:
    """Shows the top cases for each measure. With --expect, it ends as soon as each pattern matches a finding."""
    check(set(world) <= set(WORLDS), f"the worlds are {', '.join(WORLDS)}")
    print(f"seed {seed}", flush=True)
    search, began = Search(seed, world or list(WORLDS), memory_mib), time.monotonic()
    while time.monotonic() < began + seconds and (not expect or missing(expect, search)):
        search.explore_next_state()
    for measure in MEASURES:
        for result in search.dearest(measure)[:top]:
            print(f"most {result.describe(measure)}")
    # Such a rule no longer fits its protocol, unless the search was short.
    for rule in sorted(set(search.sent) - set(+search.succeeded)):
        print(f"none of {search.sent[rule]} requests of {rule} has succeeded")
    print(f"seed {seed}: {search.sent.total()} requests in {search.states_count} states and "
          f"{time.monotonic() - began:.0f} s; {len(search.findings)} kinds exceed a limit, "
          f"and {search.failures_count} states have failed")
    for pattern in expect:
        print(*[f"expected {text}" for text in search.breaches if re.search(pattern, text, re.DOTALL)][:1])
    for pattern in missing(expect, search):
        print(f"not found: {pattern}")
    return not (missing(expect, search) if expect else search.findings or search.failures_count)
