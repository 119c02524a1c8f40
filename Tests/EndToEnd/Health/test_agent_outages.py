"""A machine is cut off; all members are stopped; all machines are cut off. The agents have their defaults."""
import time
from collections.abc import Sequence

from launcher import Member, Process, check, equal, until
from machines import CONSUL, NATIVE, Answer, Machine, cut_off, secure_cluster
from support import Service, Watch, becomes, stays

LOOKUPS = [f"{NATIVE}/v1/services/web", f"{CONSUL}/v1/health/service/web?passing", f"{CONSUL}/v1/catalog/services"]


def main(outage: int = 15) -> None:
    """Each outage lasts this many seconds."""
    members = secure_cluster()
    machines = [Machine(f"m{number}", 10 + number, members, "--anonymous-token-file", "reader.token").start()
                for number in range(3)]
    for machine in machines:
        machine.serve(8000)
        machine.register({"Name": "web", "Port": 8000, "Check": {"TCP": "127.0.0.1:8000", "Interval": "2s"}})
        machine.register({"Name": f"only-{machine.name}", "Port": 1})
    becomes(lambda: machines[1].passing("web"), ["m0", "m1", "m2"], "the list")
    one_machine(machines, members[0])

    everything = [ask_all(machine) for machine in machines]
    for member in members:
        member.stop()
    endure(machines, everything, outage)
    for member in members:
        member.launch()
    recover(machines, members)
    print(f"all members were stopped for {outage} s: every lookup succeeded, and nothing was unlisted")

    watch = Watch(Service(members[0]))
    with cut_off(machines):
        endure(machines, everything, outage)
        equal([one.get("panic") for one in Service(members[0]).instances().values()], [True] * 3, "the list in panic")
    recover(machines, members)
    check(all(len(one) == 3 for one in watch.lists()), f"a watch saw {watch.lists()}")
    print(f"all machines were cut off for {outage} s: every lookup succeeded, and nothing was unlisted")


def one_machine(machines: Sequence[Machine], member: Member) -> None:
    lost, other = machines[0], machines[1]
    short = {"lease": "none", "address": lost.host, "port": 1, "remove_after": "1s",
             "checks": [{"name": "up", "report": True, "status": "passing"}]}
    equal(lost.ask("PUT", f"{NATIVE}/v1/services/brief/one", short).status, 201, "a registration")
    session = lost.ask("PUT", f"{CONSUL}/v1/session/create", {"LockDelay": "2s"}).json["ID"]
    rival = other.ask("PUT", f"{CONSUL}/v1/session/create", {}).json["ID"]
    equal(lost.ask("PUT", f"{CONSUL}/v1/kv/lock?acquire={session}").json, True, "the lock")
    index = lost.ask("GET", f"{CONSUL}/v1/kv/lock").headers["x-consul-index"]
    holder = Process("holder", lost.curl("GET", f"{CONSUL}/v1/kv/lock?index={index}"))
    with cut_off([lost]):
        began = time.monotonic()
        holder.wait()
        told = time.monotonic() - began
        equal(Answer.parse(holder.out).status, 500, "the holder's blocked query")
        entry = other.ask("GET", f"{CONSUL}/v1/kv/lock").json[0]
        equal(entry.get("Session"), session, "the lock when its holder is told")

        def remains() -> list[object]:
            return [other.passing("web"), other.addresses("web.concord"), Service(member, "only-m0").listed(),
                    other.ask("GET", f"{CONSUL}/v1/session/info/{session}").json]

        gone = becomes(remains, [["m1", "m2"], [other.host, machines[2].host], [], []], "what is left", 15, began)
        until(lambda: other.ask("PUT", f"{CONSUL}/v1/kv/lock?acquire={rival}").json, "the rival has the lock")
        serf = other.ask("GET", f"{CONSUL}/v1/health/node/m0").json
        equal([one["Status"] for one in serf if one["CheckID"] == "serfHealth"], ["critical"], "serfHealth")
        becomes(Service(member, "brief").statuses, {}, "an instance with remove_after", 5)
    becomes(lambda: other.passing("web"), ["m0", "m1", "m2"], "the list after the machine's return", 10)
    becomes(Service(member, "brief").listed, ["one"], "the instance that the agent registers again", 10)
    print(f"a machine was cut off: its holder was told after {told:.1f} s, and all was gone after {gone:.1f} s")


def ask_all(machine: Machine) -> list[object]:
    return [*(machine.ask("GET", url).json for url in LOOKUPS), machine.addresses("web.service.consul"),
            machine.addresses("only-m0.concord")]


def endure(machines: Sequence[Machine], everything: Sequence[list[object]], seconds: int) -> None:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        for machine, expected in zip(machines, everything):
            equal(ask_all(machine)[1:], expected[1:], f"the lookups of {machine.name}")
        time.sleep(1)
    machine = machines[0]
    check(all("concord-stale" in machine.ask("GET", url).headers for url in LOOKUPS), "an old answer is not marked")
    check("EDE: 3" in machine.dig("web.service.consul"), "an old DNS answer is not marked")
    equal(machine.ask("GET", LOOKUPS[0], caller="admin").status, 503, "a lookup with another token")
    equal(machine.ask("GET", f"{CONSUL}/v1/kv/lock").status, 500, "a key")


def recover(machines: Sequence[Machine], members: Sequence[Member]) -> None:
    for member in members:
        member.ready()

    def counts() -> list[int]:
        return [one["instances"] for one in members[0].get("/v1/services")["services"]]

    stays(counts, [1, 1, 1, 1, 3], "the numbers of listed instances", 12)
    check(not any("concord-stale" in machine.ask("GET", LOOKUPS[0]).headers for machine in machines), "still stale")
    for machine in machines:
        ask_all(machine)
