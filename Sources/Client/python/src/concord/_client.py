"""The two clients. They differ only in how they wait."""

import asyncio
import contextlib
import inspect
import sys
import threading
from collections.abc import Awaitable, Callable, Iterable
from typing import Self, TypeVar, cast

from . import _keys, _locks, _methods, _schedules, _services, _watches
from ._blocks import AsyncBlock, Block
from ._caller import Caller, Core, Session
from ._errors import ConcordError, LeaseLost, Unavailable
from ._fenced import AsyncLock, AsyncRun, Lock, Run
from ._runtime import logger
from ._settings import TLS, AccessToken, File, Settings
from ._values import Duration, Value, seconds

T = TypeVar("T")


class _Base:
    def __init__(
        self,
        endpoints: str | Iterable[str] | None = None,
        *,
        token: str | None = None,
        token_file: File | None = None,
        ca_file: File | None = None,
        cert_file: File | None = None,
        key_file: File | None = None,
        timeout: Duration = 30,
    ) -> None:
        """Connects on first use. What is left out comes from CONCORD_ENDPOINTS, CONCORD_TOKEN_FILE and so on.

        `endpoints` are URLs or HOST:PORT, and default to those of `concordd dev`. The files are read again when they
        are replaced. A call tries the members for `timeout`, at most 60 s, and a write takes effect only once.

        Under the command `concord lock`, every write carries its tokens, unless `endpoints` are of another cluster.
        A client can be pickled for another process. The copy has the same settings, and connections of its own.
        """
        access = AccessToken(token, token_file)
        tls = TLS(ca_file, cert_file, key_file)
        self._core = Core(Settings(endpoints, access, tls, seconds(timeout, "timeout", least=0.001)))

    def __repr__(self) -> str:
        return f"<concord.{type(self).__name__} {','.join(map(str, self._core.settings.endpoints))}>"

    def _caller(self) -> Caller:
        return Caller(self._core)

    def _close(self) -> Session:
        """The session closes even if the wait for that is interrupted."""
        self._core.settings.is_closed = True
        session = self._core.session()
        session.cluster.runtime.post(session.close)
        return session


class Client(_Base):
    """A client for threads, which can all share one.

    A forked child can go on using it, but inherits no lock, lease, registration or stream.
    """

    get = _methods.call(_keys.get)
    children = _methods.call(_keys.children)
    put = _methods.call(_keys.put)
    create = _methods.call(_keys.create)
    delete = _methods.call(_keys.delete)
    increment = _methods.call(_keys.increment)
    transaction = _methods.call(_keys.transaction)
    guard = _methods.call(_keys.guard)
    unguard = _methods.call(_keys.unguard)
    holder = _methods.call(_locks.holder)
    instances = _methods.call(_services.instances)
    lease = _methods.block(_locks.lease)
    lock = _methods.block(_methods.giving(Lock, _locks.lock))
    register = _methods.block(_methods.giving(_services.Registration, _services.register))
    watch = _methods.stream(_watches.watch)
    follow = _methods.view(_watches.follow)
    follow_holder = _methods.view(_watches.follow_holder)
    follow_instances = _methods.view(_watches.follow_instances)

    def lead(self, path: str, work: Callable[[Lock], T], *, value: Value = None, ttl: Duration = 10) -> T:
        """Campaigns for the lock, and calls `work` under it. After a loss, it campaigns and calls `work` again.

        It returns what `work` returns while it still leads. Only an outage at the very start raises Unavailable.
        """
        _check_function(work, may_be_async=False)
        campaign = _Campaign()
        while True:
            with campaign, self.lock(path, value=value, ttl=ttl) as lock:
                campaign.begin_term(lock)
                result = _not_async(work(lock))
                campaign.end_term(lock)
            if campaign.is_over:
                return result

    def run_once(
        self,
        path: str,
        job: Callable[[Run], object],
        *,
        period: Duration | str | None = None,
        offset: Duration = 0,
        cron: str | None = None,
        zone: _schedules.Zone | None = None,
        late: Duration | None = None,
        retry: bool = False,
        ttl: Duration | None = None,
        wait: Duration | None = None,
    ) -> bool:
        """Calls `job` under the lock, unless the current period or occurrence has had a run. Returns whether it did.

        `period` is a duration, or text such as "1h" or "month". Periods are in UTC, and begin `offset` later. Or else
        `cron`, such as "0 7 * * 1-5", names times in `zone`, of which the latest may start for `late`, by default an
        hour. A call that is slightly early waits for its time.

        The run is recorded as a failure if `job` raises, except by `sys.exit(0)`. With `retry`, the job runs unless it
        has had a success. The wait for a held lock ends after `wait`, or when the run can no longer start. `ttl` is
        10 s, with `cron` 150 s.
        """
        _check_function(job, may_be_async=False)
        runs = _schedules.Job(path, _schedules.timetable(period, offset, cron, zone, late), retry, ttl, wait)
        try:
            with Block(self._core, _methods.giving(Run, runs.start_once)) as run:
                _not_async(job(run))
        except _schedules.NotDue:
            return False
        return True

    def run_each(
        self,
        path: str,
        job: Callable[[Run], object],
        *,
        cron: str,
        zone: _schedules.Zone | None = None,
        late: Duration | None = None,
        retry: bool = False,
        ttl: Duration | None = None,
        stop: threading.Event | None = None,
    ) -> None:
        """Like `run_once` at each time that `cron` names, until `stop` is set or the client is closed.

        After `stop`, a run that has begun or is just beginning ends and is recorded, whereas closing loses it. Outages
        and the exceptions of `job` are logged, and do not end the call. A lasting refusal does.
        """
        _check_function(job, may_be_async=False)
        runs = _schedules.Job(path, _schedules.timetable(None, 0, cron, zone, late), retry, ttl, None)
        is_stopped = (stop or threading.Event()).is_set
        runs_until_stopped = _methods.block(_methods.giving(Run, runs.start_next_until))(self, is_stopped)
        while not (self._core.settings.is_closed or is_stopped()):
            with _Turn() as turn, runs_until_stopped as run:
                turn.run = run
                _not_async(job(run))

    def close(self) -> None:
        """Ends all streams and registrations. Blocks that still hold a lease lose it, and release it when they end."""
        if not sys.is_finalizing() and (session := self._close()).cluster.runtime.can_be_awaited:
            session.cluster.runtime.run(session.until_closed())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncClient(_Base):
    """A client for asyncio, which all tasks and event loops can share. A blocked loop does not delay its renewals."""

    get = _methods.async_call(_keys.get)
    children = _methods.async_call(_keys.children)
    put = _methods.async_call(_keys.put)
    create = _methods.async_call(_keys.create)
    delete = _methods.async_call(_keys.delete)
    increment = _methods.async_call(_keys.increment)
    transaction = _methods.async_call(_keys.transaction)
    guard = _methods.async_call(_keys.guard)
    unguard = _methods.async_call(_keys.unguard)
    holder = _methods.async_call(_locks.holder)
    instances = _methods.async_call(_services.instances)
    lease = _methods.async_block(_locks.lease)
    lock = _methods.async_block(_methods.giving(AsyncLock, _locks.lock))
    register = _methods.async_block(_methods.giving(_services.AsyncRegistration, _services.register))
    watch = _methods.async_stream(_watches.watch)
    follow = _methods.async_view(_watches.follow)
    follow_holder = _methods.async_view(_watches.follow_holder)
    follow_instances = _methods.async_view(_watches.follow_instances)

    async def lead(
        self, path: str, work: Callable[[AsyncLock], Awaitable[T]], *, value: Value = None, ttl: Duration = 10
    ) -> T:
        """Like `Client.lead`. A loss cancels `work`."""
        _check_function(work, may_be_async=True)
        campaign = _Campaign()
        while True:
            with campaign:
                async with self.lock(path, value=value, ttl=ttl) as lock:
                    campaign.begin_term(lock)
                    result = await _awaited(work(lock))
                    campaign.end_term(lock)
            if campaign.is_over:
                return result

    async def run_once(
        self,
        path: str,
        job: Callable[[AsyncRun], Awaitable[object]],
        *,
        period: Duration | str | None = None,
        offset: Duration = 0,
        cron: str | None = None,
        zone: _schedules.Zone | None = None,
        late: Duration | None = None,
        retry: bool = False,
        ttl: Duration | None = None,
        wait: Duration | None = None,
    ) -> bool:
        """Like `Client.run_once`. A loss cancels `job`, and a run that was cancelled has failed."""
        _check_function(job, may_be_async=True)
        runs = _schedules.Job(path, _schedules.timetable(period, offset, cron, zone, late), retry, ttl, wait)
        try:
            async with AsyncBlock(self._core, _methods.giving(AsyncRun, runs.start_once)) as run:
                await _awaited(job(run))
        except _schedules.NotDue:
            return False
        return True

    async def run_each(
        self,
        path: str,
        job: Callable[[AsyncRun], Awaitable[object]],
        *,
        cron: str,
        zone: _schedules.Zone | None = None,
        late: Duration | None = None,
        retry: bool = False,
        ttl: Duration | None = None,
        stop: asyncio.Event | None = None,
    ) -> None:
        """Like `Client.run_each`. It also ends when the task is cancelled, which fails a run that is under way."""
        _check_function(job, may_be_async=True)
        runs = _schedules.Job(path, _schedules.timetable(None, 0, cron, zone, late), retry, ttl, None)
        is_stopped = (stop or asyncio.Event()).is_set
        runs_until_stopped = _methods.async_block(_methods.giving(AsyncRun, runs.start_next_until))(self, is_stopped)
        while not (self._core.settings.is_closed or is_stopped()):
            with _Turn() as turn:
                async with runs_until_stopped as run:
                    turn.run = run
                    await _awaited(job(run))
            if (task := asyncio.current_task()) and task.cancelling():
                raise asyncio.CancelledError  # The job has swallowed it.

    async def close(self) -> None:
        """Like `Client.close`."""
        session = self._close()
        await session.cluster.runtime.run_async(session.until_closed())

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class _Campaign:
    """Surrounds each try for an election, and swallows the exceptions after which there is another."""

    def __init__(self) -> None:
        self.is_over = False
        self._has_led = False
        self._term: Lock | None = None

    def __enter__(self) -> None:
        self._term = None

    def begin_term(self, lock: Lock) -> None:
        self._has_led = True
        self._term = lock

    def end_term(self, lock: Lock) -> None:
        """Work that has ended while it led is not repeated, even if the release then reveals a loss."""
        self.is_over = not lock.lost

    def __exit__(self, kind: object, raised: BaseException | None, traceback: object) -> bool:
        if self._term is None:
            return self._has_led and isinstance(raised, Unavailable)
        return not self.is_over and isinstance(raised, LeaseLost) and self._term._tenure.was_lost


class _Turn:
    """Surrounds each run of a repeated job, and logs its failure instead of raising it."""

    run: Run | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, raised: BaseException | None, traceback: object) -> bool:
        if self.run and isinstance(raised, Exception):
            logger.error("the run of %s for %s has failed", self.run.path, self.run.occurrence, exc_info=raised)
            return True
        return isinstance(raised, _schedules.NotDue) or (isinstance(raised, ConcordError) and raised.code == "closed")


def _check_function(work: Callable[..., object], *, may_be_async: bool) -> None:
    """Refuses what would fail only after it has taken the lock, or used up the period."""
    if not callable(work):
        raise TypeError(f"the work must be a function, not {work!r}")
    for function in (work, type(work).__call__):
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("the work must not be a generator, since calling one runs nothing")
        if inspect.iscoroutinefunction(function) and not may_be_async:
            raise TypeError("an async function needs an AsyncClient")
    try:
        with contextlib.suppress(ValueError):  # Some built-in functions have no signature.
            inspect.signature(work, follow_wrapped=False).bind(None)
    except TypeError as error:
        raise TypeError(f"the work must take the lock or run as its one argument: {error}") from None


async def _awaited(result: Awaitable[T]) -> T:
    """Only its result tells a plain function from one that returns a coroutine, and by then its work is done."""
    value: object = result
    return cast(T, await value if inspect.isawaitable(value) else value)


def _not_async(result: T) -> T:
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("an async function needs an AsyncClient")
    return result
