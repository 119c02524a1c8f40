"""Starts the runs of a scheduled job, and records their results."""

import asyncio
import logging
import math
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, tzinfo

from . import _limits as limits
from ._caller import Caller
from ._cluster import Cluster, Reply, Request
from ._errors import ConcordError, Unavailable, closed
from ._leases import KeptLease, while_alive
from ._locks import Contender
from ._runtime import now
from ._values import Document, Duration, Fence, milliseconds, seconds, take, url

Zone = str | tzinfo
_NO_ROOM = ("no_space", "limit_exceeded")


class NotDue(Exception):
    """The period or occurrence has had its run or is too long ago, or the lock was not free in time."""


@dataclass(frozen=True)
class _Answer:
    outcome: str
    token: int | None
    occurrence: str | None
    start: datetime
    end: datetime
    lead: float
    """The seconds until the start, by the leader's clock."""
    wait: float
    """If the run is blocked, the seconds in which it can still start. Otherwise, those until the next is due."""
    has_conflict: bool
    passed_over: str | None


@dataclass(frozen=True)
class Started:
    lease: KeptLease
    answer: _Answer


def timetable(
    period: Duration | str | None, offset: Duration, cron: str | None, zone: Zone | None, late: Duration | None
) -> Document:
    shift = seconds(offset, "offset", least=-math.inf)
    if period is not None and (cron, zone, late) == (None, None, None):
        length = period if isinstance(period, str) else milliseconds(seconds(period, "period"))
        return {"period": length, "offset": milliseconds(shift) if shift else None}
    if period is not None or shift or cron is None:
        raise ValueError("give either period, with an optional offset, or cron, with an optional zone and late")
    # A ZoneInfo prints as its name.
    named = None if zone is None else str(zone)
    fields = {"cron": cron, "zone": named, "late": None if late is None else milliseconds(seconds(late, "late"))}
    return {name: it for name, it in fields.items() if it is not None}


class Job:
    """One caller's view of a schedule."""

    _contender: Contender | None = None

    def __init__(self, path: str, fields: Document, retry: bool, ttl: Duration | None, wait: Duration | None) -> None:
        self._path = path
        self._fields = {**fields, "retry": retry}
        self._is_calendar = "cron" in fields
        self._ttl = ttl if ttl is not None else limits.CALENDAR_TTL if self._is_calendar else 10
        self._wait = wait

    async def start_once(self, caller: Caller) -> Started:
        """Waits for an occurrence if the call is slightly early. Raises NotDue."""
        awaited = None
        while not isinstance(outcome := await self._try(caller), Started):
            # A caller whose clock is far ahead would otherwise be early for one occurrence after another.
            if outcome.outcome != "early" or awaited not in (None, outcome.occurrence):
                raise NotDue
            awaited = outcome.occurrence
            await _pause(caller, outcome.wait)
        return outcome

    async def start_next(self, caller: Caller) -> Started:
        """Waits, through any outage, for an occurrence that nobody has started and this caller has not tried."""
        while True:
            try:
                outcome = await self._try(caller)
            except ConcordError as error:
                if not (isinstance(error, Unavailable) or error.code in ("conflict", *_NO_ROOM)):
                    raise
                caller.cluster.runtime.log(logging.WARNING, "cannot start %s; still trying: %s", self._path, error)
                await _pause(caller, limits.CALENDAR_ERROR_PAUSE)
                continue
            if isinstance(outcome, Started):
                self._fields["after_ms"] = round(outcome.answer.start.timestamp() * 1000)
                return outcome
            if outcome.outcome != "blocked":
                await _pause(caller, outcome.wait)
            else:
                await _pause(caller, limits.BACKOFF_MAX if outcome.wait else limits.CALENDAR_ERROR_PAUSE)

    async def start_next_until(self, caller: Caller, is_stopped: Callable[[], bool]) -> Started:
        """Like `start_next`, but raises NotDue once it is stopped, unless a run may have been recorded by then."""
        starting = asyncio.create_task(self.start_next(caller))
        try:
            while not (await asyncio.wait([starting], timeout=limits.KEEPER_TICK))[0]:
                if is_stopped() and (not self._contender or self._contender.may_start_over):
                    raise NotDue
            return starting.result()
        finally:
            starting.cancel()

    async def _try(self, caller: Caller) -> Started | _Answer:
        """One request takes the lock and records the run. If the lock is held, this waits for it and asks again."""
        self._contender = contender = Contender(caller, self._path, self._ttl, self._wait)
        lock_deadline = contender.deadline
        if self._is_calendar and self._wait is None:
            contender.deadline = now() + limits.CALENDAR_OUTAGE_MAX

        async def attempt(kept: KeptLease) -> Started | tuple[KeptLease, _Answer]:
            nonlocal lock_deadline
            answer = await self._ask(contender, kept)
            if answer.outcome == "blocked":
                lock_deadline = min(lock_deadline, now() + answer.wait)
                contender.deadline = lock_deadline
                if now() < lock_deadline and await contender.claim(kept, None, lock_deadline) is not None:
                    answer = await self._ask(contender, kept)
            if answer.token is None:
                return kept, answer
            fence = kept.hold(self._path, answer.token)
            kept.record_result = lambda succeeded: _record(kept, fence, succeeded)
            await asyncio.sleep(min(answer.lead, limits.EARLY_MAX))
            return Started(kept, answer)

        try:
            outcome = await contender.run(attempt)
        except ConcordError as error:
            may_ask = self._is_calendar and not self._fields.get("for") and not error.outcome_unknown
            if may_ask and error.code in _NO_ROOM and (skip := await self._find_nothing_due(caller)):
                return skip
            raise
        if isinstance(outcome, Started):
            return outcome
        # The lease may have got the lock in vain.
        kept, answer = outcome
        await asyncio.wait([kept.revoke()], timeout=limits.RELEASE_WAIT)
        return answer

    async def _find_nothing_due(self, caller: Caller) -> _Answer | None:
        """Asks without a lease, which starts nothing and needs no room in the state."""
        body = {**self._fields, "time_ms": round(time.time() * 1000)}
        request = Request("POST", url("schedules", self._path), body=body, is_write=True)
        try:
            answer = await caller.cluster.send(request, _answer, timeout=limits.START_MAX)
        except ConcordError:
            return None
        self._warn(caller.cluster, answer)
        return None if answer.outcome == "blocked" else answer

    def _warn(self, cluster: Cluster, answer: _Answer) -> None:
        if answer.has_conflict:
            cluster.runtime.log(logging.WARNING, "two different schedules share the lock %s", self._path)
        if name := answer.passed_over:
            cluster.runtime.log(logging.WARNING, "the new schedule of %s passes over %s", self._path, name)

    async def _ask(self, contender: Contender, kept: KeptLease) -> _Answer:
        while True:
            body = {**self._fields, "lease": kept.id, "time_ms": round(time.time() * 1000)}
            request = Request("POST", url("schedules", self._path), body=body, cluster=kept.cluster_id, is_write=True)
            # If this lease may have started the run, another would be skipped as if somebody else did the work.
            was_certain = contender.may_start_over
            contender.may_start_over = False
            try:
                answer = await kept.cluster.send(request, _answer, timeout=limits.START_MAX, patience=kept.patience)
            except ConcordError as error:
                contender.may_start_over = was_certain and not error.outcome_unknown
                error.outcome_unknown = not contender.may_start_over
                has_time = now() < contender.deadline < math.inf and error.code != "conflict"
                if not isinstance(error, Unavailable) or not (error.outcome_unknown or has_time):
                    raise
                continue
            contender.may_start_over = answer.token is None
            self._warn(kept.cluster, answer)
            return answer


def _answer(reply: Reply) -> _Answer:
    document = reply.document
    start, end, leader_time = (take(document, f"{it}_ms", int) / 1000 for it in ("period_start", "period_end", "time"))
    # A call shortly before a period counts for it.
    rest_of_period = end - min((end - start) / 10, limits.EARLY_MAX) - leader_time
    return _Answer(
        outcome=take(document, "outcome", str),
        token=take(document, "token", int) if document["outcome"] == "started" else None,
        occurrence=document.get("occurrence"),
        start=datetime.fromtimestamp(start, UTC),
        end=datetime.fromtimestamp(end, UTC),
        lead=start - leader_time,
        wait=take(document, "wait_ms", int) / 1000 if "wait_ms" in document else rest_of_period,
        has_conflict=bool(document.get("conflict")),
        passed_over=document.get("passed_over"),
    )


async def _pause(caller: Caller, duration: float) -> None:
    """Waits for a time of the calendar. It returns sooner to let the caller ask again, and if the wall clock jumps."""
    longest = min(max(duration - limits.CALENDAR_PAUSE_MAX, limits.CALENDAR_NEAR_PAUSE), limits.CALENDAR_PAUSE_MAX)
    end = now() + min(max(duration, limits.BACKOFF_MIN), longest)
    drift = time.time() - now()
    async with caller.until_lost():
        while (left := end - now()) > 0 and abs(time.time() - now() - drift) < 1:
            await asyncio.sleep(min(left, 1))
            if caller.core.settings.is_closed:
                raise closed()


async def _record(kept: KeptLease, fence: Fence, succeeded: bool) -> None:
    """Tries for as long as the lease lasts."""
    body = {"lease": kept.id, "token": fence.token, "succeeded": succeeded}
    request = Request("PATCH", url("schedules", fence.lock), body=body, cluster=kept.cluster_id, is_write=True)
    async with while_alive([kept]):
        while True:
            try:
                return await kept.cluster.send(request, lambda _: None, patience=kept.patience)
            except Unavailable:
                continue
            except ConcordError as error:
                raise kept.error(f"the result could not be recorded: {error}") from None
