"""Which blocks surround the current code. Tasks inherit them, and threads and forked children do not."""

import asyncio
import contextlib
import functools
import gc
import threading
from collections.abc import Callable, Iterator
from contextvars import Context, ContextVar, Token, copy_context
from typing import ParamSpec, TypeVar

from ._leases import Tenure

P = ParamSpec("P")
T = TypeVar("T")

_entries: ContextVar[tuple["Entry", ...]] = ContextVar("concord", default=())
_mark: ContextVar[None] = ContextVar("concord-mark")
is_detached: ContextVar[bool] = ContextVar("concord-detached", default=False)


class Entry:
    """One entry into a block. After its end, only the tasks that the block has started remember it.

    A block in a generator can end in another task or thread than the one that entered it.
    """

    def __init__(self, tenure: Tenure) -> None:
        self.tenure = tenure
        self.has_ended = False
        self._thread = threading.current_thread()
        # Only the context that has entered can reset this token; its copies cannot.
        self._token: Token[None] | None = None

    def begin(self) -> None:
        self._token = _mark.set(None)
        # A context that leaks from request to request would otherwise collect the entries of all of them.
        _entries.set((*(it for it in _entries.get() if not (it.has_ended and it.tenure.has_ended_cleanly)), self))

    def end(self) -> None:
        self.has_ended = True
        self._forget()
        self.forget_if_entered_here()
        if self._token and threading.current_thread() is self._thread:
            # The task that entered must not pass the entry on to new tasks. Python 3.11 has no `Task.get_context`.
            for context in gc.get_referents(self._token):
                if isinstance(context, Context):
                    with contextlib.suppress(RuntimeError):  # The context is in use further up the stack.
                        context.run(self.forget_if_entered_here)

    def forget_if_entered_here(self) -> None:
        if token := self._token:
            with contextlib.suppress(ValueError, RuntimeError):
                _mark.reset(token)
                self._token = None
                self._forget()

    def _forget(self) -> None:
        _entries.set(tuple(it for it in _entries.get() if it is not self))


def enclosing() -> list[Entry]:
    """Returns this process's blocks around the current code, outermost first."""
    for entry in _entries.get():
        if entry.has_ended:
            entry.forget_if_entered_here()
    return [it for it in _entries.get() if not it.tenure.cluster.runtime.is_inherited]


@contextlib.contextmanager
def detached() -> Iterator[None]:
    """Frees the calls in this block, and the tasks and servers that it starts, from the locks and leases around it.

    Their writes carry no token of those locks, nor of a `concord lock` command, and go on after a loss.
    """
    around = _entries.get()
    was_detached = is_detached.get()
    _entries.set(())
    is_detached.set(True)
    try:
        yield
    finally:
        is_detached.set(was_detached)
        _entries.set((*around, *_entries.get()))


async def to_thread(work: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """Like `asyncio.to_thread`, but a cancellation waits for the thread, so that no lock is released under it.

    The thread is not interrupted. Long work should call the lock's `check`, and have its own way to be stopped.
    """
    call = functools.partial(work, *args, **kwargs)
    future = asyncio.get_running_loop().run_in_executor(None, copy_context().run, call)
    cancellation = None
    while not future.done():
        try:
            await asyncio.wait([future])
        except asyncio.CancelledError as error:
            cancellation = error
    if cancellation:
        raise cancellation from future.exception()
    return future.result()
