"""What an agent does for its machine: checks, service files, tokens, restarts and changes of members."""
import json
import signal
from collections.abc import Sequence
from pathlib import Path

from launcher import Member, Process, check, equal, run, until
from machines import CONSUL, NATIVE, Machine, secure_cluster, secure_member, token
from support import Service, becomes, revision, stays

EVERY_SECOND = {"interval": "1s", "timeout": "900ms"}


def main() -> None:
    members = secure_cluster()
    machine = Machine("one", 10, members[:1]).start()
    names(machine, members)
    tokens(machine)
    checks(machine, members[0])
    files(machine, members[0])
    restart(machine, members[0])
    streams(machine)
    other_members(machine, members)


def names(machine: Machine, members: Sequence[Member]) -> None:
    equal(machine.ask("GET", f"{CONSUL}/v1/agent/self").json["Config"]["NodeName"], "one", "the node's name")
    equal(machine.ask("GET", f"{CONSUL}/v1/catalog/node/one").json["Node"]["Address"], machine.host, "its address")
    listed = machine.ask("GET", f"{NATIVE}/v1/machines").json["machines"]
    equal([(one["name"], one["status"]) for one in listed], [("one", "alive")], "the machines")
    twin = Machine("twin", 11, members, "--name", "ONE").launch()
    check("another address" in until(lambda: twin.events("machine_refused"), "the twin is refused")[0]["reason"], "why")
    twin.stop()
    print("the machine has its host's name, which no other can take")


def tokens(machine: Machine) -> None:
    machine.register({"Name": "plain", "Port": 80})
    for url, status in [(f"{NATIVE}/v1/services/plain", 401), (f"{CONSUL}/v1/health/service/plain", 403)]:
        equal(machine.ask("GET", url, caller=None).status, status, f"{url} without a token")
        equal(machine.ask("GET", url, None, "app", "-H", "Host: evil.example").status, 403, "a foreign Host")
    equal(machine.ask("PUT", f"{CONSUL}/v1/agent/service/register", {"Name": "x"}, "reader").status, 403, "a reader")
    until(lambda: machine.events("registration_refused"), "the agent logs a refused registration")
    equal(machine.ask("GET", f"{NATIVE}/v1/machines/one").status, 403, "the machine's secret for a program")
    check("REFUSED" in machine.dig("plain.service.consul"), "DNS has a token")
    machine.stop()
    machine.flags += ["--anonymous-token-file", "reader.token"]
    machine.start()
    for name in ("plain.service.consul", "plain.concord", "one.node.consul"):
        equal(machine.addresses(name), [machine.host], name)
    check(machine.host in machine.dig("+tcp", "plain.service.consul", "SRV"), "SRV over TCP")
    equal(machine.ask("GET", f"{NATIVE}/v1/services/plain", caller=None).status, 200, "an anonymous lookup")
    equal(machine.ask("PUT", f"{NATIVE}/v1/kv/x", 1, None).status, 403, "an anonymous write")
    print("each caller has its own token; DNS and anonymous callers have one only if it is given")


def checks(machine: Machine, member: Member) -> None:
    server = machine.serve(8000)
    machine.register({"Name": "web", "Port": 8000, "Check": {"HTTP": "http://0.0.0.0:8000/", "Interval": "1s"}})
    own = {"name": "up", "tcp": "127.0.0.1:8000", "fall": 1, "rise": 1, **EVERY_SECOND}
    body = {"lease": "none", "address": machine.host, "port": 8000, "checks": [own]}
    equal(machine.ask("PUT", f"{NATIVE}/v1/services/web/own", body).status, 201, "a registration")
    web = Service(member)
    becomes(web.statuses, {"own": "passing", "web@one": "passing"}, "the statuses", 5)
    equal({one["machine"] for one in web.instances().values()}, {"one"}, "the instances' machine")
    server.kill()
    becomes(web.statuses, {"own": "failing", "web@one": "failing"}, "the statuses", 5)
    machine.serve(8000)
    becomes(lambda: machine.passing("web"), ["one", "one"], "the passing instances", 8)

    for refused in [{"HTTP": "http://169.254.169.254/", "Interval": "1s"}, {"Args": ["true"], "Interval": "1s"}]:
        answer = machine.ask("PUT", f"{CONSUL}/v1/agent/service/register", {"Name": "bad", "Check": refused})
        equal(answer.status, 400, f"{refused}")
    forged = member.ask("PUT", "/v1/services/bad/x", body, {"Concord-Machine": f"one;{machine.host};{'0' * 16}"})
    check(forged.status >= 400 and not Service(member, "bad").instances("?all"), "a check was planted on the machine")
    print("the agent probes loopback; metadata addresses, commands and forged registrations are refused")


def files(machine: Machine, member: Member) -> None:
    flag = Path("well").resolve()
    script = {"args": ["test", "-e", str(flag)], "interval": "1s"}
    (machine.folder / "consul.json").write_text(json.dumps({"service": {"name": "db", "port": 1, "check": script}}))
    hanging = {"name": "hangs", "command": "sleep 1000", "interval": "1s", "timeout": "200ms"}
    own = {"service": "cron", "port": 2, "checks": [hanging]}
    (machine.folder / "own.JSON").write_text(json.dumps(own), "utf-8-sig")
    (machine.folder / "bad.json").write_text('{\r\n  "service": {\r\n    "name": "bad",,\r\n}')
    machine.process.signal(signal.SIGHUP)
    db, cron = Service(member, "db"), Service(member, "cron")
    becomes(db.statuses, {"db@one": "warning"}, "a command that exits with 1", 5)
    becomes(lambda: cron.reason("one"), "the command did not end in time", "a command that hangs", 5)
    refused = until(lambda: machine.events("service_file_refused"), "the agent logs a bad file")
    equal([(Path(event["file"]).name, event["line"]) for event in refused], [("bad.json", 3)], "the bad files")
    flag.touch()
    becomes(db.statuses, {"db@one": "passing"}, "a command that succeeds", 5)

    (machine.folder / "consul.json").write_text("{")
    (machine.folder / "own.JSON").unlink()
    machine.process.signal(signal.SIGHUP)
    becomes(cron.statuses, {}, "the service of a removed file", 5)
    equal(db.listed(), ["db@one"], "the service of a file that has turned bad")

    def faults_count() -> int:
        return len(member.get("/v1/machines")["machines"][0]["agent"]["faults"])

    becomes(faults_count, 2, "the faults that the cluster knows")
    (machine.folder / "consul.json").write_text(json.dumps({"service": {"name": "db", "port": 1, "check": script}}))
    (machine.folder / "bad.json").unlink()
    machine.process.signal(signal.SIGHUP)
    becomes(faults_count, 0, "the faults after the files are mended")
    print("service files of both forms are read on SIGHUP, and a bad one is named with its line")


def restart(machine: Machine, member: Member) -> None:
    session = machine.ask("PUT", f"{CONSUL}/v1/session/create", {}).json["ID"]
    before = revision(member)
    machine.process.kill()
    machine.start()
    stays(lambda: revision(member), before, "the revision", 3)
    equal(len(machine.ask("GET", f"{CONSUL}/v1/session/info/{session}").json), 1, "the session")
    Path("well").unlink()
    becomes(Service(member, "db").statuses, {"db@one": "warning"}, "a check after the restart", 5)
    print("a restart changes nothing, and the checks go on")


def streams(machine: Machine) -> None:
    watch = Process("watch", machine.curl("GET", f"{NATIVE}/v1/services/late?watch", None, "app", "-N"))
    until(lambda: '"instances":[]' in watch.out, "the watch has its first list")
    machine.register({"Name": "late", "Port": 1})
    until(lambda: "late@one" in watch.out, "the watch has the new instance")
    said = run(*machine.wrapper, "concord", "--token-file", "admin.token", "lock", "/job", "--", "echo", "held")
    equal(said, "held\n", "a lock")
    check(token("app") not in machine.process.err, "the log has a token")
    print("watches and the command line work through the agent")


def other_members(machine: Machine, members: Sequence[Member]) -> None:
    """The agent was given only the first member."""
    new = secure_member("d", 3)
    new.token = members[0].token
    new.start("--join", members[1].url, "--join-token-file", "admin.token")
    before = revision(new)

    def stays_attached() -> None:
        equal(machine.ask("GET", f"{NATIVE}/v1/status", caller="admin").status, 200, "a read")
        stays(lambda: machine.ask("GET", f"{NATIVE}/readyz").status, 200, "the agent's readiness", 12)
        equal(revision(new), before, "the revision")

    members[0].process.signal(signal.SIGSTOP)
    stays_attached()
    members[0].process.signal(signal.SIGCONT)
    until(lambda: machine.ask("GET", f"{NATIVE}/v1/status", caller="admin").json["name"] == members[0].name,
          "the agent is back at its first member", 35)
    for member in members:
        run("ip", "-n", machine.name, "route", "add", "unreachable", member.host)
    stays_attached()
    print("the agent passed over a frozen member, came back to it, and then used one that had joined later")
