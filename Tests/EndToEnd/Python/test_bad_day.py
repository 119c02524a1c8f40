"""The bank of docs/examples/bank works under its frameworks; with --faults, through a bad day."""

import sys

from launcher import ROOT, check
from packages import needs, virtual_environment

sys.path += [str(ROOT / "Tests/EndToEnd" / folder) for folder in ("BadDay", "Proxies")]
from bank import EXAMPLE, copy_sources
from day import Day
from plants import PLANTS
from troubles import DRAWN, DURATIONS


def install():
    needs("nginx", "postgresql", "redis-tools", "golang-go", "golang-github-lib-pq-dev")
    virtual_environment("bad-day", *(ROOT / EXAMPLE / "requirements.txt").read_text().split())


def main(seed=1, faults=0, kind=(), plant=""):
    """The seed draws the faults, but not their timing. With --plant, the day must find that bug of plants.py."""
    copy_sources()
    if plant:
        return find(seed, PLANTS[plant])
    day = Day(seed)
    for drawn in day.draw(list(kind or DRAWN), faults):
        day.suffer(drawn)
    day.close(seconds_min=5)


def find(seed, plant):
    plant.apply()
    day = Day(seed)
    try:
        for kind in plant.kinds * 3:
            day.suffer(kind, max(DURATIONS))
        day.close(plant.seconds)
    except AssertionError as complaint:
        check(plant.shows in str(complaint), f"the complaint is not about the planted bug: {complaint}")
        print(f"found: {complaint}")
    else:
        raise AssertionError("the planted bug was not found")
