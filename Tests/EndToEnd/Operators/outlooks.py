"""The doctor tells of agents that are locked out, of a level that the memory cannot bear, and of what it cannot see."""
import os
import re
from argparse import Namespace
from pathlib import Path

from advice import curing, doctor_of
from launcher import PROGRAMS, Member, Process, check, cluster, concord, free_port, released, start_all, until, urls
from support import CALM, MEBIBYTE, Cluster


def main(_: Namespace) -> None:
    locked_out_agents()
    rise_of_the_level()
    older_member()


def locked_out_agents() -> None:
    secure = Cluster()
    rights = ["services:admin:/@machines/", "leases:write"]
    secure.add_token("agent", ",".join(rights))
    Process("agent", [PROGRAMS / "concordd", "agent", "--members", urls(secure.members), "--name", "web", "--ttl", "2s",
                      "--tls-ca", "pki/ca.crt", "--token-file", "agent.token", "--listen", f"127.0.0.1:{free_port()}",
                      "--consul-listen", "off", "--dns-listen", "off"])
    until(lambda: "alive" in secure.type("machines", "list"), "the machine is attached")
    check("The cluster is healthy" in secure.type("doctor"), "a living agent is a finding")
    said = concord("doctor", "--socket", secure.members[0].admin_socket)
    check("No read could be tried at b" in said and "healthy" not in said, said)
    secure.type("token", "revoke", "agent")
    with curing(secure.findings, "machines_silent", "1 of 1 machines", "token"):
        secure.type("doctor", code=1)
        secure.add_token("renewed", ",".join(rights))
        Path("renewed.token").replace("agent.token")
    secure.is_well()
    for member in secure.members:
        member.process.kill()
    print("agents that are locked out are named, until they have a token again")


def rise_of_the_level() -> None:
    member = Member("capped").start("--feature-level-max", "4", "--memory", "256MiB")
    for key in range(57):
        member.put(f"/data/{key}", bytes(MEBIBYTE))
    doctor = doctor_of([member])
    with curing(doctor, "level_needs_memory") as advice:
        concord("--endpoints", member.url, "doctor", code=1)
        needed = re.search(r"more than (\d+) MiB", advice)
        assert needed, advice
        member.stop()
        member.start("--feature-level-max", "4", "--memory", f"{int(needed[1]) + 1}MiB")
    member.stop()
    member.start("--memory", f"{int(needed[1]) + 1}MiB").ready(6)
    until(lambda: member.events("room_changed"), "the memory limits the state")
    member.put("/new", bytes(MEBIBYTE))
    member.process.kill()
    print(f"before the level rises, the doctor asks for {needed[1]} MiB, with which new keys fit afterwards")


def older_member() -> None:
    """This namespace has no network, so $CONCORD_OLD_BIN names the last release unless that is built already."""
    programs = os.environ.get("CONCORD_OLD_BIN") or released()
    old = Member("old", flags=[*CALM, "--feature-level-max", "5"], programs=programs)
    members = cluster([Member("x", flags=CALM), Member("y", flags=CALM), old])
    start_all(members)
    for leader in ("old", "x"):
        concord("--endpoints", urls(members), "leader", "move", leader)
        for member in members:
            member.ready()
        said = concord("--endpoints", urls(members), "doctor", "--ignore", "mixed_versions")
        check(said.count("[not_examined]") == 1 and "notice: old" in said and "healthy" not in said, said)
        said = concord("--endpoints", urls(members), "doctor", "--stop", "x")
        check("not examined: the disk and links of old" in said, said)
    check(not old.events("peer_sent_malformed_frame"), "the older member got a message that it does not know")
    print("the doctor says that it cannot examine a member of the last release")
    doctor = doctor_of(members)
    with curing(doctor, "mixed_versions", "Finish the upgrade"):
        concord("--endpoints", urls(members), "doctor", "--stop", "old")
        old.stop()
        old.programs = PROGRAMS
        old.start()

    # The command asks the capped member itself, which the console of another cannot.
    def console() -> object:
        return members[0].get("/v1/doctor")["findings"]

    with curing(doctor, "level_held", "restart old without"), curing(console, "not_examined", "--feature-level-max"):
        old.stop()
        old.flags = [flag for flag in old.flags if flag not in ("--feature-level-max", "5")]
        old.start()
