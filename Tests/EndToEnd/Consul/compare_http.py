"""A keep-alive HTTP client that is faster than Python's, and can send to several servers before it reads."""
import contextlib
import json
import socket
from typing import Any, NamedTuple

from launcher import LOOPBACK, PATIENCE, check


class Reply(NamedTuple):
    status: int
    # The names are in lower case.
    headers: dict[str, str]
    body: bytes


class Connection:
    def __init__(self, port: int) -> None:
        self.port = port
        self.open()

    def open(self) -> None:
        self.socket = socket.create_connection((LOOPBACK, self.port), PATIENCE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def fileno(self) -> int:
        return self.socket.fileno()

    def send(self, method: str, target: str, body: bytes = b"") -> None:
        head = f"{method} {target} HTTP/1.1\r\nHost: {LOOPBACK}\r\nContent-Length: {len(body)}\r\n\r\n"
        # A server may refuse a large body and close the connection before it has read all of it.
        with contextlib.suppress(ConnectionError):
            self.socket.sendall(head.encode() + body)

    def receive(self) -> Reply:
        line = self.input.readline()
        if not line:
            raise ConnectionError(f"port {self.port} closed the connection without a reply")
        headers = {}
        while field := self.input.readline().strip():
            name, _, value = field.decode().partition(":")
            headers[name.lower()] = value.strip()
        if headers.get("transfer-encoding") == "chunked":
            body = b""
            while size := int(self.input.readline(), 16):
                body += self.input.read(size + 2)[:-2]
            self.input.readline()
        else:
            body = self.input.read(int(headers.get("content-length", 0)))
        if headers.get("connection") == "close":
            self.close()
            self.open()
        return Reply(int(line.split()[1]), headers, body)

    def ask(self, method: str, target: str, body: bytes = b"") -> Reply:
        self.send(method, target, body)
        return self.receive()

    def call(self, method: str, target: str, document: object = None) -> Any:
        """Sends and returns JSON. The request must succeed."""
        reply = self.ask(method, target, b"" if document is None else json.dumps(document).encode())
        check(reply.status == 200, f"{method} {target}: {reply.status} {reply.body!r}")
        return json.loads(reply.body or "null")
