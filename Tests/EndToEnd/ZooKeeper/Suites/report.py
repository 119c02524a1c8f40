"""Compares Concord's outcomes with ZooKeeper's, and writes the tables of docs/internals/zookeeper-suites.md.

Outcomes are {test: {"outcome": "passed" | "failed" | "skipped" | "not run", "uses_server": bool}}.
"""
import tomllib
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

PERCENT_MIN = 95
TITLES = {"kazoo": "kazoo", "go": "go-zookeeper", "tooz": "tooz"}
MARKER = "<!-- The part suites of Tests/EndToEnd/ZooKeeper writes the rest of this page. -->\n"


@dataclass
class Test:
    suite: str
    name: str
    zookeeper: str
    concord: str
    uses_server: bool
    reason: str | None


def compare(suite, zookeeper, concord):
    entries = tomllib.loads(Path(__file__).with_name("reasons.toml").read_text()).get(suite, [])
    reasons = {name: " ".join(entry["reason"].split()) for entry in entries for name in entry["tests"]}
    return [
        Test(suite, name, *(side.get(name, {}).get("outcome", "not run") for side in (zookeeper, concord)),
             test["uses_server"], reasons.get(name))
        for name, test in sorted((zookeeper | concord).items())
    ]


def by_suite(tests):
    groups = {title: [test for test in tests if test.suite == suite] for suite, title in TITLES.items()}
    return {title: group for title, group in groups.items() if group} | {"total": tests}


def share(tests):
    """Returns how many tests both servers pass, and how many ZooKeeper passes."""
    expected = [test for test in tests if test.zookeeper == "passed"]
    return sum(test.concord == "passed" for test in expected), len(expected)


def share_text(tests):
    passed, expected = share(tests)
    # Rounding down keeps a share just below the goal from being printed as the goal.
    return f"{passed} of {expected} ({1000 * passed // expected / 10} %)" if expected else "none"


def complaints(tests):
    for title, group in by_suite(tests).items():
        passed, expected = share(group)
        if 100 * passed < PERCENT_MIN * expected:
            yield f"{title}: Concord passes {share_text(group)} of ZooKeeper's tests, less than {PERCENT_MIN} %"
        # A broken ZooKeeper would otherwise make any result look good.
        served = [test for test in group if test.uses_server and test.zookeeper != "skipped"]
        if 2 * share(served)[1] <= len(served):
            yield f"{title}: ZooKeeper fails most tests that use a server, so there is nothing to compare with"
    for test in tests:
        if test.zookeeper == "passed" and test.concord != "passed" and not test.reason:
            yield f"{TITLES[test.suite]}: {test.name} passed on ZooKeeper only, and is not in reasons.toml"


def counts_table(tests):
    header = ["suite", "tests", "ZooKeeper passes", "Concord passes", "Concord's share of ZooKeeper's passes",
              "the same, of tests that use a server"]
    rows = [
        [title, len(group), sum(test.zookeeper == "passed" for test in group),
         sum(test.concord == "passed" for test in group), share_text(group),
         share_text([test for test in group if test.uses_server])]
        for title, group in by_suite(tests).items()
    ]
    return table(header, rows)


def reasons_table(tests):
    groups = defaultdict(list)
    for test in tests:
        if test.concord != "passed":
            key = (TITLES[test.suite], test.zookeeper, test.concord, test.reason or "No reason is recorded.")
            groups[key].append(f"`{test.name}`")
    ordered = sorted(groups.items(), key=lambda group: group[0][1] != "passed")
    rows = [[title, "<br>".join(names), *rest] for (title, *rest), names in ordered]
    return table(["suite", "tests", "ZooKeeper", "Concord", "reason"], rows)


def table(header, rows):
    lines = ["| " + " | ".join(map(str, row)) + " |\n" for row in [header, *rows]]
    return lines[0] + "|---" * len(header) + "|\n" + "".join(lines[1:])


def write_page(path, tests):
    """Replaces what follows the marker, and keeps the text before it."""
    introduction = path.read_text().partition(MARKER)[0] if path.exists() else ""
    path.write_text(
        f"{introduction}{MARKER}\n## Results\n\n{counts_table(tests)}\n"
        f"## Tests that do not pass on Concord\n\n{reasons_table(tests)}"
    )
