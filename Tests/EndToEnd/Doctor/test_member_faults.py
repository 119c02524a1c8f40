"""A member's disk, files, descriptors, audit log or clock fail: the doctor names each, and its advice cures it."""
import contextlib
import resource
import shutil
import signal
import socket
from collections.abc import Iterator, Sequence
from pathlib import Path

from advice import curing
from faulty_cluster import SEED, Patient, hung_disk, neighbour, slow_disk
from launcher import Member, check, until
from operated import gauge


@contextlib.contextmanager
def slowly_written(victim: Member, members: Sequence[Member]) -> Iterator[None]:
    with slow_disk(victim, members):
        for _ in range(20):
            victim.put("/k", "")
        yield


@contextlib.contextmanager
def wrong_key(victim: Member, members: Sequence[Member]) -> Iterator[None]:
    key = Path(f"{victim.tls_directory}/server.key")
    right = key.read_bytes()
    key.write_bytes(Path(f"{neighbour(victim, members).tls_directory}/server.key").read_bytes())
    yield
    key.write_bytes(right)
    victim.process.signal(signal.SIGHUP)


@contextlib.contextmanager
def lost_secret(victim: Member, _: Sequence[Member]) -> Iterator[None]:
    Path(f"{victim.name}.files/secret").unlink()
    yield
    shutil.copy("secret", f"{victim.name}.files")


@contextlib.contextmanager
def no_descriptors(victim: Member, _: Sequence[Member]) -> Iterator[None]:
    limits = resource.prlimit(victim.process.pid, resource.RLIMIT_NOFILE)
    used = len(list(Path(f"/proc/{victim.process.pid}/fd").iterdir()))
    # A member keeps the last quarter for its files and peers.
    resource.prlimit(victim.process.pid, resource.RLIMIT_NOFILE, (used + 8, limits[1]))
    with socket.create_connection(victim.address):
        yield
    resource.prlimit(victim.process.pid, resource.RLIMIT_NOFILE, limits)


@contextlib.contextmanager
def lost_audit_lines(victim: Member, _: Sequence[Member]) -> Iterator[None]:
    folder = Path(f"{victim.name}.files/audit")
    shutil.rmtree(folder)
    victim.concord("settings", "history_bytes_max", "200MiB")
    yield
    folder.mkdir()
    victim.concord("settings", "history_bytes_max", "256MiB")


@contextlib.contextmanager
def wrong_clock(victim: Member, _: Sequence[Member]) -> Iterator[None]:
    library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    wrapper = victim.wrapper
    victim.stop()
    victim.wrapper = [*wrapper, f"LD_PRELOAD={library}", "FAKETIME=+2h", "FAKETIME_DONT_FAKE_MONOTONIC=1"]
    victim.start()
    yield
    victim.stop()
    victim.wrapper = wrapper
    victim.start()


def left_behind(patient: Patient) -> None:
    """A follower applies entries that it has not stored, until the leader stops sending."""
    leader, follower = patient.leader(), patient.follower()

    def is_behind() -> bool:
        leader.put("/k", bytes(100_000))
        return bool(leader.get("/v1/status")["applied_index"] > follower.get("/v1/status")["applied_index"] + 20)

    with contextlib.ExitStack() as fault:
        fault.enter_context(hung_disk(follower, patient.members))
        until(is_behind, "the follower falls behind")
        with curing(patient.findings, "member_stuck", "its disk"):
            fault.close()
    patient.await_health()


def main(seed: int = SEED) -> None:
    """The seed chooses the victims."""
    patient = Patient("abc", seed)
    follower = patient.follower()
    patient.suffer(hung_disk, "disk_hangs", follower)
    check(follower.events("finding", id="disk_hangs"), "the log lacks the hung disk")
    patient.suffer(hung_disk, "disk_hangs", patient.leader())
    left_behind(patient)
    # The cluster is idle when each of these two is cured.
    patient.suffer(slow_disk, "disk_slow")
    patient.suffer(slowly_written, "disk_slow")
    patient.suffer(wrong_key, "cannot_restart")
    patient.suffer(no_descriptors, "accept_failed")
    patient.suffer(lost_audit_lines, "audit_log_failed")
    patient.suffer(wrong_clock, "clock_skew")
    first, other = patient.members[:2]
    with lost_secret(first, patient.members):
        answer = patient.doctor("--stop", first.name)
        check(answer.startswith("No") and "the cluster secret cannot be read" in answer, answer)
        until(lambda: gauge(other, 'concord_findings{id="cannot_restart",severity="warning"}') == 1, "the metric")
    patient.await_health()
    check(patient.doctor("--stop", first.name).startswith("Yes"), "a mended member may not stop")
    shutil.rmtree(first.name)
    until(lambda: "[directory_removed]" in patient.doctor(), patient.doctor)
    check(all(patient.doctor("--stop", one.name).startswith("No") for one in patient.members), "one may stop")
    print("a member without its secret may not stop, and none may while one has lost its directory")
