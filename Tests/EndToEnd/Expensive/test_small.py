"""Replays the cases that once killed a member with 256 MiB of memory, or nearly did."""
from pathlib import Path

from search import Case, replay


def main() -> None:
    for case in Path(__file__).with_name("small.jsonl").read_text().splitlines():
        print(replay(Case.parse(case), memory_mib=256).describe("memory").splitlines()[0])
