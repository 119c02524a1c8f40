"""Observers join, change their roles and outgrow their memory, and members are replaced in one step."""
import shutil
import time
from typing import Any

from advice import curing
from launcher import Member, check, equal, free_port, until, urls
from operated import CALM, Cluster, gauge


def listed(cluster: Cluster) -> dict[str, Any]:
    return {member["name"]: member for member in cluster.json("member", "list")["members"]}


def joiner(cluster: Cluster, name: str, *flags: str, port: int | None = None) -> Member:
    joining = ["--join", urls(cluster.members[:2]), "--join-token-file", "admin.token"]
    member = Member(name, port=port, flags=[*CALM, *joining, *flags]).with_certificate()
    member.token = cluster.members[0].token
    return member


def replace(cluster: Cluster, old: Member, port: int | None) -> Member:
    """The successor inherits the role and the priority."""
    before = listed(cluster)[old.name]
    old.process.kill()
    shutil.rmtree(old.name)
    new = joiner(cluster, old.name, "--replace", before["id"], port=port).start()
    new.logged("joined")
    after = listed(cluster)[old.name]
    kept = ["role", "observer", "priority"]
    equal([after.get(field) for field in kept], [before.get(field) for field in kept], "the successor's place")
    check(before["id"] not in cluster.type("member", "list"), "the old member is still listed")
    return new


def write(cluster: Cluster, numbers: range) -> None:
    equal(set(cluster.put_all((f"/large/{number}", bytes(1_000_000)) for number in numbers)), {201}, "the writes")


def main() -> None:
    cluster = Cluster()
    observer = joiner(cluster, "d", "--observer").start()
    observer.put("/greeting", "hello")
    equal((observer.value("/greeting"), gauge(observer, "concord_raft_voters")), (b"hello", 3), "the observer")
    check("an observer" in cluster.type("doctor", "--stop", "d"), "the doctor counts the observer")
    for verb, voters in [("promote", 4), ("demote", 3)]:
        cluster.type("member", verb, "d", "--wait")
        equal(sum(member["role"] == "voter" for member in listed(cluster).values()), voters, "the voters")

    cluster.type("member", "priority", "c", 0)
    voter = cluster.members[2] = replace(cluster, cluster.members[2], cluster.members[2].port)
    observer = replace(cluster, observer, None)
    cluster.is_well()

    # The flag stays in the configuration, and must remove nobody when the disk is missing at a later start.
    members = {member["id"] for member in listed(cluster).values()}
    voter.stop()
    shutil.move("c", "unmounted")
    voter.launch()
    until(lambda: "of --replace is not in the cluster" in voter.process.err, "the join waits")
    voter.stop()
    shutil.rmtree("c")
    shutil.move("unmounted", "c")
    voter.start()
    equal({member["id"] for member in listed(cluster).values()}, members, "the members")

    observer.stop()
    observer.start("--memory", "128MiB")
    with curing(cluster.findings, "observer_small", "as much memory as the voters"):
        write(cluster, range(24))
        cluster.type("member", "promote", "d")
        time.sleep(1)
        check("waits for d to have enough memory" in cluster.type("member", "list"), "the small observer votes")
        cluster.type("member", "cancel")
        write(cluster, range(24, 36))
        equal(observer.process.wait(), 78, "the small observer's exit code")
        observer.logged("observer_too_small")
        equal(len(observer.start().value("/large/35")), 1_000_000, "the value at the larger observer")

    # A successor that is reached only at its predecessor's address would fall silent after the change.
    old = listed(cluster)["c"]["id"]
    voter.stop()
    shutil.rmtree("c")
    lost = joiner(cluster, "c", "--replace", old, "--advertise-peer", f"127.0.0.1:{free_port()}", port=voter.port)
    lost.launch()
    until(lambda: "the leader does not reach this member" in lost.process.err, "the successor waits")
    check(not lost.events("joined"), "the successor has a vote")
