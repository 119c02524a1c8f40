"""Holds what a stream has delivered until the program takes it."""

import abc
import asyncio
import copy
from collections import deque
from typing import Generic, TypeVar

from . import _limits as limits
from ._caller import Caller, Core
from ._cluster import Request
from ._errors import ConcordError
from ._trouble import Trouble
from ._values import Document

T = TypeVar("T")


class Source(abc.ABC, Generic[T]):
    """Turns the documents of one watch into items."""

    subject: str

    @abc.abstractmethod
    def resume(self) -> Request:
        """Forgets what has arrived in part, and returns the request that continues the stream."""

    @abc.abstractmethod
    def read(self, document: Document, cluster: str | None) -> list[T]:
        """Returns the item that the document completes, if any."""

    def skip_gap(self, detail: str) -> None:
        """Prepares to start over, or raises Compacted."""


class Feed(Generic[T]):
    """The program's thread takes the items, so an interrupted wait loses none.

    One that `skips` keeps only the latest item. One that `shares` may share its connection with others.
    """

    def __init__(self, caller: Caller, source: Source[T], *, skips: bool, shares: bool = False) -> None:
        source.resume().check()
        self.core: Core = caller.core
        self.cluster = caller.cluster
        self.source = source
        self.shares = shares
        self.items: deque[T] = deque(maxlen=1 if skips else None)
        self.last: tuple[T] | None = None
        # After its first success, a feed outlasts every refusal.
        self.has_worked = False
        self.is_current = False
        self.obstacle: ConcordError | None = None
        self.failure: ConcordError | None = None
        self.is_closed = False
        self.trouble = Trouble(self.cluster.runtime, f"the watch of {source.subject}")
        self.arrival = asyncio.Event()
        self.room = asyncio.Event()
        self._session = caller.session
        self._skips = skips
        # In a forked child, the first of these has taken over. Threads that race may append more.
        self._heirs: list[Feed[T]] = []

    @property
    def is_over(self) -> bool:
        return self.is_closed or self.failure is not None

    def start(self) -> None:
        self.cluster.runtime.post(self._start)

    def _start(self) -> None:
        self._session.closers.add(self.close)
        self._session.multiplexer.add(self)
        if self.cluster.settings.is_closed:
            self.close()

    def close(self) -> None:
        """Any thread may call this."""
        self.is_closed = True
        self.cluster.runtime.post(self._stop)
        for heir in self._heirs:
            heir.close()

    def _stop(self) -> None:
        self._session.closers.discard(self.close)
        self._session.multiplexer.remove(self)
        self.arrival.set()

    def in_this_process(self) -> "Feed[T]":
        """In a forked child, the first use of a view resumes all views of its client, so that they can share."""
        if not (self._skips and self.cluster.runtime.is_inherited) or self.is_over or self.core.settings.is_closed:
            return self
        if not self._heirs:
            for feed in {self, *self._session.multiplexer.feeds}:
                if feed is self or (feed._skips and not feed.is_over):
                    feed._hand_over()
        return self._heirs[0].in_this_process()

    def _hand_over(self) -> None:
        if self._heirs:
            return
        # The fork may have come in the middle of a change to the source.
        source = copy.copy(self.source)
        source.skip_gap("the process was forked")
        heir = Feed(Caller(self.core), source, skips=True, shares=self.shares)
        heir.items.extend(self.items)
        heir.last = self.last
        heir.has_worked = self.has_worked
        self._heirs.append(heir)
        if self._heirs[0] is heir:
            heir.start()

    async def deliver(self, item: T) -> None:
        self.has_worked = True
        if self._skips:
            if self.last == (item,):
                return
            self.last = (item,)
        self.items.append(item)
        self.arrival.set()
        while len(self.items) >= limits.UPDATES_MAX:
            self.room.clear()
            await self.room.wait()

    def note_current(self) -> None:
        if not self.is_current:
            self.is_current = True
            self.has_worked = True
            self.trouble.end()
            self.arrival.set()

    def note_obstacle(self, error: ConcordError) -> None:
        self.is_current = False
        self.obstacle = error
        self.arrival.set()

    def fail(self, failure: ConcordError) -> None:
        self.failure = failure
        self._stop()
