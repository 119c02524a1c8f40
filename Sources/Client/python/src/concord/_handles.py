"""What a block can ask about its lease or lock. Any thread may use these objects."""

import contextlib
import math
import queue

from . import _limits as limits
from ._errors import LeaseLost
from ._leases import KeptLease
from ._runtime import now
from ._threads import Mailbox
from ._values import Duration, Fence, seconds


class Lease:
    """A lease that the library renews. It counts as lost while a fifth of its TTL is still left."""

    def __init__(self, kept: KeptLease) -> None:
        self._tenure = kept

    def __repr__(self) -> str:
        return f"<concord.Lease {self.id}>"

    @property
    def id(self) -> str:
        return self._tenure.id

    @property
    def cluster(self) -> str | None:
        """The id of the cluster that has granted the lease. A rebuilt cluster repeats lease ids and tokens."""
        return self._tenure.cluster_id

    @property
    def lost(self) -> bool:
        """Whether the work must stop. Also true after the block, and in a forked child."""
        return self._tenure.failure() is not None

    @property
    def remaining(self) -> float:
        """The seconds for which the lease cannot expire; 0 once it is lost."""
        return 0 if self.lost else max(self._tenure.sent + self._tenure.ttl - now(), 0)

    def check(self, needed: Duration = 0) -> None:
        """Raises LeaseLost unless a step may begin that takes a fifth of the TTL, or `needed` if that is longer.

        It reads the clock, and never waits for the network.
        """
        step = seconds(needed, "needed")
        self._tenure.check()
        if (left := self.remaining) < step:
            raise LeaseLost("lease_expired", f"the lease {self.id} is certain for {left:.1f} s, not for {step:g} s")

    def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Blocks the thread until the lease is lost or the timeout has passed, and returns whether it is lost."""
        deadline = now() + (math.inf if timeout is None else seconds(timeout, "timeout"))
        news: Mailbox[None] = Mailbox()

        def wake() -> None:
            news.put(None)

        try:
            self._tenure.listeners.add(wake)
            while not self.lost and (time := now()) < deadline:
                with contextlib.suppress(queue.Empty):
                    news.get(timeout=max(min(deadline - time, self._tenure.cutoff - time, limits.CALL_MAX), 0))
        finally:
            self._tenure.listeners.discard(wake)
        return self.lost


class HeldLock(Lease):
    """The part of `Lock` that makes no requests."""

    def __init__(self, kept: KeptLease) -> None:
        super().__init__(kept)
        assert kept.lock, "the lease must hold a lock"
        self._fence = kept.lock

    def __repr__(self) -> str:
        return f"<concord.{type(self).__name__} {self.path} with token {self.token}>"

    @property
    def path(self) -> str:
        return self._fence.lock

    @property
    def token(self) -> int:
        """The fencing token. It grows with every grant of the lock."""
        return self._fence.token

    @property
    def fence(self) -> Fence:
        """The path and the token, for the writes of another process."""
        return self._fence
