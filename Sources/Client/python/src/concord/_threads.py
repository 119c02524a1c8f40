"""Real threads, and ways to wait for them, also where gevent has replaced threads with greenlets.

As a greenlet, the runtime would make the whole process look like a running event loop, in which Django refuses
queries. And a busy greenlet would delay the renewals.
"""

import importlib
import queue
import signal
import sys
import threading
from collections.abc import Callable
from typing import Any, Generic, TypeVar

from . import _limits as limits

T = TypeVar("T")


def _is_patched(module: str) -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.is_module_patched(module))


def original(module: str, name: str) -> Any:
    """Returns the standard library's own object. Ask at each use, since a server may patch after the import."""
    if _is_patched(module):
        return sys.modules["gevent.monkey"].get_original(module, name)
    return getattr(sys.modules.get(module) or importlib.import_module(module), name)


def start_thread(name: str, work: Callable[[], None]) -> int | None:
    """Returns the id of the thread. It blocks signals, so that they reach a thread of the program."""
    crashes = {signal.SIGSEGV, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGABRT}
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals() - crashes)
    try:
        if _is_patched("threading"):
            return int(original("_thread", "start_new_thread")(work, ()))
        thread = threading.Thread(target=work, name=name, daemon=True)
        thread.start()
        return thread.ident
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


class Mailbox(Generic[T]):
    """A queue that any thread fills, and that the thread which has made it waits for. Other greenlets run meanwhile.

    Unlike an Event, it has no lock for which the runtime could wait during a signal handler.
    """

    def __init__(self) -> None:
        self._queue: queue.SimpleQueue[T] = original("queue", "SimpleQueue")()
        self._hub: Any = None
        if _is_patched("socket") or _is_patched("threading"):
            gevent = sys.modules["gevent"]
            # The hub runs signal handlers, and cannot switch to itself.
            if gevent.getcurrent() is not (hub := gevent.get_hub()):
                self._hub = hub
                self._queue = importlib.import_module("gevent.queue").Queue()

    def put(self, item: T) -> None:
        if not self._hub:
            self._queue.put(item)
        elif loop := self._hub.loop:
            loop.run_callback_threadsafe(self._queue.put_nowait, item)

    def get(self, timeout: float | None = None) -> T:
        """Raises `queue.Empty` after the timeout."""
        # Without a timer, gevent would take the wait for a deadlock.
        while timeout is None:
            try:
                return self._queue.get(timeout=limits.CALL_MAX)
            except queue.Empty:
                continue
        return self._queue.get(timeout=timeout)
