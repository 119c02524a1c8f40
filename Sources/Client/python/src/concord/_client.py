"""The two clients. They differ only in how they wait."""

import asyncio
import contextlib
import inspect
import sys
import threading
from collections.abc import Awaitable, Callable, Iterable
from typing import Self, TypeVar, cast, overload

from . import _caches, _keys, _locks, _methods, _schedules, _services, _watches
from ._balancers import AsyncBalancer, Balancer, Policy
from ._blocks import AsyncBlock, Block
from ._caller import Caller, Core, Session
from ._elections import Campaign
from ._errors import ConcordError
from ._fenced import AsyncLock, AsyncRun, Lock, Run
from ._runtime import logger
from ._settings import TLS, AccessToken, File, Settings
from ._trouble import Stopped
from ._values import Duration, Value, seconds

T = TypeVar("T")
_AsyncWork = Callable[[AsyncLock], Awaitable[T]]
_Stop = threading.Event | asyncio.Event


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

        Under the command `concord lock`, every write carries its tokens, unless `endpoints` lead to another cluster.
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

    A forked child can go on using it, and its views, but inherits no lock, lease, registration or watch.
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
    cache = _methods.view(_caches.cache)
    follow_holder = _methods.view(_watches.follow_holder)
    follow_instances = _methods.view(_watches.follow_instances)

    def balancer(
        self, service: str, *, tag: str | None = None, by: Policy = "least_busy", same_zone: str | None = None
    ) -> Balancer:
        """Follows the instances of a service, and picks one for each call, in proportion to their weights.

        It picks the one with the fewest calls under way, or each in turn, and prefers those in the zone `same_zone`.
        """
        return Balancer(self._caller(), service, tag, by, same_zone)

    @overload
    def lead(self, path: str, work: Callable[[Lock], T], *, value: Value = None, ttl: Duration = 10) -> T: ...

    @overload
    def lead(
        self, path: str, work: Callable[[Lock], T], *, value: Value = None, ttl: Duration = 10, stop: _Stop | None
    ) -> T | None: ...

    def lead(
        self,
        path: str,
        work: Callable[[Lock], T],
        *,
        value: Value = None,
        ttl: Duration = 10,
        stop: _Stop | None = None,
    ) -> T | None:
        """Campaigns for the lock, and calls `work` under it. After a loss, it campaigns and calls `work` again.

        It returns what `work` returns while it still leads, or None once `stop` is set and it does not lead. `work`
        should watch that event too. Only an outage or a refusal at the very start is raised. Later ones are logged.
        """
        _check_function(work, may_be_async=False)
        campaign = Campaign(path, value, ttl, _is_set(stop))
        while campaign.goes_on:
            with campaign, Block(self._core, _methods.giving(Lock, campaign.win)) as lock:
                campaign.begin_term(lock._tenure)
                result = _not_async(work(lock))
                campaign.end_term(lock._tenure)
        return result if campaign.has_result else None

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
        every: Duration | str | None = None,
        offset: Duration = 0,
        cron: str | None = None,
        zone: _schedules.Zone | None = None,
        late: Duration | None = None,
        retry: bool = False,
        ttl: Duration | None = None,
        stop: _Stop | None = None,
    ) -> None:
        """Like `run_once` for `every` period or each time of `cron`, until `stop` is set or the client is closed.

        After `stop`, a run that has begun or is just beginning ends and is recorded, whereas closing loses it. Outages
        and the exceptions of `job` are logged, and do not end the call. A refusal does only at the very start.

        With `retry`, a failed run is tried again after a pause that doubles from 1 s to a minute, until `late` has
        passed or the next run is due.
        """
        _check_function(job, may_be_async=False)
        runs = _schedules.Job(path, _schedules.timetable(every, offset, cron, zone, late), retry, ttl, None)
        is_stopped = _is_set(stop)
        runs_until_stopped = _methods.block(_methods.giving(Run, runs.start_next))(self, is_stopped)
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
    cache = _methods.async_view(_caches.cache)
    follow_holder = _methods.async_view(_watches.follow_holder)
    follow_instances = _methods.async_view(_watches.follow_instances)

    def balancer(
        self, service: str, *, tag: str | None = None, by: Policy = "least_busy", same_zone: str | None = None
    ) -> AsyncBalancer:
        """Like `Client.balancer`."""
        return AsyncBalancer(self._caller(), service, tag, by, same_zone)

    @overload
    async def lead(self, path: str, work: _AsyncWork[T], *, value: Value = None, ttl: Duration = 10) -> T: ...

    @overload
    async def lead(
        self, path: str, work: _AsyncWork[T], *, value: Value = None, ttl: Duration = 10, stop: _Stop | None
    ) -> T | None: ...

    async def lead(
        self, path: str, work: _AsyncWork[T], *, value: Value = None, ttl: Duration = 10, stop: _Stop | None = None
    ) -> T | None:
        """Like `Client.lead`. A loss cancels `work`."""
        _check_function(work, may_be_async=True)
        campaign = Campaign(path, value, ttl, _is_set(stop))
        while campaign.goes_on:
            with campaign:
                async with AsyncBlock(self._core, _methods.giving(AsyncLock, campaign.win)) as lock:
                    campaign.begin_term(lock._tenure)
                    result = await _awaited(work(lock))
                    campaign.end_term(lock._tenure)
        return result if campaign.has_result else None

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
        every: Duration | str | None = None,
        offset: Duration = 0,
        cron: str | None = None,
        zone: _schedules.Zone | None = None,
        late: Duration | None = None,
        retry: bool = False,
        ttl: Duration | None = None,
        stop: _Stop | None = None,
    ) -> None:
        """Like `Client.run_each`. It also ends when the task is cancelled, which fails a run that is under way."""
        _check_function(job, may_be_async=True)
        runs = _schedules.Job(path, _schedules.timetable(every, offset, cron, zone, late), retry, ttl, None)
        is_stopped = _is_set(stop)
        runs_until_stopped = _methods.async_block(_methods.giving(AsyncRun, runs.start_next))(self, is_stopped)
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


class _Turn:
    """Surrounds each run of a repeated job, and logs its failure instead of raising it."""

    run: Run | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, raised: BaseException | None, traceback: object) -> bool:
        if self.run and isinstance(raised, Exception):
            when = self.run.occurrence or self.run.period_start
            logger.error("the run of %s for %s has failed", self.run.path, when, exc_info=raised)
            return True
        return isinstance(raised, Stopped) or (isinstance(raised, ConcordError) and raised.code == "closed")


def _is_set(stop: _Stop | None) -> Callable[[], bool]:
    return stop.is_set if stop else lambda: False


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
