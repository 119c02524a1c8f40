"""One client for each stream port. To test a further protocol, subclass `Client` and add the class to `PORTS`."""
import contextlib
import enum
import json
import socket
import ssl
import struct
from abc import ABC, abstractmethod
from collections import deque
from typing import ClassVar, NamedTuple, Self

from launcher import LOOPBACK, PATIENCE, Member, check
from wire import CODES, encode, greeting


class Result(enum.Enum):
    OK = enum.auto()
    MISSING = enum.auto()
    DENIED = enum.auto()
    # The member is overloaded, or the token is over its rate.
    REFUSED = enum.auto()
    # A watch reports a change.
    CHANGED = enum.auto()
    CLOSED = enum.auto()
    OTHER = enum.auto()


class Answer(NamedTuple):
    result: Result
    # The value of a read, or whatever explains another result.
    content: bytes = b""
    # A successful write has these. The version counts the writes of the node, starting with 1.
    revision: int = 0
    version: int = 0


class Names(NamedTuple):
    """How logs and metrics name the reads and writes of a port. The series are those of reads."""

    read: str
    write: str
    path_prefix: str
    denial: str
    found_series: str
    missing_series: str
    duration_series: str


class Client(ABC):
    """One connection. Requests are encoded apart from sending them, so that a test can pipeline them."""

    name: ClassVar[str]
    names: ClassVar[Names]
    # Whether the port refuses a request that it cannot take now, or makes it wait.
    refuses: ClassVar[bool]

    def __init__(self, member: Member, token: str | None = None, context: ssl.SSLContext | None = None,
                 source: str = LOOPBACK, is_narrow: bool = False) -> None:
        """The kernel buffers little of a narrow connection, so what its client does not read stays in the member."""
        self.token, self.input = token, bytearray()
        self.socket = socket.socket()
        self.socket.settimeout(PATIENCE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if is_narrow:
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1024)
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 16384)
        self.socket.bind((source, 0))
        self.socket.connect((member.host, self.port(member)))
        self.addresses = (self.socket.getsockname(), (member.host, self.port(member)))
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname=member.host)

    @staticmethod
    @abstractmethod
    def port(member: Member) -> int: ...

    @staticmethod
    def flags(member: Member) -> list[str]:
        """Returns the flags that open the port."""
        return []

    @abstractmethod
    def read(self, path: str) -> bytes: ...

    @abstractmethod
    def write(self, path: str, value: bytes) -> bytes:
        """Replaces the value of a node that exists."""

    @abstractmethod
    def renewal(self) -> bytes:
        """Renews what `lease` has started."""

    @abstractmethod
    def watch(self, path: str) -> bytes:
        """Is answered once, and then yields `CHANGED` for every write of the node."""

    @abstractmethod
    def lease(self, seconds: int) -> Self:
        """Is called in place of `open`, and starts a lease or session that ends unless it is renewed."""

    @abstractmethod
    def parse(self) -> Answer | None:
        """Takes one answer from `input`, if it has a whole one."""

    def open(self) -> Self:
        """Does what the protocol needs before the first request. Raises `ConnectionError` if the member declines."""
        return self

    def fill(self) -> bool:
        """Receives once. Returns false if the connection has ended."""
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            data = self.socket.recv(1 << 16)
            self.input += data
            return bool(data)
        return False

    def receive(self) -> Answer:
        while not (answer := self.parse()):
            if not self.fill():
                return Answer(Result.CLOSED)
        return answer

    def ask(self, request: bytes) -> Answer:
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            self.socket.sendall(request)
        return self.receive()

    def expect(self, request: bytes, result: Result = Result.OK) -> Answer:
        answer = self.ask(request)
        check(answer.result is result, f"{self.name} answered {request[:60]!r} with {str(answer)[:300]}, not {result}")
        return answer


class HTTP(Client):
    name = "http"
    names = Names(
        "GET", "PUT", "/v1/kv", "forbidden",
        'concord_http_requests_total{method="GET",endpoint="/v1/kv/{path}",code="200"}',
        'concord_http_requests_total{method="GET",endpoint="/v1/kv/{path}",code="404"}',
        'concord_http_request_duration_seconds_count{method="GET",endpoint="/v1/kv/{path}"}')
    refuses = True
    RESULTS: ClassVar = {200: Result.OK, 201: Result.OK, 401: Result.DENIED, 403: Result.DENIED, 404: Result.MISSING,
                         429: Result.REFUSED}
    is_streaming = False

    @staticmethod
    def port(member: Member) -> int:
        return member.port

    def request(self, method: str, target: str, body: bytes = b"") -> bytes:
        token = f"Authorization: Bearer {self.token}\r\n" if self.token else ""
        head = f"{method} {target} HTTP/1.1\r\nHost: {LOOPBACK}\r\n{token}Content-Length: {len(body)}\r\n\r\n"
        return head.encode() + body

    def read(self, path: str) -> bytes:
        return self.request("GET", f"/v1/kv{path}?raw")

    def write(self, path: str, value: bytes) -> bytes:
        return self.request("PUT", f"/v1/kv{path}?timeout={PATIENCE}s", value)

    def renewal(self) -> bytes:
        return self.request("POST", f"/v1/leases/{self.lease_id}/keepalive")

    def watch(self, path: str) -> bytes:
        return self.request("GET", f"/v1/watch?path={path}")

    def lease(self, seconds: int) -> Self:
        grant = self.expect(self.request("POST", "/v1/leases", b'{"ttl":"%ds"}' % seconds))
        self.lease_id: str = json.loads(grant.content)["lease"]
        return self

    def parse(self) -> Answer | None:
        if self.is_streaming:
            # The lines between the documents are the sizes of chunks.
            while (end := self.input.find(b"\n") + 1) > 0:
                line = bytes(self.input[:end])
                del self.input[:end]
                if b'"type":"events"' in line:
                    return Answer(Result.CHANGED, line)
            return None
        if (start := self.input.find(b"\r\n\r\n") + 4) < 4:
            return None
        head = bytes(self.input[:start]).lower()
        if b"application/x-ndjson" in head:
            self.is_streaming, end = True, start
        elif len(self.input) < (end := start + int(head.split(b"content-length:")[1].split(b"\r")[0])):
            return None
        result, content = self.RESULTS.get(int(head[9:12]), Result.OTHER), bytes(self.input[start:end])
        del self.input[:end]
        node = json.loads(content) if result is Result.OK and b"application/json" in head else {}
        return Answer(result, content, node.get("revision", 0), node.get("version", 0))


class ZooKeeper(Client):
    name = "zookeeper"
    names = Names(
        "zookeeper getData", "zookeeper setData", "", "noAuth",
        'concord_zookeeper_responses_total{operation="getData",result="ok"}',
        'concord_zookeeper_responses_total{operation="getData",result="noNode"}',
        'concord_zookeeper_request_duration_seconds_count{operation="getData"}')
    refuses = False
    RESULTS: ClassVar = {0: Result.OK, -101: Result.MISSING, -102: Result.DENIED, -115: Result.DENIED}
    NOTIFICATION, PING, AUTH = -1, -2, -4

    @staticmethod
    def port(member: Member) -> int:
        return member.zookeeper_port

    @staticmethod
    def flags(member: Member) -> list[str]:
        return ["--zookeeper-listen", f"{member.host}:{member.zookeeper_port}", "--zookeeper-session-max", "10m"]

    def request(self, operation: str, *fields: object, xid: int = 0) -> bytes:
        self.count += 1
        self.unanswered.append((xid or self.count, operation))
        return encode(encode((xid or self.count, CODES[operation], *fields)))

    def read(self, path: str) -> bytes:
        return self.request("getData", path, False)

    def write(self, path: str, value: bytes) -> bytes:
        return self.request("setData", path, value, -1)

    def renewal(self) -> bytes:
        return self.request("ping", xid=self.PING)

    def watch(self, path: str) -> bytes:
        return self.request("addWatch", path, 0)

    def open(self) -> Self:
        return self.lease(600)

    def lease(self, seconds: int) -> Self:
        self.count = 0
        self.unanswered: deque[tuple[int, str]] = deque()
        self.socket.sendall(greeting(seconds * 1000))
        while not (packet := self.packet()):
            if not self.fill():
                raise ConnectionError("the member gave no session")
        check(struct.unpack_from(">i", packet, 4)[0] == seconds * 1000, "the session has another timeout")
        if self.token:
            self.expect(self.request("auth", 0, "digest", f"test:{self.token}", xid=self.AUTH))
        return self

    def packet(self) -> bytes | None:
        end = 4 + int.from_bytes(self.input[:4])
        if len(self.input) < end:
            return None
        packet = bytes(self.input[4:end])
        del self.input[:end]
        return packet

    def parse(self) -> Answer | None:
        if not (packet := self.packet()):
            return None
        xid, zxid, error = struct.unpack_from(">iqi", packet)
        if xid == self.NOTIFICATION:
            return Answer(Result.CHANGED, packet)
        expected, operation = self.unanswered.popleft()
        check(xid == expected, f"request {xid} was answered before request {expected}")
        if error:
            return Answer(self.RESULTS.get(error, Result.OTHER), b"error %d" % error)
        if operation == "setData":
            return Answer(Result.OK, revision=zxid, version=struct.unpack_from(">i", packet, 48)[0] + 1)
        # A Stat of 68 bytes follows the value.
        return Answer(Result.OK, packet[20:-68] if operation == "getData" else b"")


Port = type[Client]
PORTS: list[Port] = [HTTP, ZooKeeper]
