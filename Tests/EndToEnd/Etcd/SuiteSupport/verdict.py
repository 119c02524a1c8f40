"""Compares Concord's outcomes with etcd's, and with the table of reasons in docs/internals/etcd-suites.md."""
import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from launcher import ROOT

PAGE = "docs/internals/etcd-suites.md"
PERCENT_MIN = 95


class Test(NamedTuple):
    name: str
    etcd: str
    concord: str
    has_reason: bool


def explained(suite: str) -> set[str]:
    """Returns the names in the page's rows of the form | suite | `name`, `name` | reason |."""
    cells = re.findall(rf"^\| {suite} \| (`[^|]+`) \| [^|]+ \|$", (ROOT / PAGE).read_text(), re.MULTILINE)
    return set(re.findall(r"`(\w+)`", " ".join(cells)))


def compare(suite: str, etcd: Mapping[str, str], concord: Mapping[str, str]) -> list[Test]:
    listed = explained(suite)
    return [Test(name, etcd.get(name, "not run"), concord.get(name, "not run"), name.rpartition(".")[2] in listed)
            for name in sorted({*etcd, *concord})]


def share(tests: list[Test]) -> tuple[int, int]:
    """Returns how many tests both servers pass, and how many etcd passes."""
    expected = [test for test in tests if test.etcd == "passed"]
    return sum(test.concord == "passed" for test in expected), len(expected)


def share_text(tests: list[Test]) -> str:
    passed, expected = share(tests)
    # Rounding down keeps a share just below the goal from being printed as the goal.
    return f"{passed} of {expected} ({1000 * passed // expected / 10} %)" if expected else "none"


def complaints(suites: Mapping[str, list[Test]]) -> Iterator[str]:
    for suite, tests in suites.items():
        passed, expected = share(tests)
        if 100 * passed < PERCENT_MIN * expected:
            yield f"{suite}: Concord passes {share_text(tests)} of etcd's tests, less than {PERCENT_MIN} %"
        # A broken etcd would otherwise make any result look good.
        if 2 * expected <= len(tests):
            yield f"{suite}: etcd passes at most half of the tests, so there is nothing to compare with"
        for test in tests:
            if test.concord != "passed" and not test.has_reason:
                yield f"{suite}: {test.name} (etcd: {test.etcd}, Concord: {test.concord}) has no reason in {PAGE}"


def counts_table(suites: Mapping[str, list[Test]]) -> str:
    lines = ["| suite | tests | etcd passes | Concord passes | Concord's share of etcd's passes |", "|---" * 5 + "|"]
    for suite, tests in suites.items():
        passed = sum(test.concord == "passed" for test in tests)
        lines.append(f"| {suite} | {len(tests)} | {share(tests)[1]} | {passed} | {share_text(tests)} |")
    return "\n".join(lines)
