"""The thread on which all requests and renewals of a process run, whatever its own threads and event loops do."""

import asyncio
import atexit
import contextlib
import contextvars
import logging
import os
import queue
import selectors
import sys
import threading
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any, Generic, TypeVar

from . import _limits as limits
from ._threads import Mailbox, original, start_thread

T = TypeVar("T")

logger = logging.getLogger("concord")

_IN_FINALIZER = "a finalizer cannot wait for the cluster; make this call in a `with` block or an `atexit` handler"

if sys.platform == "linux":
    _CLOCK = time.CLOCK_BOOTTIME
else:
    _CLOCK = time.CLOCK_MONOTONIC


def now() -> float:
    """Unlike `time.monotonic`, this clock keeps running while the machine is suspended."""
    return time.clock_gettime(_CLOCK)


class _Errand(Generic[T]):
    """Work that another thread waits for.

    A future of `concurrent.futures` would share a lock between the two. A signal handler can run while the waiting
    thread holds that lock, and if it then waited for the runtime, no lease would be renewed any more.
    """

    def __init__(self, work: Coroutine[Any, Any, T], on_done: Callable[[asyncio.Task[T]], object]) -> None:
        self._work = work
        self._on_done = on_done
        self._task: asyncio.Task[T] | None = None

    def start(self) -> None:
        self._task = asyncio.create_task(self._work)
        self._task.add_done_callback(self._end)

    def _end(self, task: asyncio.Task[T]) -> None:
        if not task.cancelled():
            task.exception()  # Otherwise asyncio logs a failure that nobody waits for any more.
        self._on_done(task)

    def cancel(self) -> None:
        if self._task:
            self._task.cancel()
        else:
            self._work.close()


class Interrupted(Exception):
    """An `Interrupter` has ended the block."""


class Interrupter:
    """Cancels the blocks that are under way when it fires, and no later ones. Only the runtime's thread uses it."""

    def __init__(self) -> None:
        self._blocks: dict[asyncio.Timeout, asyncio.Future[None]] = {}

    @contextlib.asynccontextmanager
    async def block(self) -> AsyncIterator[None]:
        timeout = asyncio.timeout(None)
        try:
            self._blocks[timeout] = asyncio.Future()
            async with timeout:
                yield
        except TimeoutError:
            if timeout.expired():
                raise Interrupted from None
            raise
        finally:
            self._blocks.pop(timeout).set_result(None)

    def fire(self) -> list[asyncio.Future[None]]:
        """Returns the ends of the blocks."""
        for timeout in self._blocks:
            if not timeout.expired():
                timeout.reschedule(0)
        return list(self._blocks.values())


class _Selector(selectors.PollSelector):
    """A forked child would share an epoll instance, and remove the parent's sockets from it when it cleans up."""

    @staticmethod
    def _selector_cls() -> object:
        return original("select", "poll")()


class Runtime:
    def __init__(self) -> None:
        self.pid: int | None = os.getpid()
        self.loop = asyncio.SelectorEventLoop(_Selector())
        self._tasks: set[asyncio.Future[Any]] = set()
        self._owed: set[asyncio.Future[Any]] = set()
        self.exit = Interrupter()
        self._records: queue.SimpleQueue[logging.LogRecord | Mailbox[None]] = original("queue", "SimpleQueue")()
        self._thread = start_thread("concord", self.loop.run_forever)
        start_thread("concord-log", self._handle_records)

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a forked child, in which the threads do not exist."""
        return self.pid != os.getpid()

    @property
    def can_be_awaited(self) -> bool:
        """A finalizer can run on the runtime's own thread, or after the interpreter has stopped that."""
        return not sys.is_finalizing() and original("_thread", "get_ident")() != self._thread

    def run(self, work: Coroutine[Any, Any, T], timeout: float | None = None) -> T:
        """Blocks another thread until `work` has ended. An interruption or the timeout (`queue.Empty`) cancels it."""
        if not self.can_be_awaited:
            work.close()
            raise RuntimeError(_IN_FINALIZER)
        done: Mailbox[asyncio.Task[T]] = Mailbox()
        errand = _Errand(work, done.put)
        try:
            self.post(errand.start)
            task = done.get(timeout=timeout)
        except BaseException:
            self.post(errand.cancel)
            raise
        return task.result()

    async def run_async(self, work: Coroutine[Any, Any, T]) -> T:
        """Like `run`, for a task of another event loop."""
        done: asyncio.Future[asyncio.Task[T]] = asyncio.Future()

        def deliver(task: asyncio.Task[T]) -> None:
            if not done.cancelled():
                done.set_result(task)

        def wake(task: asyncio.Task[T]) -> None:
            with contextlib.suppress(RuntimeError):  # The waiting task's loop may have been closed.
                done.get_loop().call_soon_threadsafe(deliver, task)

        errand = _Errand(work, wake)
        try:
            self.post(errand.start)
            task = await done
        except BaseException:
            self.post(errand.cancel)
            raise
        return task.result()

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

    @contextlib.contextmanager
    def owing(self) -> Iterator[None]:
        """Makes the end of the process wait briefly for a step that may leave an owed task behind."""
        done = self.loop.create_future()
        self._owed.add(done)
        try:
            yield
        finally:
            self._owed.discard(done)
            done.set_result(None)

    async def settle(self) -> None:
        """Waits for what is owed, and then for what that has left behind."""
        deadline = now() + limits.EXIT_WAIT
        for _ in range(2):
            if self._owed:
                await asyncio.wait(self._owed, timeout=deadline - now())

    def log(self, level: int, message: str, *arguments: object) -> None:
        """Handlers run on a thread of their own, so that a full pipe cannot delay a renewal."""
        if logger.isEnabledFor(level) and self._records.qsize() < limits.LOG_RECORDS_MAX:
            file, line, function, _ = logger.findCaller(stacklevel=2)
            self._records.put(logger.makeRecord(logger.name, level, file, line, message, arguments, None, function))

    def _handle_records(self) -> None:
        while True:
            record = self._records.get()
            if isinstance(record, Mailbox):
                record.put(None)
            else:
                with contextlib.suppress(Exception):
                    logger.handle(record)

    async def _wind_up(self) -> None:
        if interrupted := self.exit.fire():
            await asyncio.wait(interrupted)
        await self.settle()

    def finish(self) -> None:
        with contextlib.suppress(queue.Empty):
            self.run(self._wind_up(), limits.EXIT_WAIT)
        self.flush_log(limits.EXIT_WAIT)

    def flush_log(self, timeout: float) -> None:
        flushed: Mailbox[None] = Mailbox()
        self._records.put(flushed)
        with contextlib.suppress(queue.Empty):
            flushed.get(timeout)


# The last one may be this process's. Those of its ancestors stay, so that nothing of theirs is finalized here.
_runtimes: list[Runtime] = []
_starting = original("_thread", "RLock")()


def runtime() -> Runtime:
    if sys.is_finalizing():
        raise RuntimeError(_IN_FINALIZER)
    with _starting:
        if not _runtimes or _runtimes[-1].is_inherited:
            _runtimes.append(Runtime())
            _hook_into_multiprocessing(_runtimes[-1])
        return _runtimes[-1]


def _after_fork() -> None:
    global _starting
    _starting = original("_thread", "RLock")()
    # A descendant can get the id of an ancestor that has exited.
    for inherited in _runtimes:
        inherited.pid = None


def _at_exit() -> None:
    if _runtimes and not _runtimes[-1].is_inherited:
        _runtimes[-1].finish()


def _hook_into_multiprocessing(owner: Runtime) -> None:
    """Its forked children skip `atexit`, and run its own finalizers instead."""
    util: Any = sys.modules.get("multiprocessing.util")
    # Another thread may be in the middle of the import.
    if not hasattr(util, "is_exiting"):
        return

    def register(owner: Runtime) -> None:
        if not owner.is_inherited:
            util.Finalize(None, _at_exit_of_child, exitpriority=-sys.maxsize)

    register(owner)
    # A child drops the finalizers that it has got while it imported the main module.
    util.register_after_fork(owner, register)
    if util.is_exiting():
        _at_exit_of_child()


def _at_exit_of_child() -> None:
    """The child may wait for its other threads only after this, and they may still take and release locks."""
    if not sys.modules["multiprocessing"].parent_process():
        return
    name = "concord-exit"

    def awaited() -> list[threading.Thread]:
        others = (it for it in threading.enumerate() if it is not threading.main_thread() and it.name != name)
        return [it for it in others if it.is_alive() and not it.daemon]

    def finish_last() -> None:
        while threads := awaited():
            threads[0].join()
        _at_exit()

    if awaited():
        threading.Thread(target=finish_last, name=name, daemon=False).start()
    else:
        _at_exit()


os.register_at_fork(after_in_child=_after_fork)
atexit.register(_at_exit)
