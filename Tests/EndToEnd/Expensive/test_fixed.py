"""Measures the cases that were too expensive once."""
from pathlib import Path

from launcher import check
from search import is_cheap


def main() -> None:
    dear = [case for case in Path(__file__).with_name("fixed.jsonl").read_text().splitlines() if not is_cheap(case)]
    check(not dear, "\n".join(["these are expensive again:", *dear]))
