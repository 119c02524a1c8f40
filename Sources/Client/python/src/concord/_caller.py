"""Carries a call from the program's thread or task to the runtime, with the leases of the blocks around it."""

import asyncio
import contextlib
import dataclasses
import weakref
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, TypeVar

from ._cluster import Cluster, Reply, Request
from ._enclosing import enclosing, is_detached
from ._errors import ConcordError, LeaseLost, closed
from ._handles import HeldLock, Lease
from ._keeper import Keeper
from ._leases import KeptLease, Tenure, while_alive
from ._runtime import Runtime, runtime
from ._settings import Settings
from ._subscriptions import Multiplexer
from ._values import Fence, fence_header

T = TypeVar("T")
Fences = HeldLock | Fence | Iterable[HeldLock | Fence]


class Session:
    """What a client has in one process."""

    def __init__(self, settings: Settings, owner: Runtime) -> None:
        self.cluster = Cluster(settings, owner)
        self.keeper = Keeper(self.cluster)
        self.multiplexer = Multiplexer(self.cluster)
        # Ends the streams and registrations when the client is closed.
        self.closers: set[Callable[[], object]] = set()

    def close(self) -> None:
        self.keeper.close()
        for close in list(self.closers):
            close()
        self._closing = self.cluster.runtime.spawn(self._close_connections())

    async def _close_connections(self) -> None:
        await self.cluster.runtime.settle()
        self.cluster.close_idle()

    async def until_closed(self) -> None:
        await asyncio.shield(self._closing)


class Core:
    """What a client has in all processes. A forked child gets connections and write ids of its own."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._endpoints = frozenset(settings.endpoints)
        self._sessions: dict[Runtime, Session] = {}
        # A worker process gets a new copy of a pickled client with every task, and closes none.
        weakref.finalize(self, _close_idle, self._sessions).atexit = False

    def __reduce__(self) -> tuple[object, ...]:
        return Core, (self.settings,)

    def session(self) -> Session:
        owner = runtime()
        return self._sessions.get(owner) or self._sessions.setdefault(owner, Session(self.settings, owner))

    def is_bound_by(self, lease: KeptLease) -> bool:
        """A block binds every client of its cluster."""
        return not self._endpoints.isdisjoint(lease.cluster.settings.endpoints)


def _close_idle(sessions: dict[Runtime, Session]) -> None:
    for owner, session in sessions.items():
        owner.post(session.cluster.close_idle)


class Caller:
    """One call of the program. It is made on the program's thread, and passed to a coroutine on the runtime's."""

    def __init__(self, core: Core) -> None:
        if core.settings.is_closed:
            raise closed()
        self.core = core
        self.session = core.session()
        self.cluster = self.session.cluster
        self.leases: list[KeptLease] = []
        # The locks of the ended blocks that have started this task.
        self._outlived: dict[KeptLease, Fence] = {}
        self._is_detached = is_detached.get()
        for entry in enclosing():
            lease = entry.tenure
            if not isinstance(lease, KeptLease) or not core.is_bound_by(lease):
                continue
            if not entry.has_ended:
                self.leases.append(lease)
            elif lease.lock:
                self._outlived[lease] = lease.lock
        self._has_written = False
        self._tenure: Tenure | None = None
        self._has_left = False

    def block_on(self, work: Coroutine[Any, Any, T]) -> T:
        try:
            result = self.cluster.runtime.run(work)
            # The process may have been paused since the answer.
            self.check()
        except BaseException:
            self.leave()
            raise
        return result

    async def wait_for(self, work: Coroutine[Any, Any, T]) -> T:
        try:
            result = await self.cluster.runtime.run_async(work)
            self.check()
        except BaseException:
            self.leave()
            raise
        return result

    def check(self) -> None:
        for lease in self.leases:
            if failure := lease.loss():
                failure.outcome_unknown = self._has_written
                raise failure

    def until_lost(self) -> contextlib.AbstractAsyncContextManager[None]:
        """Ends a wait when an enclosing lease is lost, but not when its block merely ends."""
        return while_alive(self.leases, KeptLease.loss)

    def own(self, tenure: Tenure) -> None:
        """Gives `tenure` up if the call fails or is interrupted, even in the moment of its success."""
        self._tenure = tenure
        if self._has_left:
            tenure.abandon()

    def leave(self) -> None:
        self.cluster.runtime.post(self._leave)

    def _leave(self) -> None:
        self._has_left = True
        self.give_up()

    def give_up(self) -> None:
        """Abandons what the call owns so far."""
        if self._tenure:
            self._tenure.abandon()

    def use(self, lease: Lease) -> str:
        """Makes the call depend on a lease that the program has named, and returns its id."""
        self.leases.append(lease._tenure)
        return lease.id

    async def send(self, request: Request, parse: Callable[[Reply], T]) -> T:
        innermost = self.leases[-1] if self.leases else None
        if innermost and not request.cluster:
            request = dataclasses.replace(request, cluster=innermost.cluster_id)
        try:
            async with while_alive(self.leases) if request.is_write else self.until_lost():
                self._has_written = request.is_write
                return await self.cluster.send(request, parse)
        except ConcordError as error:
            if isinstance(error, LeaseLost) and error.status is None:
                error.outcome_unknown = self._has_written
            elif innermost and error.code == "other_cluster" and request.cluster == innermost.cluster_id:
                innermost.lose(str(error))
            raise

    async def write(self, request: Request, parse: Callable[[Reply], T], fence: Fences = ()) -> T:
        """Sends the tokens in `fence`, and those of the enclosing blocks and `concord lock` commands."""
        fences = [lease.lock for lease in self.leases if lease.lock]
        for given in fence if isinstance(fence, Iterable) else [fence]:
            if isinstance(given, HeldLock):
                self.use(given)
            elif not isinstance(given, Fence):
                raise TypeError(f"fence must be a Lock or a Fence(lock, token), not {given!r}")
            fences.append(given.fence if isinstance(given, HeldLock) else given)
        done: asyncio.Future[None] = asyncio.Future()
        for lease in self.leases:
            lease.writes.add(done)
            done.add_done_callback(lease.writes.discard)
        try:
            await self._refuse_after_loss({it.lock for it in fences})
            result = await self._send_fenced(request, parse, fences)
            for lease in self.leases:
                lease.has_written = True
            return result
        finally:
            done.set_result(None)

    async def _send_fenced(self, request: Request, parse: Callable[[Reply], T], fences: list[Fence]) -> T:
        inheritance = self.core.settings.inheritance
        own_cluster = request.cluster or (self.leases[-1].cluster_id if self.leases else None)
        named = {it.lock for it in fences}
        inherited = [] if self._is_detached else [it for it in inheritance.fences(own_cluster) if it.lock not in named]
        headers = {**request.headers, **fence_header(fences + inherited)}
        cluster = inheritance.cluster if inherited else request.cluster
        try:
            return await self.send(dataclasses.replace(request, headers=headers, cluster=cluster, is_write=True), parse)
        except ConcordError as error:
            if not (inherited and not own_cluster and error.code == "other_cluster" and inheritance.renounce()):
                raise
        return await self._send_fenced(request, parse, fences)

    async def _refuse_after_loss(self, held: set[str]) -> None:
        """Work that was started under a lock may write after a clean release, or if it holds that lock again."""
        for lease, fence in self._outlived.items():
            if fence.lock in held:
                continue
            await lease.ended.wait()
            if lease.was_lost:
                raise LeaseLost(
                    "lease_expired",
                    f"this work was started under the lock {fence.lock}, which was lost; take the lock again, "
                    "or start the work or write in `with concord.detached():` if it needs no lock",
                )
