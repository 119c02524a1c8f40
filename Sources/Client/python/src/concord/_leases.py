"""Tells the holder of a lease in time when it is lost, and gives it up (docs/reference/lock-holders.md)."""

import abc
import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from typing import TypeVar

from . import _limits as limits
from ._cluster import Cluster, Reply, Request
from ._errors import AccessDenied, ConcordError, Fenced, LeaseLost, Unavailable, is_turned_away
from ._runtime import now
from ._values import Fence, fence_header, take

T = TypeVar("T")

_ENDED = "its block has ended"
RELEASED = "somebody else has released it"


class Tenure(abc.ABC):
    """What a `with` block depends on: a lease or a registration."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        # Called on the runtime's thread once there is a failure.
        self.listeners: set[Callable[[], object]] = set()

    @abc.abstractmethod
    def failure(self) -> ConcordError | None:
        """Why the block must end, if it must. Any thread may ask."""

    @abc.abstractmethod
    async def finish(self, succeeded: bool) -> None:
        """Gives everything up after the block, and raises the failure if there was one."""

    @abc.abstractmethod
    def abandon(self) -> None:
        """Gives everything up in the background. May be called again."""

    @property
    def has_ended_cleanly(self) -> bool:
        """Whether work that has outlived the block is free of it. Ask only after the block."""
        return True

    def check(self) -> None:
        if failure := self.failure():
            raise failure

    def notify(self) -> None:
        for listener in list(self.listeners):
            listener()


class KeptLease(Tenure):
    """A lease counts as lost, for good, once only the margin of its TTL is left."""

    def __init__(self, cluster: Cluster, ttl: float, sent: float, grant: Reply) -> None:
        super().__init__(cluster)
        self.id = f"{int(take(grant.document, 'lease', str), 16):016x}"
        self.cluster_id = grant.cluster
        self.ttl = ttl
        self.patience = min(ttl / 10, limits.PATIENCE_MAX)
        # The time before the first attempt of the last grant or renewal that succeeded.
        self.sent = sent
        self.was_renewed = False
        self.is_renewing = False
        # The revision of the last change to anything that the lease owns.
        self.revision = take(grant.document, "revision", int)
        # What the grant says about the lock that it was to take. It may say nothing, though the lease holds the lock.
        self.granted_token = take(grant.document, "token", int) if "token" in grant.document else None
        self.found_lock_held = grant.document.get("lock_held") is True
        self.changed = asyncio.Event()
        # The lock that the block depends on, and the revision up to which it is known to be held.
        self.lock: Fence | None = None
        self.confirmed = 0
        self.has_block = False
        self.has_written = False
        # The program's writes that are under way. The end of the block waits briefly for them.
        self.writes: set[asyncio.Future[None]] = set()
        self.record_result: Callable[[bool], Awaitable[None]] | None = None
        self.obstacle = ""
        # Set once the block has ended, and its release has shown whether the lease was lost.
        self.ended = asyncio.Event()
        self._cause: str | None = None
        self._was_taken_away = False
        self._revocation: asyncio.Task[ConcordError | None] | None = None

    @property
    def cutoff(self) -> float:
        return self.sent + limits.USABLE * self.ttl

    @property
    def was_lost(self) -> bool:
        """Whether the lease was lost before its block ended, even if only the release has revealed that."""
        return self._was_taken_away or self._cause not in (None, _ENDED)

    @property
    def has_ended_cleanly(self) -> bool:
        return self.ended.is_set() and not self.was_lost

    def failure(self) -> LeaseLost | None:
        if self.cluster.runtime.is_inherited:
            return self.error("it belongs to the process from which this one was forked")
        if self._cause is None and now() >= self.cutoff:
            self.lose(f"it was not renewed in time{self.obstacle and ': '}{self.obstacle}")
        return None if self._cause is None else self.error(self._cause)

    def loss(self) -> LeaseLost | None:
        """Like `failure`, but the orderly end of the block is none."""
        failure = self.failure()
        return None if self._cause == _ENDED else failure

    @property
    def _subject(self) -> str:
        return f"the lock {self.lock.lock}" if self.lock else f"the lease {self.id}"

    def error(self, cause: str) -> LeaseLost:
        return LeaseLost("lease_expired", f"lost {self._subject}: {cause}")

    def lose(self, cause: str, *, is_news: bool = True) -> None:
        """Takes no lock, so that a signal handler may check a lease."""
        if self._cause is None:
            self._cause = cause
            self.cluster.runtime.post(lambda: self._announce(cause, is_news))

    def _announce(self, cause: str, is_news: bool) -> None:
        self.notify()
        if is_news:
            self.cluster.runtime.log(logging.ERROR if self.has_block else logging.INFO, "%s", self.error(cause).detail)

    def hold(self, path: str, token: int) -> Fence:
        self.lock = Fence(path, token)
        self.confirmed = token
        return self.lock

    def renew(self, sent: float, revision: int) -> None:
        if self.failure():
            return
        self.sent = sent
        self.was_renewed = True
        self.obstacle = ""
        if revision > self.revision:
            self.revision = revision
            self.changed.set()

    async def finish(self, succeeded: bool) -> None:
        try:
            self.check()
            if self.writes:
                await asyncio.wait(self.writes, timeout=limits.RELEASE_WAIT)
                self.check()
            if self.record_result:
                await self.record_result(succeeded)
            self.lose(_ENDED, is_news=False)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(limits.RELEASE_WAIT):
                    await self._give_up()
                    return
            self.cluster.runtime.log(logging.WARNING, "cannot release %s; trying until it expires", self._subject)
        finally:
            self.abandon()

    async def _give_up(self) -> None:
        """The revocation releases the lock in the same revision as the lease's keys, which the next holder may need.

        Its token makes the cluster refuse it if the lock was taken away since the last renewal.
        """
        refusal = await asyncio.shield(self.revoke(self.lock))
        if not refusal or (refusal.outcome_unknown and refusal.code != "other_cluster"):
            return
        # After the cutoff, the lease may simply have expired since the block ended.
        if isinstance(refusal, Fenced | LeaseLost) and now() < self.cutoff:
            self._was_taken_away = True
            raise self.error(RELEASED if isinstance(refusal, Fenced) else refusal.detail)

    def abandon(self) -> None:
        self.revoke()
        self.ended.set()

    def revoke(self, fence: Fence | None = None) -> asyncio.Task[ConcordError | None]:
        """Also voids the requests under the lease that are still on their way."""
        self.lose(_ENDED, is_news=False)
        if not self._revocation:
            self._revocation = self._start_deletion(fence)
        return self._revocation

    def _start_deletion(self, fence: Fence | None) -> asyncio.Task[ConcordError | None]:
        # Nobody needs to wait for the end of a lease that is about to expire.
        return self.cluster.runtime.spawn(self._delete(fence), is_owed=now() < self.cutoff)

    async def _delete(self, fence: Fence | None) -> ConcordError | None:
        headers = fence_header([fence]) if fence else {}
        request = Request(
            "DELETE", f"/v1/leases/{self.id}", headers=headers, cluster=self.cluster_id, is_write=True, is_release=True
        )
        refusal = await insist(self.cluster, request, lambda _: None, self.ttl)
        if fence and isinstance(refusal, Fenced | AccessDenied):
            self._start_deletion(None)
        return refusal


async def insist(cluster: Cluster, request: Request, parse: Callable[[Reply], T], ttl: float) -> T | ConcordError:
    """Repeats a request that cleans up after a lease, until it has a final answer or the TTL is over."""
    deadline = now() + max(ttl, limits.RELEASE_WAIT)
    is_in_doubt = False
    while True:
        try:
            return await cluster.send(request, parse, timeout=deadline - now(), patience=ttl / 10)
        except ConcordError as error:
            is_in_doubt = error.outcome_unknown = is_in_doubt or error.outcome_unknown
            may_pass = isinstance(error, Unavailable) or is_turned_away(error)
            if not may_pass or now() + limits.BACKOFF_MAX >= deadline or cluster.settings.is_closed:
                return error
            if not isinstance(error, Unavailable):
                await asyncio.sleep(limits.BACKOFF_MAX)


@contextlib.asynccontextmanager
async def while_alive(
    leases: Sequence[KeptLease], failure: Callable[[KeptLease], LeaseLost | None] = KeptLease.failure
) -> AsyncIterator[None]:
    """Raises LeaseLost before the block or in the middle of it, as soon as one of the leases is lost."""
    for error in filter(None, map(failure, leases)):
        raise error
    timeout = asyncio.timeout(None)

    def interrupt() -> None:
        if not timeout.expired() and any(map(failure, leases)):
            timeout.reschedule(0)

    try:
        async with timeout:
            for lease in leases:
                lease.listeners.add(interrupt)
            yield
    except TimeoutError:
        if timeout.expired():
            raise next(filter(None, map(failure, leases))) from None
        raise
    finally:
        for lease in leases:
            lease.listeners.discard(interrupt)
