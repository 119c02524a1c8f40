"""Members and callers for the rules of Consul's API. A part has its own network, so addresses and ports are fixed."""
import base64
import contextlib
import http.client
import json
import socket
import struct
import threading
import time
import traceback
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from launcher import LOOPBACK, PATIENCE, Member, Reply, ask, check, cluster, equal, run, start_all, until

Document = dict[str, Any]
Members = Sequence[Member]

# These addresses of the namespace play the callers' machines. Members may probe all but OUTSIDE.
FIRST, SECOND, THIRD, OUTSIDE = "10.0.2.1", "10.0.2.2", "10.0.2.3", "10.0.3.1"
# The parts share the processors, and a shorter timeout would cause elections.
ELECTION_SECONDS = 1
# A read that has not returned after this long counts as blocked.
SETTLE_SECONDS = 0.4


def becomes(read: Callable[[], object], expected: object, what: str, seconds: float = 15) -> None:
    until(lambda: read() == expected, lambda: f"{what}: expected {expected!r}, found {read()!r}", seconds)


def none_of(complaints: Sequence[str]) -> None:
    """Reports all bad rows of a table at once."""
    check(not complaints, "".join(f"\n  {complaint[:300]}" for complaint in complaints))


# MARK: Members

def set_address(verb: str, address: str) -> None:
    run("ip", "address", verb, f"{address}/32", "dev", "lo")


def new_member(name: str, port: int, *flags: str, host: str = LOOPBACK) -> Member:
    """DNS takes the port that ZooKeeper's protocol would have, and Consul's API the next."""
    listen = LOOPBACK if host == LOOPBACK else "0.0.0.0"
    return Member(name, host, port, [
        "--consul-listen", f"{listen}:{port + 3}", "--dns-listen", f"{host}:{port + 2}", "--consul-session-min", "1s",
        "--election-timeout", f"{ELECTION_SECONDS}s", "--probe-allow", "10.0.1.0/24,10.0.2.0/24",
        "--admin-socket", f"{name}/admin.sock", "--audit-log", f"{name}.audit", *flags])


def start(*flags: str, hosts: Sequence[str] = (LOOPBACK,) * 3) -> Members:
    """Returns three members that serve Consul's API, the leader first."""
    members = [new_member(name, 7400 + 10 * number, *flags, host=hosts[number]) for number, name in enumerate("abc")]
    return start_all(cluster(members))


def in_order(part: Mapping[str, Any]) -> Callable[[], bool]:
    """Returns the `main` of a part. It gives its functions `check_*` one cluster, and goes on after a failure."""
    def main() -> bool:
        for address in (FIRST, SECOND, THIRD, OUTSIDE):
            set_address("add", address)
        members, holds = part.get("start_members", start)(), True
        for claim in [claim for name, claim in part.items() if name.startswith("check_")]:
            try:
                claim(members)
            except Exception:  # noqa: BLE001
                print(f"{claim.__name__} FAILED\n{traceback.format_exc()}")
                holds = False
        return holds

    return main


def revision(member: Member) -> int:
    return int(member.get("/v1/services")["revision"])


def instances(member: Member, service: str, query: str = "") -> dict[str, Document]:
    """Returns what the native API lists."""
    return {one["id"]: one for one in member.get(f"/v1/services/{service}{query}")["instances"]}


def add_instance(member: Member, path: str, address: str, port: int = 80, **fields: object) -> None:
    member.call("PUT", f"/v1/services/{path}", {"lease": "none", "address": address, "port": port, **fields})


# MARK: Callers

def index(reply: Reply) -> int:
    check("X-Consul-Index" in reply.headers, f"no X-Consul-Index with {reply.status} {reply.body!r}")
    return int(reply.headers["X-Consul-Index"])


def text(reply: Reply) -> str:
    return reply.body.decode(errors="replace") if isinstance(reply.body, bytes) else json.dumps(reply.body)


def step(verb: str, key: str, value: bytes = b"", **fields: object) -> Document:
    return {"KV": {"Verb": verb, "Key": key, "Value": base64.b64encode(value).decode(), **fields}}


def ttl_check(status: str = "passing") -> Document:
    return {"TTL": "10m", "Status": status}


@dataclass
class Caller:
    """A program on the machine `address` that uses Consul's API of one member. Targets are relative to /v1/."""

    member: Member
    address: str = FIRST
    headers: Mapping[str, str] = field(default_factory=dict)

    def ask(self, method: str, target: str, body: Any = None) -> Reply:
        host = LOOPBACK if self.address == LOOPBACK else self.member.host
        connection = http.client.HTTPConnection(host, self.member.port + 3, PATIENCE, (self.address, 0))
        with contextlib.closing(connection):
            reply = ask(connection, method, target if target.startswith("/") else f"/v1/{target}",
                        json.dumps(body) if isinstance(body, list) else body, self.headers)
        # `ask` does not read such a body, which would then look like an empty list.
        check("Transfer-Encoding" not in reply.headers, f"the reply to {method} {target} is chunked")
        return reply

    def begin(self, method: str, target: str, body: Any = None) -> Future[Reply]:
        def finish() -> None:
            try:
                future.set_result(self.ask(method, target, body))
            except (OSError, ValueError, http.client.HTTPException) as error:
                future.set_exception(error)

        future: Future[Reply] = Future()
        threading.Thread(target=finish, daemon=True).start()
        return future

    def call(self, method: str, target: str, body: Any = None) -> Any:
        reply = self.ask(method, target, body)
        check(reply.status == 200, f"{method} {target}: {reply.status} {reply.body!r}")
        return reply.body

    def get(self, target: str) -> Any:
        return self.call("GET", target)

    def put(self, target: str, body: Any = None) -> Any:
        return self.call("PUT", target, body)

    def index(self, target: str) -> int:
        return index(self.ask("GET", target))

    def block(self, target: str, after: int, wait: str = "25s") -> Future[Reply]:
        return self.begin("GET", f"{target}{'&' if '?' in target else '?'}index={after}&wait={wait}")

    def entry(self, key: str) -> Any:
        """Returns None if the key does not exist."""
        reply = self.ask("GET", f"kv/{key}")
        check(reply.status in (200, 404), f"GET kv/{key}: {reply.status} {reply.body!r}")
        return reply.body[0] if reply.status == 200 else None

    def holder(self, key: str) -> Any:
        return self.entry(key).get("Session")

    def session(self, **fields: object) -> str:
        return str(self.put("session/create", {"LockDelay": "0s", **fields})["ID"])

    def acquire(self, key: str, session: str) -> Any:
        return self.put(f"kv/{key}?acquire={session}", "held")

    def holding(self, *keys: str, **fields: object) -> str:
        """Returns a new session that holds the keys."""
        session = self.session(**fields)
        for key in keys:
            equal(self.acquire(key, session), True, f"acquiring {key}")
        return session

    def register(self, name: str, **fields: object) -> None:
        self.put("agent/service/register", {"Name": name, "Port": 80, "Check": ttl_check(), **fields})

    def health(self, service: str) -> dict[str, str]:
        """Returns the worst status of each instance, by ID@NODE."""
        order = ["passing", "warning", "critical"]
        return {f"{one['Service']['ID']}@{one['Node']['Node']}":
                max((each["Status"] for each in one["Checks"]), key=order.index, default="passing")
                for one in self.get(f"health/service/{service}")}


def are_blocked(reads: Mapping[str, Future[Reply]], when: str) -> None:
    time.sleep(SETTLE_SECONDS)
    none_of([f"{name} returned {when}: {read.result().status} {text(read.result())}"
             for name, read in reads.items() if read.done()])


# MARK: DNS

class Answer(NamedTuple):
    code: int
    # An A record is its address, and an SRV record is "PORT TARGET".
    records: list[str]


def resolve(member: Member, name: str, kind: str = "A") -> Answer:
    def name_at(offset: int) -> tuple[str, int]:
        """Returns the name and the offset after it."""
        size = message[offset]
        if size >= 0xC0:
            return name_at((size & 0x3F) << 8 | message[offset + 1])[0], offset + 2
        if size == 0:
            return "", offset + 1
        rest, end = name_at(offset + 1 + size)
        return f"{message[offset + 1:offset + 1 + size].decode()}.{rest}", end

    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.rstrip(".").split("."))
    query = struct.pack("!6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack("!BHH", 0, {"A": 1, "SRV": 33}[kind], 1)
    with socket.socket(type=socket.SOCK_DGRAM) as channel:
        channel.settimeout(PATIENCE)
        channel.sendto(query, (member.host, member.port + 2))
        message = channel.recv(4096)
    records, offset = [], len(query)
    for _ in range(int.from_bytes(message[6:8])):
        data = name_at(offset)[1] + 10
        offset = data + int.from_bytes(message[data - 2:data])
        records.append(socket.inet_ntoa(message[data:offset]) if kind == "A" else
                       f"{int.from_bytes(message[data + 4:data + 6])} {name_at(data + 6)[0]}")
    return Answer(message[3] & 0x0F, sorted(records))
