"""Machines are scaled in, leave, reboot, move, are cloned and replaced, and the lists follow."""
import json
import signal
import time
from collections.abc import Sequence

from launcher import PROGRAMS, Member, Process, check, equal, run, until
from machines import CONSUL, NATIVE, Answer, Machine, secure_cluster
from support import Service, Watch, becomes, stays

WEB = {"service": "web", "port": 8000, "checks": [{"name": "up", "tcp": "127.0.0.1:8000", "interval": "1s"}]}


def main() -> None:
    members = secure_cluster()
    member = members[0]
    machines = [Machine(f"m{number}", 10 + number, members, "--anonymous-token-file", "reader.token")
                for number in range(5)]
    for machine in machines:
        (machine.folder / "plain.json").write_text(json.dumps({"service": "plain", "port": 1}))
        machine.start()
    becomes(Service(member, "plain").listed, [machine.name for machine in machines], "the list")
    own_address(machines[0])
    content_hash(machines[0], machines[1])
    metadata(machines[0], machines[1], member)
    foreign(machines[0], machines[1], members)
    maintenance(machines[2], member)
    move(machines[0], member)
    reboot(machines[0], member)
    replace(machines[4], members)
    scale_in(machines[1:4], member)
    leave(machines[0], machines[1], member)


def states(member: Member) -> dict[str, str]:
    return {line.split()[0]: line.split()[2] for line in member.concord("machines", "list").splitlines()[1:]}


def addresses(member: Member, service: str) -> list[str]:
    return [str(one["address"]) for one in Service(member, service).instances().values()]


def own_address(machine: Machine) -> None:
    body = {"lease": "none", "address": "192.0.2.7", "port": 1}
    equal(machine.ask("PUT", f"{NATIVE}/v1/services/far/one", body).status, 201, "a registration")
    equal(machine.ask("GET", f"{CONSUL}/v1/health/service/far").json[0]["Service"]["Address"], "192.0.2.7", "Consul's")
    equal(machine.addresses("far.service.consul") + machine.addresses("far.concord"), ["192.0.2.7"] * 2, "DNS")
    equal(machine.ask("GET", f"{NATIVE}/v1/machines?limt=1").status, 400, "a misspelt parameter")
    reply = machine.ask("PUT", f"{NATIVE}/v1/machines/x?adress=a", caller="admin")
    equal((reply.status, json.loads(reply.text)["code"]), (400, "invalid_request"), "the same on a route of agents")
    machine.serve(8001, "0.0.0.0")
    wrapped = Process("register", [*machine.wrapper, PROGRAMS / "concord", "--endpoints", NATIVE, "--token-file",
                                   "app.token", "service", "register", "wrapped", "--port", 8001, "--", "sleep", 600])
    becomes(lambda: machine.addresses("wrapped.concord"), [machine.host], "the address of a wrapped command")
    wrapped.signal(signal.SIGTERM)
    print("an instance has its own address in every API")


def content_hash(machine: Machine, other: Machine) -> None:
    url = f"{CONSUL}/v1/agent/service/held"

    def block(on: Machine) -> Process:
        return Process("read", on.curl("GET", f"{url}?hash={on.ask('GET', url).json['ContentHash']}&wait=1m"))

    for one in (machine, other):
        one.register({"Name": "held", "Port": 1})
    reads = [block(machine), block(other)]
    machine.register({"Name": "held", "ID": "second", "Port": 1})
    stays(lambda: [read.is_running() for read in reads], [True, True], "the reads", 2)
    machine.register({"Name": "held", "Port": 2})
    reads[0].wait()
    woken = Answer.parse(reads[0].out)
    equal([woken.json["Port"], woken.headers["x-consul-contenthash"]], [2, woken.json["ContentHash"]], "the answer")
    began = time.monotonic()
    equal(machine.ask("GET", f"{url}?hash={woken.json['ContentHash']}&wait=1s").json, woken.json, "after the wait")
    check(time.monotonic() - began >= 1 and reads[1].is_running(), "a read has returned without a change")
    equal(other.ask("PUT", f"{CONSUL}/v1/agent/service/deregister/held").status, 200, "the removal")
    reads[1].wait()
    equal(Answer.parse(reads[1].out).status, 404, "the answer after the removal")
    print("a read with a service's hash waits until that service changes")


def metadata(machine: Machine, other: Machine, member: Member) -> None:
    url = f"{CONSUL}/v1/health/service/plain?node-meta=rack:7"
    read = Process("read", other.curl("GET", f"{url}&index={other.ask('GET', url).headers['x-consul-index']}"))
    machine.stop()
    equal(machine.launch("--metadata", "consul-a=1").process.wait(), 2, "the exit code for a reserved name")
    machine.start("--metadata", "rack=7,zone=a=é")
    own = {"rack": "7", "zone": "a=é"}
    shown = {"consul-network-segment": "", **own}
    read.wait()
    equal([one["Node"]["Meta"] for one in Answer.parse(read.out).json], [shown], "the nodes of a blocked read")
    equal(machine.ask("GET", f"{CONSUL}/v1/agent/self").json["Meta"], shown, "the agent's own")
    equal([one.get("metadata") for one in member.get("/v1/machines")["machines"]][:2], [own, None], "the list")
    print("a machine's metadata is in both APIs, and selects its instances")


def foreign(machine: Machine, other: Machine, members: Sequence[Member]) -> None:
    machine.register({"Name": "own", "Port": 1})
    clone = Machine("clone", 20, members, "--name", machine.name).launch()
    until(lambda: clone.events("machine_refused"), "the clone is refused")
    instance = f"{NATIVE}/v1/services/plain/{machine.name}"
    statuses = [
        clone.ask("PUT", f"{CONSUL}/v1/agent/service/deregister/own").status,
        clone.ask("DELETE", f"{instance}?lease=none").status,
        other.ask("DELETE", f"{instance}?lease=none").status,
        other.ask("PUT", instance, {"lease": "none", "address": other.host, "port": 2}).status,
        other.ask("PUT", f"{CONSUL}/v1/catalog/deregister", {"Node": machine.name}).status,
    ]
    equal(statuses, [500, 503, 409, 409, 409], "the attempts on another machine's instances")
    clone.stop()
    equal([addresses(members[0], "own"), states(members[0])[machine.name]], [[machine.host], "alive"], "what is left")
    print("a request through an agent changes only that machine's instances")


def maintenance(machine: Machine, member: Member) -> None:
    def register(service: str) -> None:
        body = {"lease": "none", "address": machine.host, "port": 1}
        check(machine.ask("PUT", f"{NATIVE}/v1/services/{service}/one", body).status < 300, "a registration")

    def lists() -> list[list[str]]:
        return [Service(member, service).listed() for service in ("drained", "late")]

    register("drained")
    member.concord("service", "drain", "drained", "one")
    equal(machine.ask("PUT", f"{CONSUL}/v1/agent/maintenance?enable=true").status, 200, "the start")
    register("drained")
    register("late")
    equal(lists(), [[], []], "the lists during the maintenance")
    equal(machine.ask("PUT", f"{CONSUL}/v1/agent/maintenance?enable=false").status, 200, "the end")
    equal(lists(), [[], ["one"]], "the lists after it")
    print("a machine's maintenance covers new instances, and its end leaves an earlier drain")


def describe(machine: Machine) -> None:
    node = {"Node": machine.name, "Address": machine.host, "NodeMeta": {"owner": "first"}}
    equal(machine.ask("PUT", f"{CONSUL}/v1/catalog/register", node).status, 200, "the registration of the node")


def move(machine: Machine, member: Member) -> None:
    describe(machine)
    body = {"lease": "none", "address": machine.host, "port": 1}
    equal(machine.ask("PUT", f"{NATIVE}/v1/services/removed/one", body).status, 201, "a registration")
    time.sleep(1)
    member.concord("service", "remove", "removed", "one")
    old, machine.host = machine.host, machine.host[:-1] + "3"
    for command in [f"address del {old}/24 dev eth0", f"address add {machine.host}/24 dev eth0",
                    f"route add default via {old[:-1]}1"]:
        run("ip", "-n", machine.name, *command.split())
    took = becomes(lambda: [addresses(member, name)[0] for name in ("plain", "own", "far")],
                   [machine.host, machine.host, "192.0.2.7"], "the addresses")
    equal(machine.addresses("own.service.consul") + machine.addresses("m0.node.consul"), [machine.host] * 2, "DNS")
    stays(Service(member, "removed").listed, [], "what was removed before the move", 2)
    print(f"a running machine was listed at its new address after {took:.1f} s")


def reboot(machine: Machine, member: Member) -> None:
    server, web = machine.serve(8000), Service(member)
    (machine.folder / "web.json").write_text(json.dumps(WEB))
    equal(machine.ask("PUT", f"{CONSUL}/v1/agent/reload").status, 403, "a reload by a program")
    (machine.folder / "bad.json").write_text("{")
    refusal = machine.ask("PUT", f"{CONSUL}/v1/agent/reload", caller="admin")
    check(refusal.status == 400 and "bad.json, line 1" in refusal.text, f"a reload with a bad file: {refusal}")
    (machine.folder / "bad.json").unlink()
    equal(machine.ask("PUT", f"{CONSUL}/v1/agent/reload", caller="admin").status, 200, "a reload")
    becomes(web.listed, [machine.name], "the list")
    machine.process.kill()
    server.kill()
    machine.reboot()
    machine.start()
    equal(web.listed(), [], "the list when the machine is back")
    watch = Watch(web)
    becomes(web.statuses, {machine.name: "failing"}, "the status")
    becomes(Service(member, "own").listed, [f"own@{machine.name}"], "a service without a check")
    check(not any(watch.lists()), f"a watch saw {watch.lists()}")
    print("after a reboot, a service is unlisted until it has been checked")


def replace(old: Machine, members: Sequence[Member]) -> None:
    old.register({"Name": "left-over", "Port": 1})
    describe(old)
    old.process.kill()
    new = Machine("new", 21, members, "--name", old.name).start()
    node = new.ask("GET", f"{CONSUL}/v1/catalog/node/{old.name}").json["Node"]
    equal([node["Address"], node["Meta"].get("owner")], [new.host, None], "the node")
    becomes(lambda: old.name in Service(members[0], "plain").instances("?all"), False, "the old machine's file")
    equal(Service(members[0], "left-over").instances("?all"), {}, "the old machine's registration")
    print("a new machine inherits nothing with its name")


def scale_in(machines: Sequence[Machine], member: Member) -> None:
    for machine in machines:
        machine.stop()
    equal([states(member)[machine.name] for machine in machines], ["stopped"] * 3, "the states")
    took = becomes(Service(member, "plain").listed, ["m0"], "the list")
    metrics = run("curl", "-s", "--cacert", "pki/ca.crt", "-H", f"Authorization: Bearer {member.token}",
                  f"{member.url}/metrics")
    check('concord_machines{state="stopped"} 3' in metrics, "the metric")
    print(f"three of five machines were stopped, and unlisted after {took:.1f} s")


def leave(machine: Machine, other: Machine, member: Member) -> None:
    plain = Service(member, "plain")
    for how in (lambda: other.process.signal(signal.SIGUSR1),
                lambda: other.ask("PUT", f"{CONSUL}/v1/agent/leave", caller="admin").json):
        other.start()
        becomes(plain.listed, ["m0", "m1"], "the list")
        how()
        until(lambda: other.events("machine_departed"), "the agent has left")
        stays(plain.listed, ["m0"], "the list", 3)
        other.stop()
    for how in (lambda: member.concord("machines", "leave", "m1"),
                lambda: machine.ask("PUT", f"{CONSUL}/v1/agent/force-leave/m1", caller="admin").json):
        other.start()
        becomes(plain.listed, ["m0", "m1"], "the list")
        other.process.kill()
        how()
        equal([plain.listed(), states(member)["m1"]], [["m0"], "left"], "the list and the state")
    member.concord("machines", "leave", "m0")
    becomes(plain.listed, ["m0"], "a machine that was given up, but runs")
    print("a machine that leaves is unlisted at once, and one that still runs joins again")
