"""Agents of the last release and of this build keep their machines listed while members and agents are upgraded."""
import json

from launcher import PROGRAMS, Member, equal
from machines import CONSUL, NATIVE, Machine, secure_cluster
from packages import released
from support import Service, becomes, status


def install() -> None:
    released()


def extended_checks(member: Member, new: Machine, old: Machine) -> None:
    """The old agent goes on with the checks that it does not know, and fails only a request that it cannot send."""
    probe = {"HTTP": "http://127.0.0.1:8000/", "Interval": "1s"}
    checks = {"daily": {"TTL": "26h", "Status": "passing"}, "body": {**probe, "Body": "x", "Status": "passing"},
              "early": {**probe, "FailuresBeforeWarning": 1, "FailuresBeforeCritical": 2},
              "post": {**probe, "Method": "POST", "Status": "passing"}}
    for machine in new, old:
        for name, check in checks.items():
            machine.register({"Name": name, "Check": check})
    # The web server knows no POST.
    for name, passing in [("post", []), ("body", ["new"]), ("early", ["new", "old"]), ("daily", ["new", "old"])]:
        becomes(Service(member, name).listed, [f"{name}@{node}" for node in passing], f"the list of {name}")


def main() -> None:
    members = secure_cluster(programs=released())
    new, old = Machine("new", 10, members), Machine("old", 11, members)
    old.programs = released()
    sessions = {}
    file = {"service": "filed", "port": 8000, "checks": [{"name": "up", "tcp": "127.0.0.1:8000", "interval": "1s"}]}
    for machine in new, old:
        (machine.folder / "filed.json").write_text(json.dumps(file))
        machine.serve(8000)
        machine.start().register({"Name": "web", "Port": 80, "Check": {"TTL": "10m", "Status": "passing"}})
        sessions[machine] = machine.ask("PUT", f"{CONSUL}/v1/session/create", {}).json["ID"]

    def both_work(when: str) -> None:
        for machine, session in sessions.items():
            is_held = machine.ask("PUT", f"{CONSUL}/v1/kv/{machine.name}?acquire={session}").json
            equal(is_held, True, f"the lock of '{machine.name}' {when}")
            key = f"{CONSUL}/v1/kv/{machine.name}"
            waited = machine.ask("GET", f"{key}?index={machine.ask('GET', key).headers['x-consul-index']}&wait=50ms")
            equal(waited.json[0]["Session"], session, f"a blocked query at '{machine.name}' {when}")
            equal(sorted(machine.passing("web")), ["new", "old"], f"the list at '{machine.name}' {when}")
            instance = f"{NATIVE}/v1/services/own/{machine.name}"
            body = {"lease": "none", "address": machine.host, "port": 1, "checks": [{"name": "c", "report": True}]}
            answers = [machine.ask("PUT", instance, body),
                       machine.ask("PUT", f"{instance}/checks/c", {"status": "passing"}),
                       machine.ask("PUT", f"{instance}/drain?lease=none", {"draining": True}),
                       machine.ask("DELETE", f"{instance}?lease=none")]
            equal([answer.status for answer in answers], [201, 200, 200, 200], f"the calls at {machine.name} {when}")
        becomes(Service(members[0], "filed").listed, ["new", "old"], f"the instances of the service files {when}")

    both_work("before the upgrade")
    for member in members:
        member.stop()
        member.programs = PROGRAMS
        member.start()
        both_work(f"after the upgrade of {member.name}")
    for member in members:
        member.at_highest_level()
    both_work("at the new level")
    extended_checks(members[0], new, old)
    old.ask("PUT", f"{CONSUL}/v1/agent/check/fail/service:web")
    becomes(lambda: new.passing("web"), ["new"], "the list after the old agent's report")
    old.ask("PUT", f"{CONSUL}/v1/agent/check/pass/service:web")
    for programs, change in [(PROGRAMS, "upgrade"), (released(), "downgrade")]:
        old.stop()
        old.programs = programs
        old.start()
        both_work(f"after the {change} of the agent")
    for machine, other in (old, new), (new, old):
        machine.stop()
        becomes(Service(members[0], "filed").listed, [other.name], "the list after a lease has ended")
        machine.start()
        becomes(Service(members[0], "filed").listed, ["new", "old"], "the list after the agent's return")
    becomes(lambda: len({status(member, "state_hash") for member in members}), 1, "the number of state hashes")
    print("instances and sessions outlast the upgrade of members and agents")
