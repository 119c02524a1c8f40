"""A cluster whose faults the test knows, and the doctor's account of them."""
import contextlib
import json
import random
import re
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from pathlib import Path

from advice import doctor_of
from faults import cut_off, members_in_namespaces
from launcher import ROOT, Member, check, cluster, leader, run, start_all, typed, until
from operated import CALM

# A fault harms its victim until the block ends, and then does what the doctor advises.
Fault = Callable[[Member, Sequence[Member]], AbstractContextManager[None]]
FAULT_SECONDS = 20
SEED = int(time.time())


class Patient:
    """Members with TLS, each with a network, a secret's file, an audit log and a faulty disk of its own."""

    def __init__(self, names: str, seed: int) -> None:
        print(f"seed {seed}")
        self.random = random.Random(seed)
        run("cc", "-shared", "-fPIC", "-o", "faults.so", ROOT / "Jepsen-style/disk/faults.c")
        self.members = members_in_namespaces(Member, names)
        for member in self.members:
            own = Path(f"{member.name}.files").resolve()
            (own / "audit").mkdir(parents=True)
            run("cp", "-p", "secret", own)
            member.flags = [*CALM, "--allow-unauthenticated", "--cluster-secret-file", f"{own}/secret"]
            member.flags += ["--audit-log", f"{own}/audit/log"]
            member.wrapper += ["env", f"LD_PRELOAD={Path('faults.so').resolve()}", f"DISK_CONTROL={own}",
                               f"DISK_DATA={Path(member.name).resolve()}"]
            member.with_certificate()
        self.findings = doctor_of(self.members)
        start_all(cluster(self.members))
        self.await_health()

    def type(self, *words: object) -> subprocess.CompletedProcess[str]:
        return typed(self.members, *words)

    def doctor(self, *flags: str) -> str:
        result = self.type("doctor", *flags)
        return result.stdout + result.stderr

    def leader(self) -> Member:
        return leader(self.members)

    def follower(self) -> Member:
        """The leader has no part in the link between this one and its neighbour."""
        return neighbour(self.leader(), self.members)

    def await_health(self, seconds: float = 40) -> None:
        """The cluster has no tokens, which is all that the doctor may find."""
        def is_healthy() -> bool:
            return [finding["id"] for finding in self.findings() or []] == ["open_cluster"]

        until(is_healthy, self.doctor, seconds)

    def suffer(self, fault: Fault, finding: str, victim: Member | None = None) -> None:
        """The doctor must name the victim before the time is over, and from then on whenever it is asked."""
        victim = victim or self.random.choice(self.members)
        with fault(victim, self.members):
            began, found = time.monotonic(), None
            while (asked := time.monotonic() - began) < FAULT_SECONDS:
                result = self.type("--json", "doctor", "--ignore", "open_cluster")
                named = any(one["id"] == finding and victim.name in re.split(r"\W", one.get("subject", ""))
                            for one in json.loads(result.stdout)["findings"])
                check(result.returncode == 1 and named or found is None, f"{finding} has gone: {result.stdout}")
                found = asked if named and found is None else found
                time.sleep(1)
            check(found is not None, f"{fault.__name__} of {victim.name} is not named: {self.doctor()}")
        self.await_health()
        print(f"{fault.__name__} of {victim.name}: {finding} after {found:.0f} s, and cured")


def neighbour(victim: Member, members: Sequence[Member]) -> Member:
    return members[members.index(victim) - 1]


@contextlib.contextmanager
def blocked(*selector: object) -> Iterator[None]:
    run("ip", "rule", "add", *selector, "blackhole")
    yield
    run("ip", "rule", "del", *selector, "blackhole")


def cut_link(victim: Member, members: Sequence[Member]) -> AbstractContextManager[None]:
    return cut_off(victim.host, [neighbour(victim, members).host])


def one_way(victim: Member, members: Sequence[Member]) -> AbstractContextManager[None]:
    return blocked("from", neighbour(victim, members).host, "to", victim.host, "dport", victim.peer_port)


@contextlib.contextmanager
def lossy_link(victim: Member, members: Sequence[Member]) -> Iterator[None]:
    """Drops a quarter of the packets in each direction."""
    ends = [victim.host, neighbour(victim, members).host]

    def change(verb: str) -> None:
        for source, target in (ends, ends[::-1]):
            run("iptables", verb, "FORWARD", "--source", source, "--destination", target,
                "--match", "statistic", "--mode", "random", "--probability", 0.25, "--jump", "DROP")

    change("--append")
    yield
    change("--delete")


@contextlib.contextmanager
def limping(victim: Member, _: Sequence[Member]) -> Iterator[None]:
    """Lets the member run for 100 ms between stalls, each of which is too short for an election."""
    process, is_over = victim.process, threading.Event()

    def limp() -> None:
        while not is_over.wait(0.1):
            process.send_signal(signal.SIGSTOP)
            is_over.wait(0.5)
            process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=limp, daemon=True)
    thread.start()
    yield
    is_over.set()
    thread.join()


@contextlib.contextmanager
def disk_fault(victim: Member, name: str) -> Iterator[None]:
    switch = Path(f"{victim.name}.files/{name}")
    switch.touch()
    yield
    switch.unlink()


def hung_disk(victim: Member, _: Sequence[Member]) -> AbstractContextManager[None]:
    return disk_fault(victim, "hang")


def slow_disk(victim: Member, _: Sequence[Member]) -> AbstractContextManager[None]:
    return disk_fault(victim, "slow")
