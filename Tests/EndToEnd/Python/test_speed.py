"""Measures locks beside kazoo on ZooKeeper."""

import sys
from pathlib import Path

from launcher import LOOPBACK, ROOT
from packages import needs, virtual_environment
from rounds import LOCKS, Side, compare, concord_side

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "ZooKeeper"))
from servers import mode, start_zookeeper

WORKER = [ROOT / ".build/python-speed/bin/python", HERE / "speed_worker.py"]


def install():
    needs("default-jre-headless", "libzookeeper-java")
    virtual_environment("python-speed", "kazoo==2.10.0")


def main(rounds=5, seconds=1.0, warm_up=30.0):
    """--warm-up gives the seconds of locks in which Java compiles ZooKeeper."""
    servers = start_zookeeper(3, is_measured=True).servers
    [port] = [server.zookeeper_port for server in servers if mode(server) == "leader"]
    kazoo = Side("kazoo on ZooKeeper", servers, *WORKER, "kazoo", f"{LOOPBACK}:{port}")
    ours = concord_side(*WORKER, "concord")
    for work, callers in LOCKS:
        kazoo.measure(work, callers, warm_up / len(LOCKS))
    for work, callers in LOCKS:
        compare(ours, kazoo, work, callers, rounds, seconds)
