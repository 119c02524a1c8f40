"""Measures locks and large reads beside etcd's Go client on etcd 3.5."""
import sys

from launcher import ROOT, cluster, start_all
from rounds import LOCKS, Side, compare, concord_side
from test_package import HERE, go

sys.path.append(str(HERE.parent / "Etcd"))
import drivers
from clusters import Etcd

WORKER = ROOT / ".build/go-speed"
READS = [("large-text", 1), ("large-binary", 1), ("listing", 1), ("replay", 1)]


def install():
    drivers.install()
    drivers.build("library-speed")
    go(HERE / "speed", "build", "-o", WORKER, ".")


def main(rounds=5, seconds=1.0, only=""):
    """--only takes a part of a work's name, such as lock or large."""
    members = start_all(cluster([Etcd(f"etcd-{name}") for name in "abc"]))
    sides = concord_side(WORKER), Side("clientv3 on etcd", members, drivers.BUILD / "library-speed", members[0].url)
    # The reads come first, so that a replay does not pass over the history of the locks.
    for work, callers in READS + LOCKS:
        if only in work:
            compare(*sides, work, callers, rounds, seconds)
