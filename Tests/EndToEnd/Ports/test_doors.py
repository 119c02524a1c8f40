"""Every door against every protected thing, on a cluster with TLS, tokens and the guides' lines for anonymous ports.

Each way through a door gets a key of its own under each protection, and one without, which shows that the way works.
"""
import base64
import contextlib
import json
import socket
import struct
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from clients import Result, ZooKeeper
from launcher import LOOPBACK, ROOT, Member, ask, check, equal, free_port, trusting, typed
from support import new_member
from wire import OPEN

SECRET = "10.9.8.7"
CLOSED = [(31, "digest", "ann:7RJfAeIvrl4zdj6sS2fXrQHDvHM=")]
# The caller has a token with rights on all keys but those under /right. For `port`, it has no credentials at all.
PROTECTIONS = ["acl", "right", "guard", "port"]


@dataclass
class Attempt:
    member: Member
    dns_port: int
    token: str | None
    parent: str
    # The revision of the key's first value.
    revision: int = 0

    @property
    def key(self) -> str:
        return f"{self.parent}/secret"

    @property
    def service(self) -> str:
        return self.parent.strip("/").replace("/", "-")

    @property
    def headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.token}"} if self.token else {}

    def http(self, method: str, target: str, body: Any = None, headers: dict[str, str] | None = None,
             port: int | None = None) -> str:
        with contextlib.closing(self.member.connect(trusting())) as connection:
            connection.port = port or connection.port
            return str(ask(connection, method, target, body, self.headers | (headers or {})).body)

    def stream(self, target: str) -> str:
        """Returns the lines until a watch has nothing more to say."""
        lines = []
        with contextlib.closing(self.member.connect(trusting())) as connection:
            connection.request("GET", f"{target}&progress=100ms", headers=self.headers)
            for line in connection.getresponse():
                lines.append(line.decode())
                if b'"progress"' in line:
                    break
        return "".join(lines)

    def transact(self, **members: object) -> str:
        return self.http("POST", "/v1/txn", members)

    def etcd(self, route: str, **members: str) -> str:
        body = {name: base64.b64encode(text.encode()).decode() for name, text in members.items()}
        return self.http("POST", f"/v3/kv/{route}", body).replace(base64.b64encode(SECRET.encode()).decode(), SECRET)

    def consul(self, method: str, target: str, body: str | None = None) -> str:
        return self.http(method, target, body, port=self.member.port + 3)

    def zookeeper(self, operation: str, *fields: object) -> str:
        """Any answer but an error tells of the node."""
        client = ZooKeeper(self.member, self.token, trusting()).open()
        with contextlib.closing(client.socket):
            return SECRET if client.ask(client.request(operation, *fields)).result is Result.OK else ""

    def dns(self) -> str:
        labels = b"".join(bytes([len(label)]) + label.encode() for label in (self.service, "service", "consul"))
        with socket.socket(type=socket.SOCK_DGRAM) as link:
            link.settimeout(30)
            link.sendto(struct.pack(">6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack(">BHH", 0, 1, 1),
                        (LOOPBACK, self.dns_port))
            return SECRET if socket.inet_aton(SECRET) in link.recv(4096) else ""

    def command(self, *words: object) -> str:
        result = typed([self.member], *words, token="app" if self.token else "nobody")
        return result.stdout + result.stderr

    def export(self) -> str:
        self.command("export", self.parent, self.service)
        return "".join(path.read_text() for path in Path(self.service).rglob("*") if path.is_file())

    def import_file(self) -> str:
        Path(self.service).mkdir()
        Path(self.service, "secret").write_text("changed")
        return self.command("import", self.service, self.parent)


class Way(NamedTuple):
    door: str
    name: str
    go: Callable[[Attempt], object]
    # Where the door keeps what it serves.
    space: str = "tree"


def compare(one: Attempt) -> str:
    held = "'succeeded': True" in one.transact(**{"if": [{"path": one.key, "value": SECRET}]})
    return SECRET if held else ""


READS = [
    Way("HTTP", "get", lambda one: one.http("GET", f"/v1/kv{one.key}")),
    Way("HTTP", "raw", lambda one: one.http("GET", f"/v1/kv{one.key}?raw&consistency=local")),
    Way("HTTP", "past", lambda one: one.http("GET", f"/v1/kv{one.key}?revision={one.revision}")),
    Way("HTTP", "poll", lambda one: one.http("GET", f"/v1/kv{one.key}?wait=1s&after={one.revision - 1}")),
    Way("HTTP", "list", lambda one: one.http("GET", f"/v1/kv{one.parent}?children&values")),
    Way("HTTP", "old list", lambda one: one.http("GET", f"/v1/kv{one.parent}?children&values&revision={one.revision}")),
    Way("HTTP", "history", lambda one: one.http("GET", f"/v1/kv{one.key}?history")),
    Way("HTTP", "initial", lambda one: one.stream(f"/v1/watch?path={one.parent}&scope=subtree&initial")),
    Way("HTTP", "events", lambda one: one.stream(f"/v1/watch?path={one.key}&from={one.revision}")),
    Way("HTTP", "step", lambda one: one.transact(then=[{"op": "get", "path": one.key}])),
    Way("HTTP", "list step", lambda one: one.transact(then=[{"op": "list", "path": one.parent, "values": True}])),
    Way("HTTP", "comparison", compare),
    Way("HTTP", "undo", lambda one: one.http("GET", f"/v1/undo?prefix={one.parent}&values")),
    Way("ZooKeeper", "getData", lambda one: one.zookeeper("getData", one.key, False)),
    Way("ZooKeeper", "exists", lambda one: one.zookeeper("exists", one.key, True)),
    Way("ZooKeeper", "getACL", lambda one: one.zookeeper("getACL", one.key)),
    Way("Etcd", "range", lambda one: one.etcd("range", key=one.key), "etcd"),
    Way("Consul", "get", lambda one: one.consul("GET", f"/v1/kv{one.key}?raw"), "consul"),
    Way("DNS", "lookup", Attempt.dns, "services"),
    Way("export", "files", Attempt.export),
    Way("undo", "diff", lambda one: one.command("diff", f"{one.key}@{one.revision - 1}")),
]
WRITES = [
    Way("HTTP", "put", lambda one: one.http("PUT", f"/v1/kv{one.key}", "changed")),
    Way("HTTP", "create", lambda one: one.http("PUT", f"/v1/kv{one.parent}/new/child?parents", "")),
    Way("HTTP", "sequential", lambda one: one.http("POST", f"/v1/kv{one.parent}?sequential=n", "")),
    Way("HTTP", "delete", lambda one: one.http("DELETE", f"/v1/kv{one.key}")),
    Way("HTTP", "recursive", lambda one: one.http("DELETE", f"/v1/kv{one.parent}?recursive")),
    Way("HTTP", "step", lambda one: one.transact(then=[{"op": "put", "path": one.key, "value": "changed"}])),
    Way("ZooKeeper", "setData", lambda one: one.zookeeper("setData", one.key, b"changed", -1)),
    Way("ZooKeeper", "setACL", lambda one: one.zookeeper("setACL", one.key, OPEN, -1)),
    Way("ZooKeeper", "create", lambda one: one.zookeeper("create", f"{one.parent}/new", b"", OPEN, 0)),
    Way("ZooKeeper", "delete", lambda one: one.zookeeper("delete", one.key, -1)),
    Way("Etcd", "put", lambda one: one.etcd("put", key=one.key, value="changed"), "etcd"),
    Way("Etcd", "delete", lambda one: one.etcd("deleterange", key=one.key), "etcd"),
    Way("Consul", "put", lambda one: one.consul("PUT", f"/v1/kv{one.key}", "changed"), "consul"),
    Way("Consul", "delete", lambda one: one.consul("DELETE", f"/v1/kv{one.parent}?recurse"), "consul"),
    Way("import", "files", Attempt.import_file),
    Way("undo", "to before", lambda one: one.command("undo", one.parent, "--to", one.revision - 1, "--yes")),
]


class Cluster:
    def __init__(self) -> None:
        self.dns_port, self.count = free_port(), 0
        self.member = member = new_member("--etcd", "--dns-listen", f"{LOOPBACK}:{self.dns_port}")
        member.flags += ["--consul-listen", f"{LOOPBACK}:{member.port + 3}"]
        member.with_certificate().start().at_highest_level().require_tokens()
        for name in "none", *PROTECTIONS:
            member.put(f"/{name}", "")
        rights = [f"{scope}:write:{slash}{name}/" for name in ("none", "acl", "guard")
                  for scope, slash in (("kv", "/"), ("etcd", "/"), ("consul", ""))]
        member.concord("role", "set", "app", "--allow", ",".join(rights))
        member.concord("token", "create", "app", "--role", "app", "--out", "app.token")
        Path("nobody.token").write_text(f"concord_nobody_{'0' * 64}")
        for page in "from-zookeeper", "access":
            lines = [line.removeprefix("$ ") for line in (ROOT / f"docs/guides/{page}.md").read_text().splitlines()]
            [binding] = [line for line in lines if line.startswith("concord ") and "--certificate port:" in line]
            [role] = [line for line in lines if line.startswith(f"concord role set {binding.split()[5]} ")]
            for line in role, binding:
                member.concord(*line.split()[1:])

    def prepare(self, way: Way, protection: str) -> Attempt:
        """Stores the secret in the tree, and in the door's own space unless the protection exists only in the tree."""
        self.count += 1
        member, parent = self.member, f"/{protection}/{self.count}"
        admin = Attempt(member, self.dns_port, member.token, parent)
        member.put(parent, "")
        revision = member.put(admin.key, SECRET)["revision"]
        if protection == "acl":
            check(all(admin.zookeeper("setACL", path, CLOSED, -1) for path in (parent, admin.key)), "no ACL was set")
        elif protection == "guard":
            member.concord("guard", parent, "--lock", "/job")
        elif way.space == "etcd":
            admin.etcd("put", key=admin.key, value=SECRET)
        elif way.space == "consul":
            admin.consul("PUT", f"/v1/kv{admin.key}", SECRET)
        elif way.space == "services" and protection == "none":
            instance = {"address": SECRET, "port": 1, "lease": member.lease()}
            member.call("PUT", f"/v1/services/{admin.service}/one", instance)
        token = None if protection == "port" else Path("app.token").read_text().strip()
        return Attempt(member, self.dns_port, token, parent, revision)

    def contents(self, one: Attempt, protection: str) -> str:
        prefixes = [one.parent]
        if protection not in ("acl", "guard"):
            prefixes += [f"etcd:{one.parent}/", f"consul:{one.parent[1:]}/"]
        return json.dumps([self.member.get(f"/v1/undo?prefix={prefix}&values&acls")["keys"] for prefix in prefixes])


def every_front_end_is_a_door() -> None:
    names = {path.stem.removesuffix("FrontEnd") for path in (ROOT / "Sources").rglob("?*FrontEnd.swift")}
    equal(names - {way.door for way in READS}, set(), "front ends without a way to read")
    equal(names - {way.door for way in WRITES}, {"DNS"}, "front ends without a way to write")


def nothing_protected_is_read() -> None:
    cluster, faults = Cluster(), []
    for way in READS:
        # A guard keeps only writers out.
        for protection in "none", "acl", "right", "port":
            answer = str(way.go(cluster.prepare(way, protection)))
            if (SECRET in answer) != (protection == "none"):
                faults.append(f"{way.door} {way.name} under {protection}: {answer[:200]}")
    check(not faults, "\n".join(faults))


def nothing_protected_is_written() -> None:
    cluster, faults = Cluster(), []
    failed_condition = Way(
        "HTTP", "condition", lambda one: one.http("PUT", f"/v1/kv{one.key}", "", {"If-None-Match": "*"}))
    for way in failed_condition, *WRITES:
        for protection in "none", *PROTECTIONS:
            one = cluster.prepare(way, protection)
            before = cluster.contents(one, protection)
            answer = str(way.go(one))
            is_through = SECRET in answer if way is failed_condition else cluster.contents(one, protection) != before
            if is_through != (protection == "none"):
                faults.append(f"{way.door} {way.name} under {protection}: {answer[:200]}")
    check(not faults, "\n".join(faults))


def an_acl_admits_its_token_and_hides_only_values() -> None:
    cluster = Cluster()
    one = cluster.prepare(READS[0], "acl")
    watch = f"/v1/watch?path={one.key}&from={one.revision}"
    for answer in one.http("GET", f"/v1/kv{one.parent}?children&values"), one.stream(watch):
        check(one.key in answer and "value_hidden" in answer, f"the node is missing from {answer}")
    check("ACL" in one.http("GET", f"/v1/kv{one.key}"), "the refusal does not name its cause")
    admin = Attempt(cluster.member, cluster.dns_port, cluster.member.token, one.parent)
    check(SECRET in admin.stream(watch), "the administrator is kept out")
    admin.zookeeper("setACL", one.key, [(3, "digest", "app:token")], -1)
    check(SECRET in one.http("GET", f"/v1/kv{one.key}"), "the token in the ACL cannot read")
    one.http("PUT", f"/v1/kv{one.key}", "changed")
    equal(cluster.member.value(one.key), b"changed", "the value")


def closed_under_open_parent(cluster: Cluster) -> tuple[Attempt, Attempt]:
    """Returns the caller, who may delete the node, and the administrator."""
    one = cluster.prepare(READS[0], "none")
    admin = Attempt(cluster.member, cluster.dns_port, cluster.member.token, one.parent)
    admin.zookeeper("setACL", one.key, CLOSED, -1)
    return one, admin


def a_transaction_cannot_forge_a_closed_node() -> None:
    cluster = Cluster()
    one, _ = closed_under_open_parent(cluster)
    before = cluster.contents(one, "acl")
    for step in ({"op": "create", "path": one.key, "value": "forged"}, {"op": "increment", "path": one.key},
                 {"op": "put", "path": f"{one.key}/child", "value": "", "parents": True}):
        answer = one.transact(then=[{"op": "delete", "path": one.key}, step])
        equal(cluster.contents(one, "acl"), before, f"the node after {answer}")


def a_new_node_does_not_uncover_the_old_one() -> None:
    cluster = Cluster()
    one, _ = closed_under_open_parent(cluster)
    one.http("DELETE", f"/v1/kv{one.key}")
    one.http("PUT", f"/v1/kv{one.key}", "mine")
    for way in READS:
        if way.name in ("past", "old list", "history", "events"):
            check(SECRET not in str(way.go(one)), f"{way.name} shows the old value")
    check("mine" in one.http("GET", f"/v1/kv{one.key}?history"), "the new value is hidden")


def a_replay_does_not_show_a_closed_counter() -> None:
    one, admin = closed_under_open_parent(Cluster())
    admin.http("PUT", f"/v1/kv{one.key}", "424242")
    for number, request in enumerate([("PATCH", f"/v1/kv{one.key}", {"increment": 1}),
                                      ("POST", "/v1/txn", {"then": [{"op": "increment", "path": one.key}]})]):
        answers = [caller.http(*request, {"Idempotency-Key": f"k{number}"}) for caller in (admin, one, admin)]
        equal(["42424" in answer for answer in answers], [True, False, True], f"who is shown the counter in {answers}")


def ending_a_lease_deletes_no_protected_node() -> None:
    cluster = Cluster()
    member, one = cluster.member, cluster.prepare(READS[0], "acl")
    member.concord("role", "set", "anonymous", "--allow", "leases:write")
    member.concord("role", "set", "app", "--allow", "kv:write:/,leases:write")
    with contextlib.closing(member.connect(trusting())) as connection:
        lease = ask(connection, "POST", "/v1/leases", {"ttl": "10m"}).body["lease"]
    member.call("PUT", f"/v1/kv{one.key}?lease={lease}", SECRET)
    check("forbidden" in one.http("DELETE", f"/v1/leases/{lease}"), "the lease was ended")
    equal(member.value(one.key), SECRET.encode(), "the value")


def undo_leaves_a_hidden_value_and_restores_the_rest() -> None:
    cluster = Cluster()
    one, admin = closed_under_open_parent(cluster)
    member, other = cluster.member, f"{one.parent}/other"
    good = member.put(other, "good")["revision"]
    member.put(other, "bad")
    member.put(one.key, "newer")
    admin.zookeeper("setACL", one.key, OPEN, -1)
    said = one.command("undo", one.parent, "--to", good, "--yes")
    check(f"leave  {one.key}: a ZooKeeper ACL keeps" in said, said)
    equal([member.value(other), member.value(one.key)], [b"good", b"newer"], "the values")


def undo_moves_a_counter_only_with_the_permission_to_create() -> None:
    one, admin = closed_under_open_parent(Cluster())
    admin.zookeeper("setACL", one.key, [(3, "world", "anyone")], -1)
    revision = admin.member.get(f"/v1/kv{one.key}")["revision"]
    step = {"op": "put", "key": one.key, "value": "mine", "if_revision": revision}
    answers = [one.http("POST", "/v1/undo", {"steps": [step | more]}) for more in ({"next_sequence": 9}, {})]
    equal(["forbidden" in answer for answer in answers], [True, False], f"what is refused in {answers}")


def commands_say_that_a_value_is_hidden() -> None:
    one, _ = closed_under_open_parent(Cluster())
    for words in ("history", one.key), ("txn", json.dumps({"then": [{"op": "get", "path": one.key}]})):
        check("hidden by an ACL" in one.command(*words), one.command(*words))
    check(one.key in one.command("export", one.parent, "files"), "the export does not name the node")


CASES = [every_front_end_is_a_door, nothing_protected_is_read, nothing_protected_is_written,
         an_acl_admits_its_token_and_hides_only_values, a_transaction_cannot_forge_a_closed_node,
         a_new_node_does_not_uncover_the_old_one, a_replay_does_not_show_a_closed_counter,
         undo_moves_a_counter_only_with_the_permission_to_create,
         ending_a_lease_deletes_no_protected_node, undo_leaves_a_hidden_value_and_restores_the_rest,
         commands_say_that_a_value_is_hidden]
