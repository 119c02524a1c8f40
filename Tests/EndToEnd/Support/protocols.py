"""Plain clients of every protocol. They send a request as it is given, and keep little of the answer."""
import base64
import io
import json
import select
import socket
import ssl
import struct
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from launcher import LOOPBACK, Member, trusting
from wire import encode, greeting

# The fields of a protobuf message: number, name in JSON, and value. A list is a message, and a tuple a repeated field.
Message = list[tuple[int, str, Any]]


class Request(NamedTuple):
    protocol: str
    # The method and target of HTTP, or the path of gRPC.
    head: str
    body: bytes = b""
    headers: str = ""
    # The answer may never end, or never come.
    waits: bool = False


class Answer(NamedTuple):
    is_success: bool
    start: bytes


def http(head: str, body: Any = b"", headers: str = "", waits: bool = False) -> Request:
    data = body if isinstance(body, bytes) else json.dumps(body, separators=(",", ":")).encode()
    return Request("http", head, data, headers, waits)


def consul(head: str, body: Any = b"", waits: bool = False) -> Request:
    return http(head, body, waits=waits)._replace(protocol="consul")


def dns(name: str, kind: int) -> Request:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return Request("dns", name, struct.pack(">6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack(">BHH", 0, kind, 1))


def varint(number: int) -> bytes:
    return bytes([number & 127 | 128]) + varint(number >> 7) if number > 127 else bytes([number])


def protobuf(message: Message) -> bytes:
    parts = []
    for number, _, values in message:
        for value in values if isinstance(values, tuple) else (values,):
            if isinstance(value, int):
                parts += [varint(number << 3), varint(value)]
            else:
                data = protobuf(value) if isinstance(value, list) else value
                parts += [varint(number << 3 | 2), varint(len(data)), data]
    return b"".join(parts)


def document(value: Any) -> Any:
    """Returns a message as etcd's gateway takes it."""
    if isinstance(value, list):
        return {name: document(field) for _, name, field in value}
    if isinstance(value, tuple):
        return [document(element) for element in value]
    return base64.b64encode(value).decode() if isinstance(value, bytes) else value


class Input(io.RawIOBase):
    """Reads a socket, and calls `on_silence` for each tenth of a second in which nothing arrives."""

    def __init__(self, source: socket.socket) -> None:
        self.source, self.poller = source, select.poll()
        self.poller.register(source, select.POLLIN)
        self.on_silence: Callable[[], None] = lambda: None

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        for _ in range(round(10 * (self.source.gettimeout() or 0))):
            if (isinstance(self.source, ssl.SSLSocket) and self.source.pending()) or self.poller.poll(100):
                return self.source.recv_into(buffer)
            self.on_silence()
        raise TimeoutError


class Connection:
    def __init__(self, link: socket.socket, token: str) -> None:
        self.socket, self.token = link, token
        self.raw = Input(self.socket)
        self.input = io.BufferedReader(self.raw)

    def send(self, request: Request) -> None:
        raise NotImplementedError

    def receive(self) -> Answer:
        raise NotImplementedError

    def take(self, count: int) -> bytes:
        """Reads this many bytes, and returns the first megabyte."""
        start = b""
        while count:
            if not (data := self.input.read(min(count, 1 << 20))):
                raise ConnectionResetError
            start = start or data
            count -= len(data)
        return start

    def close(self) -> None:
        self.input.close()
        self.socket.close()


class HTTP(Connection):
    def send(self, request: Request) -> None:
        head = f"{request.head} HTTP/1.1\r\nHost: {LOOPBACK}\r\nAuthorization: Bearer {self.token}\r\n{request.headers}"
        self.socket.sendall(f"{head}Content-Length: {len(request.body)}\r\n\r\n".encode() + request.body)

    def receive(self) -> Answer:
        head = b"".join(iter(lambda: self.input.readline().rstrip(b"\r\n").lower(), b""))
        if not head:
            raise ConnectionResetError
        if b"content-length: " in head:
            digits = head.split(b"content-length: ")[1]
            body = self.take(int(digits[: len(digits) - len(digits.lstrip(b"0123456789"))]))
        else:
            body = b""
            while b"chunked" in head and (size := int(self.input.readline() or b"0", 16)):
                body = self.take(size + 2)
            if b"chunked" in head:
                self.input.readline()
        return Answer(head[9:10] == b"2", body or head[:12])


class GRPC(Connection):
    """Carries one call at a time."""

    DATA, HEADERS, RESET, SETTINGS, WINDOW_UPDATE = 0, 1, 3, 4, 8

    def __init__(self, link: socket.socket, token: str) -> None:
        super().__init__(link, token)
        self.stream, self.initial_window, self.windows = -1, 65535, {0: 65535}
        self.start, self.has_ended = b"", False
        widest = (1 << 31) - 1
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.frame(self.SETTINGS, 0, 0, struct.pack(">HI", 4, widest))
        self.frame(self.WINDOW_UPDATE, 0, 0, struct.pack(">I", widest - 65535))
        self.read_frame()

    def frame(self, kind: int, flags: int, stream: int, data: bytes) -> None:
        self.socket.sendall(len(data).to_bytes(3) + struct.pack(">BBI", kind, flags, stream) + data)

    def read_frame(self) -> None:
        head = self.take(9)
        data, (kind, flags, stream) = self.take(int.from_bytes(head[:3])), struct.unpack(">BBI", head[3:])
        if kind == self.WINDOW_UPDATE:
            self.windows[stream] = self.windows.get(stream, 0) + int.from_bytes(data)
        elif kind == self.SETTINGS and not flags:
            self.initial_window = dict(struct.iter_unpack(">HI", data)).get(4, self.initial_window)
            self.frame(self.SETTINGS, 1, 0, b"")
        elif stream == self.stream:
            self.start = self.start or (data if kind == self.DATA else b"")
            self.has_ended = kind == self.RESET or bool(flags & 1)

    def send(self, request: Request) -> None:
        self.stream += 2
        self.start, self.has_ended, self.windows[self.stream] = b"", False, self.initial_window
        fields = {":method": "POST", ":scheme": "http", ":path": request.head, ":authority": LOOPBACK,
                  "content-type": "application/grpc", "te": "trailers", "token": self.token}
        block = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in fields.items())
        self.frame(self.HEADERS, 4, self.stream, block.encode("ascii"))
        rest = memoryview(request.body)
        while rest and not self.has_ended:
            count = min(16384, len(rest), self.windows[0], self.windows[self.stream])
            if count <= 0:
                self.read_frame()
                continue
            self.frame(self.DATA, int(count == len(rest) and not request.waits), self.stream, bytes(rest[:count]))
            rest = rest[count:]
            for stream in (0, self.stream):
                self.windows[stream] -= count

    def receive(self) -> Answer:
        while not self.has_ended:
            self.read_frame()
        return Answer(bool(self.start), self.start or b"no message")


class ZooKeeper(Connection):
    def __init__(self, link: socket.socket, token: str) -> None:
        super().__init__(link, token)
        self.socket.sendall(greeting(600_000))
        self.take(int.from_bytes(self.take(4)))
        self.socket.sendall(encode(encode((-4, 100, 0, "digest", f"search:{token}"))))
        self.receive()

    def send(self, request: Request) -> None:
        self.socket.sendall(request.body)

    def receive(self) -> Answer:
        while (packet := self.take(int.from_bytes(self.take(4))))[:4] == encode(-1):
            pass
        error = int.from_bytes(packet[12:16], signed=True)
        return Answer(not error, b"error %d" % error if error else packet)


class DNS(Connection):
    def send(self, request: Request) -> None:
        self.socket.sendall(len(request.body).to_bytes(2) + request.body)

    def receive(self) -> Answer:
        packet = self.take(int.from_bytes(self.take(2)))
        code = packet[3] & 15
        return Answer(not code, b"code %d" % code if code else packet)


def port_flags(member: Member, dns_port: int) -> Sequence[str]:
    """The allow-list covers no service. Without one, Consul's services and sessions would need a TTL."""
    return ["--etcd", "--zookeeper-listen", f"{LOOPBACK}:{member.zookeeper_port}", "--zookeeper-session-max", "10m",
            "--consul-listen", f"{LOOPBACK}:{member.port + 3}", "--dns-listen", f"{LOOPBACK}:{dns_port}",
            "--probe-allow", f"{LOOPBACK}:1"]


def connect(protocol: str, member: Member, dns_port: int, token: str, seconds: float) -> Connection:
    kind, port = {"http": (HTTP, member.port), "grpc": (GRPC, member.port), "consul": (HTTP, member.port + 3),
                  "zookeeper": (ZooKeeper, member.zookeeper_port), "dns": (DNS, dns_port)}[protocol]
    link = socket.create_connection((LOOPBACK, port), seconds)
    link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if member.tls_directory and kind is not DNS:
        context = trusting()
        context.set_alpn_protocols(["h2"] if kind is GRPC else [])
        link = context.wrap_socket(link, server_hostname=LOOPBACK)
    return kind(link, token)
