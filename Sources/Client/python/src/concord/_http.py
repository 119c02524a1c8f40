"""HTTP/1.1 connections. The standard library has no client for asyncio."""

import asyncio
import contextlib
import functools
import ipaddress
import re
import socket
from typing import cast

from . import _limits as limits
from ._settings import TLS, Endpoint
from ._threads import original, start_thread

_STATUS = re.compile(rb"HTTP/1\.([01]) (\d{3})(?: .*)?")
_HEAD_END = re.compile(rb"(?m)^\r?\n")
_LENGTH = re.compile(r"[0-9]{1,15}")
_CHUNK = re.compile(rb"([0-9a-fA-F]{1,15}) *(?:;.*)?")


class Connection(asyncio.Protocol):
    """One request at a time. Every failure, also a malformed response, is an OSError."""

    def __init__(self) -> None:
        self.status = 0
        self.headers: dict[str, str] = {}
        self.silence_max: float | None = None
        self._transport: asyncio.Transport | None = None
        self._buffer = bytearray()
        self._arrival = asyncio.Event()
        self._end: Exception | None = None
        self._is_chunked = False
        self._is_persistent = False
        self._is_complete = False
        # What remains of the body or its current chunk; None if the body ends with the connection.
        self._left: int | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._buffer += data
        self._arrival.set()
        if self._transport and len(self._buffer) > limits.BUFFER_BYTES_MAX:
            self._transport.pause_reading()

    def connection_lost(self, exc: Exception | None) -> None:
        self._transport = None
        self._end = exc
        self._arrival.set()

    def close(self) -> None:
        if transport := self._transport:
            self._transport = None
            transport.abort()

    @property
    def is_reusable(self) -> bool:
        return self._transport is not None and self._is_complete and self._is_persistent and not self._buffer

    async def ask(self, request: bytes) -> None:
        """Sends the request, and reads the response up to its body."""
        self._is_complete = False
        if self._transport:
            self._transport.write(request)
        await self._read_head()
        while self.status < 200:
            await self._read_head()
        self._is_chunked = self.headers.get("transfer-encoding", "").lower() == "chunked"
        length = "0" if self._is_chunked or self.status in (204, 304) else self.headers.get("content-length")
        if length is not None and not _LENGTH.fullmatch(length):
            raise ConnectionError("the response has a malformed length")
        self._left = None if length is None else int(length)

    async def read(self) -> bytes:
        """Returns the next part of the body, or nothing at its end."""
        if self._left is None:
            while not self._buffer and self._transport:
                await self._receive()
            return self._take(len(self._buffer))
        if self._left == 0 and self._is_chunked and not self._is_complete:
            if not (size := _CHUNK.fullmatch(await self._line() or await self._line())):
                raise ConnectionError("the response has a malformed chunk")
            self._left = int(size[1], 16)
            while self._left == 0 and await self._line():
                pass
        if self._left == 0:
            self._is_complete = True
            return b""
        while not self._buffer:
            await self._receive()
        part = self._take(self._left)
        self._left -= len(part)
        return part

    async def read_all(self) -> bytes:
        body = bytearray()
        while part := await self.read():
            body += part
            if len(body) > limits.REPLY_BYTES_MAX:
                raise ConnectionError("the response is too large")
        return bytes(body)

    async def _read_head(self) -> None:
        if not (first := _STATUS.fullmatch(await self._line())):
            raise ConnectionError("the response is not HTTP; check the scheme and the port")
        self.status = int(first[2])
        while not (end := _HEAD_END.search(self._buffer, 0, limits.HEAD_BYTES_MAX)):
            if len(self._buffer) >= limits.HEAD_BYTES_MAX:
                raise ConnectionError("the response's headers are too large")
            await self._receive()
        fields = (line.partition(":") for line in self._take(end.end()).decode("latin-1").split("\n")[:-2])
        self.headers = {name.lower(): value.strip() for name, _, value in fields}
        self._is_persistent = first[1] == b"1" and "close" not in self.headers.get("connection", "").lower()

    async def _line(self) -> bytes:
        while (end := self._buffer.find(b"\n")) < 0:
            if len(self._buffer) > limits.HEAD_BYTES_MAX:
                raise ConnectionError("the response has an overlong line")
            await self._receive()
        return self._take(end + 1).rstrip(b"\r\n")

    def _take(self, count: int) -> bytes:
        part = bytes(self._buffer[:count])
        del self._buffer[:count]
        return part

    async def _receive(self) -> None:
        if not self._transport:
            raise ConnectionError(str(self._end or "") or "the connection was closed")
        self._transport.resume_reading()
        self._arrival.clear()
        async with asyncio.timeout(self.silence_max):
            await self._arrival.wait()


class Host:
    """The addresses of a name. They stay in use while no name server answers."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._lookup: asyncio.Event | None = None
        self._failure = ""
        self.addresses: list[str] = []
        with contextlib.suppress(ValueError):
            self.addresses = [str(ipaddress.ip_address(name))]
        self._is_address = bool(self.addresses)

    async def resolve(self) -> list[str]:
        if self._is_address:
            return self.addresses
        if not (lookup := self._lookup):
            lookup = asyncio.Event()
            # The loop's own executor refuses work once the main thread has ended, while other threads may hold locks.
            self._lookup = lookup
            try:
                start_thread("concord-lookup", functools.partial(self._look_up, asyncio.get_running_loop(), lookup))
            except RuntimeError as error:  # The process is exiting, or has too many threads.
                self._failure = str(error)
                self._end_lookup(lookup)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(limits.LOOKUP_PATIENCE if self.addresses else None):
                await lookup.wait()
        if not self.addresses:
            raise ConnectionError(f"cannot resolve {self._name}: {self._failure}")
        return self.addresses

    def _look_up(self, loop: asyncio.AbstractEventLoop, lookup: asyncio.Event) -> None:
        try:
            found = original("socket", "getaddrinfo")(self._name, None, type=socket.SOCK_STREAM)
            self.addresses = sorted({str(entry[4][0]) for entry in found})
        except (OSError, ValueError) as error:
            self._failure = str(error)
        loop.call_soon_threadsafe(self._end_lookup, lookup)

    def _end_lookup(self, lookup: asyncio.Event) -> None:
        self._lookup = None
        lookup.set()


class Pool:
    """The idle connections to one endpoint. Renewals have their own, so that other calls cannot take it."""

    def __init__(self, endpoint: Endpoint, tls: TLS) -> None:
        self.endpoint = endpoint
        self._tls = tls
        self._host = Host(endpoint.host)
        self._idle: dict[tuple[int, bool], dict[Connection, asyncio.TimerHandle]] = {}

    @property
    def addresses_count(self) -> int:
        return len(self._host.addresses) or 1

    async def take(self, address: int, for_renewals: bool = False) -> Connection:
        """`address` chooses among those of a host name, and may be any number."""
        idle = self._idle.get((address % self.addresses_count, for_renewals))
        while idle:
            connection, expiry = idle.popitem()
            expiry.cancel()
            if connection.is_reusable:
                return connection
            connection.close()
        addresses = await self._host.resolve()
        _, connection = await asyncio.get_running_loop().create_connection(
            Connection,
            addresses[address % len(addresses)],
            self.endpoint.port,
            ssl=self._tls.context() if self.endpoint.is_secure else None,
            server_hostname=self.endpoint.host.rstrip(".") if self.endpoint.is_secure else None,
        )
        return connection

    def give_back(self, connection: Connection, address: int, for_renewals: bool) -> None:
        idle = self._idle.setdefault((address % self.addresses_count, for_renewals), {})
        if not connection.is_reusable or len(idle) >= (1 if for_renewals else limits.CALLS_MAX):
            connection.close()
            return

        def expire() -> None:
            del idle[connection]
            connection.close()

        idle[connection] = asyncio.get_running_loop().call_later(limits.CONNECTION_IDLE_MAX, expire)

    def close(self) -> None:
        for idle in self._idle.values():
            while idle:
                connection, expiry = idle.popitem()
                expiry.cancel()
                connection.close()
