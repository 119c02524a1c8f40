"""The iterators that watches and lookups return."""

import asyncio
import weakref
from collections.abc import Callable
from typing import Generic, Self, TypeVar

from ._caller import Caller
from ._errors import ConcordError, Unavailable, closed
from ._values import Duration, seconds
from ._watches import Feed

T = TypeVar("T")


class _Reader(Generic[T]):
    def __init__(self, feed: Feed[T]) -> None:
        self._feed = feed
        weakref.finalize(self, feed.close)

    def close(self) -> None:
        """Ends the iteration, also in another thread or task. Dropping the last reference closes the stream too."""
        self._feed.close()

    def _caller(self) -> Caller | None:
        """Returns None once the stream is closed."""
        if self._feed.cluster.runtime.is_inherited:
            raise ConcordError("closed", "the stream belongs to the process from which this one was forked")
        if self._feed.is_closed or self._feed.core.settings.is_closed:
            return None
        caller = Caller(self._feed.core)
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
        if self._feed.failure:
            raise self._feed.failure
        return self._feed.last

    async def _until(self, caller: Caller, is_ready: Callable[[], object], timeout: float | None = None) -> None:
        feed = self._feed
        async with asyncio.timeout(timeout), caller.until_lost():
            while not (is_ready() or feed.failure or feed.is_closed):
                feed.arrival.clear()
                await feed.arrival.wait()

    async def _until_first(self, caller: Caller) -> None:
        try:
            await self._until(caller, lambda: self._feed.last, caller.core.settings.timeout)
        except TimeoutError:
            cause = self._feed.obstacle or ConcordError("timeout", "no member answered in time")
            raise Unavailable(cause.code, cause.detail, status=cause.status) from None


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
    """A stream of states. A slow reader skips to the latest one, and `latest` does not advance it."""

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
