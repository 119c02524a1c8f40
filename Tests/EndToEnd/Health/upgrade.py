"""Agents of the last release and of this build keep their machines listed while members and agents are upgraded."""
from argparse import Namespace

from launcher import PROGRAMS, released
from machines import CONSUL, Machine, secure_cluster
from support import becomes, equal, status


def prepare(_: Namespace) -> None:
    released()


def main(_: Namespace) -> None:
    members = secure_cluster(programs=released())
    new, old = Machine("new", 10, members), Machine("old", 11, members)
    old.programs = released()
    sessions = {}
    for machine in new, old:
        machine.start().register({"Name": "web", "Port": 80, "Check": {"TTL": "10m", "Status": "passing"}})
        sessions[machine] = machine.ask("PUT", f"{CONSUL}/v1/session/create", {}).json["ID"]

    def both_work(when: str) -> None:
        for machine, session in sessions.items():
            is_held = machine.ask("PUT", f"{CONSUL}/v1/kv/{machine.name}?acquire={session}").json
            equal(is_held, True, f"the lock of '{machine.name}' {when}")
            equal(sorted(machine.passing("web")), ["new", "old"], f"the list at '{machine.name}' {when}")

    both_work("before the upgrade")
    for member in members:
        member.stop()
        member.programs = PROGRAMS
        member.start()
        both_work(f"after the upgrade of {member.name}")
    for member in members:
        member.ready(member.get("/v1/version")["feature_level"])
    both_work("at the new level")
    old.ask("PUT", f"{CONSUL}/v1/agent/check/fail/service:web")
    becomes(lambda: new.passing("web"), ["new"], "the list after the old agent's report")
    old.ask("PUT", f"{CONSUL}/v1/agent/check/pass/service:web")
    old.stop()
    old.programs = PROGRAMS
    old.start()
    both_work("after the upgrade of the agent")
    becomes(lambda: len({status(member, "state_hash") for member in members}), 1, "the number of state hashes")
    print("instances and sessions outlast the upgrade of members and agents")
