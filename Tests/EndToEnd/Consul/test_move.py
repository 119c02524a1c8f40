"""Moves from a secured Consul to a secured Concord and back, as the guide says, and with mistakes.

It needs micromamba and root.
"""
import base64
import json
import shutil
import signal
import subprocess
import time
from collections.abc import Sequence
from typing import Any

from estate import ANONYMOUS, MANAGEMENT, READ_CATALOG, WEB_PORT, Estate, Machine
from faults import cut_off
from launcher import ENVIRONMENT, PROGRAMS, check, equal, start_all, typed, until
from packages import needs
from servers import API, consul_program, fetch
from standbys import Vault
from traffic import PROXY_PORT, DNSLookups, HTTPLookups, ProxiedRequests, Repeated, VaultWrites

VAULT_RULES = ('key_prefix "vault/" { policy = "write" } service "vault" { policy = "write" } '
               'session_prefix "" { policy = "write" } agent_prefix "" { policy = "read" } ' + READ_CATALOG)
MIRROR_TTL_SECONDS = 20


def once(estate: Estate, command: str, *flags: str, code: int, token: str = MANAGEMENT) -> str:
    """Runs a copy that does not follow, and returns all that it says."""
    result = subprocess.run([PROGRAMS / "concord", *estate.words(command), *flags], capture_output=True, text=True,
                            env=ENVIRONMENT | estate.variables() | {"CONSUL_HTTP_TOKEN": token}, check=False)
    check(result.returncode == code, f"{command} has exited with {result.returncode}: {result.stderr}")
    return result.stdout + result.stderr


def expect(askers: Sequence[Machine], service: str, addresses: Sequence[str], seconds: float = 30) -> None:
    def answers() -> dict[str, list[str]]:
        return {asker.name: asker.passing(service) for asker in askers}

    until(lambda: all(answer == sorted(addresses) for answer in answers().values()),
          lambda: f"{service} has {addresses}, not {answers()}", seconds)


def start(count: int, servers: int = 1) -> tuple[Estate, list[Machine]]:
    estate = Estate(servers)
    machines = [estate.add_machine(f"m{number}") for number in range(count)]
    expect(machines, "web", [machine.host for machine in machines])
    return estate, machines


def machines_there_and_back() -> None:
    """Five machines move one at a time, while HAProxy sends requests by DNS and Vault serves."""
    def active() -> Vault:
        return until(lambda: next((vault for vault in vaults if vault.is_active()), None), "Vault is active", 90)

    def vault_token() -> str:
        return str(active().call("/v1/auth/token/create", {"policies": ["default"]})["auth"]["client_token"])

    def is_valid(token: str) -> bool:
        return active().ask("GET", "/v1/auth/token/lookup-self", token=token)[0] == 200

    def serves_again() -> None:
        count = len(writes.stored)
        until(lambda: len(writes.stored) > count + 5, "Vault serves", 90)
        until(lambda: all(len(machine.passing("vault")) == 2 for machine in machines), "both Vaults are listed", 90)

    estate = Estate()
    consul = {"address": API, "token": estate.token("vault", VAULT_RULES)}
    vaults = Vault.pair(Vault.install(), {"storage": {"consul": consul}, "service_registration": {"consul": consul}})
    machines = [estate.add_machine(vault.name, (vault.host, vault.wrapper)) for vault in vaults]
    machines += [estate.add_machine(name) for name in ("third", "fourth", "fifth")]
    addresses = [machine.host for machine in machines]
    expect(machines, "web", addresses)
    for vault in vaults:
        vault.start()
    kept, revoked = vault_token(), vault_token()
    dismissed = estate.token("dismissed", 'key_prefix "app/" { policy = "read" }')
    estate.call("PUT", "kv/app/setting", "old")
    ProxiedRequests.launch_proxy(machines[2])
    until(lambda: fetch(PROXY_PORT, "/", host=machines[2].host)[0] == 200, "HAProxy has backends")
    proxied, writes = ProxiedRequests(machines[2]), VaultWrites(vaults)
    expect(machines, "vault", addresses[:2])
    lookups: list[Repeated] = [DNSLookups(machine, addresses) for machine in machines]
    lookups += [HTTPLookups(machine, "web", addresses) for machine in machines]
    lookups += [HTTPLookups(machine, "vault", addresses[:2]) for machine in machines[3:]]

    importer = estate.follow("import-consul")
    for machine in machines:
        machine.to_concord(importer)
        serves_again()
        equal(machine.call("GET", "kv/app/setting?raw", token=dismissed), "old", "a key during the move")
    importer.tell("finish")
    importer.says("holds 'vault/core/lock'")
    importer.force()
    serves_again()
    check(is_valid(kept) and is_valid(revoked), "Vault has lost its tokens")
    active().call("/v1/auth/token/revoke", {"token": revoked})
    caller = estate.members[0].call("GET", "/v1/auth/whoami", headers={"Authorization": f"Bearer {dismissed}"})
    estate.admin("token", "revoke", caller["id"])
    machines[0].call("PUT", "kv/app/setting", "new", estate.app_token)
    equal(estate.call("GET", "kv/app/setting?raw"), "old", "the key that Consul has kept")

    exporter = estate.follow("export-consul")
    exporter.tell("force")
    exporter.says("Bridging the catalogs")
    for machine in machines:
        serves_again()
        machine.to_consul(exporter)
    exporter.ends()
    serves_again()
    for repeated in [*lookups, proxied, writes]:
        repeated.end()
        print(f"  {repeated.name}: {repeated.answers} answers, at most {repeated.longest_gap:.1f} s apart")
    wrong = [text for repeated in [*lookups, proxied] for text in repeated.wrong]
    check(not wrong, f"{len(wrong)} answers are wrong: {wrong[:20]}\n{importer.err}\n{exporter.err}")
    equal(proxied.backends, {machine.name for machine in machines}, "the backends of HAProxy")
    equal(writes.stored - active().numbers(), set(), "the writes that Vault has lost")
    check(is_valid(kept) and not is_valid(revoked), "Vault's tokens are not as Concord has left them")
    equal(machines[4].call("GET", "kv/app/setting?raw", token=estate.app_token), "new", "a key after the way back")
    equal(estate.ask("GET", "kv/app/setting", token=dismissed)[0], 403, "the status for a revoked token")
    entries = estate.call("GET", "catalog/service/web")
    equal(sorted(entry["Node"] for entry in entries), sorted(machine.name for machine in machines), "Consul's catalog")


def catalogs() -> None:
    """Health, maintenance and external services cross the bridge, and a dead bridge leaves nothing listed."""
    estate, (old, new, resting) = start(3)
    external = {"Node": "far", "Address": "10.9.0.1", "Service": {"Service": "db", "Port": 5432}}
    estate.call("PUT", "catalog/register", external)
    resting.call("PUT", "agent/service/maintenance/web?enable=true&reason=disk")
    importer = estate.follow("import-consul")
    for machine in (new, resting):
        machine.to_concord(importer)
    both = [old, new]
    expect(both, "web", [old.host, new.host])
    expect(both, "db", ["10.9.0.1"])
    for sick, sound in (both, both[::-1]):
        sick.web.kill()
        expect(both, "web", [sound.host])
        sick.start_web()
        expect(both, "web", [old.host, new.host])
    estate.call("PUT", "catalog/deregister", {"Node": "far"})
    estate.call("PUT", "catalog/register", external | {"Node": "near", "Address": "10.9.0.2"})
    expect(both, "db", ["10.9.0.2"])

    importer.kill()
    for machine in both:
        expect([machine], "web", [machine.host], MIRROR_TTL_SECONDS + 5)
    new.call("PUT", "kv/app/passed", "on", estate.app_token)
    equal(estate.call("GET", "kv/app/passed?raw"), "on", "a key that was written while the bridge was dead")
    importer = estate.follow("import-consul")
    expect(both, "web", [old.host, new.host])
    old.to_concord(importer)
    importer.force()
    expect(both, "web", [old.host, new.host])
    expect(both, "db", ["10.9.0.2"])
    new.call("PUT", "catalog/deregister", {"Node": "near"})
    new.call("PUT", "catalog/register", external)
    once(estate, "export-consul", "--force", code=0)
    equal([entry["Node"] for entry in estate.call("GET", "catalog/service/db")], ["far"], "the external services")


def forgotten() -> None:
    """A machine, its lock and its writes are forgotten, the importer is killed, and Consul's leader dies."""
    estate, (old, new) = start(2, servers=3)
    token = estate.app_token
    check("global-management" in once(estate, "import-consul", code=1, token=token), "a weak token is not named")
    session = old.call("PUT", "session/create", {"Name": "nightly", "LockDelay": "5s"}, token)["ID"]
    check(old.call("PUT", f"kv/app/lock?acquire={session}", "old", token), "the lock was not free")
    old.call("PUT", "kv/app/gone", "soon", token)
    importer = estate.follow("import-consul")
    new.to_concord(importer)
    rival = new.call("PUT", "session/create", {"Name": "rival"}, token)["ID"]
    check(not new.call("PUT", f"kv/app/lock?acquire={rival}", "new", token), "the lock has two holders")
    new.call("PUT", f"session/destroy/{rival}", token=token)
    check("move_under_way" in estate.admin("doctor", "--json"), "the doctor does not show the move")

    importer.kill()
    old.call("DELETE", "kv/app/gone", token=token)
    head = estate.call("GET", "status/leader").split(":")[0]
    next(server for server in estate.servers if server.host == head).consul.kill()
    until(lambda: new.ask("PUT", "kv/app/after", "death", token)[0] == 200, "a write after the leader's death")
    importer = estate.follow("import-consul")
    importer.tell("finish")
    for text in ("the session 'nightly' on m0 holds 'app/lock'", "the machine m0 still runs Consul's agent"):
        importer.says(text)
    time.sleep(20)
    check(importer.is_running(), "the import has gone on past a holder")
    importer.force(3)
    check("Consul is not closed" in importer.err, importer.err)
    equal(estate.call("GET", "session/list"), [], "Consul's sessions")
    rival = new.call("PUT", "session/create", {"Name": "rival"}, token)["ID"]
    check(not new.call("PUT", f"kv/app/lock?acquire={rival}", "new", token), "the lock had no delay")
    until(lambda: new.call("PUT", f"kv/app/lock?acquire={rival}", "new", token), "the lock's delay ends")
    equal(new.call("GET", "kv/app/?keys", token=token), ["app/after", "app/lock"], "the keys")
    old.call("PUT", "kv/app/late", "lost", token)
    check("app/late" in once(estate, "import-consul", code=3), "a late write is not named")
    check("new" in estate.admin("history", "consul:app/lock"), "the key has no history")


def wiped() -> None:
    """The source loses its data during the import."""
    estate, _ = start(0)
    estate.call("PUT", "kv/app/precious", "dear")
    importer = estate.follow("import-consul")
    estate.servers[0].consul.kill()
    shutil.rmtree("s0.consul")
    estate.start_consul()
    # It may first find that the new Consul does not know its token yet.
    importer.stops()
    check("has lost data" in once(estate, "import-consul", "--force", code=1), "the cause is not named")
    estate.admin("moves", "end", json.loads(estate.admin("moves", "list", "--json"))["moves"][0]["id"])
    check("dear" in estate.admin("history", "consul:app/precious"), "the copy is gone")


def strays_on_the_way_back() -> None:
    """A program writes to Consul before the keys are back, and another to Concord afterwards."""
    estate, (machine,) = start(1)
    estate.call("PUT", "kv/app/one", "1")
    importer = estate.follow("import-consul")
    machine.to_concord(importer)
    importer.force()
    machine.call("PUT", "kv/app/two", "2", estate.app_token)
    machine.call("DELETE", "kv/app/one", token=estate.app_token)
    estate.call("PUT", "kv/app/before", "stray")
    check("app/before" in once(estate, "export-consul", "--force", code=1), "an earlier write is not named")
    frozen = estate.follow("export-consul", "--overwrite")
    frozen.signal(signal.SIGSTOP)
    machine.call("PUT", "kv/app/two", "22", estate.app_token)
    exporter = estate.follow("export-consul")
    frozen.signal(signal.SIGCONT)
    frozen.stops("taken over")
    estate.call("PUT", "kv/app/during", "stray")
    exporter.stops("app/during")
    equal(estate.call("GET", "kv/app/during?raw"), "stray", "the stray write")
    once(estate, "export-consul", "--overwrite", "--force", code=0)
    machine.call("PUT", "kv/app/three", "3", estate.app_token)
    equal(estate.call("GET", "kv/app/?keys"), ["app/three", "app/two"], "Consul's keys")


def sessions() -> None:
    """A converted machine keeps its sessions past Consul's reconciliation, and loses them when it goes back."""
    def lock() -> str:
        session = machine.call("PUT", "session/create", {}, estate.app_token)["ID"]
        check(machine.call("PUT", f"kv/app/{session}?acquire={session}", "", estate.app_token), "a lock is not free")
        return str(session)

    estate, (machine,) = start(1)
    importer = estate.follow("import-consul")
    machine.to_concord(importer)
    time.sleep(5)
    importer.kill()
    session = lock()
    time.sleep(65)
    check(estate.call("GET", f"session/info/{session}"), "the session has not lasted")
    patient = machine.call("PUT", "session/create", {"TTL": "1h"}, estate.app_token)["ID"]
    machine.call("PUT", f"kv/app/patient?acquire={patient}", "", estate.app_token)
    importer = estate.follow("import-consul")
    importer.force()
    check("'app/patient' stays locked" in importer.err, importer.err)
    exporter = estate.follow("export-consul")
    exporter.tell("force")
    exporter.says("Bridging the catalogs")
    session = lock()
    machine.to_consul(exporter)
    exporter.ends()
    check(not estate.call("GET", f"session/info/{session}"), "a session has outlived Concord's agent")


def missed_steps() -> None:
    """A key does not fit, an agent lacks its anonymous token, and Consul's agent comes back after the switch."""
    estate, (machine,) = start(1)
    importer = estate.follow("import-consul")
    for name, complaint in (("x" * 17_000, "does not fit"), ("caf%E9", "is no UTF-8")):
        estate.call("PUT", f"kv/app/{name}", "odd")
        importer.says(complaint)
        estate.call("DELETE", f"kv/app/{name}")
    machine.launch_concord(has_anonymous_token=False)
    importer.says("--anonymous-token-file")
    machine.concord.kill()
    machine.to_concord(importer)
    move = json.loads(estate.admin("moves", "list", "--json"))["moves"][0]["id"]
    check("--force" in typed(estate.members, "moves", "end", move).stderr, "the move has ended under an agent")
    importer.force()
    machine.concord.kill()
    machine.launch_consul()
    machine.launch_concord()
    until(lambda: "has its ports" in typed(estate.members, "doctor").stdout, "the doctor names the machine", 60)


def way_back_forgets_nothing() -> None:
    """Tokens are rotated before and revoked after the keys go back, and an external service has never come along."""
    def identity(token: str) -> str:
        return str(estate.members[0].call("GET", "/v1/auth/whoami", headers={"Authorization": f"Bearer {token}"})["id"])

    estate, (machine,) = start(1)
    rotated, revoked = (estate.token(name, READ_CATALOG) for name in ("rotated", "revoked"))
    checks = [{"Name": f"c{number}", "ServiceID": "many", "Status": "passing"} for number in range(10)]
    estate.call("PUT", "catalog/register",
                {"Node": "far", "Address": "10.9.0.1", "Service": {"Service": "many"}, "Checks": checks})
    importer = estate.follow("import-consul")
    machine.to_concord(importer)
    importer.force(3)
    estate.admin("token", "rotate", identity(rotated), "--out", "rotated.token")
    exporter = estate.follow("export-consul")
    exporter.tell("force")
    exporter.says("Bridging the catalogs")
    estate.admin("token", "revoke", identity(revoked))
    until(lambda: all(estate.ask("GET", "acl/token/self", token=token)[0] == 403 for token in (rotated, revoked)),
          "Consul refuses both tokens")
    check(estate.call("GET", "catalog/service/many"), "the only copy of a service is gone")


def narrowed_rights() -> None:
    """Concord takes rights from tokens, which neither the way back nor a second import returns to them unasked."""
    def identity(token: str) -> dict[str, Any]:
        return dict(estate.members[0].call("GET", "/v1/auth/whoami", headers={"Authorization": f"Bearer {token}"}))

    def end_moves() -> None:
        for move in json.loads(estate.admin("moves", "list", "--json"))["moves"]:
            estate.admin("moves", "end", move["id"], "--force")

    estate, _ = start(0)
    rules = 'key_prefix "app/" { policy = "write" }'
    narrowed, dismissed = (estate.token(name, rules) for name in ("cut", "dismissed"))
    once(estate, "import-consul", "--force", code=0)
    estate.admin("role", "set", identity(narrowed)["roles"][0], "--allow", "consul:read:app/")
    check("(cut) lacks consul:write:app/" in once(estate, "export-consul", "--force", code=1), "the token is not named")
    policy = next(one for one in estate.call("GET", "acl/policies") if one["Name"] == "cut")
    estate.call("PUT", f"acl/policy/{policy['ID']}", {"Name": "cut", "Rules": 'key_prefix "app/" { policy = "read" }'})
    once(estate, "export-consul", "--force", code=0)

    estate.admin("token", "revoke", identity(dismissed)["id"])
    end_moves()
    for command in ("import-consul", "export-consul"):
        said = once(estate, command, "--force", "--overwrite", code=1)
        check("(dismissed) has been revoked in Concord" in said, f"{command} does not name the token: {said}")
    end_moves()
    once(estate, "import-consul", "--force", "--overwrite", "--allow-wider-tokens", code=0)
    identity(dismissed)


def changing_tokens() -> None:
    """During an import, a legacy token is made, a job's service is away, and Concord takes a token's role."""
    estate, _ = start(0)
    jobs = estate.token("jobs", 'service_prefix "job" { policy = "write" }')
    estate.call("PUT", "catalog/register", {"Node": "far", "Address": "10.9.0.1", "Service": {"Service": "job1"}})
    importer = estate.follow("import-consul")
    for _ in range(6):
        estate.call("PUT", "acl/create", {"Type": "client", "Rules": 'key "a" { policy = "read" }'})
        time.sleep(0.4)
    estate.call("PUT", "catalog/deregister", {"Node": "far"})
    caller = estate.members[0].call("GET", "/v1/auth/whoami", headers={"Authorization": f"Bearer {estate.app_token}"})
    estate.admin("token", "update", caller["id"], "--role", "agent")
    importer.force()
    equal(estate.members[0].get(f"/v1/auth/tokens/{caller['id']}")["roles"], ["agent"], "the roles")
    rights = estate.members[0].call("GET", "/v1/auth/whoami", headers={"Authorization": f"Bearer {jobs}"})["rights"]
    equal([right.get("prefix") for right in rights], ["/job1/"], "the rights on a stopped job")


def ended_sessions() -> None:
    """Sessions end just before each switch: one takes its key along, and one lives for a moment."""
    def hold(key: str, **fields: str) -> tuple[str, bool]:
        session = machine.call("PUT", "session/create", {"LockDelay": "40s", **fields})["ID"]
        return session, machine.call("PUT", f"kv/{key}?acquire={session}", "held")

    estate, (machine,) = start(1)
    for command in ("import-consul", "export-consul"):
        follower = estate.follow(command)
        if command == "import-consul":
            machine.to_concord(follower)
        gone = hold(f"{command}/gone", Behavior="delete")[0]
        time.sleep(2)
        for session in gone, hold(f"{command}/brief")[0]:
            machine.call("PUT", f"session/destroy/{session}")
        follower.tell("force")
        until(lambda: follower.out, lambda: f"the keys switch: {follower.err}")  # noqa: B023
        rivals = [hold(f"{command}/{name}") for name in ("gone", "brief")]
        equal([is_locked for _, is_locked in rivals], [False, False], f"the locks after {command}")
        equal(machine.call("GET", f"kv/{command}/?keys"), [f"{command}/brief"], "the keys")
        time.sleep(62 * (command == "import-consul"))


def lookups_of_writers() -> None:
    """Where anonymous callers see no catalog, a token that only writes a service comes to see it only on request."""
    def rights() -> str:
        return estate.admin("role", "list")

    estate, _ = start(0)
    estate.call("PUT", f"acl/token/{ANONYMOUS}", {"Policies": []})
    importer = estate.follow("import-consul")
    check("--allow-lookups" in importer.err and "services:write:/web/" not in rights(), importer.err)
    importer.kill()
    estate.follow("import-consul", "--allow-lookups").kill()
    once(estate, "import-consul", "--force", code=0)
    check("services:write:/web/" in rights(), "the right has not outlasted its flag")


def monitored() -> None:
    """The members take over the checks of consul-esm, which Consul still has after the way back."""
    def register(name: str, port: int, at: Estate | Machine) -> None:
        definition = {"HTTP": f"http://{machine.host}:{port}/", "Interval": "1s", "Timeout": "1s"}
        at.call("PUT", "catalog/register", {
            "Node": name, "Address": machine.host, "NodeMeta": {"external-node": "true"},
            "Service": {"Service": name, "Port": port},
            "Checks": [{"Name": "up", "ServiceID": name, "Status": "passing", "Definition": definition},
                       {"Name": "ping", "CheckID": "externalNodeHealth", "Status": "passing"}]})

    estate = Estate(1, "--probe-allow", f"10.0.0.0/8:{WEB_PORT}")
    machine = estate.add_machine("m0")
    for name, port in ("shop", WEB_PORT), ("again", WEB_PORT), ("banned", 81):
        register(name, port, estate)
    estate.call("PUT", "catalog/register", {
        "Node": "dead", "Address": "10.9.0.1", "NodeMeta": {"external-node": "true"}, "Service": {"Service": "dead"},
        "Check": {"Name": "ping", "CheckID": "externalNodeHealth", "Status": "critical"}})
    importer = estate.follow("import-consul")
    importer.says("may not probe")
    machine.to_concord(importer)
    importer.force(3)
    for name in ("shop", "banned"):
        expect([machine], name, [machine.host])
    machine.call("PUT", "catalog/deregister", {"Node": "again"})
    register("again", WEB_PORT, machine)
    machine.web.kill()
    for name in ("shop", "again", "dead"):
        expect([machine], name, [])
    once(estate, "export-consul", "--force", code=3)
    equal([one["Definition"].get("HTTP") for one in estate.call("GET", "health/checks/shop")],
          [f"http://{machine.host}:{WEB_PORT}/"], "the definitions in Consul")

    estate.call("PUT", "catalog/deregister", {"Node": "banned"})
    estate.admin("moves", "end", json.loads(estate.admin("moves", "list", "--json"))["moves"][-1]["id"], "--force")
    once(estate, "import-consul", "--force", "--overwrite", code=0)
    expect([machine], "banned", [])


def outages() -> None:
    """Concord loses its quorum, and on each way a machine is cut off while the command waits for it."""
    estate, (old, new) = start(2)
    importer = estate.follow("import-consul")
    new.to_concord(importer)
    for member in estate.members[1:]:
        member.process.kill()
    time.sleep(MIRROR_TTL_SECONDS + 10)
    equal(old.passing("web"), [old.host, new.host], "the instances while Concord has no quorum")
    start_all(estate.members[1:])
    with cut_off(old.host, estate.addresses):
        importer.tell("finish")
        importer.says("the machine m0 has failed but not left")
        importer.force(3)
    exporter = estate.follow("export-consul")
    exporter.tell("force")
    exporter.says("Bridging the catalogs")
    with cut_off(new.host, [member.host for member in estate.members]):
        until(lambda: "silent" in estate.admin("machines", "list"), "the machine falls silent")
        time.sleep(3)
        check(exporter.is_running(), "the bridge has ended although a machine has not left")


def large(keys: int = 100_000) -> None:
    """A writer behind a converted agent never stops, and pauses for at most 3 s in either direction."""
    class Writer(Repeated):
        def attempt(self) -> bool:
            return machine.ask("PUT", f"kv/app/written/{self.answers}", "x", estate.app_token)[0] == 200

    estate, (machine,) = start(1)
    value = base64.b64encode(bytes(100)).decode()
    for first in range(0, keys, 64):
        estate.call("PUT", "txn", [{"KV": {"Verb": "set", "Key": f"app/many/{number}", "Value": value}}
                                   for number in range(first, min(first + 64, keys))])
    for command in ("import-consul", "export-consul"):
        began = time.monotonic()
        follower = estate.follow(command)
        copied = time.monotonic() - began
        if command == "import-consul":
            machine.to_concord(follower)
        writer = Writer("writer")
        time.sleep(3)
        follower.tell("force")
        until(lambda: follower.out, lambda: f"the keys switch: {follower.err}", 120)  # noqa: B023
        time.sleep(2)
        writer.end()
        follower.send_signal(signal.SIGINT)
        print(f"  {command}: equal after {copied:.1f} s, and the writer paused for {writer.longest_gap:.2f} s")
        check(writer.longest_gap <= 3, "the pause is too long")
        equal(len(machine.call("GET", "kv/app/written/?keys")), writer.answers, "the writer's keys")
        equal(len(machine.call("GET", "kv/app/many/?keys")), keys, "the other keys")
        machine.call("DELETE", "kv/app/written/?recurse")


CASES = [machines_there_and_back, catalogs, forgotten, wiped, strays_on_the_way_back, sessions, missed_steps,
         way_back_forgets_nothing, narrowed_rights, changing_tokens, ended_sessions, lookups_of_writers, monitored,
         outages, large]


def install(case: str) -> None:
    consul_program()
    if case == machines_there_and_back.__name__:
        needs("haproxy")
        Vault.install()
