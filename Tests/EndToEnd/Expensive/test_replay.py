"""Measures one case of the search. By default, that is one with a large token."""
from pathlib import Path

from search import is_cheap


def main(case: str = "", memory_mib: int = 0) -> bool:
    """Takes the case as the search has printed it."""
    return is_cheap(case or Path(__file__).with_name("large-token.json").read_text(), memory_mib)
