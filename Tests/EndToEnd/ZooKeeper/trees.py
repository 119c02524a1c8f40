"""A client that writes and reads whole trees."""
import base64
import hashlib
from pathlib import Path
from typing import NamedTuple

from wire import OPEN, WINDOW, Request, Session, Stat

ACL = list[tuple[int, str, str]]


def digest(credentials: str) -> str:
    return credentials.split(":")[0] + ":" + base64.b64encode(hashlib.sha1(credentials.encode()).digest()).decode()


CREDENTIALS = "admin:secret"
PRIVATE = [(31, "digest", digest(CREDENTIALS))]


class Node(NamedTuple):
    """A long value is replaced by its digest."""

    value: bytes | None
    acl: ACL
    stat: Stat


class Client(Session):
    def __init__(self, port: int, credentials: str = CREDENTIALS, milliseconds: int = 40_000) -> None:
        super().__init__(port, credentials, milliseconds)
        self.call("sync", "/")

    def end(self) -> None:
        self.call("closeSession")
        self.close()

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
