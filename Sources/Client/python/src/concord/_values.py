"""The values that calls take and return, and their JSON forms."""

import base64
import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, Literal, TypeVar
from urllib.parse import quote

T = TypeVar("T")
Document = dict[str, Any]
Duration = float | timedelta
Value = bytes | str | None


class _HasValue:
    value: bytes | None

    @property
    def text(self) -> str:
        """The value as UTF-8; empty if there is none."""
        return (self.value or b"").decode()


@dataclass(frozen=True, kw_only=True)
class Node(_HasValue):
    """A key. One that only has children has the value None."""

    path: str
    value: bytes | None
    revision: int
    """The revision of the last write, for `if_revision`."""
    create_revision: int
    version: int
    """Starts at 1, and counts the writes."""
    lease: str | None


@dataclass(frozen=True, kw_only=True)
class Written:
    """The result of a write."""

    path: str
    revision: int


@dataclass(frozen=True, kw_only=True)
class Snapshot:
    """All that a watch covers. It replaces whatever the watch has delivered before."""

    revision: int
    nodes: tuple[Node, ...]


@dataclass(frozen=True, kw_only=True)
class Change:
    """A write to one key, or its deletion."""

    kind: Literal["put", "delete"]
    path: str
    node: Node | None
    """The key after a put."""
    cause: str
    """`client`, `lease_expired`, `lease_revoked`, `ttl` or `container`."""


@dataclass(frozen=True, kw_only=True)
class Changes:
    """All watched changes of one revision, in order."""

    revision: int
    changes: tuple[Change, ...]


@dataclass(frozen=True, kw_only=True)
class Holder(_HasValue):
    """Who holds a lock or leads an election, with the value that it has published."""

    lease: str
    token: int
    value: bytes | None


@dataclass(frozen=True, kw_only=True)
class Instance:
    """One process of a service."""

    id: str
    address: str
    port: int
    tags: frozenset[str]
    zone: str | None
    weight: int
    metadata: Mapping[str, str] = field(hash=False)

    @property
    def authority(self) -> str:
        """HOST:PORT for a URL, with brackets around an IPv6 address."""
        return authority(self.address, self.port)


@dataclass(frozen=True)
class Fence:
    """A fencing token with the path of its lock. Unlike a `Lock`, it can be passed to another process."""

    lock: str
    token: int


def authority(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def seconds(duration: Duration, name: str, *, least: float = 0) -> float:
    if not isinstance(duration, int | float | timedelta):
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {duration!r}")
    number = duration.total_seconds() if isinstance(duration, timedelta) else float(duration)
    if not (math.isfinite(number) and number >= least):
        raise ValueError(f"{name} must be finite and at least {least:g} s, not {duration!r}")
    return number


def milliseconds(number: float) -> str:
    return f"{round(number * 1000)}ms"


def checked_path(path: str) -> str:
    """The members check the rest. These mistakes would change a URL's meaning before it reaches them."""
    if not isinstance(path, str):
        raise TypeError(f"a path must be a str, not {path!r}")
    if path != "/" and (not path.startswith("/") or {"", ".", ".."} & set(path.split("/")[1:])):
        raise ValueError(f"{path!r} is not a path: it must begin with a slash, and have no empty part, '.' or '..'")
    return path


def url(collection: str, path: str) -> str:
    if checked_path(path) == "/" and collection != "kv":
        raise ValueError("the root cannot be a lock or have a guard")
    return f"/v1/{collection}{quote(path.rstrip('/'))}"


def encoded(value: Value) -> bytes:
    if not isinstance(value, bytes | bytearray | memoryview | str | None):
        raise TypeError(f"a value must be bytes or str, not {type(value).__name__}")
    return value.encode() if isinstance(value, str) else bytes(value or b"")


def value_fields(value: Value) -> Document:
    return {"value": None} if value is None else {"value_base64": base64.b64encode(encoded(value)).decode()}


def fence_header(fences: Iterable[Fence]) -> dict[str, str]:
    tokens = (f'{int(it.token)}; lock="{quote(checked_path(it.lock))}"' for it in dict.fromkeys(fences))
    return {"Concord-Fencing-Token": ", ".join(tokens)}


def take(document: Document, name: str, kind: type[T]) -> T:
    found = document[name]
    if not isinstance(found, kind):
        raise TypeError(f"{name} is not of type {kind.__name__}")
    return found


def value_of(document: Document) -> bytes | None:
    if "value_base64" in document:
        return base64.b64decode(document["value_base64"], validate=True)
    return None if document.get("value") is None else take(document, "value", str).encode()


def node_of(document: Document) -> Node:
    return Node(
        path=take(document, "path", str),
        value=value_of(document),
        revision=take(document, "revision", int),
        create_revision=take(document, "create_revision", int),
        version=take(document, "version", int),
        lease=document.get("lease"),
    )


def change_of(event: Document, revision: int) -> Change:
    node = None if event["type"] == "delete" else node_of({**event, "revision": revision})
    return Change(kind="put" if node else "delete", path=take(event, "path", str), node=node, cause=event["cause"])


def holder_of(lock: Document) -> Holder | None:
    if (holder := lock["holder"]) is None:
        return None
    return Holder(lease=take(holder, "lease", str), token=take(holder, "token", int), value=value_of(holder))


def instances_of(service: Document) -> tuple[Instance, ...]:
    return tuple(
        Instance(
            id=take(entry, "id", str),
            address=take(entry, "address", str),
            port=take(entry, "port", int),
            tags=frozenset(entry["tags"]),
            zone=entry["zone"],
            weight=take(entry, "weight", int),
            metadata=take(entry, "metadata", dict),
        )
        for entry in take(service, "instances", list)
    )
