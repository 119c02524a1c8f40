"""One token takes all the connections or watches that a member with little memory has, in each protocol."""
import contextlib
import itertools
import select
from collections.abc import Callable
from pathlib import Path

from advice import curing, doctor_of
from launcher import Member, check, free_port, until
from operated import MEBIBYTE, gauge
from protocols import GRPC, Connection, Request, connect, consul, http, port_flags, protobuf
from wire import CODES, encode

LIMIT = 128 * MEBIBYTE
NUMBERS = itertools.count()


def framed(message: bytes) -> bytes:
    return len(message).to_bytes(5) + message


READS = {
    "http": http("GET /v1/kv/a"),
    "consul": consul("GET /v1/kv/a"),
    "grpc": Request("grpc", "/etcdserverpb.KV/Range", framed(protobuf([(1, "key", b"/a")]))),
    "zookeeper": Request("zookeeper", "", encode(encode((1, CODES["getData"], "/a", False)))),
}


class Client:
    """Takes one more of something with each call, and returns whether it got it. All come from one address."""

    def __init__(self, member: Member, name: str, protocol: str) -> None:
        self.member, self.protocol, self.token = member, protocol, Path(f"{name}.token").read_text().strip()
        self.connections: list[Connection] = []

    def connect(self) -> Connection:
        self.connections.append(connect(self.protocol, self.member, 0, self.token, 30))
        return self.connections[-1]

    def connection(self) -> bool:
        with contextlib.suppress(OSError):
            self.connect().send(READS[self.protocol])
            return self.connections[-1].receive().is_success
        return False

    def watch(self) -> bool:
        if self.protocol == "http":
            self.connect().send(http("GET /v1/watch?path=/a"))
            return b" 200 " in self.connections[-1].input.readline()
        if self.protocol == "consul":
            index = self.member.get("/v1/status")["revision"]
            self.connect().send(consul(f"GET /v1/kv/a?index={index}"))
            # A refusal has come by the time that a later read is answered.
            self.member.get("/v1/kv/a")
            return not select.select([self.connections[-1].socket], [], [], 0)[0]
        connection, name = self.connections[0] if self.connections else self.connect(), f"/{next(NUMBERS):04000}"
        if not isinstance(connection, GRPC):
            connection.send(Request("zookeeper", "", encode(encode((1, CODES["addWatch"], name, 0)))))
            return connection.receive().is_success
        creation = protobuf([(1, "create_request", [(1, "key", name.encode() * 4)])])
        connection.send(Request("grpc", "/etcdserverpb.Watch/Watch", framed(creation), waits=True))
        while not connection.start and not connection.has_ended:
            connection.read_frame()
        return not connection.has_ended and b"too many" not in connection.start


def main() -> None:
    for take in (Client.watch, Client.connection):
        for protocol in READS:
            crowd(protocol, take)
    log_in_beside_silent_connections()


def log_in_beside_silent_connections() -> None:
    """etcd's clients show their token only inside their first request."""
    member = Member("silent").with_certificate()
    for path in Path().glob("*.token"):
        path.unlink()
    member.start("--memory", str(LIMIT), *port_flags(member, free_port())).require_tokens()
    silent = [connect("http", member, 0, "", 30) for _ in range(850)]
    for password, is_served in ("wrong", False), (str(member.token), True):
        client = connect("grpc", member, 0, "", 30)
        login = protobuf([(1, "name", b"any"), (2, "password", password.encode())])
        client.send(Request("grpc", "/etcdserverpb.Auth/Authenticate", framed(login)))
        check(client.receive().is_success == is_served, f"a login beside {len(silent)} silent connections")


def crowd(protocol: str, take: Callable[[Client], bool]) -> None:
    member = Member(f"{protocol}-{take.__name__}").with_certificate()
    for path in Path().glob("*.token"):
        path.unlink()
    member.start("--memory", str(LIMIT), *port_flags(member, free_port())).require_tokens()
    member.concord("role", "set", "user", "--allow", "kv:write:/,etcd:write:/,consul:write:a")
    member.concord("role", "set", "anonymous", "--allow", "leases:write")
    for name in ("greedy", "modest"):
        member.concord("token", "create", name, "--role", "user", "--out", f"{name}.token")
    writer = Client(member, "modest", "consul").connect()
    writer.send(consul("PUT /v1/kv/a"))
    check(writer.receive().is_success, "Consul's key was not written")
    member.put("/a", "")

    greedy, before, count = Client(member, "greedy", protocol), member.process.memory(), 0
    while take(greedy):
        count += 1
        check(member.process.memory() < before + LIMIT // 3, f"{member.name}: none of {count} was refused")
    check(count > 300, f"{member.name}: only {count} were served")
    print(f"{member.name}: refused after {count}, which took {(member.process.memory() - before) // MEBIBYTE} MiB")
    for other in READS:
        modest = Client(member, "modest", other)
        check(modest.connection(), f"another token gets no connection in {other}")
        check(modest.watch(), f"another token gets no watch in {other}")
    doctor = doctor_of([member])
    with curing(doctor, "pool_short", "the token greedy", "Correct that client"):
        for connection in greedy.connections:
            connection.close()
    until(lambda: gauge(member, "concord_port_connections") < 20, "the connections are closed")
    until(lambda: take(Client(member, "greedy", protocol)), "the token is served again")
    member.process.kill()
