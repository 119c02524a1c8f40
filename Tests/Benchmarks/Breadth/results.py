"""A row's costs on both sides, and the line that shows and saves them."""
import math
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

# A row is "ok" from this ratio on.
GOAL = 2
LINE = re.compile(r"(\S+) +(\S+) +ratio +\S+ +concord (\S+), (\w+) (\S+) ?([^;]*)(?:; (.*))?")


@dataclass
class Cost:
    # This is not a number if the side was not measured, or has failed.
    value: float = math.nan
    has_failed: bool = False
    note: str = ""


@dataclass
class Row:
    name: str
    rival: str
    unit: str
    ours: Cost
    theirs: Cost

    @property
    def ratio(self) -> float:
        return self.theirs.value / self.ours.value

    @property
    def is_processor_time(self) -> bool:
        return self.unit.startswith("CPU")

    @property
    def verdict(self) -> str:
        if self.ours.has_failed:
            return "WRONG"
        if self.theirs.has_failed:
            return "?"
        if math.isnan(self.ratio):
            return "-"
        return "ok" if self.ratio >= GOAL else "THIN" if self.ratio >= 1 else "WORSE"

    def __str__(self) -> str:
        sides = ("concord", self.ours), (self.rival, self.theirs)
        costs = ", ".join(f"{name} {cost.value:{'.0f' if cost.value >= 100 else '.3g'}}" for name, cost in sides)
        notes = "".join(f"; {name}: {cost.note}" for name, cost in sides if cost.note)
        return f"{self.verdict:5} {self.name:42} ratio {self.ratio:6.2f}  {costs} {self.unit}{notes}"


def saved(path: Path) -> Iterator[Row]:
    """Reads the lines that a run has printed, and skips all others."""
    for match in filter(None, map(LINE.fullmatch, path.read_text().splitlines())):
        verdict, name, ours, rival, theirs, unit, _ = match.groups()
        yield Row(name, rival, unit, Cost(math.nan, True) if verdict == "WRONG" else Cost(float(ours)),
                  Cost(math.nan, True) if verdict == "?" else Cost(float(theirs)))
