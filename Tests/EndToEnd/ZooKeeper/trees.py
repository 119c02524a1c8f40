"""What `import` and `move` share: a client that writes and reads whole trees."""
import base64
import hashlib
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from launcher import LOOPBACK, check
from wire import CLOSED, Connection, Request, Stat

ACL = list[tuple[int, str, str]]


def digest(credentials: str) -> str:
    return credentials.split(":")[0] + ":" + base64.b64encode(hashlib.sha1(credentials.encode()).digest()).decode()


CREDENTIALS = "admin:secret"
OPEN = [(31, "world", "anyone")]
PRIVATE = [(31, "digest", digest(CREDENTIALS))]
EPHEMERAL, SEQUENTIAL, CONTAINER, TTL = 1, 2, 4, 5
WINDOW = 200


class Node(NamedTuple):
    """A long value is replaced by its digest."""

    value: bytes | None
    acl: ACL
    stat: Stat


class Client:
    def __init__(self, port: int, credentials: str = CREDENTIALS, milliseconds: int = 40_000) -> None:
        self.connection = Connection(LOOPBACK, port)
        check(self.connection.handshake(0, milliseconds, 0, bytes(16)) != CLOSED, f"port {port} refused a session")
        self.run([Request("auth", 0, "digest", credentials)])
        self.run([Request("sync", "/")])

    def run(self, requests: Sequence[Request], errors: Sequence[str] = ()) -> list[Any]:
        """Returns the bodies of the replies, which must all succeed or have one of the errors."""
        bodies = []
        for start in range(0, len(requests), WINDOW):
            window = requests[start : start + WINDOW]
            self.connection.send(b"".join(request.packet(xid) for xid, request in enumerate(window, start + 1)))
            for request in window:
                _, reply = self.connection.receive(request.name)
                check(reply != CLOSED and reply.error in ("ok", *errors), f"{request} failed: {reply}")
                bodies.append(reply.body)
        return bodies

    def close(self) -> None:
        self.run([Request("closeSession")])
        self.connection.close()

    def tree(self, top: str = "/", with_zxids: bool = False) -> dict[str, Node]:
        """Returns what an import must keep of each node. A node that goes meanwhile is left out."""
        nodes, unread = {}, [top]
        while unread:
            paths, unread = unread[-WINDOW:], unread[:-WINDOW]
            data = self.run([Request("getData", path, False) for path in paths], ["NoNode"])
            acls = self.run([Request("getACL", path) for path in paths], ["NoNode"])
            children = self.run([Request("getChildren", path, False) for path in paths], ["NoNode"])
            for path, found, acl, names in zip(paths, data, acls, children):
                if found and acl and names:
                    value, stat = found
                    value = hashlib.sha256(value).digest() if value and len(value) > 200 else value
                    nodes[path] = Node(value, acl[0], stat if with_zxids else without_zxids(stat))
                    unread += [child(path, name) for name in names[0]]
        return nodes


def without_zxids(stat: Stat) -> Stat:
    return stat._replace(czxid=0, mzxid=0, pzxid=0)


def child(path: str, name: object) -> str:
    return f"{path.rstrip('/')}/{name}"


def create(path: str, value: bytes | None = b"", acl: ACL = OPEN, flags: int = 0) -> Request:
    return Request("create", path, value, acl, flags)


def jaas(name: str, section: str, options: str) -> Path:
    Path(name).write_text(f"{section} {{ org.apache.zookeeper.server.auth.DigestLoginModule required {options}; }};")
    return Path(name).resolve()
