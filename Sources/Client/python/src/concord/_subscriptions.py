"""Reads the members' streams, resumes them at another member, and lets followed keys share them.

No watch can be added to an open stream. So new feeds get a stream of their own, and streams that work are replaced by
one for all of their feeds. A refusal does not name its watch, so a refused stream is halved until the cause is alone.
"""

import asyncio
import json
from typing import TYPE_CHECKING, Any

from . import _limits as limits
from ._cluster import MALFORMED, Backoff, Cluster, Request, Retry, as_retry, cluster_of
from ._errors import ConcordError
from ._http import Connection
from ._runtime import now
from ._values import Document, take

if TYPE_CHECKING:
    from ._feeds import Feed


class Multiplexer:
    """The subscriptions of a client. Only the runtime's thread changes them."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        # The subscription of each feed, or None while it waits for others to start with.
        self.feeds: dict[Feed[Any], _Subscription | None] = {}
        self._gathering: asyncio.TimerHandle | None = None
        self._merging: asyncio.TimerHandle | None = None

    def add(self, feed: "Feed[Any]") -> None:
        if not feed.shares:
            return self._subscribe([feed])
        self.feeds[feed] = None
        self._gathering = self._gathering or self.cluster.runtime.loop.call_later(limits.SHARE_GATHER, self._start_new)

    def remove(self, feed: "Feed[Any]") -> None:
        subscription = self.feeds.pop(feed, None)
        if subscription and all(it.is_over for it in subscription.feeds):
            subscription.task.cancel()

    def _start_new(self) -> None:
        self._gathering = None
        for group in _groups([feed for feed, subscription in self.feeds.items() if not subscription]):
            self._subscribe(group)

    def _subscribe(self, feeds: "list[Feed[Any]]") -> None:
        if feeds := [it for it in feeds if not it.is_over]:
            self.feeds.update(dict.fromkeys(feeds, _Subscription(self, feeds)))

    def split(self, feeds: "list[Feed[Any]]") -> None:
        self._subscribe(feeds[: len(feeds) // 2])
        self._subscribe(feeds[len(feeds) // 2 :])
        if self._merging:
            self._merging.cancel()
        self._merging = self.cluster.runtime.loop.call_later(limits.MERGE_PAUSE_AFTER_SPLIT, self._merge)

    def merge_soon(self) -> None:
        self._merging = self._merging or self.cluster.runtime.loop.call_later(limits.MERGE_PAUSE, self._merge)

    def _merge(self) -> None:
        self._merging = None
        open_ones = {it for feed, it in self.feeds.items() if it and feed.shares and it.is_open}
        working = {it for it in open_ones if all(feed.has_worked or feed.is_over for feed in it.feeds)}
        groups = _groups([feed for feed, subscription in self.feeds.items() if subscription in working])
        if len(groups) < len(working):
            for subscription in working:
                subscription.task.cancel()
            for group in groups:
                self._subscribe(group)
        if working != open_ones:
            self.merge_soon()


def _groups(feeds: "list[Feed[Any]]") -> "list[list[Feed[Any]]]":
    groups: list[list[Feed[Any]]] = []
    room = 0
    for feed in feeds:
        size = len(json.dumps(feed.source.subject))
        if size > room or len(groups[-1]) == limits.SHARED_WATCHES_MAX:
            groups.append([])
            room = limits.SHARED_PATH_BYTES_MAX
        groups[-1].append(feed)
        room -= size
    return groups


class _Subscription:
    """Keeps one stream open for its feeds."""

    def __init__(self, multiplexer: Multiplexer, feeds: "list[Feed[Any]]") -> None:
        self.feeds = feeds
        self.is_open = False
        self._multiplexer = multiplexer
        self._cluster = multiplexer.cluster
        self.task = self._cluster.runtime.spawn(self._run())

    async def _run(self) -> None:
        turn = self._cluster.turn
        backoff = Backoff(self._cluster, self._request())
        while feeds := [it for it in self.feeds if not it.is_over]:
            self.feeds = feeds
            try:
                retry = await self._read_from(turn, backoff)
            except ConcordError as refusal:
                if len(feeds) > 1 and refusal.status in (400, 403, 405, 413):
                    return self._multiplexer.split(feeds)
                pause = max(self._refuse(feed, refusal) for feed in feeds)
            else:
                for feed in feeds:
                    feed.note_obstacle(retry.error)
                pause = backoff.pause(turn, retry)
            await asyncio.sleep(pause)
            turn += 1

    @staticmethod
    def _refuse(feed: "Feed[Any]", refusal: ConcordError) -> float:
        """Returns the pause that the feed needs. An error without a status is the source's own, and final."""
        if not feed.has_worked or refusal.status is None:
            # Whoever catches it may clear the frames of its traceback, which would close this task.
            feed.fail(refusal.with_traceback(None))
            return 0
        feed.note_obstacle(refusal)
        return feed.trouble.note(refusal)

    def _request(self) -> Request:
        requests = [feed.source.resume() for feed in self.feeds]
        if len(requests) == 1:
            return requests[0]
        clusters = {it.cluster for it in requests if it.cluster}
        if len(clusters) > 1:
            self._skip_gap("the cluster was rebuilt")
            return self._request()
        watches = [{"id": str(index), **it.query} for index, it in enumerate(requests)]
        return Request("POST", "/v1/watch", body={"watches": watches}, cluster=min(clusters, default=None))

    def _skip_gap(self, detail: str) -> None:
        for feed in self.feeds:
            feed.source.skip_gap(detail)

    async def _read_from(self, turn: int, backoff: Backoff) -> Retry:
        pool, address = self._cluster.member(turn)
        request = self._request()
        began = now()
        connection = None
        try:
            async with asyncio.timeout(3 * limits.PROGRESS):
                connection = await pool.take(address)
                await self._cluster.ask(connection, pool, request, limits.PATIENCE_MAX)
            connection.silence_max = 3 * limits.PROGRESS
            # A proxy's page may have the status 200 too, and does not end an outage.
            if cluster_of(connection):
                self._cluster.note_answer(turn, connection)
            self.is_open = True
            self._multiplexer.merge_soon()
            return await self._read_lines(connection, backoff)
        except ConcordError as error:
            # A gap that a stream's end has reported has no status, and is already final.
            if error.code not in ("compacted", "other_cluster") or error.status is None:
                raise
            self._skip_gap(error.detail)
            return Retry(error)
        except (Retry, OSError, *MALFORMED) as failure:
            return as_retry(failure, pool)
        except asyncio.CancelledError:
            self._cluster.note_silence(turn, began)
            raise
        finally:
            self.is_open = False
            if connection:
                connection.close()

    async def _read_lines(self, connection: Connection, backoff: Backoff) -> Retry:
        cluster = cluster_of(connection)
        head = int(connection.headers.get("concord-revision", 0))
        unfinished = bytearray()
        while part := await connection.read():
            unfinished += part
            if len(unfinished) > limits.REPLY_BYTES_MAX:
                raise ConnectionError("the stream has an overlong line")
            if b"\n" not in part:
                continue
            *lines, unfinished = unfinished.split(b"\n")
            for document in map(json.loads, filter(None, lines)):
                if document.get("type") == "no_leader":
                    return Retry(ConcordError("no_leader", "the member knows of no leader"))
                if document.get("type") == "end":
                    # After `forbidden`, the next request either succeeds with a newer token or is refused.
                    if document["reason"] in ("compacted", "diverged"):
                        self._skip_gap(document["reason"])
                    return Retry(ConcordError("unreachable", f"the member ended the stream: {document['reason']}"))
                for feed in [self.feeds[int(document["id"])]] if "id" in document else self.feeds:
                    for item in feed.source.read(document, cluster):
                        await feed.deliver(item)
                    if _is_current(document, head):
                        feed.note_current()
                backoff.recover()
        raise ConnectionError("the stream has ended")


def _is_current(document: Document, head: int) -> bool:
    """Whether a watch has caught up with `head`, the revision at which its stream began."""
    if document.get("type") == "events":
        return take(document, "revision", int) >= head and bool(document.get("last", "part" not in document))
    return document.get("type") in (None, "synced", "progress")
