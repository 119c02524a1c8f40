"""The requests that a release is sent: every operation, and a case of each rule that differs between feature levels.

Such a case is sent at every level that has its operations, so that the logs show both sides of the rule. Large values
are zeros, which take no room when they are packed.
"""
import socket
import time
from collections.abc import Callable
from typing import Any

from launcher import check, free_port, until
from recorder import Machine, Recorder, Session

Step = Callable[[Recorder], None]
STEPS: list[tuple[int, Step]] = []
HOUR_MS = 3_600_000


def since(level: int) -> Callable[[Step], Step]:
    def add(step: Step) -> Step:
        STEPS.append((level, step))
        return step
    return add


def steps(level: int) -> list[Step]:
    return [step for first, step in STEPS if first <= level]


def instance(lease: str = "none", *checks: dict[str, Any], address: str = "127.0.0.1") -> dict[str, Any]:
    return {"lease": lease, "address": address, "port": 80} | ({"checks": list(checks)} if checks else {})


def hourly(lease: str, begins_in_ms: int) -> dict[str, Any]:
    return {"lease": lease, "period": "1h", "offset": f"{(int(time.time() * 1000) + begins_in_ms) % HOUR_MS // 1000}s"}


def await_removal(member: Recorder, target: str) -> None:
    until(lambda: member.ask("GET", target).status != 200, f"{target} is gone")


# The steps around the others


def before_upgrade(member: Recorder) -> None:
    """Leaves things that the next level has to take over."""
    keys(member, "/early")
    member.put("/kept/early", "from the first level")
    if member.level >= 3:
        member.send("POST /v1/locks/early", {"lease": member.lease("2h")})
    if member.level >= 5:
        member.send("PUT /v1/quotas?prefix=/debt/", {"written_bytes_per_minute": 100})
        member.put("/debt/a", bytes(5000))
        lease = member.lease()
        member.send("POST /v1/schedules/early-job", hourly(lease, 55_000))
        member.send(f"DELETE /v1/leases/{lease}")
        Machine(member, "early", "127.0.0.9")


def after_snapshot(member: Recorder) -> None:
    if member.level >= 5:
        # The member measures its memory once a second.
        time.sleep(3)
    member.put("/kept/late", "after the snapshot")
    member.put("/kept/early", "overwritten")
    if member.level >= 3:
        member.kept_lease = member.lease()
        member.send(f"PUT /v1/kv/kept/owned?lease={member.kept_lease}", "before the restore")


def after_restore(member: Recorder) -> None:
    member.put("/kept/restored", "in the new cluster")
    if member.level >= 3:
        member.send(f"PUT /v1/kv/kept/owned?lease={member.kept_lease}", "after it", succeeds=member.level < 4)


# The tree and the members


@since(1)
def keys(member: Recorder, root: str = "/tree") -> None:
    member.put(f"{root}/a/b", "one")
    member.send(f"PUT /v1/kv{root}/a/b", "refused", {"If-None-Match": "*"}, succeeds=False)
    member.put(f"{root}/large", bytes(600))
    member.put(f"{root}/large", bytes(700))
    member.send(f"POST /v1/kv{root}/a?sequential=n-", "first", {"Idempotency-Key": f"key{member.level}"})
    member.put(f"{root}/count", "1")
    for _ in range(2):
        member.send(f"PATCH /v1/kv{root}/count", {"increment": 41},
                    {"Concord-Client": f"{member.level:032x}; seq=1; done=0"})
    member.send(f"DELETE /v1/kv{root}/a?recursive")


@since(1)
def members(member: Recorder) -> None:
    newcomer = {"id": f"{2:032x}", "name": "newcomer", "peer": f"{member.host}:{free_port()}"}
    member.send("POST /v1/cluster/change", {"add": [newcomer]})
    member.send("DELETE /v1/cluster/change")
    until(lambda: not member.get("/v1/cluster").get("change"), "the change has ended")

    own = member.get("/v1/status")["member"]
    successor = {"id": f"{3:032x}", "name": "successor", "peer": member.peer}
    member.send("POST /v1/cluster/change", {"add": [successor], "remove": [own]}, succeeds=member.level >= 6)
    if member.level >= 6:
        member.send("DELETE /v1/cluster/change")
        until(lambda: not member.get("/v1/cluster").get("change"), "the change has ended")
        member.send("POST /v1/cluster/change", {"priorities": {own: 7}})


@since(3)
def lifetimes(member: Recorder) -> None:
    member.change_settings(lease_ttl_min_ms=100)
    member.send("PUT /v1/kv/box?container")
    member.send("POST /v1/kv/box?sequential=t-&ttl=100ms", "brief")
    await_removal(member, "/v1/kv/box")
    member.send("PUT /v1/kv/tree/lasting?ttl=10h", "for a while")


@since(3)
def transactions(member: Recorder) -> None:
    member.send("POST /v1/txn", {
        "if": [{"path": "/tree/count", "value": "42"}],
        "then": [{"op": "put", "path": "/kept/txn", "value": "atomic"}, {"op": "get", "path": "/tree/count"},
                 {"op": "increment", "path": "/tree/count", "by": 1}]}, {"Idempotency-Key": "transaction"})


@since(6)
def undo(member: Recorder) -> None:
    member.send("POST /v1/undo", {"steps": [{"op": "put", "key": "/kept/undone", "value": "back", "next_sequence": 7}]})
    member.send("POST /v1/import", {"nodes": [], "min_revision": 1000})


# Coordination


@since(3)
def locks(member: Recorder) -> None:
    holder, waiter = member.lease("1h"), member.lease("1h")
    token = member.send("POST /v1/locks/job", {"lease": holder, "value": "first"})["token"]
    member.send("POST /v1/locks/job", {"lease": waiter, "wait": "100ms"}, succeeds=False)
    member.send("PUT /v1/guards/guarded", {"lock": "/job"})
    fence = {"Concord-Fencing-Token": f'{token}; lock="/job"'}
    member.send(f"PUT /v1/kv/guarded?lease={holder}", "fenced", fence)
    member.send("PUT /v1/guards/unguarded", {"lock": "/job"})
    member.send("DELETE /v1/guards/unguarded", None, fence)
    member.send(f"DELETE /v1/locks/job?lease={holder}")
    member.send("POST /v1/locks/job", {"lease": waiter})
    member.send(f"DELETE /v1/leases/{holder}")


@since(3)
def leases(member: Recorder) -> None:
    await_removal(member, f"/v1/leases/{member.lease('100ms')}")
    long = member.lease("6m", {"Concord-Process": "host=worker; pid=7"})
    time.sleep(0.1)
    member.send(f"POST /v1/leases/{long}/keepalive")
    if member.level >= 4:
        member.send(f"POST /v1/leases/{long}/evict")


@since(3)
def topics(member: Recorder) -> None:
    member.send("POST /v1/topics/news", "stays")
    member.send("PUT /v1/topics/brief", {"retain": {"age": "1s"}})
    member.send("POST /v1/topics/brief", "expires")
    member.await_entry("the message has expired")
    member.send("DELETE /v1/topics/brief")


@since(5)
def schedules(member: Recorder) -> None:
    lease = member.lease("1h")

    def run(job: str, body: dict[str, Any], succeeded: bool = True) -> None:
        token = member.send(f"POST /v1/schedules/{job}", body)["token"]
        member.send(f"PATCH /v1/schedules/{job}", {"lease": lease, "token": token, "succeeded": succeeded})

    # The margins for an early start are 60 s and 45 s.
    run("margin", hourly(lease, 55_000))
    member.send("POST /v1/schedules/margin", {"lease": lease, "period": "1d"})
    member.send("POST /v1/schedules/early-job", hourly(lease, 55_000))

    # A record keeps 20 runs.
    run("retried", {"lease": lease, "period": "7d"})
    retry = hourly(lease, 20_000) | {"retry": True}
    for _ in range(20):
        run("retried", retry, succeeded=False)
    member.mark("retries")
    member.send("DELETE /v1/schedules/retried")
    if member.level >= 6:
        until(lambda: time.time() % 60 < 15, "a minute has just begun", 60)
        run("calendar", {"lease": lease, "cron": "* * * * *", "zone": "UTC"})


# Services


@since(3)
def services(member: Recorder) -> None:
    lease = member.lease("1h")
    for name in ("one", "two"):
        member.send(f"PUT /v1/services/web/{name}", instance(lease))
    member.send(f"PUT /v1/services/web/one/drain?lease={lease}", {"draining": True})
    member.send(f"DELETE /v1/services/web/two?lease={lease}")


@since(4)
def health(member: Recorder) -> None:
    member.change_settings(service_panic_percent=20, etcd_txn_ops_max=200)
    member.send("PUT /v1/services/db/one", instance("none", {"name": "up", "report": True, "ttl": "1h"}))
    member.send("PUT /v1/services/db/one/checks/up", {"status": "passing"})
    port = free_port()
    with socket.create_server((member.host, port)):
        probe = {"name": "port", "tcp": f"{member.host}:{port}", "interval": "1s", "timeout": "500ms"}
        member.send("PUT /v1/services/probed/one", instance("none", probe))
        until(lambda: member.get("/v1/services/probed")["instances"], "the probe has passed")
        member.send("PUT /v1/services/probed/one/drain?lease=none", {"draining": True})
        member.send("DELETE /v1/services/probed/one?lease=none")


@since(5)
def silent_machine(member: Recorder) -> None:
    if member.level >= 6:
        # With two silent machines, the leader would doubt its own view.
        member.send("POST /v1/machines/early/leave")
    machine = Machine(member, "silent", "127.0.0.5", ttl_ms=2000)
    body = instance("none", {"name": "up", "tcp": "127.0.0.5:80", "status": "passing"}, address="127.0.0.5")
    member.send("PUT /v1/services/quiet/one", body, machine.headers)
    await_removal(member, f"/v1/leases/{machine.lease}")
    # The leader confirms that the instance is gone within about a second.
    time.sleep(3)
    member.mark("silence")
    if member.level >= 6:
        machine = Machine(member, "silent", "127.0.0.5", query=f"&id={1:016x}&boot={2:016x}")
        member.send("PUT /v1/services/quiet/one", body | {"port": 81}, machine.headers)
        member.send(f"POST /v1/machines/silent?lease={machine.lease}",
                    [{"service": "quiet", "id": "one", "checked": True}])
        member.send("POST /v1/machines/silent/leave")
    # Another machine takes the name.
    Machine(member, "silent", "127.0.0.6", query=f"&id={2:016x}&boot={3:016x}" * (member.level >= 6))


@since(5)
def machines(member: Recorder) -> None:
    first, second = Machine(member, "first", "127.0.0.2"), Machine(member, "second", "127.0.0.3")
    probe = {"name": "up", "tcp": "127.0.0.2:80"}
    member.send("PUT /v1/services/app/one", instance("none", probe, address="127.0.0.2"), first.headers)
    member.send("POST /v1/machines/first", [{"service": "app", "id": "one", "check": "up", "status": "passing"}])

    # Consul's check has the name of the other instance's.
    member.consul("agent/service/register", {"Name": "legacy", "Check": {"CheckID": "up", "TTL": "1h"}}, first.headers)
    member.consul("session/create", {"Name": "bound"}, first.headers)

    member.send("PUT /v1/services/app/own", instance(), first.headers)
    member.send("PUT /v1/services/app/one/drain?lease=none", {"draining": True}, first.headers)
    member.consul("agent/service/maintenance/app:own?enable=true&reason=why", None, first.headers)
    member.send("PUT /v1/services/app/own", instance(), first.headers)
    member.consul("agent/maintenance?enable=true", None, first.headers)
    member.send("PUT /v1/services/app/one", instance("none", probe, address="127.0.0.2"), first.headers)
    member.send("PUT /v1/services/app/two", instance("none", {"name": "told", "report": True}), first.headers)
    member.consul("agent/maintenance?enable=false", None, first.headers)
    member.send("PUT /v1/services/app/two/checks/told", {"status": "passing"}, first.headers)
    member.send("PUT /v1/services/app/two", instance(), second.headers, succeeds=member.level < 6)

    if member.level < 6:
        member.send("PUT /v1/machines/first?address=127.0.0.4", succeeds=False)
        return
    member.send("DELETE /v1/services/app/two?lease=none", None, first.headers)
    member.send(f"DELETE /v1/machines/second?as=stopped&lease={second.lease}")
    Machine(member, "first", "127.0.0.4")
    member.send("PUT /v1/machines/without-identity?address=127.0.0.7")


# The other protocols


@since(3)
def zookeeper(member: Recorder) -> None:
    acl = [{"scheme": "world", "id": "anyone", "permissions": 31},
           {"scheme": "ip", "id": "127.0.0.1", "permissions": 1}]
    member.send("POST /v1/import", {"nodes": [{"path": "/imported", "value": "x", "acl": acl, "next_sequence": 17}]})
    first = Session(member)
    first.send(Session.CREATE, "/zk", "znode", *Session.OPEN_ACL, 0)
    session = Session(member, resumed=first)
    session.send(Session.CREATE, "/zk/ephemeral-", "", *Session.OPEN_ACL, 3)
    session.send(Session.SET_ACL, "/zk", *Session.OPEN_ACL, -1)
    with member.settings(nodes_changed_max=1):
        is_applied = session.multi((Session.CHECK, "/zk", -1), (Session.SET_DATA, "/zk", "new", -1),
                                   (Session.CREATE, "/zk/second", "", *Session.OPEN_ACL, 0))
        check(is_applied == (member.level >= 4), "nodes_changed_max limits a multi only at level 3")
    session.send(Session.CLOSE)


@since(4)
def etcd(member: Recorder) -> None:
    imported = {"key": b"imported", "value": bytes(600), "create_revision": 2, "mod_revision": 3, "version": 2}
    member.etcd("concord/import", begin=True, kvs=[imported], final_revision=3)
    for lease in (7, 8):
        member.etcd("lease/grant", ID=lease, TTL=3600)
        member.etcd("kv/put", key=b"leased/%d" % lease, value=b"v", lease=lease)
    member.etcd("lease/revoke", ID=8)
    done = member.etcd("kv/txn", compare=[{"key": b"large", "target": "VERSION", "version": 0}],
                       success=[{"request_put": {"key": b"large", "value": bytes(600)}}])
    member.etcd("kv/compaction", revision=done["header"]["revision"])
    for action in ("ACTIVATE", "DEACTIVATE"):
        member.etcd("maintenance/alarm", action=action, alarm="NOSPACE", memberID=done["header"]["member_id"])


@since(4)
def consul(member: Recorder) -> None:
    kept, ended = (member.consul("session/create", {"TTL": "1h", "LockDelay": "1ms"})["ID"] for _ in range(2))
    member.consul("kv/plain?flags=7", "value")
    member.consul(f"kv/paced/lock?acquire={kept}", "held")
    member.consul(f"kv/other?acquire={ended}", "held")
    member.consul(f"session/destroy/{ended}")
    for name in ("cache", "gone"):
        member.consul("agent/service/register", {"Name": name, "Check": {"TTL": "1h"}})
    member.consul("agent/service/deregister/gone")
    member.consul("catalog/register", {"Node": "far", "Address": "127.0.0.7", "Service": {"Service": "paced"}})
    for target in ("service/maintenance/cache?enable=true&reason=why", "maintenance?enable=true",
                   "maintenance?enable=false", "service/maintenance/cache?enable=false"):
        member.consul(f"agent/{target}")


# Limits


@since(5)
def quotas(member: Recorder) -> None:
    """Uses up the pace of two prefixes, and then writes what level 6 treats differently."""
    session = member.consul("session/create", {"TTL": "1h"})["ID"]
    member.send("PUT /v1/quotas?prefix=consul:paced/", {"written_bytes_per_minute": 100})
    member.consul(f"kv/paced/large?acquire={session}", bytes(5000))
    member.consul(f"kv/paced/large?release={session}", succeeds=member.level >= 6)

    member.send("PUT /v1/quotas?prefix=services:/paced/", {"written_bytes_per_minute": 10})
    member.send("PUT /v1/services/paced/native", instance())
    member.send("PUT /v1/services/paced/native/drain?lease=none", {"draining": True}, succeeds=member.level >= 6)
    member.consul("catalog/register", {"Node": "far", "Address": "127.0.0.8"}, succeeds=member.level < 6)


@since(5)
def room_for_a_machine(member: Recorder) -> None:
    """Leaves four bytes too few for the id of the machine's lease. A limit below 64 KiB has no reserve."""
    before = member.state_bytes()
    Machine(member, "room-1", "127.0.0.2")
    after = member.state_bytes()
    identity = f"&id={1:016x}&boot={1:016x}" * (member.level >= 6)
    with member.settings(state_bytes_max=after + (after - before) - 4):
        member.send(f"PUT /v1/machines/room-2?address=127.0.0.2{identity}", succeeds=member.level < 6)


@since(3)
def full_state(member: Recorder) -> None:
    """The ballast makes the limit large enough to have a reserve."""
    lease = member.lease("1h")
    member.put("/ballast", bytes(70_000))
    with member.settings(state_bytes_max=member.state_bytes()):
        member.send("PUT /v1/kv/more", "x", succeeds=False)
        # The node keeps its ACL, so the value does not fit into the place of that.
        member.send("POST /v1/txn", {"then": [{"op": "delete", "path": "/imported"},
                                              {"op": "put", "path": "/imported", "value": "longer"}]},
                    succeeds=member.level < 6)
        member.send("POST /v1/txn", {"then": [{"op": "put", "path": "/swapped", "value": ""},
                                              {"op": "delete", "path": "/early/large"}]}, succeeds=member.level >= 6)
        member.change_settings(state_bytes_max=member.state_bytes())
        member.send("POST /v1/leases", {"ttl": "1h"}, succeeds=member.level >= 5)
        check(bool(Session(member).password) == (member.level >= 4), "a full state refuses a session only at level 3")
        if member.level >= 5:
            member.send("POST /v1/schedules/full", {"lease": lease, "period": "1d"}, succeeds=member.level >= 6)
            member.change_settings(state_bytes_max=1)
            member.send("POST /v1/schedules/margin", {"lease": lease, "period": "7d"})
        if member.level >= 4:
            member.consul("agent/service/maintenance/cache?enable=true&reason=no+room+for+this")
    member.send("DELETE /v1/kv/ballast")


@since(1)
def short_history(member: Recorder) -> None:
    """Also keeps the snapshot small."""
    with member.settings(history_bytes_max=0):
        member.put("/tree/trimmed/a/b", "x")
        member.mark("a write beyond the history's limit")
    member.put("/kept/history", "first")
    member.put("/kept/history", "second")


# Access


@since(3)
def access(member: Recorder) -> None:
    member.initialize_access(keep_anonymous=True)
    rights = [{"scope": "kv", "level": "write", "prefix": "/zk/"}, {"scope": "leases", "level": "write"}]
    for role in ("app", "unused"):
        member.send(f"PUT /v1/auth/roles/{role}", {"rights": rights})
    member.send("DELETE /v1/auth/roles/unused", None, {"Idempotency-Key": "administration"})
    for name, ttl in (("app", "1h"), ("revoked", "1h"), ("brief", "1s")):
        member.send(f"PUT /v1/auth/tokens/{name}", {"roles": ["app"], "ttl": ttl})
    member.send("PATCH /v1/auth/tokens/app", {"ttl": "2h"})
    token = member.send("POST /v1/auth/tokens/app/rotate", {"overlap": "1h"})["token"]
    member.send("DELETE /v1/auth/tokens/revoked")
    await_removal(member, "/v1/auth/tokens/brief")

    bearer = {"Authorization": f"Bearer {token}"}
    member.lease("1h", bearer)
    member.send("PUT /v1/kv/zk/mine", "x", bearer | {"Concord-Client": f"{99:032x}; seq=1; done=0"})
    session = Session(member)
    session.send(Session.AUTHENTICATE, 0, "digest", f"app:{token}")
    session.send(Session.CREATE, "/zk/bound", "", *Session.OPEN_ACL, 1)


@since(4)
def etcd_access(member: Recorder) -> None:
    member.etcd("auth/role/add", name="narrow")
    member.etcd("auth/role/grant", name="narrow", perm={"permType": "READWRITE", "key": b"own"})
    token = member.send("PUT /v1/auth/tokens/narrow", {"roles": ["narrow"]})["token"]
    # The lease has a key that this caller may not write.
    member.etcd("kv/put", {"Authorization": token}, succeeds=member.level < 5, key=b"own", lease=7)


@since(4)
def reason_without_room(member: Recorder) -> None:
    lease = member.lease("1h")
    member.put("/ballast", bytes(70_000))
    with member.settings(state_bytes_max=member.state_bytes()):
        member.send("POST /v1/locks/reserved", {"lease": lease}, succeeds=member.level >= 5)
        member.change_settings(state_bytes_max=1)
        member.send("PUT /v1/services/db/one/checks/up", {"status": "failing", "reason": "a text that needs room"})
    member.send("DELETE /v1/kv/ballast")
