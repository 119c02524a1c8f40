"""Starts the runs of a scheduled job, and records their results."""

import asyncio
import contextlib
import logging
import math
import os
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, tzinfo
from pathlib import Path

from . import _limits as limits
from ._caller import Caller
from ._cluster import Cluster, Reply, Request
from ._errors import NO_ROOM, ConcordError, Unavailable, closed, is_turned_away
from ._leases import KeptLease, while_alive
from ._locks import Contender
from ._runtime import now
from ._trouble import Trouble, backoff, until_stopped
from ._values import Document, Duration, Fence, milliseconds, seconds, take, url

Zone = str | tzinfo

# This names the due file to a test's child processes, also to those in Go. It gets a record for each job made due.
DUE_VARIABLE = "CONCORD_TEST_DUE_FILE"
# The due file of each member that a test in this process has started, by its endpoint.
due_files: dict[str, str] = {}


def due_record(endpoint: str, path: str) -> bytes:
    return f"{endpoint} {path}\0".encode()


class NotDue(Exception):
    """The period or occurrence has had its run or is too long ago, or the lock was not free in time."""


@dataclass(frozen=True)
class _Answer:
    outcome: str
    token: int | None
    occurrence: str | None
    start: datetime
    end: datetime
    begins_at: float
    """When the leader's clock shows `start`, in the time of `now`."""
    ends_at: float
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
        raise ValueError("give either a period, with an optional offset, or cron, with an optional zone and late")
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
        self._late = math.inf
        if self._is_calendar:
            self._late = int(fields["late"].removesuffix("ms")) / 1000 if "late" in fields else limits.CALENDAR_LATE
        self._ttl = ttl if ttl is not None else limits.CALENDAR_TTL if self._is_calendar else 10
        self._wait = wait
        self._has_worked = False
        # This caller's last run, and how many tries at it have had no recorded success.
        self._last: _Answer | None = None
        self._failures_count = 0
        # How often a test had made the job due at the last question.
        self._due_count = 0

    async def start_once(self, caller: Caller) -> Started:
        """Waits for an occurrence if the call is slightly early. Raises NotDue."""
        awaited = None
        while not isinstance(outcome := await self._try(caller), Started):
            # A caller whose clock is far ahead would otherwise be early for one occurrence after another.
            if outcome.outcome != "early" or awaited not in (None, outcome.occurrence):
                raise NotDue
            awaited = outcome.occurrence
            await self._pause(caller, outcome.wait)
        return outcome

    async def start_next(self, caller: Caller, is_stopped: Callable[[], bool]) -> Started:
        """Waits for a run that is due. Raises Stopped, unless a run may have been recorded by then."""

        def may_stop() -> bool:
            return is_stopped() and (not self._contender or self._contender.may_start_over)

        self._contender = None
        started = await until_stopped(self._start_next(caller), may_stop)
        is_repeated = self._last is not None and self._last.start == started.answer.start
        self._failures_count = self._failures_count + 1 if is_repeated else 1
        self._last = started.answer
        return started

    async def _start_next(self, caller: Caller) -> Started:
        trouble = Trouble(caller.cluster.runtime, f"the job {self._path}")
        await self._rest(caller)
        while True:
            try:
                skip = await self._look(caller) if self._is_calendar else None
                outcome = skip or await self._try(caller)
            except ConcordError as error:
                caller.check()
                may_pass = self._has_worked or isinstance(error, Unavailable) or error.code in ("conflict", *NO_ROOM)
                if not may_pass or error.code == "closed":
                    raise
                self._contender = None
                await self._pause(caller, trouble.note(error))
                continue
            trouble.end()
            if isinstance(outcome, Started):
                return outcome
            if outcome.outcome == "blocked":
                await self._pause(caller, limits.BACKOFF_MAX if outcome.wait else limits.CALENDAR_ERROR_PAUSE)
            else:
                await self._pause(caller, outcome.wait if self._is_calendar else outcome.ends_at - now())

    async def _rest(self, caller: Caller) -> None:
        """Backs off after a run that is to be tried again. Otherwise it leaves that run's time behind."""
        if not (last := self._last):
            return
        due = last.ends_at
        if self._fields["retry"] and self._failures_count:
            again = now() + backoff(self._failures_count, limits.RERUN_PAUSE_MIN, limits.RERUN_PAUSE_MAX)
            if self._due_count or again < last.begins_at + self._late:
                due = min(due, again)
        if due == last.ends_at and self._is_calendar:
            self._fields["after_ms"] = round(last.start.timestamp() * 1000)
        else:
            await self._pause(caller, due - now())

    async def _pause(self, caller: Caller, duration: float) -> None:
        """Returns sooner if the wall clock jumps, and to let a calendar's job ask again, which writes nothing."""
        if self._is_calendar:
            far = max(duration - limits.CALENDAR_PAUSE_MAX, limits.CALENDAR_NEAR_PAUSE)
            duration = min(duration, far, limits.CALENDAR_PAUSE_MAX)
        end = now() + max(duration, limits.BACKOFF_MIN)
        drift = time.time() - now()
        async with caller.until_lost():
            while (left := end - now()) > 0 and abs(time.time() - now() - drift) < 1:
                await asyncio.sleep(min(left, limits.KEEPER_TICK))
                if caller.core.settings.is_closed:
                    raise closed()
                if self._count_due(caller.cluster) != self._due_count:
                    return

    def _count_due(self, cluster: Cluster) -> int:
        """Opens no file outside a test."""
        endpoint = str(cluster.settings.endpoints[0])
        if file := due_files.get(endpoint) or os.environ.get(DUE_VARIABLE):
            with contextlib.suppress(OSError):
                return Path(file).read_bytes().count(due_record(endpoint, self._path))
        return 0

    def _body(self, cluster: Cluster) -> Document:
        if (count := self._count_due(cluster)) != self._due_count:
            self._due_count = count
            if self._is_calendar:
                self._fields.pop("after_ms", None)
                self._fields["late"] = "366d"
        return {**self._fields, "time_ms": round(time.time() * 1000)}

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
            kept.record_result = lambda succeeded: self._record(kept, fence, succeeded)
            await asyncio.sleep(min(answer.begins_at - now(), limits.EARLY_MAX))
            return Started(kept, answer)

        try:
            outcome = await contender.run(attempt)
        except ConcordError as error:
            if self._is_calendar and error.code in NO_ROOM and not error.outcome_unknown:
                with contextlib.suppress(ConcordError):
                    if skip := await self._look(caller):
                        return skip
            raise
        if isinstance(outcome, Started):
            return outcome
        # The lease may have got the lock in vain.
        kept, answer = outcome
        await asyncio.wait([kept.revoke()], timeout=limits.RELEASE_WAIT)
        return answer

    async def _look(self, caller: Caller) -> _Answer | None:
        """Returns None if an occurrence is due. Without a lease, this takes no revision and no room in the state."""
        request = Request("POST", url("schedules", self._path), body=self._body(caller.cluster))
        answer = await caller.cluster.send(request, _answer, timeout=limits.START_MAX)
        # A due run has yet to show that the token may get a lease.
        self._has_worked = self._has_worked or answer.outcome != "blocked"
        self._note(caller.cluster, answer)
        return None if answer.outcome == "blocked" else answer

    def _note(self, cluster: Cluster, answer: _Answer) -> None:
        if answer.has_conflict:
            cluster.runtime.log(logging.WARNING, "two different schedules share the lock %s", self._path)
        if name := answer.passed_over:
            cluster.runtime.log(logging.WARNING, "the new schedule of %s passes over %s", self._path, name)

    async def _ask(self, contender: Contender, kept: KeptLease) -> _Answer:
        """Pursues an unknown outcome for as long as the lease lasts, since a repeated start gets the same answer."""
        trouble = Trouble(kept.cluster.runtime, f"the start of {self._path}")
        while True:
            body = {**self._body(kept.cluster), "lease": kept.id}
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
                if error.outcome_unknown and is_turned_away(error):
                    await asyncio.sleep(min(trouble.note(error), kept.patience))
                elif not isinstance(error, Unavailable) or not (error.outcome_unknown or has_time):
                    raise
                continue
            contender.may_start_over = answer.token is None
            self._has_worked = True
            self._note(kept.cluster, answer)
            return answer

    async def _record(self, kept: KeptLease, fence: Fence, succeeded: bool) -> None:
        """Tries for as long as the lease lasts."""
        body = {"lease": kept.id, "token": fence.token, "succeeded": succeeded}
        request = Request("PATCH", url("schedules", fence.lock), body=body, cluster=kept.cluster_id, is_write=True)
        trouble = Trouble(kept.cluster.runtime, f"the result of {self._path}")
        async with while_alive([kept]):
            while True:
                try:
                    await kept.cluster.send(request, lambda _: None, patience=kept.patience)
                    break
                except ConcordError as error:
                    if not (isinstance(error, Unavailable) or is_turned_away(error)):
                        raise kept.error(f"the result could not be recorded: {error}") from None
                    await asyncio.sleep(trouble.note(error))
        if succeeded:
            self._failures_count = 0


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
        begins_at=now() + start - leader_time,
        ends_at=now() + end - leader_time,
        wait=take(document, "wait_ms", int) / 1000 if "wait_ms" in document else rest_of_period,
        has_conflict=bool(document.get("conflict")),
        passed_over=document.get("passed_over"),
    )
