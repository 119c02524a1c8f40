"""The handles of locks and scheduled runs, whose writes carry the fencing token from any thread."""

from datetime import datetime

from . import _keys, _methods
from ._caller import Caller, Core
from ._handles import HeldLock
from ._leases import KeptLease
from ._schedules import Started


class Lock(HeldLock):
    """A held lock, with a lease of its own. It is also lost if somebody else releases it.

    Its calls are those of the client. In any thread, they carry the token, and raise LeaseLost once the lock is lost.
    So do its writes after the block.
    """

    def __init__(self, core: Core, kept: KeptLease) -> None:
        super().__init__(kept)
        self._core = core

    def _caller(self) -> Caller:
        caller = Caller(self._core)
        caller.use(self)
        return caller

    get = _methods.call(_keys.get)
    children = _methods.call(_keys.children)
    put = _methods.call(_keys.put)
    create = _methods.call(_keys.create)
    delete = _methods.call(_keys.delete)
    increment = _methods.call(_keys.increment)
    transaction = _methods.call(_keys.transaction)
    guard = _methods.call(_keys.guard)
    unguard = _methods.call(_keys.unguard)


class AsyncLock(Lock):
    """The lock of an `AsyncClient`, whose calls are awaited. A thread passes it to a `Client` as `fence`."""

    get = _methods.async_call(_keys.get)  # type: ignore[assignment]
    children = _methods.async_call(_keys.children)  # type: ignore[assignment]
    put = _methods.async_call(_keys.put)  # type: ignore[assignment]
    create = _methods.async_call(_keys.create)  # type: ignore[assignment]
    delete = _methods.async_call(_keys.delete)  # type: ignore[assignment]
    increment = _methods.async_call(_keys.increment)  # type: ignore[assignment]
    transaction = _methods.async_call(_keys.transaction)  # type: ignore[assignment]
    guard = _methods.async_call(_keys.guard)  # type: ignore[assignment]
    unguard = _methods.async_call(_keys.unguard)  # type: ignore[assignment]


class Run(Lock):
    """The run of a scheduled job, which holds the job's lock."""

    def __init__(self, core: Core, started: Started) -> None:
        super().__init__(core, started.lease)
        self._answer = started.answer

    @property
    def occurrence(self) -> str | None:
        """With `cron`, the time for which the run counts, in its zone, such as "2027-03-04T07:00"."""
        return self._answer.occurrence

    @property
    def period_start(self) -> datetime:
        """The beginning of the period for which the run counts, or the time of its occurrence, in UTC."""
        return self._answer.start

    @property
    def period_end(self) -> datetime:
        """The beginning of the next period, or the time of the next occurrence. A run may outlast it."""
        return self._answer.end


class AsyncRun(AsyncLock, Run):
    """The run of an `AsyncClient`, whose calls are awaited."""
