"""A state of which the reads return a fixed part, named `own`. All that is named `other` grows with the scale."""
import base64
import contextlib
import itertools
import json
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import wire
from launcher import LOOPBACK, PATIENCE, Member, check, free_port
from protocols import Connection, Message, Request, connect, consul, http, port_flags, protobuf
from tables import grpc_path

# At scale 1, each key space has so many other keys, and each table so many other records.
KEYS, RECORDS = 2000, 200
# Roles, schedules and quotas have lower limits.
FEW_RECORDS = 20
# This is the scale of the larger state.
SCALE = 10
OWN_ETCD_LEASE = 1_000_000


def etcd(method: str, *fields: tuple[int, Any]) -> Request:
    data = protobuf(message(*fields))
    return Request("grpc", grpc_path(method), len(data).to_bytes(5) + data, waits=method == "watch")


def message(*fields: tuple[int, Any]) -> Message:
    return [(number, "", value) for number, value in fields]


def zookeeper(name: str, *fields: object) -> Request:
    return Request("zookeeper", name, wire.Request(name, *fields).packet(1))


def batches(items: Iterable[Any], size: int = 100) -> Iterator[list[Any]]:
    rest = iter(items)
    return iter(lambda: list(itertools.islice(rest, size)), [])


def put_nodes(paths: Iterable[str], value: str) -> Iterator[Request]:
    for batch in batches(paths):
        steps = [{"op": "put", "path": path, "value": value, "parents": True} for path in batch]
        yield http("POST /v1/txn", {"then": steps})


def put_etcd_keys(keys: Iterable[str], value: str) -> Iterator[Request]:
    for batch in batches(keys):
        yield etcd("txn", (2, tuple(message((2, message((1, key.encode()), (2, value.encode())))) for key in batch)))


def put_consul_keys(keys: Iterable[str], value: str) -> Iterator[Request]:
    encoded = base64.b64encode(value.encode()).decode()
    for batch in batches(keys):
        yield consul("PUT /v1/txn", [{"KV": {"Verb": "set", "Key": key[1:], "Value": encoded}} for key in batch])


def put_keys(keys: list[str], value: str) -> list[Request]:
    """Writes the keys in all three key spaces."""
    return [request for put in (put_nodes, put_etcd_keys, put_consul_keys) for request in put(keys, value)]


def register_in_catalog(node: str, service: str, port: int = 80, status: str = "passing") -> Request:
    return consul("PUT /v1/catalog/register", {
        "Node": node, "Address": "192.0.2.1", "NodeMeta": {"port": str(port)},
        "Service": {"ID": service, "Service": service, "Port": port, "Tags": ["v1"]},
        "Check": {"CheckID": service, "Name": "check", "ServiceID": service, "Status": status, "Output": str(port)}})


def register_at_agent(port: int) -> Request:
    return consul("PUT /v1/agent/service/register", {
        "Name": "own-local", "Port": port, "Check": {"TTL": "1h", "Status": "passing"}})


def register(service: str, instance: str, port: int = 80) -> Request:
    return http(f"PUT /v1/services/{service}/{instance}", {"lease": "none", "address": "192.0.2.1", "port": port})


class State:
    """A member with every port and tokens, which has been filled."""

    def __init__(self, scale: int) -> None:
        self.member, self.dns_port = Member(f"scale-{scale}"), free_port()
        self.member.flags += ["--admin-socket", self.member.admin_socket, *port_flags(self.member, self.dns_port)]
        self.member.start().at_highest_level().require_tokens()
        # DNS and the four-letter words have no tokens, and a ZooKeeper client gets its session before it shows one.
        self.load([http("PUT /v1/auth/roles/anonymous", {"rights": [
            {"scope": "services", "level": "read", "prefix": "/"}, {"scope": "leases", "level": "write"},
            {"scope": "cluster", "level": "read"}]})])
        self.add_own()
        self.add_other_keys(KEYS * scale)
        self.add_other_services(RECORDS * scale)
        self.add_other_records(RECORDS * scale, FEW_RECORDS * scale)
        # A watcher that resumes before all the other changes finds only this one.
        self.load(put_keys(["/own-late"], "own-late-value"))

    def connect(self, protocol: str) -> Connection:
        return connect(protocol, self.member, self.dns_port, str(self.member.token), PATIENCE)

    def load(self, requests: Iterable[Request]) -> list[bytes]:
        with Writer(self) as writer:
            return writer.send(requests)

    def add_own(self) -> None:
        self.load(put_keys([f"/own/{n}" for n in range(5)] + ["/own-old", "/wide/own/0"], "own-first"))
        self.load([
            etcd("leaseGrant", (1, 3600), (2, OWN_ETCD_LEASE)),
            *(register_in_catalog(node, "own-web") for node in ("own-node", "own-node-2")),
            register_in_catalog("own-node", "own-broken", status="critical"), register_at_agent(80),
            *(register("own-api", f"own-{n}") for n in range(3))])
        self.load([etcd("campaign", (1, b"/own-election"), (2, OWN_ETCD_LEASE), (3, b"own-leader"))])
        [self.lease], [self.session] = self.add_records(["own"], ["own"], lambda _: LOOPBACK)
        self.old_revision = self.member.get("/v1/status")["revision"]
        self.old_etcd_revision = int(self.member.call("POST", "/v3/kv/range", {"key": "eA=="})["header"]["revision"])
        self.load(put_keys(["/own-old"], "own-second"))

    def add_other_keys(self, count: int) -> None:
        """Adds keys before and after the own ones, and below siblings, with a history and deletions."""
        keys = [f"/{top}/{n % 3}/other-{n}" for top in ("other", "past", "wide") for n in range(count // 3)]
        for value in "first", "second":
            self.load(put_keys(keys, value))
        gone = [f"/gone/other-{n}" for n in range(count // 10)]
        self.load(put_keys(gone, ""))
        self.load([http("DELETE /v1/kv/gone?recursive"), etcd("deleteRange", (1, b"/gone/"), (2, b"/gone0")),
                   consul("DELETE /v1/kv/gone/?recurse")])

    def add_other_services(self, count: int) -> None:
        self.load(register_in_catalog(f"other-{n // 2}", f"other-{n % (count // 2)}") for n in range(count))
        self.load(register(f"other-api-{n // 2}", f"other-{n}") for n in range(count))

    def add_other_records(self, count: int, few: int) -> None:
        names = [f"other-{n}" for n in range(count)]
        self.add_records(names, names[:few], lambda number: f"other-{number // 2}")
        self.load(etcd("leaseGrant", (1, 3600), (2, 1 + n)) for n in range(count))
        self.load(etcd("put", (1, b"/leased/other-%d" % n), (3, 1 + n)) for n in range(count))
        # The sessions outlast their connections.
        self.load(zookeeper("create", f"/past/0/other-live-{n}", b"", wire.OPEN, wire.EPHEMERAL) for n in range(count))

    def add_records(self, names: list[str], few: list[str],
                    node_of: Callable[[int], str]) -> tuple[list[str], list[str]]:
        """Adds a record of each name to every table. Returns the leases and Consul's sessions."""
        leases = [json.loads(answer)["lease"] for answer in self.load(
            http("POST /v1/leases", {"ttl": "1h"}) for _ in names)]
        self.load(http(f"POST /v1/locks/{name}", {"lease": lease}) for name, lease in zip(names, leases))
        self.load(http(f"PUT /v1/guards/guarded-{name}", {"lock": f"/{name}"}) for name in names)
        self.load(http(f"POST /v1/topics/{name}", name.encode()) for name in names)
        self.load(http(f"PUT /v1/machines/{name}-machine?address=192.0.2.2&ttl_ms=300000") for name in names)
        self.load(http(f"POST /v1/schedules/job-{name}", {"lease": lease, "period": "1d"})
                  for name, lease in zip(few, leases))
        self.load(http(f"PUT /v1/quotas?prefix=/{name}/", {"keys": 1_000_000}) for name in few)
        self.load(http(f"PUT /v1/auth/roles/{name}", {"rights": [{"scope": "etcd", "level": "read", "prefix": name}]})
                  for name in few)
        self.load(http(f"PUT /v1/auth/tokens/{name}", {"roles": few[:1]}) for name in names)
        sessions = [json.loads(answer)["ID"] for answer in self.load(
            consul("PUT /v1/session/create", {"Name": name, "Node": node_of(number), "Checks": [], "TTL": "1h"})
            for number, name in enumerate(names))]
        self.load(consul(f"PUT /v1/kv/held/{name}?acquire={session}") for name, session in zip(names, sessions))
        return leases, sessions


class Writer(contextlib.ExitStack):
    """Keeps its connections until it is closed."""

    numbers = itertools.count(10_000)

    def __init__(self, state: State) -> None:
        super().__init__()
        self.state = state
        self.connections: dict[str, list[Connection]] = {}

    def send(self, requests: Iterable[Request]) -> list[bytes]:
        """Returns the answers to requests that must succeed. Those of one protocol are sent 32 at a time."""
        answers = []
        for protocol, group in itertools.groupby(requests, lambda request: request.protocol):
            connections = self.connections.setdefault(protocol, [])
            for batch in batches(group, 32):
                connections += [self.enter_context(contextlib.closing(self.state.connect(protocol)))
                                for _ in batch[len(connections):]]
                for connection, request in zip(connections, batch):
                    connection.send(request)
                for connection, request in zip(connections, batch):
                    answer = connection.receive()
                    check(answer.is_success, f"{request.head} has failed: {answer.start[:300]!r}")
                    answers.append(answer.start)
        return answers

    def change(self, subject: str) -> None:
        """Changes the own part of a subject, and something else, but not the size of an answer."""
        number = next(self.numbers)
        if subject == "services":
            self.send([register_in_catalog("own-node", "own-web", number), register_at_agent(number),
                       register_in_catalog("other-0", "other-0", number), register("own-api", "own-0", number)])
        elif subject == "sessions":
            [created] = self.send([consul("PUT /v1/session/create", {"Node": "own-node", "Checks": []})])
            self.send([consul(f"PUT /v1/session/destroy/{json.loads(created)['ID']}")])
        else:
            self.send(put_keys(["/own/0", "/wide/own/0", "/other/0/other-0"], f"own-{number}"))
