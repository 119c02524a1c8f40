"""ZooKeeper's wire format, written from its zookeeper.jute, and a client that speaks it."""
import socket
import struct
from collections import namedtuple

from launcher import LOOPBACK, check

CODES = dict(
    create=1, delete=2, exists=3, getData=4, setData=5, getACL=6, setACL=7, getChildren=8, sync=9, ping=11,
    getChildren2=12, check=13, multi=14, create2=15, checkWatches=17, removeWatches=18, createContainer=19,
    createTTL=21, multiRead=22, auth=100, setWatches=101, sasl=102, getEphemerals=103, getAllChildrenNumber=104,
    setWatches2=105, addWatch=106, whoAmI=107, closeSession=-11, error=-1, unknown=77,
)
NAMES = {code: name for name, code in CODES.items()}
ERRORS = {
    0: "ok", -2: "RuntimeInconsistency", -5: "MarshallingError", -6: "Unimplemented", -8: "BadArguments",
    -101: "NoNode", -102: "NoAuth", -103: "BadVersion", -108: "NoChildrenForEphemerals", -110: "NodeExists",
    -111: "NotEmpty", -112: "SessionExpired", -114: "InvalidACL", -115: "AuthFailed", -121: "NoWatcher",
    -125: "QuotaExceeded",
}
EVENTS = {1: "NodeCreated", 2: "NodeDeleted", 3: "NodeDataChanged", 4: "NodeChildrenChanged"}
RESERVED_XIDS = dict(ping=-2, auth=-4, setWatches=-8, setWatches2=-8)

Stat = namedtuple("Stat", "czxid mzxid ctime mtime version cversion aversion owner dataLength numChildren pzxid")
Reply = namedtuple("Reply", "xid zxid error body")
Notification = namedtuple("Notification", "type state path")
Handshake = namedtuple("Handshake", "protocol timeout session password rest")
CLOSED = "connection closed"
OPEN = [(31, "world", "anyone")]
EPHEMERAL, SEQUENTIAL, CONTAINER, TTL = 1, 2, 4, 5
# A session has at most this many requests under way.
WINDOW = 200


class Long(int):
    """An integer that is encoded in eight bytes."""


class Request:
    """An operation and its fields in wire order. The fields of a multi are requests. `cut` drops the last bytes."""

    def __init__(self, name, *fields, cut=0):
        self.name, self.fields, self.cut = name, fields, cut

    def __repr__(self):
        fields = ", ".join(abbreviated(field) for field in self.fields)
        return f"{self.name}({fields})" + (f" without its last {self.cut} bytes" if self.cut else "")

    def body(self):
        if self.name in ("multi", "multiRead"):
            parts = [encode((CODES[part.name], False, -1)) + part.body() for part in self.fields]
            body = b"".join(parts) + encode((-1, True, -1))
        else:
            body = encode(self.fields)
        return body[: max(0, len(body) - self.cut)]

    def packet(self, xid):
        return encode(encode((RESERVED_XIDS.get(self.name, xid), CODES[self.name])) + self.body())


def abbreviated(value):
    return f"<{len(value)} bytes>" if isinstance(value, bytes) and len(value) > 40 else repr(value)


def encode(value: object) -> bytes:
    """Encodes a tuple as a record, a list as a vector, and None as a null string, buffer or vector."""
    if value is None:
        return encode(-1)
    if isinstance(value, int):
        return struct.pack({bool: ">?", Long: ">q", int: ">i"}[type(value)], value)
    if isinstance(value, str):
        return encode(value.encode())
    if isinstance(value, bytes):
        return encode(len(value)) + value
    return (encode(len(value)) if isinstance(value, list) else b"") + b"".join(map(encode, value))


def greeting(timeout, zxid=0, session=0, password=bytes(16), has_read_only_flag=True):
    """Returns the first packet of a connection, which by default asks for a new session of `timeout` ms."""
    return encode(encode((0, Long(zxid), timeout, Long(session), password) + (False,) * has_read_only_flag))


class Decoder:
    def __init__(self, data):
        self.data, self.offset = data, 0

    def unpack(self, layout):
        values = struct.unpack_from(layout, self.data, self.offset)
        self.offset += struct.calcsize(layout)
        return values

    def integer(self):
        return self.unpack(">i")[0]

    def buffer(self):
        length = self.integer()
        return None if length == -1 else self.unpack(f"{length}s")[0]

    def string(self):
        data = self.buffer()
        return None if data is None else data.decode(errors="backslashreplace")

    def vector(self, item):
        count = self.integer()
        return None if count == -1 else [item() for _ in range(count)]

    def names(self):
        """ZooKeeper lists names in the order of a hash table, so they are sorted here."""
        names = self.vector(self.string)
        return names and sorted(names)

    def identities(self):
        return sorted(self.vector(lambda: (self.string(), self.string() or "")))

    def acl(self):
        return self.vector(lambda: (self.integer(), self.string(), self.string()))

    def stat(self):
        return Stat(*self.unpack(">qqqqiiiqiiq"))

    def results(self):
        results = []
        while True:
            code, is_done, error = self.unpack(">i?i")
            if is_done:
                return results if (code, error) == (-1, -1) else results + [("end", code, error)]
            results.append((NAMES[code], error, *self.body(NAMES[code])))

    def body(self, name):
        return tuple(field(self) for field in BODIES.get(name, []))

    def rest(self):
        return self.data[self.offset :]


BODIES = dict(
    create=[Decoder.string], create2=[Decoder.string, Decoder.stat], createContainer=[Decoder.string, Decoder.stat],
    createTTL=[Decoder.string, Decoder.stat], exists=[Decoder.stat], getData=[Decoder.buffer, Decoder.stat],
    setData=[Decoder.stat], getACL=[Decoder.acl, Decoder.stat], setACL=[Decoder.stat], getChildren=[Decoder.names],
    getChildren2=[Decoder.names, Decoder.stat], sync=[Decoder.string], multi=[Decoder.results],
    multiRead=[Decoder.results], getEphemerals=[Decoder.names], getAllChildrenNumber=[Decoder.integer],
    addWatch=[Decoder.integer], whoAmI=[Decoder.identities], error=[Decoder.integer], sasl=[Decoder.buffer],
)


class Connection:
    def __init__(self, host, port, context=None):
        self.socket = socket.create_connection((host, port), 30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname=host)
        self.input = self.socket.makefile("rb")

    def send(self, data):
        try:
            self.socket.sendall(data)
        except ConnectionError:
            pass  # The next read reports it.

    def read_packet(self):
        try:
            prefix = self.input.read(4)
            return Decoder(self.input.read(struct.unpack(">i", prefix)[0])) if prefix else None
        except ConnectionError:
            return None

    def handshake(self, zxid, timeout, session, password, has_read_only_flag=True):
        self.send(greeting(timeout, zxid, session, password, has_read_only_flag))
        packet = self.read_packet()
        return Handshake(*packet.unpack(">iiq"), packet.buffer(), packet.rest()) if packet else CLOSED

    def receive(self, name):
        """Returns the notifications that arrive before the next reply, and that reply or CLOSED."""
        notifications = []
        while packet := self.read_packet():
            xid, zxid, error = packet.unpack(">iqi")
            if xid == -1:
                kind, state = packet.unpack(">ii")
                notifications.append(Notification(EVENTS.get(kind, kind), state, packet.string()))
                continue
            try:
                body = () if error else packet.body(name)
            except (struct.error, KeyError):
                body, packet.offset = ("undecodable",), 16
            body += (packet.rest(),) if packet.rest() else ()
            return notifications, Reply(xid, zxid, ERRORS.get(error, error), body)
        return notifications, CLOSED

    def close(self):
        """Waits until the server has closed its side too, since only then are the watches gone."""
        try:
            self.socket.shutdown(socket.SHUT_WR)
            self.input.read()
        except OSError:
            pass
        self.input.close()
        self.socket.close()


class Session(Connection):
    """A new session on loopback. The credentials are USER:PASSWORD, where the password may be a token."""

    def __init__(self, port, credentials=None, milliseconds=40_000, context=None):
        super().__init__(LOOPBACK, port, context)
        check(self.handshake(0, milliseconds, 0, bytes(16)) != CLOSED, f"port {port} refused a session")
        if credentials is not None:
            self.call("auth", 0, "digest", credentials)

    def run(self, requests, errors=()):
        """Returns the bodies of the replies, which must all succeed or have one of the errors."""
        bodies = []
        for start in range(0, len(requests), WINDOW):
            window = requests[start : start + WINDOW]
            self.send(b"".join(request.packet(xid) for xid, request in enumerate(window, start + 1)))
            for request in window:
                _, reply = self.receive(request.name)
                check(reply != CLOSED and reply.error in ("ok", *errors), f"{request} failed: {reply}")
                bodies.append(reply.body)
        return bodies

    def call(self, name, *fields):
        return self.run([Request(name, *fields)])[0]

    def attempt(self, name, *fields):
        """Returns the reply, or CLOSED."""
        self.send(Request(name, *fields).packet(1))
        return self.receive(name)[1]

    def result(self, name, *fields):
        """Returns "ok", the name of an error, or CLOSED."""
        reply = self.attempt(name, *fields)
        return reply if reply == CLOSED else reply.error

    def create(self, path, value=b"", acl=OPEN, mode=0):
        return self.call("create", path, value, acl, mode)[0]
