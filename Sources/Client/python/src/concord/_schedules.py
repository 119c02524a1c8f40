"""Starts the run of a scheduled job, and records its result."""

import asyncio
import math
import time
from dataclasses import dataclass
from datetime import UTC, datetime

from . import _limits as limits
from ._caller import Caller
from ._cluster import Reply, Request
from ._errors import ConcordError, Unavailable
from ._handles import Run
from ._leases import KeptLease, while_alive
from ._locks import Contender
from ._runtime import now
from ._values import Document, Duration, Fence, milliseconds, seconds, take, url


class NotDue(Exception):
    """The period has had its run, or the lock was not free in time."""


@dataclass(frozen=True)
class _Answer:
    token: int | None
    is_blocked: bool
    start: datetime
    end: datetime
    time_left: float
    """The seconds until callers count for the next period."""


def schedule(period: Duration | str, offset: Duration) -> Document:
    shift = seconds(offset, "offset", least=-math.inf)
    return {
        "period": period if isinstance(period, str) else milliseconds(seconds(period, "period")),
        "offset": milliseconds(shift) if shift else None,
    }


async def start(caller: Caller, path: str, fields: Document, retry: bool, ttl: Duration, wait: Duration | None) -> Run:
    """One request takes the lock and records the run. If the lock is held, this waits for it and asks again."""
    contender = Contender(caller, path, ttl, wait)

    async def ask(kept: KeptLease) -> _Answer:
        while True:
            body = {**fields, "lease": kept.id, "retry": retry, "time_ms": round(time.time() * 1000)}
            request = Request("POST", url("schedules", path), body=body, cluster=kept.cluster_id, is_write=True)
            # If this lease may have started the run, another would be skipped as if somebody else did the work.
            was_certain = contender.may_start_over
            contender.may_start_over = False
            try:
                answer = await kept.cluster.send(request, _answer, timeout=limits.START_MAX, patience=kept.patience)
            except ConcordError as error:
                contender.may_start_over = was_certain and not error.outcome_unknown
                error.outcome_unknown = not contender.may_start_over
                has_time = wait is not None and now() < contender.deadline
                if not isinstance(error, Unavailable) or not (error.outcome_unknown or has_time):
                    raise
            else:
                contender.may_start_over = answer.token is None
                return answer

    async def attempt(kept: KeptLease) -> Run | KeptLease:
        answer = await ask(kept)
        if answer.is_blocked:
            contender.deadline = min(contender.deadline, now() + answer.time_left)
            if now() < contender.deadline and await contender.claim(kept, None, contender.deadline) is not None:
                answer = await ask(kept)
        if answer.token is None:
            return kept
        fence = kept.hold(path, answer.token)
        kept.record_result = lambda succeeded: _record(kept, fence, succeeded)
        return Run(kept, fence, answer.start, answer.end)

    outcome = await contender.run(attempt)
    if isinstance(outcome, Run):
        return outcome
    # The lease may have got the lock in vain.
    await asyncio.wait([outcome.revoke()], timeout=limits.RELEASE_WAIT)
    raise NotDue


def _answer(reply: Reply) -> _Answer:
    names = ("period_start_ms", "period_end_ms", "time_ms")
    begin, end, leader_time = (take(reply.document, name, int) / 1000 for name in names)
    # A call counts for the next period a tenth of a period early, and at most a minute.
    early = min((end - begin) / 10, 60)
    return _Answer(
        token=take(reply.document, "token", int) if reply.document["outcome"] == "started" else None,
        is_blocked=reply.document["outcome"] == "blocked",
        start=datetime.fromtimestamp(begin, UTC),
        end=datetime.fromtimestamp(end, UTC),
        time_left=end - early - leader_time,
    )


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
