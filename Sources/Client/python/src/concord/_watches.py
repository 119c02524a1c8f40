"""What the members' streams mean, and where they resume. Each public function becomes a method."""

import abc
from collections.abc import Callable
from typing import Literal, TypeVar

from . import _limits as limits
from ._caller import Caller
from ._cluster import Request
from ._errors import Compacted
from ._feeds import Feed, Source
from ._services import service_url
from ._values import (
    Change,
    Changes,
    Document,
    Holder,
    Instance,
    Node,
    Snapshot,
    change_of,
    checked_path,
    holder_of,
    instances_of,
    milliseconds,
    node_of,
    take,
    url,
)

T = TypeVar("T")
_PROGRESS = {"progress": milliseconds(limits.PROGRESS)}


def watch(
    caller: Caller, /, path: str, *, scope: Literal["node", "children", "subtree"] = "node", after: int | None = None
) -> "Feed[Snapshot | Changes]":
    """Delivers a Snapshot, and then the Changes of each revision, once and in order, through any outage.

    If the history no longer has what the watch has missed, another Snapshot follows. A watch that starts `after` a
    revision delivers only Changes, and raises Compacted instead.
    """
    return Feed(caller, _Updates(path, scope, after, caller.cluster.id), skips=False)


def follow(caller: Caller, /, path: str) -> "Feed[Node | None]":
    """Delivers the key as it is now and after each change, or None while it does not exist.

    Up to 100 followed keys of a client share one connection.
    """
    return Feed(caller, _Key(path, "node", None, None), skips=True, shares=True)


def follow_holder(caller: Caller, /, path: str) -> "Feed[Holder | None]":
    """Delivers who holds the lock or leads the election, now and after each change."""
    return Feed(caller, _States(url("locks", path), {}, holder_of), skips=True)


def follow_instances(
    caller: Caller, /, service: str, *, tag: str | None = None, zone: str | None = None
) -> "Feed[tuple[Instance, ...]]":
    """Delivers the result of `instances`, now and after each change."""
    return Feed(caller, _States(service_url(service), {"tag": tag, "zone": zone}, instances_of), skips=True)


class _States(Source[T]):
    def __init__(self, path: str, query: Document, parse: Callable[[Document], T]) -> None:
        self._request = Request("GET", path, {**query, "watch": True, **_PROGRESS})
        self._parse = parse
        self.subject = path.removeprefix("/v1")

    def resume(self) -> Request:
        return self._request

    def read(self, document: Document, cluster: str | None) -> list[T]:
        return [] if "type" in document else [self._parse(document)]


class Tree(Source[T]):
    def __init__(self, path: str, scope: str, after: int | None, cluster: str | None) -> None:
        self._query = {"path": checked_path(path), "scope": scope, **_PROGRESS}
        self.subject = path
        self._allows_gaps = after is None
        # The last revision that has arrived in full, and the cluster whose revision it is.
        self._known = after
        self._cluster = cluster
        self._nodes: list[Node] = []
        self._changes: list[Change] = []

    def resume(self) -> Request:
        self._nodes = []
        self._changes = []
        if self._known is None:
            return Request("GET", "/v1/watch", {**self._query, "initial": True})
        return Request("GET", "/v1/watch", {**self._query, "after": self._known}, cluster=self._cluster)

    def read(self, document: Document, cluster: str | None) -> list[T]:
        self._cluster = cluster
        update: Snapshot | Changes
        match document["type"]:
            case "initial":
                self._nodes.append(node_of(document["node"]))
                return []
            case "synced":
                update = Snapshot(revision=take(document, "revision", int), nodes=tuple(self._nodes))
            case "events":
                revision = take(document, "revision", int)
                self._changes += [change_of(event, revision) for event in document["events"]]
                if "part" in document and not document.get("last"):
                    return []
                update = Changes(revision=revision, changes=tuple(self._changes))
            case "progress" if self._known is not None:
                self._known = max(self._known, take(document, "revision", int))
                return []
            case _:
                return []
        item = self._convert(update)
        self._known = update.revision
        self._nodes = []
        self._changes = []
        return [item]

    @abc.abstractmethod
    def _convert(self, update: Snapshot | Changes) -> T:
        """Returns the item for an update that has arrived in full."""

    def skip_gap(self, detail: str) -> None:
        if not self._allows_gaps:
            raise Compacted("compacted", f"the watch of {self._query['path']} has a gap: {detail}")
        self._known = None


class _Updates(Tree[Snapshot | Changes]):
    def _convert(self, update: Snapshot | Changes) -> Snapshot | Changes:
        return update


class _Key(Tree[Node | None]):
    def _convert(self, update: Snapshot | Changes) -> Node | None:
        return next(iter(update.nodes), None) if isinstance(update, Snapshot) else update.changes[-1].node
