"""What an agent meets in time: restarts, outages, a twin, refused files, an address that drops packets, new members."""
import json
import signal
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from launcher import PROGRAMS, Member, Process, check, concord, equal, until, urls
from machines import CONSUL, NATIVE, Machine, cut_off, secure_cluster, token
from support import Service, becomes, stays


def main() -> None:
    members = secure_cluster()
    machine = Machine("m0", 10, members, "--ttl", "3s", "--state", "m0.state", "--id", "first").start()
    absence(machine, members[0])
    outage(machine, members[0])
    limited(machine, members)
    twin(machine, members)
    refused_service(machine, members[0])
    black_hole(members)
    reloaded_members(members)
    new_members(members)


def condition(member: Member, name: str) -> Any:
    return next(one.get("agent") for one in member.get("/v1/machines")["machines"] if one["name"] == name)


def metrics(machine: Machine, *names: str) -> list[float]:
    lines = machine.ask("GET", f"{NATIVE}/metrics", caller=None).text.splitlines()
    values = dict(line.rsplit(" ", 1) for line in lines)
    return [float(values[f"concord_agent_{name}"]) for name in names]


def absence(machine: Machine, member: Member) -> None:
    machine.serve(8000)
    body = {"lease": "none", "address": machine.host, "port": 8000, "remove_after": "2s",
            "checks": [{"name": "up", "tcp": "127.0.0.1:8000", "interval": "1s"}]}
    equal(machine.ask("PUT", f"{NATIVE}/v1/services/brief/one", body).status, 201, "a registration")
    machine.register({"Name": "plain", "Port": 1})
    becomes(Service(member, "brief").listed, ["one"], "the list")
    memory = Path("m0.state/memory")
    until(lambda: memory.exists() and b"brief" in memory.read_bytes(), "the agent has kept the registration")
    equal(memory.stat().st_mode & 0o777, 0o600, "the mode of a file with tokens")
    machine.stop()
    becomes(Service(member, "brief").statuses, {}, "an instance with remove_after")
    member.call("DELETE", "/v1/services/plain/plain@m0?lease=none")
    machine.start()
    becomes(Service(member, "brief").listed, ["one"], "the instance after the agent's return")
    equal(Service(member, "plain").statuses(), {}, "an instance that was removed on purpose")
    print("a registration returns after its agent has been down for longer than remove_after")


def outage(machine: Machine, member: Member) -> None:
    def report(verb: str, name: str, caller: str = "app") -> int:
        return machine.ask("PUT", f"{CONSUL}/v1/agent/check/{verb}/service:{name}?note=why", caller=caller).status

    def verdict(name: str) -> int:
        return machine.ask("GET", f"{CONSUL}/v1/agent/health/service/name/{name}").status

    for name, ttl in ("sick", "1h"), ("well", "1h"), ("hung", "6s"):
        machine.register({"Name": name, "Port": 1, "Check": {"TTL": ttl}})
    timeless = f"{NATIVE}/v1/services/timeless/one"
    body = {"lease": "none", "address": machine.host, "port": 1, "checks": [{"name": "up", "report": True}]}
    equal(machine.ask("PUT", timeless, body).status, 201, "a registration")
    time.sleep(1)
    equal(machine.ask("PUT", f"{timeless}/checks/up", {"status": "passing"}).status, 200, "a report")
    for name in "sick", "well", "hung":
        equal((report("pass", name), verdict(name)), (200, 200), f"the report and the health of {name}")
    url = f"{NATIVE}/v1/services/well"
    tag = member.ask("GET", "/v1/services/well").headers["etag"]
    polls = [machine.ask("GET", url, None, "app", "-H", f"If-None-Match: {tag}").status for _ in range(3)]
    equal(polls[1:], [304, 304], "the answers to a poll")
    equal(metrics(machine, "attached", "cut_off", "faults"), [1, 0, 0], "a healthy agent's metrics")
    with cut_off([machine]):
        equal([report("fail", "sick"), report("pass", "well")], [200, 200], "reports in an outage")
        equal(machine.ask("PUT", f"{timeless}/checks/up", {"status": "failing"}).status, 503, "a report without a TTL")
        equal(report("fail", "well", caller="reader"), 500, "a report of a token that has made none before")
        becomes(lambda: [verdict(name) for name in ("sick", "well", "hung")], [503, 200, 503], "the agent's verdicts")
        polled = machine.ask("GET", url, None, "app", "-H", f"If-None-Match: {tag}")
        check(polled.status == 200 and "concord-stale" in polled.headers, f"a poll in an outage gets {polled}")
        becomes(lambda: metrics(machine, "attached", "cut_off"), [0, 1], "the metrics in an outage")
        check(min(metrics(machine, "stale_answers_total", "connections")) > 0, "stale answers or callers are uncounted")
    becomes(Service(member, "well").listed, ["well@m0"], "the service that has gone on reporting")
    becomes(Service(member, "sick").statuses, {"sick@m0": "failing"}, "the service that has reported a failure")
    equal(Service(member, "hung").listed(), [], "the service that has let its TTL pass")
    print("an agent times the reported checks in an outage, and passes their results on")


def limited(machine: Machine, members: Sequence[Member]) -> None:
    def hog(member: Member) -> Process:
        return Process("hog", ["curl", "-so/dev/null", "--cacert", "pki/ca.crt", "--oauth2-bearer", token("slow"),
                               "--rate", "200/s", f"{member.url}/v1/services/slow?timeout=[1000-99999]ms"])

    first, check_url = members[0], f"{CONSUL}/v1/agent/check/pass/service:slow"
    first.concord("token", "create", "slow", "--role", "app", "--out", "slow.token")
    machine.register({"Name": "slow", "Port": 1, "Check": {"TTL": "1h"}})
    time.sleep(1)
    equal(machine.ask("PUT", check_url, caller="slow").status, 200, "a report")
    with cut_off([machine]):
        equal(machine.ask("PUT", check_url.replace("pass", "fail"), caller="slow").status, 200, "a kept report")
        first.concord("token", "update", "slow", "--rate", "1")
        hogs = [hog(member) for member in members]
        (machine.folder / "late.json").write_text(json.dumps({"service": {"name": "late", "port": 1}}))
        machine.process.signal(signal.SIGHUP)
    becomes(Service(first, "late").listed, ["late@m0"], "a file's service beside a report that meets a limit")
    for process in hogs:
        process.signal(signal.SIGTERM)
    becomes(Service(first, "slow").statuses, {"slow@m0": "failing"}, "the kept report after the limit")
    (machine.folder / "late.json").unlink()
    print("a kept report whose token is at its limit holds nothing else back")


def twin(machine: Machine, members: Sequence[Member]) -> None:
    (machine.folder / "web.json").write_text(json.dumps({"service": "web", "port": 1}))
    equal(machine.ask("PUT", f"{CONSUL}/v1/agent/reload", caller="admin").status, 200, "a reload")
    equal(Service(members[0]).listed(), ["m0"], "the list when the reload is answered")
    ports = [word for flag in ("--listen", "--consul-listen", "--dns-listen") for word in (flag, "off")]
    second = Process("twin", [*machine.wrapper, PROGRAMS / "concordd", "agent", "--members", urls(members), "--tls-ca",
                              "pki/ca.crt", "--token-file", "agent.token", "--ttl", "3s", "--id", "second", *ports])
    stays(Service(members[0]).listed, ["m0"], "the first agent's service", 5)
    until(lambda: "another --id" in second.err, "the second agent says why it waits")
    second.kill()
    print("a second agent with the same name and another id is refused while the first renews")


def refused_service(machine: Machine, member: Member) -> None:
    told = until(lambda: condition(member, "m0"), "the agent has told of itself")
    equal((told["faults"], len(told["members"])), ([], 3), "what a healthy agent tells")
    check(told["build"] in member.concord("machines", "list"), "the list lacks the agent's build")
    forbidden = machine.folder / "secret.json"
    forbidden.write_text(json.dumps({"service": "secret", "port": 1, "token": token("reader")}))
    refusal = machine.ask("PUT", f"{CONSUL}/v1/agent/reload", caller="admin")
    check(refusal.status == 400 and "secret.json, line 1" in refusal.text, f"a reload gets {refusal}")
    until(lambda: "m0: m0.d/secret.json" in member.concord("machines", "list"), "the list shows the fault")
    equal(metrics(machine, "faults"), [1], "the faults in the metrics")
    forbidden.unlink()
    equal(machine.ask("PUT", f"{CONSUL}/v1/agent/reload", caller="admin").status, 200, "a reload")
    becomes(lambda: condition(member, "m0")["faults"], [], "the faults")
    print("a service that the cluster refuses fails the reload, and is shown with its machine")


def black_hole(members: Sequence[Member]) -> None:
    """The name's first address belongs to a network whose router drops all packets for it."""
    member = members[0]
    concord("tls", "member", "pki", member.name, "--host", member.host, "--host", "twice.test")
    member.process.signal(signal.SIGHUP)
    machine = Machine("m1", 11, members)
    lost = Machine("lost", 12, members)
    Path("hosts").write_text(f"{lost.host} twice.test\n{member.host} twice.test\n")
    machine.wrapper += ["unshare", "--mount", "sh", "-c", 'mount --bind hosts /etc/hosts; exec "$@"', "-"]
    machine.flags[1] = f"https://twice.test:{member.port}"
    with cut_off([lost]):
        machine.start()
    machine.stop()
    print("an agent attaches although the first address of its member's name drops packets")


def reloaded_members(members: Sequence[Member]) -> None:
    def give(text: str) -> None:
        settings.write_text(f"CONCORD_AGENT_MEMBERS={text}\n")
        machine.process.signal(signal.SIGHUP)

    machine, settings = Machine("m3", 14, members), Path("m3.env")
    machine.flags[:2] = ["--config", str(settings)]
    settings.write_text(f"CONCORD_AGENT_MEMBERS={urls(members[:1])}\n")
    machine.start()
    give(urls(members[:1]).replace("https", "http"))
    until(lambda: machine.events("agent_members_unusable"), "the agent refuses to leave TLS")
    nobody = f"https://{members[0].host}:1"
    give(nobody)
    becomes(lambda: (condition(members[0], "m3") or {}).get("members"), [nobody], "the agent's given members")
    equal(machine.ask("GET", f"{NATIVE}/v1/machines").status, 200, "a read through the members that it knew")
    machine.stop()
    print("SIGHUP gives an agent other members, and a wrong list does not cut it off")


def new_members(members: Sequence[Member]) -> None:
    machine = Machine("m2", 13, members[2:], "--state", "m2.state").start()
    until(Path("m2.state/memory").exists, "the agent has kept the members")
    members[0].concord("member", "remove", members[2].name)
    members[2].process.kill()
    machine.stop()
    machine.start()
    until(lambda: "--members" in str(condition(members[0], "m2")["faults"]), "the agent tells of its old --members", 60)
    print("an agent whose only given member has gone finds the others after a restart, and says so")
