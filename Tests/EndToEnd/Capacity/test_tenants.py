"""A tenant in each protocol: its quota, its usage, and what the others and the operator see of it."""
import base64
import contextlib
from collections.abc import Callable

from launcher import Member, Reply, ask, check, equal, trusting
from operated import Cluster, gauge
from wire import EPHEMERAL, OPEN, Session

# It writes one key, and returns the error, if there is one.
Writer = Callable[[str, bytes], str | None]


def text(value: bytes) -> str:
    return base64.b64encode(value).decode()


class Tenant:
    def __init__(self, cluster: Cluster, name: str) -> None:
        self.member = cluster.members[0]
        self.headers = cluster.add_token(
            name, f"kv:write:/{name}/,etcd:write:{name}/,consul:write:{name}/,locks:write:/,leases:write,cluster:read")
        self.member.put(f"/{name}", "")

    def ask_consul(self, target: str, body: bytes | str) -> Reply:
        with contextlib.closing(self.member.connect(trusting())) as connection:
            connection.port = self.member.port + 3
            return ask(connection, "PUT", target, body, self.headers)

    def http(self, key: str, value: bytes) -> str | None:
        reply = self.member.ask("PUT", f"/v1/kv/{key}", value, self.headers)
        return None if reply.status < 300 else f"{reply.status} {reply.body['detail']}"

    def etcd(self, key: str, value: bytes, lease: str = "0") -> str | None:
        body = {"key": text(key.encode()), "value": text(value), "lease": lease}
        reply = self.member.ask("POST", "/v3/kv/put", body, self.headers)
        return None if reply.status == 200 else f"{reply.body['code']} {reply.body['message']}"

    def consul(self, key: str, value: bytes) -> str | None:
        reply = self.ask_consul(f"/v1/kv/{key}", value)
        return None if reply.body is True else f"{reply.status} {reply.body!r}"

    def zookeeper(self, key: str, value: bytes, flags: int = 0) -> str | None:
        credentials = f"any:{self.headers['Authorization'].split()[1]}"
        session = Session(self.member.zookeeper_port, credentials, 30_000, trusting())
        result = session.result("create", f"/{key}", value, OPEN, flags)
        return None if result == "ok" else result


def with_all_protocols(member: Member) -> None:
    member.with_zookeeper().flags += ["--etcd", "--consul-listen", f"{member.host}:{member.port + 3}"]


def main() -> None:
    cluster = Cluster(with_all_protocols)
    # ZooKeeper's clients open their sessions before they show a token.
    cluster.type("role", "set", "anonymous", "--allow", "leases:write")
    hog, other = Tenant(cluster, "hog"), Tenant(cluster, "other")
    quotas(cluster, hog, other)
    busiest(cluster, hog)
    full_state(cluster, hog, other)


def quotas(cluster: Cluster, hog: Tenant, other: Tenant) -> None:
    cases: list[tuple[str, Writer, Writer, str]] = [
        ("/hog/", hog.http, other.http, "507 nothing happened: the quota of /hog/ allows only 20480 bytes"),
        ("/hog/", hog.zookeeper, other.zookeeper, "QuotaExceeded"),
        ("etcd:hog/", hog.etcd, other.etcd, "8 concord: the quota of etcd:hog/ allows only 20480 bytes"),
        ("consul:hog/", hog.consul, other.consul, "507 b'nothing happened: the quota of consul:hog/ allows only 20480"),
    ]
    for number, (prefix, own, others, expected) in enumerate(cases):
        cluster.type("quota", "set", prefix, "--bytes", "20KiB")
        errors = [own(f"hog/{number}-{key}", bytes(6000)) for key in range(4)]
        check(str(errors[-1]).startswith(expected), f"at the quota of {prefix}: {errors}")
        equal([others(f"other/{number}-{key}", bytes(6000)) for key in range(4)], [None] * 4, "the other tenant")
    check("consul:hog/" in cluster.finds("quota_full", "/hog/", "concord du"), "the doctor names all")
    listed = {one["prefix"]: one["used"]["bytes"] for one in cluster.json("quota", "list")["quotas"]}
    counted = {row["name"]: row["bytes"] for space in cluster.json("du")["rows"] for row in space.get("rows", [])}
    check(len(listed) == 3 and listed.items() <= counted.items(), f"the quotas show {listed}, and du {counted}")
    equal(cluster.json("du", "etcd:hog/", token="hog")["keys"], 3, "a tenant's own keys")
    cluster.type("du", "etcd:other/", token="hog", code=1)
    check("other" not in cluster.type("du", token="hog").replace("(others)", ""), "du names another tenant")
    cluster.type("quota", "remove", "/hog/", token="hog", code=1)
    for prefix in listed:
        cluster.type("quota", "remove", prefix)
    print("a tenant at its quota gets its protocol's error, and the other notices nothing")


def busiest(cluster: Cluster, hog: Tenant) -> None:
    for _ in range(300):
        hog.etcd("hog/hot/key", b"")
    seen = cluster.json("top", "-n", 1, "-i", "100ms")["busiest"]
    equal((seen["callers"][0]["name"], seen["prefixes"][0]["name"]), ("token hog", "etcd:hog/hot/"), "the busiest")
    shown = cluster.type("top", "-n", 1, "-i", "100ms", token="other")
    check("hog" not in shown and "(others)" in shown, f"another tenant sees {shown}")
    print("top names the busiest caller and prefix, but not to another tenant")


def full_state(cluster: Cluster, hog: Tenant, other: Tenant) -> None:
    cluster.type("settings", "state_bytes_max", "1MiB")
    equal(cluster.type("settings", "state_bytes_max"), f"{1 << 20}\n", "the setting")
    for size in (50_000, 1000, 0):
        next(key for key in range(1000) if hog.consul(f"hog/{size}-{key}", bytes(size)))
    check("concord du" in str(other.http("other/more", bytes(200))), "the refusal has no advice")
    cluster.finds("state_full", "consul:hog/ has 8", "concord settings state_bytes_max")
    cluster.type("lock", "/other/job", "--", "true", token="other")
    lease = other.member.call("POST", "/v3/lease/grant", {"TTL": 60}, other.headers)["ID"]
    session = other.ask_consul("/v1/session/create", '{"TTL":"60s"}').body["ID"]
    locks = [other.etcd("other/lock", b"", lease), other.consul(f"other/lock?acquire={session}", b""),
             other.zookeeper("other/lock", b"", EPHEMERAL)]
    equal(locks, [None] * 3, "the locks of etcd, Consul and ZooKeeper")
    # Kazoo makes the path of a new lock from plain nodes.
    steps = [other.zookeeper("other/new", b""), other.zookeeper("other/new/path", b""),
             other.zookeeper("other/new/path/lock", b"", EPHEMERAL)]
    equal(steps, [None] * 3, "a lock on a new path")
    check(gauge(cluster.members[1], "concord_findings") > 0, "the metrics have no finding")
    print("in a full state, locks work in every protocol, and the doctor names the owner")
