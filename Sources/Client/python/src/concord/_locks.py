"""Takes leases and locks. Each public function becomes a method of both clients."""

import asyncio
import math
from collections.abc import Awaitable, Callable
from typing import TypeVar
from urllib.parse import quote

from . import _limits as limits
from ._caller import Caller
from ._cluster import Reply, Request
from ._errors import ConcordError, LeaseLost, LockTimeout, Unavailable, is_turned_away
from ._handles import Lease
from ._leases import KeptLease, while_alive
from ._runtime import Interrupted, now
from ._values import Duration, Holder, Value, encoded, holder_of, milliseconds, seconds, take, url, value_fields

T = TypeVar("T")


async def lease(caller: Caller, /, ttl: Duration = 10) -> Lease:
    """Keeps a lease for the block, and then revokes it, which deletes the keys that were written with it.

    A loss ends the block as it ends that of `lock`.
    """
    async with caller.until_lost():
        kept = await caller.session.keeper.grant(seconds(ttl, "ttl", least=0.001))
        caller.own(kept)
    kept.has_block = True
    return Lease(kept)


async def lock(
    caller: Caller, /, path: str, *, value: Value = None, ttl: Duration = 10, wait: Duration | None = None
) -> KeptLease:
    """Waits for the lock in the order of arrival, holds it for the block, and releases it.

    The lock's own calls, such as `lock.put`, carry the fencing token from any thread. The client's writes carry it in
    the block, and in its tasks. If the lock is lost, these calls raise LeaseLost, an asyncio task is cancelled, and the
    end of the block raises LeaseLost. A thread must use `check` or `wait_lost`.

    A task that outlives the block is free of the lock after a release. After a loss it can read, but not write: see
    `concord.detached`. Under asyncio, start threads with `concord.to_thread`.

    `value` is published to `holder`. `ttl` is how long the lock outlasts a crash. After `wait`, this raises
    LockTimeout, or Unavailable in an outage. Without it, only a cluster that never answers ends the wait. 0 tries once,
    which in an outage takes the client's `timeout`.
    """
    return await Contender(caller, path, ttl, wait).acquire(value)


async def holder(caller: Caller, /, path: str) -> Holder | None:
    """Returns who holds the lock or leads the election, or None."""
    return await caller.send(Request("GET", url("locks", path)), lambda reply: holder_of(reply.document))


class Contender:
    """Works towards a lock under a lease of its own, and starts over under a new one if that is lost."""

    def __init__(self, caller: Caller, path: str, ttl: Duration, wait: Duration | None) -> None:
        self._url = url("locks", path)
        if any(it.lock and it.lock.lock == path and not it.failure() for it in caller.leases):
            raise RuntimeError(f"an enclosing block holds {path}, so this one would wait for ever")
        inheritance = caller.core.settings.inheritance
        if wait is None and inheritance.is_certain and any(it.lock == path for it in inheritance.fences(None)):
            raise RuntimeError(f"an enclosing command holds {path}, so this block would wait for ever")
        self._caller = caller
        self._path = path
        self._ttl = seconds(ttl, "ttl", least=0.001)
        self._tries_once = wait is not None and seconds(wait, "wait") == 0
        self.deadline = math.inf if wait is None else now() + seconds(wait, "wait")
        self.may_start_over = True
        # Whether the cluster has granted the lock, or has said that somebody else holds it.
        self.was_admitted = False

    async def acquire(self, value: Value) -> KeptLease:
        async def attempt(kept: KeptLease) -> KeptLease:
            token = kept.granted_token or await self.claim(kept, value, self.deadline)
            self.was_admitted = True
            if token is None:
                raise LockTimeout("lock_timeout", f"somebody else holds {self._path}")
            kept.hold(self._path, token)
            return kept

        header = f"path={quote(self._path, safe='')}"
        if value is not None:
            header += f"&value={quote(encoded(value)[: limits.LOCK_HEADER_BYTES_MAX], safe='')}"
        return await self.run(attempt, header if len(header) <= limits.LOCK_HEADER_BYTES_MAX else "")

    async def run(self, attempt: Callable[[KeptLease], Awaitable[T]], lock_header: str = "") -> T:
        async with self._caller.until_lost():
            while True:
                try:
                    async with self._caller.cluster.runtime.exit.block():
                        return await self._contend(attempt, lock_header)
                except Interrupted:
                    self._caller.give_up()
                if not self.may_start_over:
                    raise Unavailable("closed", "the process is ending", outcome_unknown=True)
                # An exception would be printed, and a later `atexit` handler may wait for this thread.
                await asyncio.sleep(limits.EXIT_PAUSE)

    async def _contend(self, attempt: Callable[[KeptLease], Awaitable[T]], lock_header: str) -> T:
        has_reached_cluster = False
        while True:
            try:
                kept = await self._caller.session.keeper.grant(self._ttl, self._timeout(self.deadline), lock_header)
            except Unavailable:
                # Wrong endpoints must not look like a lock that is never free.
                if now() >= self.deadline or (self.deadline == math.inf and not has_reached_cluster):
                    raise
                continue
            has_reached_cluster = True
            self._caller.own(kept)
            try:
                async with while_alive([kept]):
                    result = await attempt(kept)
                # The process may have been paused since the grant.
                kept.check()
            except LeaseLost as error:
                kept.abandon()
                if now() >= self.deadline or not self.may_start_over:
                    unknown = not self.may_start_over
                    raise Unavailable(error.code, error.detail, outcome_unknown=unknown) from None
                await asyncio.sleep(limits.BACKOFF_MIN)
            except ConcordError:
                kept.abandon()
                raise
            else:
                kept.has_block = True
                return result

    def _timeout(self, deadline: float) -> float:
        """A short wait still leaves time for an answer."""
        return math.inf if self._tries_once else max(deadline - now(), limits.PATIENCE_MAX)

    async def claim(self, kept: KeptLease, value: Value, deadline: float) -> int | None:
        """Returns the token, or None if somebody else holds the lock until the deadline.

        The place in the queue belongs to the lease, so the request is safe to repeat at any member.
        """
        # The first request does not wait, so a free lock needs no connection of its own and avoids a frozen member.
        wait = 0.0
        if kept.found_lock_held:
            self.was_admitted = True
            if (wait := min(deadline - now(), limits.LOCK_WAIT)) <= 0:
                return None
        refusals = 0
        while True:
            asked = now()
            earlier, refusals = refusals, 0
            try:
                if (token := await self._ask(kept, value, wait, deadline)) is not None:
                    return token
            except LockTimeout:
                self.was_admitted = True
                if now() >= deadline:
                    return None
            except Unavailable:
                if not wait and now() >= deadline:
                    raise
            except ConcordError as error:
                # The lease keeps its place and may hold the lock by now, so a token that comes late is worth a wait.
                # A refusal comes at once, so a request that has waited ends the spell before it.
                refusals = 1 if now() - asked > limits.PATIENCE_MAX else earlier + 1
                is_patient = self.was_admitted and refusals <= limits.REFUSED_CLAIMS_MAX and now() < deadline
                if not (is_patient and is_turned_away(error)):
                    raise
                await asyncio.sleep(min(limits.REFUSED_CLAIM_PAUSE, deadline - now()))
            wait = min(max(deadline - now(), 0), limits.LOCK_WAIT)

    async def _ask(self, kept: KeptLease, value: Value, wait: float, deadline: float) -> int | None:
        def parse(reply: Reply) -> int:
            if reply.status != 200 or reply.document["lease"] != kept.id:
                raise ValueError("this is no grant for the lease")
            return take(reply.document, "token", int)

        body = {"lease": kept.id, "wait": milliseconds(wait), **value_fields(value)}
        request = Request("POST", self._url, body=body, cluster=kept.cluster_id, waits=wait > 0)
        if not wait:
            return await kept.cluster.send(request, parse, timeout=self._timeout(deadline), patience=kept.patience)
        # A renewal shows that the lease has got the lock even if the member that holds this request has frozen.
        kept.changed.clear()
        changed = asyncio.create_task(kept.changed.wait())
        timeout = min(wait + limits.REPLY_GRACE, limits.LOCK_REPEAT)
        answer = asyncio.create_task(kept.cluster.send(request, parse, timeout=timeout))
        try:
            await asyncio.wait([changed, answer], return_when=asyncio.FIRST_COMPLETED)
            return answer.result() if answer.done() else None
        finally:
            changed.cancel()
            if not answer.cancel():
                answer.exception()  # Otherwise asyncio logs a failure that came together with an interruption.
