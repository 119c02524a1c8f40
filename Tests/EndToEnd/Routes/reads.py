"""The requests that stand for each read route. A route with several ways through the state has one for each."""
import contextlib
import re
import socket
from collections.abc import Iterator
from dataclasses import dataclass

import wire
from launcher import LOOPBACK, PATIENCE, check
from protocols import Connection, Request, consul, dns, http
from state import OWN_ETCD_LEASE, State, etcd, message, zookeeper

# The reasons for which a read may cost more in a larger state.
LISTS_ALL = "it returns every record of its kind"
COPIES_ALL = "it returns the whole state"
TESTS_ALL = "any record may match, and no index can foresee the test"
SORTS_ALL = "keys are indexed only by name, so any other order needs them all"
SUMS_ALL = "it adds up the keys that it describes"


@dataclass
class Read:
    # The protocol and the route, as in `tables.routes`.
    route: str
    form: str
    request: Request
    # The answer must have this text.
    holds: bytes = b""
    # Why the read must scan. Without a reason, it has the same answer in both states.
    scans: str = ""
    # The answer has no end that the client waits for, so the read ends at `holds`.
    streams: bool = False
    # The answer tells about the member or counts records, so its size varies.
    varies: bool = False
    # The right answer is an error.
    fails: bool = False
    # What `Writer.change` changes before the read.
    subject: str = "keys"
    # The connection sends this once, before the reads.
    first: Request | None = None

    @property
    def name(self) -> str:
        return f"{self.route} {self.form}".strip()

    @contextlib.contextmanager
    def connected(self, state: State) -> Iterator[Connection]:
        is_word = self.request.protocol == "word"
        connection = Word.to(state) if is_word else state.connect(self.request.protocol)
        with contextlib.closing(connection):
            if self.first:
                connection.send(self.first)
                check(connection.receive().is_success, f"{self.first.head} has failed")
            yield connection
            if self.request.protocol == "zookeeper":
                connection.send(zookeeper("closeSession"))
                connection.input.read()

    def answer(self, connection: Connection) -> bytes:
        connection.send(self.request)
        if not self.streams:
            is_success, answer = connection.receive()
            check(is_success != self.fails and self.holds in answer, f"{self.name} has got {answer[:300]!r}")
            return answer
        answer = b""
        while self.holds not in answer:
            check(more := connection.input.read1(), f"{self.name} has ended with {answer[-300:]!r}")
            answer += more
        return answer[:answer.index(self.holds)]


class Word(Connection):
    """Carries one of ZooKeeper's four-letter words."""

    @classmethod
    def to(cls, state: State) -> "Word":
        return cls(socket.create_connection((LOOPBACK, state.member.zookeeper_port), PATIENCE), "")

    def send(self, request: Request) -> None:
        self.socket.sendall(request.body)


def concord_reads(state: State) -> Iterator[Read]:
    def get(route: str, name: str = "", query: str = "", holds: bytes = b"own", **manner) -> Read:
        target = re.sub("{.*}", name, route) + query.replace("OLD", str(state.old_revision))
        return Read(f"concord GET {route}", query and f"{name}{query}", http(f"GET {target}"), holds, **manner)

    node = "/v1/kv/{path}"
    for query in "", "?raw", "?history&limit=1":
        yield get(node, "own/0", query)
    for query in "?children", "?children&recursive&values", "?children&values&revision=OLD":
        yield get(node, "own", query)
    yield get(node, "own-old", "?revision=OLD", b"own-first")
    yield get(node, "own-old", "?history", b"own-first")
    yield get(node, "own-late", "?wait=1m&after=OLD", b"own-late-value")
    yield get(node, "wide", "?children")
    yield get(node, "wide", "?children&recursive&limit=5", b"other")
    yield get(node, "wide", "?children&recursive&limit=5&revision=OLD",
              scans="it passes the keys that were created since")
    yield get(node, "other/0", "?children&count", b"count")
    yield get(node, "wide", "?children&recursive&count", b"count", scans=SUMS_ALL)
    yield Read(f"concord HEAD {node}", "", http("HEAD /v1/kv/own/0"), b"\r\n\r\n", streams=True)
    yield get("/v1/kv", query="?children")
    yield Read("concord POST /v1/txn", "", http("POST /v1/txn", {
        "if": [{"path": "/own/0", "op": "!=", "version": 0}],
        "then": [{"op": "get", "path": "/own/0"}, {"op": "list", "path": "/wide"}]}), b"own")
    for prefix in "/own", "etcd:/own/", "consul:own/":
        yield get("/v1/undo", query=f"?prefix={prefix}&values&revision=OLD", holds=b"own-first")
    yield get("/v1/undo/room", query="?prefix=/own", holds=b"", varies=True)

    yield get("/v1/watch", query="?path=/own&scope=subtree&initial", holds=b"synced", streams=True)
    yield get("/v1/watch", query="?path=/wide&scope=children&initial", holds=b"synced", streams=True)
    for scope in "node", "subtree":
        yield get("/v1/watch", query=f"?path=/own-late&scope={scope}&after=OLD", holds=b"own-late-value", streams=True)
    yield get("/v1/watch", query="?path=/&scope=subtree&initial", holds=b"synced", streams=True, scans=LISTS_ALL)
    watches = [{"id": "a", "path": "/own-late", "after": state.old_revision}]
    yield Read("concord POST /v1/watch", "", http("POST /v1/watch", {"watches": watches}), b"own-late-value",
               streams=True)

    yield get("/v1/topics", query="?prefix=own")
    yield get("/v1/topics", query="?limit=1", holds=b"other")
    yield get("/v1/topics/{name}", "own")
    yield get("/v1/topics/{name}", "own", "?follow", b'"own"', streams=True)
    yield get("/v1/leases", query="?limit=2", holds=b"lease")
    yield get("/v1/leases/{id}", state.lease)
    yield Read("concord POST /v1/leases/{id}/keepalive", "", http(f"POST /v1/leases/{state.lease}/keepalive"), b"ttl")
    yield Read("concord POST /v1/leases/keepalive", "", http("POST /v1/leases/keepalive", {"leases": [state.lease]}),
               b"ttl")
    for table, name in ("locks", "own"), ("guards", "guarded-own"), ("schedules", "job-own"):
        yield get(f"/v1/{table}", query=f"?prefix=/{name}")
        yield get(f"/v1/{table}/{{path}}", name)
    yield get("/v1/locks/{path}", "own", "?watch", b"holder", streams=True)

    for query in "", "?all", "?changes&limit=1":
        yield get("/v1/services/{name}", "own-api", query, subject="services")
    yield get("/v1/services/{name}", "own-api", "?watch", b"own-2", streams=True, subject="services")
    for query in "", "?format=prometheus", "?format=traefik":
        yield get("/v1/services", query=query, holds=b"", scans=LISTS_ALL, subject="services")
    yield get("/v1/machines", holds=b"", scans=LISTS_ALL, subject="services")
    yield get("/v1/machines/{name}", "own-machine", holds=b"", subject="services")
    yield get("/v1/machines/{name}", "own-machine", "?neighbours", holds=b"", subject="services",
              scans="it ranks the names of all machines, and is asked the less often the more there are")

    yield get("/v1/auth/whoami", holds=b"admin")
    yield get("/v1/auth/login-rules", holds=b"rules")
    for table, name in ("roles", "name"), ("tokens", "id"):
        yield get(f"/v1/auth/{table}", holds=b"", scans=LISTS_ALL)
        yield get(f"/v1/auth/{table}/{{{name}}}", "own")
    yield get("/v1/usage", query="?prefix=/own/")
    yield get("/v1/usage", holds=b"", scans=SUMS_ALL)
    yield get("/v1/quotas", scans=LISTS_ALL)
    yield get("/v1/moves", holds=b"moves")
    yield get("/v1/snapshot", holds=b"", scans=COPIES_ALL)
    for page in "cluster", "cluster/settings", "status", "version", "activity":
        yield get(f"/v1/{page}", holds=b"", varies=True)
    for page in "/livez", "/readyz":
        yield get(page, holds=b"")
    yield get("/metrics", holds=b"", scans="it has series for every schedule and quota, and counts the machines")
    yield get("/v1/doctor", holds=b"", scans="it examines every schedule")


def consul_reads(state: State) -> Iterator[Read]:
    def get(path: str, rest: str = "", holds: bytes = b"own", subject: str = "services", **manner) -> Read:
        form = rest.replace(state.session, "ID")
        return Read(f"consul GET /v1/{path}", form, consul(f"GET /v1/{path}{rest}"), holds, subject=subject, **manner)

    for rest in "own/0", "own/0?raw", "own/?recurse", "own/?keys", "wide/?keys&separator=/":
        yield get("kv/", rest, subject="keys")
    for rest in "?recurse", "?keys":
        yield get("kv/", rest, b"", "keys", scans=LISTS_ALL)
    steps = [{"KV": {"Verb": "get", "Key": "own/0"}}, {"KV": {"Verb": "get-tree", "Key": "own/"}}]
    yield Read("consul PUT /v1/txn", "", consul("PUT /v1/txn", steps), b"own")

    yield get("session/info/", state.session, subject="sessions")
    yield get("session/node/", LOOPBACK, subject="sessions")
    yield get("session/list", holds=b"", subject="sessions", scans=LISTS_ALL)
    yield Read("consul PUT /v1/session/renew/", "", consul(f"PUT /v1/session/renew/{state.session}"), b"own",
               subject="sessions")

    for path in "health/service/", "health/checks/", "catalog/service/":
        yield get(path, "own-web")
    yield get("health/service/", "own-web?passing&tag=v1")
    yield get("health/service/", "own-api")
    for path in "health/node/", "catalog/node/", "catalog/node-services/":
        yield get(path, "own-node")
    yield get("health/state/", "critical")
    yield get("health/state/", "any", b"", scans=LISTS_ALL)
    yield get("catalog/services", scans=LISTS_ALL)
    yield get("catalog/nodes", holds=b"", scans=LISTS_ALL)
    yield get("catalog/nodes", "?filter=Node+==+%22own-node%22", scans=TESTS_ALL)
    for path in "agent/service/", "agent/health/service/id/", "agent/health/service/name/":
        yield get(path, "own-local")
    for path in "agent/services", "agent/checks":
        yield get(path)
    for query in "?label=own-api", "?service=own-web", "?node=own-node":
        yield get("concord/addresses", query, b"192.0.2.1")
    yield get("agent/members", holds=b"", scans=LISTS_ALL)
    for path in ("catalog/datacenters", "agent/self", "agent/host", "status/leader", "status/peers", "concord/move",
                 "acl/token/self"):
        yield get(path, holds=b"")


def etcd_reads(state: State) -> Iterator[Read]:
    def call(method: str, form: str = "", *fields, holds: bytes = b"own", **manner) -> Read:
        return Read(f"etcd {method}", form, etcd(method, *fields), holds, **manner)

    def below(prefix: bytes) -> tuple:
        return (1, prefix + b"/"), (2, prefix + b"0")

    old, limit, keys_only, count_only = (4, state.old_etcd_revision), (3, 5), (8, 1), (9, 1)
    yield call("range", "of a key", (1, b"/own/0"))
    yield call("range", "of an old key", (1, b"/own-old"), old, holds=b"own-first")
    for method in "range", "rangeStream", "importRange":
        yield call(method, "of a prefix", *below(b"/own"))
    yield call("range", "of an old prefix", *below(b"/own"), old, holds=b"own-first")
    yield call("range", "of a page", *below(b"/wide"), limit, holds=b"other")
    yield call("range", "of a page of keys, descending", *below(b"/wide"), limit, keys_only, (5, 2))
    yield call("range", "of a count", *below(b"/wide"), count_only, holds=b"")
    yield call("range", "of the newest key", *below(b"/wide"), (3, 1), (5, 2), (6, 3), scans=SORTS_ALL)
    yield call("range", "of keys changed since", *below(b"/wide"), (10, 1 << 40), holds=b"", scans=TESTS_ALL)
    yield call("range", "of everything", *below(b""), holds=b"", scans=LISTS_ALL)
    yield call("txn", "", (1, message((1, 1), (3, b"/own/0"), (4, 0))), (2, message((1, message(*below(b"/own"))))))
    yield call("txn", "that compares a prefix", (1, message((1, 1), (3, b"/wide/"), (64, b"/wide0"), (4, 0))),
               holds=b"", scans=TESTS_ALL)
    start = (3, state.old_etcd_revision + 1)
    for form, end in ("of a key", b""), ("of a prefix", b"/own-latf"):
        yield call("watch", form, (1, message((1, b"/own-late"), (2, end), start)), holds=b"own-late-value",
                   streams=True)

    yield call("leaseTimeToLive", "", (1, OWN_ETCD_LEASE), (2, 1))
    yield call("leaseKeepAlive", "", (1, OWN_ETCD_LEASE), holds=b"")
    yield call("leaseLeases", holds=b"", scans=LISTS_ALL)
    for method in "leader", "observe":
        yield call(method, "", (1, b"/own-election"), holds=b"own-leader", streams=method == "observe")
    for method in "userGet", "roleGet":
        yield call(method, "", (1, b"own"))
    for method in "userList", "roleList":
        yield call(method, holds=b"", scans=LISTS_ALL)
    for method in "memberList", "alarm", "status", "check", "authStatus", "hash", "hashKV":
        yield call(method, holds=b"")
    yield call("snapshot", holds=b"", scans=COPIES_ALL)
    for page in "/version", "/health", "/livez", "/readyz":
        yield Read(f"etcd {page}", "", http(f"GET {page}?verbose"))


def zookeeper_reads(state: State) -> Iterator[Read]:
    def call(name: str, form: str = "", *fields: object, holds: bytes = b"", **manner) -> Read:
        return Read(f"zookeeper {name}", form, zookeeper(name, *fields), holds, **manner)

    yield call("exists", "", "/own/0", True)
    yield call("getData", "", "/own/0", True, holds=b"own")
    yield call("getACL", "", "/own/0", holds=b"anyone")
    for name in "getChildren", "getChildren2":
        yield call(name, "", "/wide", True, holds=b"own")
    yield call("getChildren", "of many", "/other/0", False, scans=LISTS_ALL)
    yield call("getAllChildrenNumber", "", "/own")
    yield call("getAllChildrenNumber", "of many", "/wide", scans=SUMS_ALL)
    yield call("multiRead", "", wire.Request("getData", "/own/0", False), wire.Request("getChildren", "/wide", False),
               holds=b"own")
    yield call("getEphemerals", "", "/", holds=b"own",
               first=zookeeper("create", "/past/own-live", b"", wire.OPEN, wire.EPHEMERAL))
    yield call("sync", "", "/own")
    yield call("addWatch", "", "/wide", 1)
    yield call("checkWatches", "", "/own/1", 2, first=zookeeper("getData", "/own/1", True))
    watches = wire.Long(state.old_revision), ["/own/1"], ["/own/none"], ["/own"]
    yield call("setWatches", "", *watches)
    yield call("setWatches2", "", *watches, ["/own/2"], ["/own/3"])
    for name in "ping", "whoAmI":
        yield call(name)
    words = {"ruok": b"imok", "isro": b"rw", "envi": b"version", "srvr": b"Node count", "stat": b"Node count",
             "mntr": b"zk_znode_count", "conf": b"clientPort", "cons": b"\n", "wchs": b"Total watches"}
    for word, holds in words.items():
        yield Read(f"zookeeper {word}", "", Request("word", word, word.encode()), holds, streams=True, varies=True)


def dns_reads(state: State) -> Iterator[Read]:
    address, server = 1, 33
    for route, name, kind in [
        ("service", "own-api.concord", address), ("label", "_own-api._tcp.concord", server),
        ("target", "c0000201.own-api.concord", address), ("consul", "own-web.service.consul", address),
        ("consul", "v1.own-web.service.consul", server), ("node", "own-node.node.consul", address),
        ("address", "c0000201.addr.dc1.consul", address),
    ]:
        yield Read(f"dns {route}", name, dns(name, kind), bytes([192, 0, 2, 1]), subject="services")
    for route, name, holds in [
        ("apex", "concord", b"concord"), ("transport", "_tcp.concord", b"concord"), ("outside", "example", b"code 5"),
        ("unknown", "a.b.c.concord", b"code 3"), ("service", "none.concord", b"code 3"),
        ("consul", "none.service.consul", b"code 3"), ("node", "none.node.consul", b"code 3"),
    ]:
        yield Read(f"dns {route}", name, dns(name, address), holds, subject="services", fails=b"code" in holds)


def reads(state: State) -> list[Read]:
    protocols = concord_reads, consul_reads, etcd_reads, zookeeper_reads, dns_reads
    return [read for protocol in protocols for read in protocol(state)]
