"""Runs the test suites of etcd3gw, tooz, python-etcd3 and etcd against Concord and etcd 3.5, and compares them.

Fails if Concord passes less than 95 % of what etcd passes in a suite, or if a test that it does not pass has no reason
in docs/internals/etcd-suites.md. Outcomes and logs are kept in .build/etcd-suites/results.
"""
import contextlib
import itertools
import json
import os
import sys
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import IO

from clusters import Concord, Etcd
from launcher import check, sandbox
from SuiteSupport import runners, verdict
from SuiteSupport.runners import BUILD, SUITES

RESULTS = BUILD / "results"
SERVERS = {"etcd": Etcd, "concord": Concord}
ALL = ",".join(SUITES)
install = runners.install


def outcomes_file(suite: str, server: str) -> Path:
    return RESULTS / f"{suite}-{server}.json"


@contextlib.contextmanager
def output_to(file: IO[str]) -> Iterator[None]:
    """Also redirects the output of child processes."""
    saved = {number: os.dup(number) for number in (1, 2)}
    for number in saved:
        os.dup2(file.fileno(), number)
    try:
        yield
    finally:
        for number, original in saved.items():
            os.dup2(original, number)
            os.close(original)


def measure(suite: str, server: str) -> None:
    stored = outcomes_file(suite, server)
    log, began = stored.with_suffix(".log"), time.monotonic()
    stored.unlink(missing_ok=True)
    print(f"{suite} on {server}: ", end="", flush=True)
    with log.open("w") as output, output_to(output), sandbox():
        stored.write_text(json.dumps(SUITES[suite](SERVERS[server]), indent=1))
    counts = Counter(json.loads(stored.read_text()).values())
    print(*(f"{count} {outcome}," for outcome, count in counts.most_common()), f"{time.monotonic() - began:.0f} s")


def stored_tests(suite: str) -> list[verdict.Test]:
    files = [outcomes_file(suite, server) for server in SERVERS]
    if not all(file.exists() for file in files):
        sys.exit(f"suites: {suite} must run on both servers before they can be compared")
    return verdict.compare(suite, *(json.loads(file.read_text()) for file in files))


def main(only: str = ALL, server: str = "both") -> None:
    """The server is etcd, concord, both or none. The outcomes of one that does not run come from its last run."""
    check(set(only.split(",")) <= set(SUITES), f"--only takes some of {','.join(SUITES)}")
    check(server in (*SERVERS, "both", "none"), f"there is no server {server}")
    chosen = [suite for suite in SUITES if suite in only.split(",")]
    RESULTS.mkdir(parents=True, exist_ok=True)
    for suite, name in itertools.product(chosen, SERVERS):
        if server in (name, "both"):
            measure(suite, name)
    if server != "etcd":
        suites = {suite: stored_tests(suite) for suite in chosen}
        print(f"\n{verdict.counts_table(suites)}", flush=True)
        sys.exit("\n".join(verdict.complaints(suites)) or 0)
