"""Under random faults, whenever `doctor --stop` says yes, the member is killed and a write succeeds.

An odd seed gives five members, and an even one three.
"""
import collections
import contextlib
import time

from faults import killed, partitioned, paused
from faulty_cluster import SEED, Fault, Patient, cut_link, hung_disk, limping, lossy_link, one_way
from launcher import Member, check, until

FAULTS: list[Fault] = [cut_link, cut_link, one_way, lossy_link, hung_disk, hung_disk, limping, partitioned,
                       paused, killed]


def main(seed: int = SEED, rounds: int = 30) -> None:
    """The seed chooses the faults and their victims."""
    patient = Patient("abcde" if seed % 2 else "abc", seed)
    answers = collections.Counter(ask(patient) for _ in range(rounds))
    # Chance may have given only one of the answers.
    patient.await_health(70)
    leader = patient.leader()
    check(patient.doctor("--stop", leader.name).startswith("Yes"), "without a fault, the leader may not stop")
    with contextlib.ExitStack() as faults:
        for member in [one for one in patient.members if one is not leader][::2]:
            faults.enter_context(hung_disk(member, patient.members))
        check(patient.doctor("--stop", leader.name).startswith("No"), "the leader may stop beside hung disks")
    print(f"{answers[True]} times yes, and a write succeeded each time; {answers[False]} times no")


def ask(patient: Patient) -> bool:
    chance, members = patient.random, patient.members
    leader = patient.leader()
    victims = chance.sample(members, chance.choice([1, 1, len(members) // 2, len(members) // 2 + 1]))
    leaving = chance.choice([leader, victims[0], chance.choice(members)])
    chosen = [(chance.choice(FAULTS[:-2] if victim is leaving else FAULTS), victim) for victim in victims]
    story = ", ".join(f"{fault.__name__} of {victim.name}" for fault, victim in chosen)
    with contextlib.ExitStack() as faults:
        for fault, victim in chosen:
            faults.enter_context(fault(victim, members))
        time.sleep(chance.choice([0, 0, 2, 8]))
        answer = patient.doctor("--stop", leaving.name).strip()
        print(f"{story}: {answer[:150]}")
        if answer.startswith("Yes"):
            faults.enter_context(killed(leaving, members))
            until(lambda: any(writes(member) for member in members), f"a write after {story}")
    for member in members:
        member.ready()
    until(lambda: "error:" not in patient.doctor(), patient.doctor)
    return answer.startswith("Yes")


def writes(member: Member) -> bool:
    with contextlib.suppress(AssertionError):
        return bool(member.concord("--timeout", "2s", "put", "/k", "v"))
    return False
