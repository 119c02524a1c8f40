"""A single member of any release, with a client of each protocol, which notes the hashes that the member reports."""
import base64
import contextlib
import http.client
import json
import socket
import struct
from collections.abc import Callable, Iterator
from typing import Any

from launcher import PATIENCE, Headers, Member, ask, check, until


class AdminConnection(http.client.HTTPConnection):
    def __init__(self, path: str) -> None:
        super().__init__("localhost")
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect(path)


class Recorder(Member):
    def __init__(self, name: str, release_level: int) -> None:
        super().__init__(name)
        self.release_level, self.level = release_level, 0
        self.points: list[dict[str, Any]] = []
        self.nodes: list[dict[str, Any]] = []
        # This lease is in the backup.
        self.kept_lease = ""
        self.consul_port, self.admin_socket = self.port + 3, f"{name}.sock"
        if release_level >= 3:
            self.with_zookeeper()
            self.flags += ["--admin-socket", self.admin_socket, "--zookeeper-session-max", "10m"]
        if release_level >= 4:
            self.flags += ["--etcd", "--consul-listen", f"{self.host}:{self.consul_port}",
                           "--probe-allow", f"{self.host}/32"]

    def is_raising_level(self) -> bool:
        return False

    def serve(self, level: int, *flags: str) -> None:
        self.level = level
        self.start("--feature-level-max", str(level), *flags)
        until(lambda: self.get("/v1/cluster/settings")["feature_level"] == level, f"the level is {level}")

    # Notes

    def mark(self, name: str) -> None:
        status = self.get("/v1/status")
        self.points.append({"after": name, "level": self.level, "index": status["applied_index"],
                            "revision": status["revision"], "nodes": status["nodes_count"],
                            "hash": status["state_hash"]})

    def perform(self, step: Callable[["Recorder"], None]) -> None:
        step(self)
        self.mark(step.__name__)

    def finish(self) -> None:
        self.nodes = [{name: node[name] for name in ("path", "value", "version")}
                      for node in self.get("/v1/kv/kept?children&values")["nodes"]]
        self.mark("end")
        self.stop()

    # Requests

    def send(self, line: str, body: Any = None, headers: Headers = None, succeeds: bool = True) -> Any:
        """Sends a request such as `PUT /v1/kv/a`, and fails unless it succeeds or is refused as expected."""
        reply = self.ask(*line.split(), json.dumps(body) if isinstance(body, list) else body, headers)
        check((reply.status < 300) == succeeds, f"{line}: {reply.status} {reply.body}")
        return reply.body

    def change_settings(self, **settings: int) -> None:
        self.send("PUT /v1/cluster/settings", {"settings": settings})

    @contextlib.contextmanager
    def settings(self, **settings: int) -> Iterator[None]:
        before = self.get("/v1/cluster/settings")["settings"]
        self.change_settings(**settings)
        yield
        self.change_settings(**{name: before[name] for name in settings})

    def backup(self) -> bytes:
        with contextlib.closing(self.connect()) as connection:
            connection.request("GET", "/v1/snapshot",
                               headers={"Authorization": f"Bearer {self.token}"} if self.token else {})
            return connection.getresponse().read()

    def await_entry(self, what: str) -> None:
        """Waits for the leader to log something by itself."""
        index = self.get("/v1/status")["applied_index"]
        until(lambda: self.get("/v1/status")["applied_index"] > index, what)

    def state_bytes(self) -> int:
        return self.get("/v1/status")["state_bytes"]

    def initialize_access(self, **body: object) -> None:
        with contextlib.closing(AdminConnection(self.admin_socket)) as connection:
            reply = ask(connection, "POST", "/v1/auth/init", body)
        check(reply.status == 201, f"access was not initialized: {reply.body}")
        self.token = reply.body["token"]

    def etcd(self, route: str, headers: Headers = None, succeeds: bool = True, **fields: object) -> Any:
        body = json.dumps(fields, default=lambda data: base64.b64encode(data).decode())
        return self.send(f"POST /v3/{route}", body, headers, succeeds)

    def consul(self, target: str, body: Any = None, headers: Headers = None, succeeds: bool = True) -> Any:
        """With the headers of a machine, the request goes the way of its agent."""
        if headers:
            return self.send(f"PUT /v1/consul/v1/{target}", body, headers, succeeds)
        with contextlib.closing(http.client.HTTPConnection(self.host, self.consul_port, PATIENCE)) as connection:
            reply = ask(connection, "PUT", f"/v1/{target}", json.dumps(body) if isinstance(body, list) else body,
                        {"X-Consul-Token": self.token} if self.token else None)
        check((reply.status == 200) == succeeds, f"{target}: {reply.status} {reply.body}")
        return reply.body


class Machine:
    """Stands in for an agent. It does not renew its lease."""

    def __init__(self, member: Recorder, name: str, address: str, ttl_ms: int = 300_000, query: str = "") -> None:
        identity = f"&id={1:016x}&boot={1:016x}" if member.level >= 6 and "id=" not in query else ""
        view = member.send(f"PUT /v1/machines/{name}?address={address}&ttl_ms={ttl_ms}{identity}{query}")
        secret, _, lease = struct.unpack_from("<Q?Q", view, 16)
        self.lease, self.headers = f"{lease:016x}", {"Concord-Machine": f"{name};{address};{secret:016x}"}


def jute(*fields: object) -> bytes:
    """Encodes ZooKeeper's booleans, integers, strings and buffers."""
    def field(value: Any) -> bytes:
        if isinstance(value, int):
            return struct.pack(">?" if isinstance(value, bool) else ">i", value)
        return jute(len(value)) + (value.encode() if isinstance(value, str) else value)

    return b"".join(map(field, fields))


class Session:
    """A connection to the port for ZooKeeper. `password` is empty if the session was refused."""

    CREATE, DELETE, SET_DATA, SET_ACL, CHECK, MULTI, AUTHENTICATE, CLOSE = 1, 2, 5, 7, 13, 14, 100, -11
    OPEN_ACL = (1, 31, "world", "anyone")

    def __init__(self, member: Recorder, resumed: "Session | None" = None) -> None:
        self.socket = socket.create_connection((member.host, member.zookeeper_port), PATIENCE)
        self.input, self.xid = self.socket.makefile("rb"), 0
        number, password = (resumed.number, resumed.password) if resumed else (bytes(8), bytes(16))
        reply = self.exchange(jute(0, 0, 0, 600_000) + number + jute(password, False))
        self.number, self.password = reply[8:16], reply[20:36]

    def exchange(self, packet: bytes) -> bytes:
        self.socket.sendall(jute(packet))
        return self.input.read(int.from_bytes(self.input.read(4)))

    def send(self, code: int, *fields: object) -> bytes:
        self.xid += 1
        reply = self.exchange(jute(-4 if code == self.AUTHENTICATE else self.xid, code, *fields))
        check(reply[12:16] == bytes(4), f"ZooKeeper's operation {code} has failed: {reply!r}")
        return reply[16:]

    def multi(self, *steps: tuple[Any, ...]) -> bool:
        fields = [field for code, *rest in steps for field in (code, False, -1, *rest)]
        return self.send(self.MULTI, *fields, -1, True, -1)[:4] != jute(-1)
