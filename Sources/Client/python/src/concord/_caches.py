"""A subtree as one view. The public function becomes a method of both clients."""

import functools
import zlib
from collections.abc import Iterable, Iterator, Mapping

from . import _limits as limits
from ._caller import Caller
from ._cluster import Request
from ._errors import ConcordError
from ._feeds import Feed
from ._values import Changes, Document, Node, Snapshot
from ._watches import Tree


def cache(caller: Caller, /, path: str, *, bytes_max: int = limits.CACHE_BYTES_MAX) -> "Feed[CacheSnapshot]":
    """Delivers the key and all of its descendants, now and after each change, and never part of a transaction.

    The view ends with the error `too_large` if its paths and values exceed `bytes_max`.
    """
    return Feed(caller, _Mirror(path, bytes_max), skips=True)


class CacheSnapshot(Mapping[str, Node]):
    """The keys of a subtree at one revision, sorted by path. It never changes."""

    def __init__(self, revision: int, buckets: tuple[dict[str, Node], ...], bytes_count: int) -> None:
        self.revision = revision
        self.bytes_count = bytes_count
        self._buckets = buckets

    def __repr__(self) -> str:
        return f"<concord.CacheSnapshot of {len(self)} keys at revision {self.revision}>"

    def __getitem__(self, path: str) -> Node:
        return self._buckets[_bucket(path)][path]

    def __len__(self) -> int:
        return sum(map(len, self._buckets))

    def __iter__(self) -> Iterator[str]:
        return iter(self._paths)

    def __eq__(self, other: object) -> bool:
        return self._buckets == other._buckets if isinstance(other, CacheSnapshot) else super().__eq__(other)

    def children(self, path: str) -> list[Node]:
        """Returns the key's children, sorted by path."""
        return [self[it] for it in self._paths if it != "/" and (it.rpartition("/")[0] or "/") == path]

    @functools.cached_property
    def _paths(self) -> list[str]:
        return sorted(path for bucket in self._buckets for path in bucket)

    def _changed(self, revision: int, changes: Iterable[tuple[str, Node | None]]) -> "CacheSnapshot":
        buckets = list(self._buckets)
        bytes_count = self.bytes_count
        for path, node in changes:
            index = _bucket(path)
            if buckets[index] is self._buckets[index]:
                buckets[index] = dict(buckets[index])
            bytes_count += _size(node) - _size(buckets[index].pop(path, None))
            if node:
                buckets[index][path] = node
        return CacheSnapshot(revision, tuple(buckets), bytes_count)


_EMPTY = CacheSnapshot(0, ({},) * limits.CACHE_BUCKETS, 0)


class _Mirror(Tree[CacheSnapshot]):
    def __init__(self, path: str, bytes_max: int) -> None:
        super().__init__(path, "subtree", None, None)
        self._bytes_max = bytes_max
        self._snapshot = _EMPTY
        self._listed_bytes = 0

    def resume(self) -> Request:
        self._listed_bytes = 0
        return super().resume()

    def read(self, document: Document, cluster: str | None) -> list[CacheSnapshot]:
        items = super().read(document, cluster)
        if document["type"] == "initial":
            self._listed_bytes += _size(self._nodes[-1])
            self._require_room(self._listed_bytes)
        return items

    def _convert(self, update: Snapshot | Changes) -> CacheSnapshot:
        if isinstance(update, Snapshot):
            self._snapshot = _EMPTY._changed(update.revision, ((it.path, it) for it in update.nodes))
        else:
            self._snapshot = self._snapshot._changed(update.revision, ((it.path, it.node) for it in update.changes))
        self._require_room(self._snapshot.bytes_count)
        return self._snapshot

    def _require_room(self, bytes_count: int) -> None:
        if bytes_count > self._bytes_max:
            raise ConcordError("too_large", f"the subtree {self.subject} has more than {self._bytes_max} bytes")


def _bucket(path: str) -> int:
    """Unlike `hash`, this is the same in every process, so a snapshot can be pickled."""
    return zlib.crc32(path.encode()) % limits.CACHE_BUCKETS


def _size(node: Node | None) -> int:
    return len(node.path.encode()) + len(node.value or b"") if node else 0
