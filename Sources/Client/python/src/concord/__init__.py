"""The client library of Concord, for threads (`Client`) and asyncio (`AsyncClient`).

    with concord.Client() as client, client.lock("/billing") as lock:
        lock.put("/invoices/17", "paid")  # Carries the lock's fencing token.

Durations are seconds or a `timedelta`. The library reports to the logger "concord".
"""

from . import txn
from ._balancers import AsyncBalancer, Balancer
from ._caches import CacheSnapshot
from ._checks import Check, CheckWarning
from ._client import AsyncClient, Client
from ._enclosing import detached, to_thread
from ._errors import (
    AccessDenied,
    AlreadyExists,
    Compacted,
    ConcordError,
    Conflict,
    Fenced,
    LeaseLost,
    LockTimeout,
    NotFound,
    RevisionMismatch,
    Unavailable,
)
from ._fenced import AsyncLock, AsyncRun, Lock, Run
from ._handles import Lease
from ._services import AsyncRegistration, Registration
from ._streams import AsyncStream, AsyncView, Stream, View
from ._values import Change, Changes, Fence, Holder, Instance, Node, Snapshot, Written

__all__ = [
    "AccessDenied",
    "AlreadyExists",
    "AsyncBalancer",
    "AsyncClient",
    "AsyncLock",
    "AsyncRegistration",
    "AsyncRun",
    "AsyncStream",
    "AsyncView",
    "Balancer",
    "CacheSnapshot",
    "Change",
    "Changes",
    "Check",
    "CheckWarning",
    "Client",
    "Compacted",
    "ConcordError",
    "Conflict",
    "Fence",
    "Fenced",
    "Holder",
    "Instance",
    "Lease",
    "LeaseLost",
    "Lock",
    "LockTimeout",
    "Node",
    "NotFound",
    "Registration",
    "RevisionMismatch",
    "Run",
    "Snapshot",
    "Stream",
    "Unavailable",
    "View",
    "Written",
    "detached",
    "to_thread",
    "txn",
]
