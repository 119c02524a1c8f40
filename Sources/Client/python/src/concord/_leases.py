"""Keeps leases alive, and tells their holders in time when that fails (docs/reference/lock-holders.md)."""

import abc
import asyncio
import contextlib
import functools
import getpass
import logging
import math
import os
import socket
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from urllib.parse import quote, urlencode

from . import _limits as limits
from ._cluster import Cluster, Reply, Request
from ._errors import ConcordError, LeaseLost, Unavailable, closed
from ._runtime import now
from ._values import Fence, holder_of, milliseconds, take, url

_ENDED = "its block has ended"
_RELEASED = "somebody else has released it"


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
        self.changed = asyncio.Event()
        # The lock that the block depends on, and the revision up to which it is known to be held.
        self.lock: Fence | None = None
        self.confirmed = 0
        self.has_block = False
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
        """Looks whether the lock was taken away since the last renewal.

        The revocation then releases it, in the same revision as the lease's keys, which the next holder may need.
        """
        cause = None
        try:
            if self.lock:
                request = Request("GET", url("locks", self.lock.lock), cluster=self.cluster_id)
                if await self.cluster.send(request, _token, patience=self.patience) != self.lock.token:
                    cause = _RELEASED
        except ConcordError as error:
            cause = error.detail if isinstance(error, LeaseLost) else None
        if not cause:
            refusal = await asyncio.shield(self.revoke())
            is_gone = isinstance(refusal, LeaseLost) and not refusal.outcome_unknown
            cause = "it was revoked, or has expired" if is_gone else None
        # After the cutoff, the lease may simply have expired since the block ended.
        if cause and now() < self.cutoff:
            self._was_taken_away = True
            raise self.error(cause)

    def abandon(self) -> None:
        self.revoke()
        self.ended.set()

    def revoke(self) -> asyncio.Task[ConcordError | None]:
        """Also voids the requests under the lease that are still on their way."""
        self.lose(_ENDED, is_news=False)
        if not self._revocation:
            # Nobody needs to wait for the end of a lease that is about to expire.
            is_owed = now() < self.cutoff
            self._revocation = self.cluster.runtime.spawn(self._delete(), is_owed=is_owed)
        return self._revocation

    async def _delete(self) -> ConcordError | None:
        request = Request("DELETE", f"/v1/leases/{self.id}", cluster=self.cluster_id, is_write=True, is_release=True)
        deadline = now() + max(self.ttl, limits.RELEASE_WAIT)
        is_in_doubt = False
        while True:
            try:
                await self.cluster.send(request, lambda _: None, timeout=deadline - now(), patience=self.patience)
                return None
            except ConcordError as error:
                is_in_doubt = error.outcome_unknown = is_in_doubt or error.outcome_unknown
                if not isinstance(error, Unavailable) or now() >= deadline or self.cluster.settings.is_closed:
                    return error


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


class Keeper:
    """Renews all leases of a client together, and watches their deadlines independently of the renewals."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._leases: set[KeptLease] = set()
        self._timer: asyncio.TimerHandle | None = None
        # When the next renewal or cutoff is due.
        self._due = math.inf
        # Looking the user up can block, so it happens here, on the program's thread.
        self._headers = {"Concord-Process": _process()}

    async def grant(self, ttl: float, timeout: float = math.inf) -> KeptLease:
        body = {"ttl": milliseconds(ttl)}
        request = Request("POST", "/v1/leases", body=body, headers=self._headers, is_write=True)
        deadline = now() + min(timeout, self.cluster.settings.timeout)
        while True:
            lease = await self._grant_once(request, ttl, deadline)
            if self.cluster.settings.is_closed:
                lease.abandon()
                raise closed()
            # An answer that came after an outage leaves too little time for the first renewal.
            if now() < lease.sent + ttl / 2:
                self._leases.add(lease)
                lease.listeners.add(functools.partial(self._leases.discard, lease))
                self._look_at(lease.sent + ttl / 3)
                return lease
            # This one owns nothing and soon expires. Revoking it would only add to the work of a slow cluster.
            if now() >= deadline:
                raise Unavailable("timeout", "the cluster took more than half of the TTL to grant a lease")

    async def _grant_once(self, request: Request, ttl: float, deadline: float) -> KeptLease:
        if self.cluster.settings.is_closed:
            raise closed()
        sent = now()
        try:
            return await self.cluster.send(
                request, lambda it: KeptLease(self.cluster, ttl, sent, it), timeout=deadline - sent, patience=ttl / 10
            )
        except ConcordError as error:
            # A lease that nobody knows of owns nothing.
            error.outcome_unknown = False
            raise

    def close(self) -> None:
        """Revokes nothing, because the work under the leases may still be going on."""
        for lease in self._leases:
            lease.lose("the client was closed", is_news=False)

    def _look_at(self, due: float) -> None:
        if due < self._due:
            self._due = due
            self._sleep()

    def _sleep(self) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer = self.cluster.runtime.loop.call_later(min(self._due - now(), limits.KEEPER_TICK), self._wake)

    def _wake(self) -> None:
        if now() >= self._due or not self._leases:
            self._leases -= {lease for lease in self._leases if lease.failure()}
            for batch in self._due_batches():
                for lease in batch:
                    lease.is_renewing = True
                self.cluster.runtime.spawn(self._renew(batch))
            times = (it.cutoff if it.is_renewing else it.sent + it.ttl / 3 for it in self._leases)
            self._due = min(times, default=math.inf)
        if self._leases:
            self._sleep()

    def _due_batches(self) -> Iterator[list[KeptLease]]:
        """Leases that are half due join the others, so that they come to share one request.

        Renewals that the cluster logs go apart from the rest, which succeed even while its disks stall.
        """
        time = now()
        groups: dict[tuple[str | None, bool], list[KeptLease]] = {}
        for lease in self._leases:
            if not lease.is_renewing and time >= lease.sent + lease.ttl / 6:
                is_logged = not lease.was_renewed or lease.ttl > limits.UNLOGGED_TTL_MAX
                groups.setdefault((lease.cluster_id, is_logged), []).append(lease)
        for group in groups.values():
            if any(time >= lease.sent + lease.ttl / 3 for lease in group):
                for start in range(0, len(group), limits.RENEWALS_PER_REQUEST):
                    yield group[start : start + limits.RENEWALS_PER_REQUEST]

    async def _renew(self, batch: list[KeptLease]) -> None:
        def parse(reply: Reply) -> list[int | str]:
            results = {result["lease"]: result for result in reply.document["leases"]}
            found = (results[lease.id] for lease in batch)
            return [take(it, "code", str) if "code" in it else take(it, "revision", int) for it in found]

        body = {"leases": [lease.id for lease in batch]}
        request = Request("POST", "/v1/leases/keepalive", body=body, cluster=batch[0].cluster_id, is_renewal=True)
        sent = now()
        results = await self._ask(batch, request, parse)
        for index, lease in enumerate(batch):
            result = results[index] if results else None
            if isinstance(result, str):
                lease.lose(f"it was revoked or evicted, has expired, or is no longer this token's ({result})")
            elif result is not None and lease.lock and result > lease.confirmed:
                self.cluster.runtime.spawn(self._confirm(lease, lease.lock, sent, result))
                continue
            elif result is not None:
                lease.renew(sent, result)
            self._rest(lease)

    async def _confirm(self, lease: KeptLease, lock: Fence, sent: float, revision: int) -> None:
        """Something that the lease owns has changed, so the renewal counts only if the lock is still held."""
        request = Request("GET", url("locks", lock.lock), cluster=lease.cluster_id, is_renewal=True)
        tokens = await self._ask([lease], request, lambda reply: [_token(reply)])
        if tokens == [lock.token]:
            lease.confirmed = revision
            lease.renew(sent, revision)
        elif tokens:
            lease.lose(_RELEASED)
        self._rest(lease)

    async def _ask(
        self, batch: list[KeptLease], request: Request, parse: Callable[[Reply], list[int | str]]
    ) -> list[int | str] | None:
        # The attempts end a little before the first cutoff, so that the loss can name their failure.
        patience = min(lease.patience for lease in batch)
        left = min(lease.cutoff for lease in batch) - now()
        try:
            timeout = min(max(left - 0.02, 0.02), limits.CALL_MAX)
            return await self.cluster.send(request, parse, timeout=timeout, patience=patience)
        except Unavailable as error:
            for lease in batch:
                lease.obstacle = lease.obstacle or str(error)
        except ConcordError as error:
            for lease in batch:
                lease.lose(str(error))
        return None

    def _rest(self, lease: KeptLease) -> None:
        lease.is_renewing = False
        self._look_at(lease.sent + lease.ttl / 3)


def _token(lock: Reply) -> int:
    holder = holder_of(lock.document)
    return holder.token if holder else 0


def _process() -> str:
    """Tells operators who holds a lock. Arguments are left out, because they can contain secrets."""
    try:
        user = getpass.getuser()
    except (KeyError, OSError):
        user = str(os.getuid())
    program = os.path.basename(sys.argv[0] if sys.argv and sys.argv[0][:1] not in "-" else sys.executable or "python")
    fields = {"host": socket.gethostname(), "pid": str(os.getpid()), "user": user, "program": program}
    # Three bytes for each keep the header within its 1,024.
    texts = {name: "".join(filter(str.isprintable, text)).encode()[:100] for name, text in fields.items()}
    return urlencode({name: it.decode(errors="ignore") for name, it in texts.items() if it}, quote_via=quote)
