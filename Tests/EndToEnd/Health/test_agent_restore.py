"""An agent outlives the power of two members, and then the restore of the cluster from an older backup."""
import shutil
import signal
import time
from collections.abc import Sequence

from launcher import PROGRAMS, Member, check, equal, run, until
from machines import CONSUL, NATIVE, Machine, secure_cluster
from support import Service, becomes

WEB = {"Name": "web", "Port": 8000, "Check": {"HTTP": "http://127.0.0.1:8000/", "Interval": "1s"}}


def main() -> None:
    members = secure_cluster()
    members[0].concord("role", "set", "agent", "--allow", "services:admin:/@machines/,leases:write")
    one, two = Machine("one", 10, members).start(), Machine("two", 11, members).start()
    server = one.serve(8000)
    two.serve(8000)
    for machine in (one, two):
        machine.register(WEB)
    one.register({"Name": "old", "Port": 1})
    one.register({"Name": "moved", "Port": 1})
    one.register({"Name": "beat", "Port": 1, "Check": {"TTL": "10m", "Status": "passing"}})
    becomes(lambda: sorted(one.passing("web")), ["one", "two"], "the list")
    members[0].concord("snapshot", "save", "backup")

    one.register({"Name": "moved", "Port": 2})
    for path in ("service/deregister/old", "check/fail/service:beat"):
        equal(one.ask("PUT", f"{CONSUL}/v1/agent/{path}").status, 200, path)
    equal(two.ask("PUT", f"{CONSUL}/v1/agent/leave", caller="admin").status, 200, "a leave")
    until(lambda: "has left" in two.ask("GET", f"{NATIVE}/readyz").text, "a machine that has left is not ready")
    becomes(Service(members[2]).listed, ["web@one"], "the list at the survivor")
    time.sleep(6)

    for member in members[:2]:
        member.process.signal(signal.SIGSTOP)
    outage(one)
    server.kill()
    own_checks(one)
    restore(one, members)


def outage(machine: Machine) -> None:
    until(lambda: machine.ask("GET", f"{NATIVE}/readyz").status != 200, "the agent has no lease")
    becomes(lambda: machine.passing("web"), ["one"], "the list in the outage")
    began = time.monotonic()
    answer = machine.ask("GET", f"{CONSUL}/v1/health/service/web?passing&index=1&wait=1s")
    check("concord-stale" in answer.headers and time.monotonic() - began < 4.5, f"a wait of 1 s got {answer}")
    print("the survivor's list replaces an older one, although the other members are silent")


def own_checks(machine: Machine) -> None:
    health = f"{CONSUL}/v1/agent/health/service"
    becomes(lambda: machine.ask("GET", f"{health}/name/web?format=text")[::2], (503, "critical"), "the verdict")
    answer = machine.ask("GET", f"{health}/id/web")
    check(answer.status == 503 and '"AggregatedStatus":"critical"' in answer.text, f"the verdict by id is {answer}")
    equal(machine.ask("GET", f"{health}/name/moved").status, 200, "the verdict on another service")
    print("in an outage, the agent does not call its own dead service healthy")


def restore(machine: Machine, members: Sequence[Member]) -> None:
    for member in members:
        member.process.kill()
    first = members[0]
    shutil.rmtree(first.name)
    run(PROGRAMS / "concordd", "restore", "--drill",
        "--from", "backup", "--data", first.name, "--name", first.name,
        "--advertise-peer", first.peer)
    listed = first.flags.index("--cluster")
    del first.flags[listed:listed + 2]
    first.start()

    def ports() -> list[list[int]]:
        return [[one["port"] for one in first.get(f"/v1/services/{name}")["instances"]]
                for name in ("old", "moved", "beat")]

    becomes(ports, [[], [2], []], "the ports after the restore")
    equal(machine.ask("PUT", f"{CONSUL}/v1/agent/check/pass/service:beat").status, 200, "a heartbeat")
    becomes(ports, [[], [2], [1]], "the ports after a heartbeat")
    print("after a restore, the agent brings back what its programs have said since the backup")
