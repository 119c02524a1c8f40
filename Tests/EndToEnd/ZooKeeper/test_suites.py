"""Runs the test suites of kazoo, go-zookeeper and tooz against Concord and Debian's ZooKeeper, and compares them.

Fails if Concord passes less than 95 % of what ZooKeeper passes, or if a test that only ZooKeeper passes is not in
Suites/reasons.toml. Outcomes and logs are kept in .build/zookeeper-suites/results.
"""
import itertools
import json
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

from isolation import isolated
from launcher import PROGRAMS, ROOT, check, run
from Suites import report, suites

RESULTS = suites.BUILD / "results"
SERVERS = ["zookeeper", "concord"]


def outcomes_file(suite, server):
    return RESULTS / f"{suite}-{server}.json"


def run_suite(suite, server, log):
    """Returns each test's outcome by name, or None if the suite did not run to its end."""
    with tempfile.TemporaryDirectory() as scratch, log.open("w") as output:
        outcomes = Path(scratch, "outcomes.json")
        variables = suites.environment(server, PROGRAMS / "concordd")
        variables |= {"HOME": scratch, "TMPDIR": scratch, "OUTCOMES": str(outcomes)}
        # The suites use fixed ports, so no server of a failed test may remain for the next suite.
        subprocess.run(isolated(suites.BUILD / "venv/bin/python", suites.__file__, suite), cwd=scratch, env=variables,
                       stdout=output, stderr=output, check=False)
        return json.loads(outcomes.read_text()) if outcomes.exists() else None


def measure(suite, server):
    stored = outcomes_file(suite, server)
    log = stored.with_suffix(".log")
    stored.unlink(missing_ok=True)
    print(f"{suite} on {server}: ", end="", flush=True)
    start = time.monotonic()
    outcomes = run_suite(suite, server, log)
    if not outcomes:
        sys.exit(f"the suite did not finish; see {log}")
    stored.write_text(json.dumps(outcomes, indent=1))
    counts = Counter(test["outcome"] for test in outcomes.values())
    print(*(f"{count} {outcome}," for outcome, count in counts.most_common()), f"{time.monotonic() - start:.0f} s")


def stored_tests(suite):
    files = [outcomes_file(suite, server) for server in SERVERS]
    if not all(file.exists() for file in files):
        return []
    return report.compare(suite, *(json.loads(file.read_text()) for file in files))


def install():
    run("bash", suites.HERE / "install", suites.BUILD)


def main(only="kazoo,go,tooz", server="both", table=""):
    """The server is zookeeper, concord, both or none. The outcomes of one that does not run come from its last run.

    --table names the page of the repository to write the tables to.
    """
    only = list(dict.fromkeys(only.split(",")))
    check(set(only) <= set(suites.SUITES), f"--only takes some of {','.join(suites.SUITES)}")
    check(server in (*SERVERS, "both", "none"), f"there is no server {server}")
    RESULTS.mkdir(parents=True, exist_ok=True)
    for suite, name in itertools.product(only, SERVERS):
        if server in (name, "both"):
            measure(suite, name)
    if server == "zookeeper" and not table:
        return

    stored = {suite: stored_tests(suite) for suite in suites.SUITES}
    # The page always has all suites, so that a partial run cannot drop one from it.
    if missing := [suite for suite in (stored if table else only) if not stored[suite]]:
        sys.exit(f"{','.join(missing)} must run on both servers before they can be compared")
    if table:
        report.write_page(ROOT / table, [test for tests in stored.values() for test in tests])
    tests = [test for suite in only for test in stored[suite]]
    print(f"\n{report.counts_table(tests)}", end="", flush=True)
    if complaints := list(report.complaints(tests)):
        sys.exit("\n".join(complaints))
