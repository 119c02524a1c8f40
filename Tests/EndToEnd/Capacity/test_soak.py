"""Hours of modest load in every protocol, on data of constant size, leave the members' memory level.

The members have their default settings. Names, sessions and connections are never used twice, so that a table which
keeps something for each of them shows.
"""
import contextlib
import itertools
import json
import statistics
import time
from collections.abc import Callable
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from typing import Any

from launcher import Member, check
from operated import MEBIBYTE, Cluster, gauge
from protocols import Message, Request, connect, consul, dns, http, port_flags, protobuf
from wire import CODES, encode

# With values of this size, the default history is full within the first hour.
VALUE = bytes(4000)
KEYS = 500
# A visit is about twenty requests on a new connection.
VISITS_PER_SECOND = 2
RISE_MEBIBYTES_PER_MINUTE_MAX = 0.05
SRV, EPHEMERAL = 33, 1


class Visit:
    """A client that connects to one member, and leaves as much data as it found."""

    def __init__(self, member: Member, number: int, stack: contextlib.ExitStack) -> None:
        self.member, self.number, self.stack = member, number, stack
        self.connections: dict[str, Any] = {}
        self.keys = [f"soak/{(number * 4 + offset) % KEYS}" for offset in range(4)]
        self.name = f"n{number}"

    def open(self, protocol: str) -> Any:
        connection = connect(protocol, self.member, dns_port(self.member), str(self.member.token), 30)
        return self.stack.enter_context(contextlib.closing(connection))

    def ask(self, request: Request) -> bytes:
        if request.protocol not in self.connections:
            self.connections[request.protocol] = self.open(request.protocol)
        connection = self.connections[request.protocol]
        connection.send(request)
        answer = connection.receive()
        check(answer.is_success, f"{request.protocol} {request.head}: {answer.start!r}")
        return bytes(answer.start)

    def abandon(self, request: Request) -> None:
        """Starts a watch, whose connection closes with the visit."""
        self.open(request.protocol).send(request)

    def native(self) -> None:
        name = self.name
        self.abandon(http("GET /v1/watch?path=/soak&scope=subtree"))
        lease = json.loads(self.ask(http("POST /v1/leases", {"ttl": "5s"})))["lease"]
        self.ask(http(f"POST /v1/locks/{name}", {"lease": lease}))
        self.ask(http(f"PUT /v1/services/{name}/one", {"lease": lease, "address": "10.0.0.1", "port": 80}))
        self.ask(dns(f"_{name}._tcp.concord", SRV))
        self.ask(http(f"PUT /v1/kv/soak/{name}?lease={lease}", VALUE))
        self.ask(http("POST /v1/topics/news", VALUE))
        for key in self.keys:
            self.ask(http(f"PUT /v1/kv/{key}", VALUE, f"Idempotency-Key: {name}-{key}\r\n"))
            self.ask(http(f"GET /v1/kv/{key}"))
        self.ask(http(f"POST /v1/leases/{lease}/keepalive"))
        # The other leases expire.
        if self.number % 2:
            self.ask(http(f"DELETE /v1/leases/{lease}"))

    def etcd(self) -> None:
        def grpc(method: str, message: Message) -> Request:
            data = protobuf(message)
            return Request("grpc", f"/etcdserverpb.{method}", len(data).to_bytes(5) + data, waits="Watch" in method)

        everything: Message = [(1, "key", b"soak/"), (2, "range_end", b"soak0")]
        self.abandon(grpc("Watch/Watch", [(1, "create_request", everything)]))
        self.ask(grpc("Lease/LeaseGrant", [(1, "TTL", 5), (2, "ID", 1 + self.number)]))
        self.ask(grpc("KV/Put", [(1, "key", f"soak/{self.name}".encode()), (3, "lease", 1 + self.number)]))
        for key in self.keys:
            put: Message = [(1, "key", key.encode()), (2, "value", VALUE)]
            self.ask(grpc("KV/Txn", [(2, "success", [(2, "request_put", put)])]))
            self.ask(grpc("KV/Range", [(1, "key", key.encode())]))
        self.ask(grpc("KV/Range", [*everything, (3, "limit", 50)]))
        if self.number % 2:
            self.ask(grpc("Lease/LeaseRevoke", [(1, "ID", 1 + self.number)]))

    def zookeeper(self) -> None:
        xids = itertools.count(1)

        def ask(operation: str, *fields: object) -> None:
            self.ask(Request("zookeeper", operation, encode(encode((next(xids), CODES[operation], *fields)))))

        ask("create", f"/soak/z{self.name}", VALUE, 1, 31, "world", "anyone", EPHEMERAL)
        ask("getChildren", "/soak", True)
        for key in self.keys:
            ask("getData", f"/{key}", True)
            ask("setData", f"/{key}", VALUE, -1)
        ask("closeSession")

    def consul(self) -> None:
        name = f"c{self.name}"
        self.abandon(consul(f"GET /v1/kv/{name}?index={1 << 40}"))
        self.ask(consul("PUT /v1/agent/service/register", {"Name": name, "Check": {"TTL": "1m"}}))
        self.ask(consul(f"PUT /v1/agent/check/pass/service:{name}"))
        self.ask(consul(f"GET /v1/health/service/{name}?passing"))
        session = json.loads(self.ask(consul("PUT /v1/session/create", {"TTL": "10s", "Behavior": "delete"})))["ID"]
        self.ask(consul(f"PUT /v1/kv/locks/{name}?acquire={session}"))
        for key in self.keys:
            self.ask(consul(f"PUT /v1/kv/{key}", VALUE))
            self.ask(consul(f"GET /v1/kv/{key}"))
        self.ask(consul(f"PUT /v1/agent/service/deregister/{name}"))
        if self.number % 2:
            self.ask(consul(f"PUT /v1/session/destroy/{session}"))


def dns_port(member: Member) -> int:
    return 8600 + ord(member.name)


def resident_mebibytes(member: Member) -> float:
    """Leaves out the pages of programs and libraries, which the kernel takes and gives as it likes."""
    return member.process.memory("RssAnon") / MEBIBYTE


def load(cluster: Cluster, client: Callable[[Visit], None], end: float) -> None:
    due = time.monotonic()
    for number in itertools.count():
        with contextlib.ExitStack() as stack:
            client(Visit(cluster.members[number % 3], number, stack))
        if (due := max(due, time.monotonic() - 10) + 1 / VISITS_PER_SECOND) > end:
            return
        time.sleep(max(0, due - time.monotonic()))


def main(minutes: int = 120) -> None:
    cluster = Cluster(lambda member: member.flags.extend(port_flags(member, dns_port(member))))
    # ZooKeeper's clients open their sessions before they show a token, and DNS has none.
    cluster.type("role", "set", "anonymous", "--allow", "leases:write,services:read:/")
    cluster.put_all((f"/soak/{key}", VALUE) for key in range(KEYS))
    cluster.members[0].call("PUT", "/v1/topics/news", {"retain": {"messages": 1000}})
    start, samples = time.monotonic(), []
    with ThreadPoolExecutor(4) as pool:
        clients = (Visit.native, Visit.etcd, Visit.zookeeper, Visit.consul)
        loads = [pool.submit(load, cluster, client, start + 60 * minutes) for client in clients]
        for minute in range(1, minutes + 1):
            wait(loads, start + 60 * minute - time.monotonic(), FIRST_EXCEPTION)
            samples.append([resident_mebibytes(member) for member in cluster.members])
            print(f"minute {minute}:", *(f"{one:.1f}" for one in samples[-1]), "MiB, of which history",
                  f"{gauge(cluster.members[0], 'concord_history_bytes') / MEBIBYTE:.0f}")
            for ended in (one for one in loads if one.done() and one.exception()):
                for member in cluster.members:
                    member.process.kill()
                ended.result()
    for member, sizes in zip(cluster.members, zip(*samples[minutes // 2 :])):
        rise = statistics.linear_regression(range(len(sizes)), sizes).slope
        print(f"{member.name} rose by {rise:.3f} MiB a minute in the second half, to {sizes[-1]:.0f} MiB")
        check(rise <= RISE_MEBIBYTES_PER_MINUTE_MAX, f"the memory of {member.name} is not level")
