"""Two things at once: a rotation or a restart in an outage, a full disk, checks that wait for each other."""
import contextlib
import json
import signal
import time
from pathlib import Path

from advice import curing, doctor_of
from launcher import check, concord, equal, run, typed, until, urls
from machines import CONSUL, NATIVE, Machine, cut_off, secure_cluster, token
from support import CALM, Service, becomes, stays

LAPSING = {"lease": "none", "address": "192.0.2.1", "port": 1, "remove_after": "1h",
           "checks": [{"name": "up", "report": True, "ttl": "1h", "status": "passing"}]}


def with_file(machine: Machine, document: object) -> Machine:
    (machine.folder / "all.json").write_text(json.dumps(document))
    return machine.start()


def aliases_of_a_node() -> None:
    members = secure_cluster()
    members[0].concord("role", "set", "agent", "--allow", "services:admin:/,leases:write")
    with_file(Machine("m0", 10, members), {
        "services": [{"name": "web", "port": 1}, {"name": "db", "port": 2}],
        "checks": [{"name": f"of-{name}", "alias_service": name} for name in ("web", "db")]})
    becomes(Service(members[0]).listed, ["web@m0"], "a service under two aliases of its node")


def removed_check_of_a_file() -> None:
    members = secure_cluster()
    machine = with_file(Machine("m0", 10, members), {
        "service": {"name": "web", "port": 1, "address": "0.0.0.0"},
        "check": {"name": "disk", "ttl": "1h", "status": "passing"}})
    becomes(Service(members[0]).listed, ["web@m0"], "the list")
    equal(Service(members[0]).instances()["web@m0"]["address"], machine.host, "what a file's wildcard stands for")
    equal(machine.ask("PUT", f"{CONSUL}/v1/agent/check/deregister/disk").status, 400, "the removal of a file's check")
    stays(Service(members[0]).listed, ["web@m0"], "the list", 1)


def outage() -> None:
    members = secure_cluster()
    web, report = Service(members[0]), f"{NATIVE}/v1/services/web/one/checks/up"
    machine = Machine("m0", 10, members, "--state", "state", "--anonymous-token-file", "reader.token").start()
    equal(machine.ask("PUT", f"{NATIVE}/v1/services/web/one", LAPSING).status, 201, "a registration")
    becomes(lambda: machine.addresses("web.service.consul"), ["192.0.2.1"], "the addresses")
    members[0].concord("token", "rotate", "app", "--out", "app.token")

    def has_followed() -> bool:
        equal(machine.ask("PUT", report, {"status": "passing"}).status, 200, "a report")
        return token("app").encode() in Path("state/memory").read_bytes()

    until(has_followed, "the remembered registration has the secret of the reports", 10)
    with cut_off([machine]):
        members[0].concord("token", "rotate", "reader", "--out", "reader.token")
        time.sleep(3)
        becomes(lambda: machine.addresses("web.service.consul"), ["192.0.2.1"], "the addresses with a new secret", 10)
        equal(machine.ask("PUT", report, {"status": "failing", "reason": "ill"}).status, 200, "a report in an outage")
        until(lambda: b"ill" in Path("state/memory").read_bytes(), "the agent has kept the failure", 10)
        machine.process.kill()
    machine.start()
    becomes(web.statuses, {"one": "failing"}, "the status after the agent's restart")


def full_disk() -> None:
    members = secure_cluster()
    Path("state").mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=64k", "tmpfs", "state")
    machine, memory = Machine("m0", 10, members, "--state", "state").start(), Path("state/memory")
    equal(machine.ask("PUT", f"{NATIVE}/v1/services/gone/one", LAPSING).status, 201, "a registration")
    until(lambda: memory.exists() and b"gone" in memory.read_bytes(), "the agent has kept the registration")
    with contextlib.suppress(OSError):
        Path("state/filler").write_bytes(bytes(1 << 20))
    equal(machine.ask("DELETE", f"{NATIVE}/v1/services/gone/one?lease=none").status, 200, "the removal")
    until(lambda: b"gone" not in memory.read_bytes(), "the file has lost the registration", 10)
    check(members[0].host.encode() in memory.read_bytes(), "the file has lost the members")


def bad_settings() -> None:
    members = secure_cluster()
    machine, settings = Machine("m0", 10, members), Path("m0.env")
    machine.flags[:2] = ["--config", str(settings)]
    good = f"CONCORD_AGENT_MEMBERS={urls(members)}\n"
    settings.write_text(good)
    machine.start()
    settings.write_text(good.replace(",", " "))
    check(machine.ask("PUT", f"{CONSUL}/v1/agent/reload", None, "agent").status >= 400, "a bad reload has succeeded")
    with curing(doctor_of(members), "agent_faults", "could not start again"):
        settings.write_text(good)
        machine.process.signal(signal.SIGHUP)


def refusals() -> None:
    """A certificate and a login of etcd show no token when they are refused."""
    members = secure_cluster(flags=[*CALM, "--etcd"])
    first, machine = members[0], Machine("m0", 10, members)

    def listed(name: str, field: str) -> bool:
        return field in first.get(f"/v1/auth/tokens/{name}")

    def log_in() -> int:
        body = {"name": "app", "password": token("app")}
        return machine.ask("POST", f"{first.url}/v3/auth/authenticate", body, None, "--cacert", "pki/ca.crt").status

    concord("tls", "client", "pki", "m0")
    first.concord("token", "create", "bound", "--role", "agent", "--certificate", "m0")
    machine.flags[4:6] = ["--tls-cert", "pki/clients/m0/client.crt", "--tls-key", "pki/clients/m0/client.key"]
    machine.start()
    first.concord("token", "rotate", "app")
    equal(log_in(), 200, "a login with the old secret")
    until(lambda: listed("bound", "used_ago_ms") and listed("app", "previous_used_ago_ms"), "both uses are known")
    again = typed(members, "token", "rotate", "app")
    check(again.returncode == 1 and machine.host in again.stderr, f"a second rotation says: {again.stderr}")
    first.concord("token", "rotate", "app", "--force")
    first.concord("token", "revoke", "bound")
    check(log_in() != 200, "a login with a secret that has ended")
    becomes(lambda: sorted(one["subject"] for one in doctor_of(members)() if one["id"] == "token_refused"),
            ["app", "bound"], "the refused tokens")
    first.concord("role", "set", "watcher", "--allow", "cluster:read")
    first.concord("token", "create", "watcher", "--role", "watcher", "--out", "watcher.token")
    said = typed(members, "doctor", token="watcher").stdout
    check("token_refused" in said and machine.host not in said, f"without auth:read, the doctor says: {said}")


def token_of_a_file() -> None:
    members = secure_cluster()
    machine = with_file(Machine("m0", 10, members), {"service": {"name": "web", "port": 1, "token": token("app")}})
    becomes(Service(members[0]).listed, ["web@m0"], "the list")
    members[0].concord("token", "rotate", "app")
    until(lambda: "old_secret_used" in typed(members, "doctor").stdout, "the file's old secret is a finding", 60)
    members[0].concord("token", "revoke", "app")
    (machine.folder / "all.json").unlink()
    machine.process.signal(signal.SIGHUP)
    becomes(Service(members[0]).listed, [], "a service whose file and token are gone")


def findings_end() -> None:
    """One machine leaves in a rotation, one gets a token with another id, and the role for DNS is mended."""
    members = secure_cluster()
    first, doctor = members[0], doctor_of(members)
    leaving = Machine("m0", 10, members).start()
    staying = Machine("m1", 11, members, "--anonymous-token-file", "reader.token")
    first.concord("token", "create", "own", "--role", "agent", "--out", "own.token")
    staying.flags[5] = "own.token"
    staying.start()
    first.concord("token", "rotate", "agent")
    with curing(doctor, "old_secret_used", leaving.host):
        leaving.process.signal(signal.SIGUSR1)
    first.concord("token", "revoke", "own")
    with curing(doctor, "token_refused", staying.host):
        becomes(lambda: first.get("/v1/machines")["machines"][1]["status"], "silent", "the machine without a token")
        first.concord("token", "create", "next", "--role", "agent", "--out", "next.token")
        Path("next.token").replace("own.token")
    first.concord("role", "set", "reader", "--allow", "kv:read:/")
    check("REFUSED" in staying.dig("web.service.consul"), "DNS needs no right")
    with curing(doctor, "agent_faults", "DNS is refused", seconds=60):
        first.concord("role", "set", "reader", "--allow", "services:read:/")


CASES = [aliases_of_a_node, removed_check_of_a_file, outage, full_disk, bad_settings, refusals, token_of_a_file,
         findings_end]
