"""Gets leases and keeps them alive (docs/reference/lock-holders.md)."""

import asyncio
import contextlib
import functools
import getpass
import math
import os
import socket
import sys
import weakref
from collections.abc import Callable, Iterator
from urllib.parse import quote, urlencode

from . import _limits as limits
from ._cluster import Cluster, Reply, Request
from ._errors import ConcordError, Unavailable, closed
from ._leases import RELEASED, KeptLease, insist
from ._runtime import Interrupted, Interrupter, now
from ._values import Fence, holder_of, milliseconds, take, url

# Only the runtime's thread uses this.
keepers: "weakref.WeakSet[Keeper]" = weakref.WeakSet()


class Keeper:
    """Renews all leases of a client together, and watches their deadlines independently of the renewals."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._leases: set[KeptLease] = set()
        self._timer: asyncio.TimerHandle | None = None
        # When the next renewal or cutoff is due.
        self._due = math.inf
        # The unanswered grants whose leases are being looked for.
        self._orphans_count = 0
        self._closing = Interrupter()
        # Looking the user up can block, so it happens here, on the program's thread.
        self._headers = {"Concord-Process": _process()}

    async def grant(self, ttl: float, timeout: float = math.inf, lock: str = "") -> KeptLease:
        """`lock` is the header `Concord-Lock`, with which the lease takes that lock if it is free."""
        deadline = now() + min(timeout, self.cluster.settings.timeout)
        while True:
            lease = await self._grant_once(ttl, deadline, lock if self._orphans_count < limits.ORPHANS_MAX else "")
            if self.cluster.settings.is_closed:
                lease.abandon()
                raise closed()
            # An answer that came after an outage leaves too little time for the first renewal.
            if now() < lease.sent + ttl / 2:
                keepers.add(self)
                self._leases.add(lease)
                lease.listeners.add(functools.partial(self._leases.discard, lease))
                self._look_at(lease.sent + ttl / 3)
                return lease
            # A lease that owns nothing is left to expire, since revoking it would add to the work of a slow cluster.
            if lock and not lease.found_lock_held:
                # The cluster may only just have started to count, so the end of the process must wait for this.
                lease.sent = now()
                lease.abandon()
            if now() >= deadline:
                raise Unavailable("timeout", "the cluster took more than half of the TTL to grant a lease")

    async def _grant_once(self, ttl: float, deadline: float, lock: str) -> KeptLease:
        if self.cluster.settings.is_closed:
            raise closed()
        runtime = self.cluster.runtime

        def on_doubt(writer: str) -> None:
            self._orphans_count += 1
            runtime.spawn(self._revoke_orphan(ttl, writer), is_owed=True)

        body, headers = {"ttl": milliseconds(ttl)}, {**self._headers, "Concord-Lock": lock}
        request = Request(
            "POST", "/v1/leases", body=body, headers=headers, is_write=True, on_doubt=on_doubt if lock else None
        )
        sent = now()
        parse = functools.partial(KeptLease, self.cluster, ttl, sent)
        try:
            with runtime.owing() if lock else contextlib.nullcontext():
                async with self._closing.block():
                    return await self.cluster.send(request, parse, timeout=deadline - sent, patience=ttl / 10)
        except Interrupted:
            raise closed() from None
        except ConcordError as error:
            # A lease that nobody knows of owns nothing, or is being revoked.
            error.outcome_unknown = False
            raise

    async def _revoke_orphan(self, ttl: float, writer: str) -> None:
        """Ends the lease of an unanswered grant that may have taken a lock.

        A plain grant under the same id replays that lease, or gets a new one and so voids the attempts in flight.
        """
        headers = {**self._headers, "Concord-Client": writer}
        request = Request("POST", "/v1/leases", body={"ttl": milliseconds(ttl)}, headers=headers)
        try:
            lease = await insist(self.cluster, request, lambda it: KeptLease(self.cluster, ttl, now(), it), ttl)
        finally:
            self._orphans_count -= 1
        if isinstance(lease, KeptLease):
            await lease.revoke()

    async def renew_now(self, cluster: str | None, id: str) -> None:
        """Lets the holder of that lease learn of its end without waiting for the next renewal."""
        if batch := [it for it in self._leases if (it.cluster_id, it.id) == (cluster, id)]:
            await self._renew(batch)

    def close(self) -> None:
        """Revokes no lease that it keeps, because the work under that may still be going on."""
        self._closing.fire()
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
            if result == "forbidden":
                # The lease outlives a refused access token, so it counts until its cutoff.
                lease.obstacle = "the access token may not renew it"
                self.cluster.runtime.loop.call_later(min(lease.patience, limits.BACKOFF_MAX), self._rest, lease)
                continue
            if isinstance(result, str):
                lease.lose(f"it was revoked or evicted, or has expired ({result})")
            elif result is not None and lease.lock and result > lease.confirmed:
                self.cluster.runtime.spawn(self._confirm(lease, lease.lock, sent, result))
                continue
            elif result is not None:
                lease.renew(sent, result)
            self._rest(lease)

    async def _confirm(self, lease: KeptLease, lock: Fence, sent: float, revision: int) -> None:
        """Something that the lease owns has changed, so the renewal counts only if the lock is still held."""
        request = Request("GET", url("locks", lock.lock), cluster=lease.cluster_id, is_renewal=True)
        tokens = await self._ask([lease], request, lambda reply: [_token_of(reply)])
        if tokens == [lock.token]:
            lease.confirmed = revision
            lease.renew(sent, revision)
        elif tokens:
            lease.lose(RELEASED)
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


def _token_of(lock: Reply) -> int:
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
