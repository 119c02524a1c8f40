"""Members die, freeze, limp, and lose links or packets: the doctor names each, and nothing once it is mended."""
import time
from collections.abc import Sequence
from contextlib import AbstractContextManager, ExitStack

from advice import curing
from faults import killed, partitioned, paused
from faulty_cluster import FAULT_SECONDS, SEED, Patient, blocked, cut_link, limping, lossy_link, one_way
from launcher import Member, check, until


def closed_to_clients(victim: Member, _: Sequence[Member]) -> AbstractContextManager[None]:
    return blocked("to", victim.host, "dport", victim.port)


def main(seed: int = SEED) -> None:
    """The seed chooses the victims."""
    patient = Patient("abc", seed)
    end = time.monotonic() + FAULT_SECONDS
    while time.monotonic() < end:
        patient.members[0].put("/k", "")
        said = patient.doctor()
        check(said.count("[") == 1 and "[open_cluster]" in said, f"without a fault, the doctor says: {said}")
        time.sleep(0.5)
    for victim in (patient.follower, patient.leader):
        patient.suffer(cut_link, "link_down", victim())
        patient.suffer(lossy_link, "link_lossy", victim())
        patient.suffer(limping, "member_limps", victim())
    patient.suffer(one_way, "link_one_way")
    patient.suffer(closed_to_clients, "member_unreachable")
    for fault in (killed, paused, partitioned):
        patient.suffer(fault, "member_down")
    cut_from_leader(patient)
    crash_leaders(patient)
    with curing(patient.findings, "elections_frequent", "Look for crashes", seconds=70):
        print("five leaders that crash in a row are named, although each forgets what it has seen")
    patient.await_health()


def crash_leaders(patient: Patient) -> None:
    """The followers restart too, sooner than a periodic report could tell each what the others have seen."""
    for _ in range(5):
        for choose in (patient.leader, patient.follower):
            member = choose()
            member.process.kill()
            member.start()
    until(lambda: "[elections_frequent]" in patient.doctor(), patient.doctor, 5)


def cut_from_leader(patient: Patient) -> None:
    """The leader gets no report of the follower's trouble, so the command tries a read. The third member has one."""
    leader, follower = patient.leader(), patient.follower()
    third = next(one for one in patient.members if one not in (leader, follower))

    def witness() -> object:
        return third.get("/v1/doctor")["findings"]

    with ExitStack() as fault:
        fault.enter_context(cut_link(leader, patient.members))
        with (curing(patient.findings, "read_fails", f"at {follower.name}", "link to the leader"),
              curing(witness, "member_unready", f"{follower.name} cannot", "link to the leader")):
            fault.close()
    patient.await_health()
