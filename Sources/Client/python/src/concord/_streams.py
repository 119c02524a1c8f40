"""The iterators that watches and lookups return."""

import asyncio
import contextlib
import weakref
from collections.abc import Callable
from typing import Generic, Self, TypeVar

from . import _limits as limits
from ._caller import Caller
from ._errors import ConcordError, Unavailable, closed
from ._feeds import Feed
from ._values import Duration, seconds

T = TypeVar("T")


class _Reader(Generic[T]):
    def __init__(self, feed: Feed[T]) -> None:
        self._original = feed
        weakref.finalize(self, feed.close)
        feed.start()

    @property
    def _feed(self) -> Feed[T]:
        return self._original.in_this_process()

    @property
    def stale(self) -> bool:
        """Whether changes may be missing: before the first state, in an outage, after a refusal, and once closed.

        A member that has gone silent is noticed within 6 s.
        """
        feed = self._feed
        return not feed.is_current or feed.is_over or feed.cluster.runtime.is_inherited

    def close(self) -> None:
        """Ends the iteration, also in another thread or task. Dropping the last reference closes the stream too."""
        self._original.close()

    def _caller(self) -> Caller | None:
        """Returns None once the stream is closed."""
        feed = self._feed
        if feed.is_closed or feed.core.settings.is_closed:
            return None
        if feed.cluster.runtime.is_inherited and not feed.failure:
            raise ConcordError("closed", "the watch belongs to the process from which this one was forked")
        caller = Caller(feed.core)
        caller.check()
        return caller

    def _take(self) -> tuple[T] | None:
        feed = self._feed
        # A failure comes after all items, so it is read before them.
        failure = feed.failure
        try:
            item = feed.items.popleft()
        except IndexError:
            if failure:
                raise failure from None
            return None
        if not feed.items:
            feed.cluster.runtime.post(feed.room.set)
        return (item,)

    def _peek(self) -> tuple[T] | None:
        feed = self._feed
        if feed.failure:
            raise feed.failure
        # The state from before a fork may be hours old, so it serves only once the first try has failed.
        return feed.last if feed.is_current or feed.obstacle else None

    async def _until(self, caller: Caller, is_ready: Callable[[], object], timeout: float | None = None) -> None:
        feed = self._feed
        async with asyncio.timeout(timeout), caller.until_lost():
            while not (is_ready() or feed.failure or feed.is_closed):
                feed.arrival.clear()
                await feed.arrival.wait()

    async def _until_first(self, caller: Caller) -> None:
        feed = self._feed
        with contextlib.suppress(TimeoutError):
            patience = limits.PATIENCE_MAX if feed.last else caller.core.settings.timeout
            return await self._until(caller, self._peek, patience)
        cause = feed.obstacle or ConcordError("timeout", "no member answered in time")
        if not feed.last:
            raise Unavailable(cause.code, cause.detail, status=cause.status)
        feed.note_obstacle(cause)


class Stream(_Reader[T]):
    """An iterator that waits for the next item, through any outage. As a context manager, it closes itself."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        return self.next()

    def next(self, timeout: Duration | None = None) -> T:
        """Like `next(stream)`, but raises TimeoutError after `timeout`. The stream can still be used then."""
        limit = None if timeout is None else seconds(timeout, "timeout")
        while caller := self._caller():
            if taken := self._take():
                return taken[0]
            caller.block_on(self._until(caller, lambda: self._feed.items, limit))
        raise StopIteration


class View(Stream[T]):
    """A stream of states. A slow reader skips to the latest one, and `latest` does not advance it.

    A refusal is raised only before the first state. Later ones are logged, and make the view `stale` while they last.
    A forked child can go on using the view.
    """

    def latest(self) -> T:
        """Returns the last known state without a request, also in an outage. Only the first state is waited for."""
        while caller := self._caller():
            if last := self._peek():
                return last[0]
            caller.block_on(self._until_first(caller))
        raise closed("the stream")


class AsyncStream(_Reader[T]):
    """An iterator that waits for the next item, through any outage. A cancelled wait loses no item."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        # A busy stream must not keep other tasks, or a cancellation, from their turn.
        await asyncio.sleep(0)
        while caller := self._caller():
            if taken := self._take():
                return taken[0]
            await caller.wait_for(self._until(caller, lambda: self._feed.items))
        raise StopAsyncIteration


class AsyncView(AsyncStream[T]):
    """A stream of states. A slow reader skips to the latest one, and `latest` does not advance it."""

    async def latest(self) -> T:
        """Returns the last known state without a request, also in an outage. Only the first state is waited for."""
        while caller := self._caller():
            if last := self._peek():
                return last[0]
            await caller.wait_for(self._until_first(caller))
        raise closed("the stream")
