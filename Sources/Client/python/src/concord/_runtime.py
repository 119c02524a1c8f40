"""The thread on which all requests and renewals of a process run, whatever its own threads and event loops do."""

import asyncio
import atexit
import concurrent.futures
import contextlib
import contextvars
import logging
import os
import queue
import selectors
import sys
import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from . import _limits as limits

T = TypeVar("T")

logger = logging.getLogger("concord")

if sys.platform == "linux":
    _CLOCK = time.CLOCK_BOOTTIME
else:
    _CLOCK = time.CLOCK_MONOTONIC


def now() -> float:
    """Unlike `time.monotonic`, this clock keeps running while the machine is suspended."""
    return time.clock_gettime(_CLOCK)


class Runtime:
    def __init__(self) -> None:
        self.pid: int | None = os.getpid()
        # A forked child would share an epoll instance, and remove the parent's sockets from it when it cleans up.
        self.loop = asyncio.SelectorEventLoop(selectors.PollSelector())
        self._tasks: set[asyncio.Task[Any]] = set()
        self._owed: set[asyncio.Task[Any]] = set()
        self._records: queue.SimpleQueue[logging.LogRecord | threading.Event] = queue.SimpleQueue()
        threading.Thread(target=self.loop.run_forever, name="concord", daemon=True).start()
        threading.Thread(target=self._handle_records, name="concord-log", daemon=True).start()

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a forked child, in which the threads do not exist."""
        return self.pid != os.getpid()

    def submit(self, work: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        """Starts `work` from another thread."""
        return contextvars.Context().run(asyncio.run_coroutine_threadsafe, work, self.loop)

    def post(self, action: Callable[[], object]) -> None:
        """Calls `action` on the runtime's thread. Safe in signal handlers and finalizers."""
        if not self.is_inherited:
            self.loop.call_soon_threadsafe(action, context=contextvars.Context())

    def spawn(self, work: Coroutine[Any, Any, T], *, is_owed: bool = False) -> asyncio.Task[T]:
        """Starts a task from the runtime's thread. The end of the process waits briefly for one that is owed."""
        tasks = self._owed if is_owed else self._tasks
        task = self.loop.create_task(work)
        tasks.add(task)
        task.add_done_callback(tasks.discard)
        return task

    async def settle(self) -> None:
        if self._owed:
            await asyncio.wait(self._owed, timeout=limits.EXIT_WAIT)

    def log(self, level: int, message: str, *arguments: object) -> None:
        """Handlers run on a thread of their own, so that a full pipe cannot delay a renewal."""
        if logger.isEnabledFor(level) and self._records.qsize() < limits.LOG_RECORDS_MAX:
            file, line, function, _ = logger.findCaller(stacklevel=2)
            self._records.put(logger.makeRecord(logger.name, level, file, line, message, arguments, None, function))

    def _handle_records(self) -> None:
        while True:
            record = self._records.get()
            if isinstance(record, threading.Event):
                record.set()
            else:
                with contextlib.suppress(Exception):
                    logger.handle(record)

    def finish(self) -> None:
        with contextlib.suppress(TimeoutError):
            self.submit(self.settle()).result(limits.EXIT_WAIT)
        flushed = threading.Event()
        self._records.put(flushed)
        flushed.wait(limits.EXIT_WAIT)


# The last one may be this process's. Those of its ancestors stay, so that nothing of theirs is finalized here.
_runtimes: list[Runtime] = []
_starting = threading.RLock()


def runtime() -> Runtime:
    with _starting:
        if not _runtimes or _runtimes[-1].is_inherited:
            _runtimes.append(Runtime())
        return _runtimes[-1]


def _after_fork() -> None:
    global _starting
    _starting = threading.RLock()
    # A descendant can get the id of an ancestor that has exited.
    for inherited in _runtimes:
        inherited.pid = None


def _at_exit() -> None:
    if _runtimes and not _runtimes[-1].is_inherited:
        _runtimes[-1].finish()


os.register_at_fork(after_in_child=_after_fork)
atexit.register(_at_exit)
