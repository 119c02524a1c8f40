"""Members with every port open, and ways to observe them from outside."""
import contextlib
import functools
import os
import signal
import socket
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clients import PORTS, Client, Port
from launcher import Member, check, cluster, start_all, until

MIB = 1 << 20
# Requests may take 128 MiB and responses 256 MiB. The rest is for the program, the state and the log's tail.
RESIDENT_MAX = 512 * MIB
QUEUE_REFUSALS = 'concord_overload_refusals_total{reason="queue"}'
# Neither a busy machine nor the pauses that the claims inject may cause an election.
PATIENT = ["--heartbeat", "100ms", "--election-timeout", "3s"]

CLAIMS: defaultdict[str, list[Callable[[], None]]] = defaultdict(list)


def claim(function: Callable[[Port], None]) -> Callable[[Port], None]:
    """Makes a case of the function for each port, in the list of its module."""
    for port in PORTS:
        case = functools.partial(function, port)
        case.__name__ = f"{port.name}.{function.__name__}"
        CLAIMS[function.__module__].append(case)
    return function


def other_than(port: Port) -> Port:
    return PORTS[PORTS.index(port) - 1]


def new_member(*flags: str, name: str = "a") -> Member:
    member = Member(name, flags=flags)
    member.flags += ["--admin-socket", member.admin_socket]
    member.flags += [flag for port in PORTS for flag in port.flags(member)]
    return member


def start_three(*flags: str) -> list[Member]:
    """Returns the leader first."""
    return start_all(cluster([new_member(*flags, name=name) for name in "abc"]))


def create(member: Member, paths: Sequence[str]) -> None:
    for first in range(0, len(paths), 1000):
        steps = [{"op": "put", "path": path, "value": ""} for path in paths[first : first + 1000]]
        member.call("POST", "/v1/txn", {"then": steps})


def metrics(member: Member) -> defaultdict[str, float]:
    """Returns every series by its name and labels. A missing one counts as 0."""
    lines = [line.rsplit(" ", 1) for line in member.get("/metrics").decode().splitlines() if line[0] != "#"]
    return defaultdict(float, {series: float(value) for series, value in lines})


def await_metric(member: Member, series: str, low: float, high: float = float("inf")) -> None:
    until(lambda: low <= metrics(member)[series] <= high,
          lambda: f"{series} is {metrics(member).get(series, 'missing')}, not from {low} to {high}", 8)


def terms(members: Sequence[Member]) -> list[float]:
    return [metrics(member)["concord_raft_term"] for member in members]


def check_memory(members: Sequence[Member]) -> None:
    for member in members:
        peak = member.process.memory()
        check(peak < RESIDENT_MAX, f"{member.name} has used {peak // MIB} MiB")


def still_open(clients: Sequence[Client]) -> list[Client]:
    """Asks the kernel about the member's ends, because a client cannot see a close behind unread data."""
    def written(address: tuple[str, int]) -> str:
        return f"{int.from_bytes(socket.inet_aton(address[0]), sys.byteorder):08X}:{address[1]:04X}"

    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    established = {(remote, local) for _, local, remote, state, *_ in rows if state == "01"}
    return [client for client in clients if tuple(map(written, client.addresses)) in established]


@contextlib.contextmanager
def paused(members: Sequence[Member]) -> Iterator[None]:
    for member in members:
        member.process.signal(signal.SIGSTOP)
        os.waitpid(member.process.pid, os.WUNTRACED)
    try:
        yield
    finally:
        for member in members:
            member.process.signal(signal.SIGCONT)


@contextlib.contextmanager
def repeating(*actions: Callable[[], object]) -> Iterator[None]:
    """Repeats each action on a thread of its own until the block ends, and then raises the first failure."""
    is_over = threading.Event()

    def repeat(action: Callable[[], object]) -> None:
        while not is_over.is_set():
            action()

    with ThreadPoolExecutor(len(actions)) as pool:
        futures = [pool.submit(repeat, action) for action in actions]
        try:
            yield
        finally:
            is_over.set()
    for future in futures:
        future.result()


class Holder:
    """Has a lease or session. Every renewal must succeed."""

    def __init__(self, port: Port, member: Member, seconds: int) -> None:
        self.client = port(member).lease(seconds)
        self.durations: list[float] = []

    def renew(self) -> None:
        time.sleep(0.25)
        began = time.monotonic()
        self.client.expect(self.client.renewal())
        self.durations.append(time.monotonic() - began)
