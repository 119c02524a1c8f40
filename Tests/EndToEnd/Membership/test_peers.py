"""Copies of data directories run beside their originals, and a firewall is open in one direction only."""
import shutil
import signal
import subprocess
from collections.abc import Sequence

from advice import curing, doctor_of
from faults import cut_off, members_in_namespaces
from launcher import PROGRAMS, Member, check, cluster, equal, run, start_all, until, urls
from operated import CALM, gauge


def main() -> None:
    members = start_all(cluster([Member(name, flags=CALM) for name in "xyz"]))
    members[0].put("/a", "")
    drill(members)
    takeover(members)
    firewall()


def doctor(members: Sequence[Member], flags: str = "") -> str:
    return subprocess.getoutput(f"{PROGRAMS}/concord --endpoints {urls(members)} doctor {flags}")


def copy(original: Member, name: str) -> Member:
    original.process.signal(signal.SIGSTOP)
    shutil.copytree(original.name, name)
    original.process.signal(signal.SIGCONT)
    return Member(name, flags=CALM)


def drill(members: Sequence[Member]) -> None:
    term = gauge(members[0], "concord_raft_term")
    copies = [copy(member, f"{member.name}-copy").launch() for member in members]
    joiner = copy(members[1], "joiner").launch("--join", members[0].url)

    def serve() -> bool:
        return all(member.put("/a", "") for member in members)

    until(lambda: serve() and not joiner.process.is_running(), "the renamed copy exits")
    equal((joiner.process.returncode, len(joiner.events("join_refused"))), (78, 1), "the end of the renamed copy")
    until(lambda: serve() and doctor(members).count("[member_copied]") == 3, lambda: doctor(members))
    equal(gauge(members[0], "concord_raft_term"), term, "the term")
    verdict = doctor(members, "--stop z")
    check(verdict.startswith("No, do not stop z: A copy"), f"beside the copies, the doctor says: {verdict}")
    findings = doctor_of(members)
    with curing(findings, "member_copied", "Stop the copy"):
        for member in copies:
            member.process.kill()
    for member in members:
        member.stop()
        check(not member.start().events("peer_refused"), f"{member.name} was refused after a restart")
    serve()
    print("the originals serve beside their copies, and restart afterwards")


def takeover(members: Sequence[Member]) -> None:
    original = members[1]
    original.process.kill()
    shutil.copytree(original.name, "moved")
    moved = Member("moved", flags=CALM).start()
    moved.put("/a", "moved")
    check(not moved.events("peer_refused"), "a member that has moved was refused")
    equal(original.launch().process.wait(), 78, "the exit code of the original")
    original.logged("directory_rolled_back")
    moved.put("/a", "still here")
    print("a moved member is admitted at once, and its old directory halts")
    for member in [*members, moved]:
        member.process.kill()


def firewall() -> None:
    members = members_in_namespaces(Member)
    for member in members:
        member.flags += CALM
    leader, first, second = start_all(cluster(members))
    # The leader has no part in the last of these, and must not be the only one who is asked.
    closed = [(leader, first), (first, second)]

    def change(verb: str, links: Sequence[tuple[Member, Member]]) -> None:
        for source, target in links:
            run("ip", "rule", verb, "from", source.host, "to", target.host, "dport", target.peer_port, "blackhole")

    change("add", closed)
    texts = [f"{source.name} cannot connect to {target.name} at {target.peer}" for source, target in closed]
    for asked in (members, [first]):
        await_texts(asked, texts)
    equal(doctor(members).count("[link_one_way]"), 2, "the closed directions")
    change("del", closed[:1])
    move = f"{PROGRAMS}/concord --endpoints {urls(members)} leader move {leader.name}"
    until(lambda: subprocess.getstatusoutput(move)[0] == 0, "the member with two open links leads")
    until(lambda: doctor(members, f"--stop {second.name}").startswith("Yes"), lambda: doctor(members))
    until(lambda: doctor(members, f"--stop {leader.name}").startswith("No"), lambda: doctor(members))
    change("del", closed[1:])
    until(lambda: "error:" not in doctor(members), lambda: doctor(members))
    print("the doctor names each closed direction")
    with cut_off(first.host, [second.host]):
        answer = doctor(members, f"--stop {leader.name}")
        check(answer.startswith("No") and "cannot talk to each other" in answer, answer)
    print("the leader may not stop once its followers cannot talk")


def await_texts(members: Sequence[Member], texts: Sequence[str]) -> None:
    until(lambda: all(text in doctor(members) for text in texts), lambda: doctor(members))
