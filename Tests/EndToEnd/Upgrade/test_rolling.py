"""Upgrades a cluster of the last release, downgrades it and upgrades it again, member by member and under load.

No request may fail and no write may be lost.
"""
from launcher import run
from packages import released


def install() -> None:
    released()


def main() -> None:
    print(run("concord-bench", "rolling-upgrade", "--old", released() / "concordd", "--directory", "."), end="")
