"""An agent meets a new token, a silent member, a silent name server, a lost quorum, and callers without credentials."""
import json
import re
import signal
import time
from collections.abc import Sequence
from pathlib import Path

from launcher import ROOT, Member, check, equal, run, until
from machines import CONSUL, NATIVE, Machine, secure_cluster
from support import Service, becomes, stays


def main() -> None:
    members = secure_cluster()
    machine = Machine("one", 10, members, "--anonymous-token-file", "reader.token")
    (machine.folder / "web.json").write_text(json.dumps({"service": "web", "port": 1}))
    machine.start()
    becomes(Service(members[0]).listed, ["one"], "the list")
    rotation(machine, members[0])
    refused_token(members)
    silent_member(machine, members)
    certificate(members)
    no_quorum(machine, members)
    for member in members[1:]:
        member.launch()
    name_server(members[0].ready())


def rotation(machine: Machine, member: Member) -> None:
    copied = Machine("copied", 11, [member])
    copied.flags[5] = str(Path("agent.token.copy").resolve())
    Path("agent.token.copy").write_text(Path("agent.token").read_text())
    copied.wrapper += ["env", f"CREDENTIALS_DIRECTORY={Path.cwd()}"]
    copied.start()
    for name in ("agent", "reader"):
        member.concord("token", "rotate", name, "--overlap", "0s", "--out", "new.token")
        Path("new.token").replace(f"{name}.token")
    stays(Service(member).listed, ["one"], "the list", 12)
    equal(machine.addresses("web.concord"), [machine.host], "DNS")
    equal(copied.process.wait(), 78, "the exit code of an agent whose token systemd has copied")
    print("new token files are noticed")


def probes(machine: Machine) -> list[int]:
    """Returns the statuses of the DaemonSet's startup probe and readiness probe."""
    manifest = (ROOT / "docker/kubernetes/templates/agents.yaml").read_text()
    paths = dict(re.findall(r"(\w+)Probe:\s+httpGet: \{path: (\S+),", manifest))
    return [machine.ask("GET", NATIVE + paths[name], caller=None).status for name in ("startup", "readiness")]


def refused_token(members: Sequence[Member]) -> None:
    machine = Machine("refused", 14, members)
    machine.flags[5] = "app.token"
    machine.launch()
    until(lambda: machine.events("machine_refused") and machine.events("agent_listening"), "the token is refused")
    equal(probes(machine)[0], 503, "the startup probe")
    machine.stop()
    print("an agent whose token is refused fails its startup probe")


def silent_member(machine: Machine, members: Sequence[Member]) -> None:
    machine.register({"Name": "beat", "Port": 1, "Check": {"TTL": "1m"}})
    name = machine.ask("GET", f"{NATIVE}/v1/status", caller="admin").json["name"]
    current, = (member for member in members if member.name == name)
    current.process.signal(signal.SIGSTOP)
    began, beat = time.monotonic(), f"{CONSUL}/v1/agent/check/pass/service:beat"
    answer = machine.ask("PUT", beat)
    # Without an idle connection, nothing reaches the silent member, so the write may go to the next.
    check(answer.status == 200 or "may or may not" in answer.text, f"the heartbeat got {answer}")
    took = time.monotonic() - began
    until(lambda: machine.ask("PUT", beat).status == 200, "a heartbeat reaches another member")
    current.process.signal(signal.SIGCONT)
    print(f"a write to a silent member got {answer.status} after {took:.1f} s")


def certificate(members: Sequence[Member]) -> None:
    member = members[0]
    member.stop()
    member.start("--etcd")
    run("concord", "tls", "client", "pki", "robot")
    member.concord("role", "set", "robot", "--allow", "services:admin:/,leases:write,etcd:write:,kv:write:/")
    member.concord("token", "create", "robot", "--role", "robot", "--certificate", "robot")
    machine = Machine("robot", 12, [member], "--tls-cert", "pki/clients/robot/client.crt",
                      "--tls-key", "pki/clients/robot/client.key")
    del machine.flags[4:6]
    (machine.folder / "own.json").write_text(json.dumps({"service": "own", "port": 1}))
    machine.start()
    becomes(Service(member, "own").listed, ["robot"], "the service of a file")
    for method, url in [("POST", f"{NATIVE}/v3/kv/put"), ("PUT", f"{NATIVE}/v1/kv/a")]:
        answer = machine.ask(method, url, {"key": "YQ==", "value": "YQ=="}, None)
        check(answer.status in (400, 401, 403), f"{url} without credentials got {answer}")
    print("an agent's certificate serves its own files, and none of its callers")
    run("concord", "tls", "client", "pki", "heir")
    member.concord("token", "create", "heir", "--role", "robot", "--certificate", "heir")
    for name in ("client.crt", "client.key"):
        Path(f"pki/clients/heir/{name}").replace(f"pki/clients/robot/{name}")
    member.concord("token", "revoke", "robot")
    until(lambda: len(machine.events("machine_attached")) > 1, "the agent attaches with its new certificate")
    machine.stop()
    print("a replaced certificate is used without a restart")


def name_server(member: Member) -> None:
    """The member's name is first in /etc/hosts, and then only a name server that never answers could know it."""
    member.stop()
    Path(f"pki/members/{member.name}").rename("former-certificate")
    run("concord", "tls", "member", "pki", member.name, "--host", f"{member.host},first.test")
    member.start()
    machine = Machine("named", 13, [member])
    folder = Path("etc")
    folder.mkdir()
    (folder / "hosts").write_text(f"{member.host} first.test\n")
    (folder / "resolv.conf").write_text("nameserver 10.1.13.99\noptions timeout:30\n")
    run("ip", "-n", machine.name, "neighbour", "add", "10.1.13.99", "lladdr", "02:00:00:00:00:01", "dev", "eth0")
    script = 'for f in hosts resolv.conf; do mount --bind etc/$f /etc/$f; done; exec "$@"'
    machine.wrapper += ["sh", "-c", script, "-"]
    machine.flags[1] = f"https://first.test:{member.port}"
    # The members name their addresses, which the agent must not be able to use instead.
    for number in (1, 2):
        run("ip", "-n", machine.name, "route", "add", "unreachable", f"10.1.{number}.2")
    machine.start()
    (folder / "hosts").write_text("")
    member.stop()
    member.start()
    stays(lambda: [one["status"] for one in member.get("/v1/machines")["machines"] if one["name"] == "named"],
          ["alive"], "the machine", 12)
    machine.stop()
    print("a silent name server does not silence the machine")


def no_quorum(machine: Machine, members: Sequence[Member]) -> None:
    for member in members[1:]:
        member.stop()
    until(lambda: machine.ask("GET", f"{NATIVE}/readyz").status != 200, "the agent has no lease")
    equal(probes(machine)[1], 200, "the readiness probe")
    for url in [f"{CONSUL}/v1/agent/health/service/name/beat", f"{CONSUL}/v1/catalog/service/web",
                f"{NATIVE}/v1/services/beat"]:
        answer = machine.ask("GET", url)
        check(answer.json and "concord-stale" in answer.headers, f"{url} got {answer}")
    equal(machine.addresses("beat.service.consul"), [machine.host], "a name that nobody has asked for")
    check("EDE: 3" in machine.dig("beat.concord"), "the answer is not marked")
    check("SERVFAIL" in machine.dig("none.concord"), "a stale answer denies a name")
    reply = members[0].ask("GET", "/v1/machines?timeout=1s")
    equal((reply.status, reply.body["code"]), (503, "no_leader"), "the list of machines")
    print("without a quorum, a surviving member answers new lookups, marked as stale")
