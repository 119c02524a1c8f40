"""What views, registrations, elections and jobs share in order to outlast failures and to be stopped."""

import asyncio
import logging
import random
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from . import _limits as limits
from ._errors import ConcordError
from ._runtime import Runtime

T = TypeVar("T")


class Stopped(Exception):
    """The program has set the event `stop`."""


class Trouble:
    """Paces the tries of work that goes on after failures. It logs each kind of failure once, and their end."""

    def __init__(self, runtime: Runtime, subject: str) -> None:
        self._runtime = runtime
        self._subject = subject
        self._codes: set[str] = set()
        self._count = 0

    def note(self, error: ConcordError) -> float:
        """Returns the pause before the next try."""
        if error.code not in self._codes:
            self._codes.add(error.code)
            self._runtime.log(logging.WARNING, "%s is in trouble; still trying: %s", self._subject, error)
        self._count += 1
        return backoff(self._count, limits.REFUSAL_PAUSE_MIN, limits.REFUSAL_PAUSE_MAX)

    def end(self) -> None:
        if self._codes:
            self._runtime.log(logging.INFO, "%s works again", self._subject)
        self._codes.clear()
        self._count = 0


def backoff(failures_count: int, first: float, last: float) -> float:
    """Returns a pause that doubles with each failure. It is shortened at random, so that processes drift apart."""
    longest = min(first * (1 << min(failures_count - 1, 20)), last)
    return random.uniform(longest / 2, longest)


async def until_stopped(work: Coroutine[Any, Any, T], is_stopped: Callable[[], bool]) -> T:
    """Cancels `work` and raises Stopped. It polls, because the program's event cannot wake the runtime."""
    task = asyncio.create_task(work)
    try:
        while not (await asyncio.wait([task], timeout=limits.KEEPER_TICK))[0]:
            if is_stopped():
                raise Stopped
        return task.result()
    finally:
        task.cancel()
