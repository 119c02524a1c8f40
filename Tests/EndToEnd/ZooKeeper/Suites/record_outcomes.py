"""A pytest plugin that writes each test's outcome to the JSON file $OUTCOMES, in the form that report.py reads."""
import json
import os
from pathlib import Path

names, outcomes = {}, {}


def uses_server(test_class):
    ancestors = {ancestor.__name__ for ancestor in getattr(test_class, "__mro__", ())}
    # Two of tooz's classes inherit the coordinator, but point it at another driver.
    if ancestors & {"IPCTestPartitioner", "FileTestPartitioner"}:
        return False
    return bool(ancestors & {"KazooTestHarness", "TestWithCoordinator"})


def pytest_collection_finish(session):
    for item in session.items:
        name = names[item.nodeid] = f"{item.path.stem}.{item.getmodpath()}"
        outcomes[name] = {"outcome": "not run", "uses_server": uses_server(item.cls)}


def pytest_runtest_logreport(report):
    """Is called for setup, call and teardown. A failure in any of them fails the test."""
    test = outcomes[names[report.nodeid]]
    if test["outcome"] != "failed" and (report.when == "call" or not report.passed):
        test["outcome"] = report.outcome


def pytest_sessionfinish(exitstatus):
    # Any other status means that the run was interrupted, or that a module could not be imported.
    if exitstatus in (0, 1):
        Path(os.environ["OUTCOMES"]).write_text(json.dumps(outcomes))
