"""Runs the client libraries through the harness's workloads under faults. Every run must be valid."""
import os

from launcher import shown


def main(*words: str, library: tuple[str, ...] = (), quick: bool = False) -> bool:
    """Runs the full suite, or the quick one, for all libraries by default. Words go to `concord-jepsen suite`."""
    suite = ["quick", "--time", "6s"] if quick else ["full", "--time", "30s"]
    suite += [] if "--jobs" in words else ["--jobs", str(len(os.sched_getaffinity(0)))]
    failed = []
    for name in library or ["swift", "python", "python-asyncio", "go"]:
        print(f"== {name}")
        if not shown("concord-jepsen", "suite", *suite, "--library", name, "--store", name, *words):
            failed.append(name)
    print(*(f"not every run was valid for {name}\n" for name in failed), sep="", end="")
    return not failed
