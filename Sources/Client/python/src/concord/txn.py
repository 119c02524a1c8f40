"""The comparisons and steps of a transaction.

client.transaction(
    when=[txn.value("/stock", "=", "1")],
    then=[txn.put("/stock", "0"), txn.increment("/sold")],
    otherwise=[txn.get("/stock")],
)
"""

from dataclasses import dataclass
from typing import Literal

from ._handles import Lease
from ._values import Document, Duration, Node, Value, checked_path, milliseconds, seconds, value_fields

__all__ = [
    "Comparison",
    "Result",
    "Step",
    "StepResult",
    "create",
    "delete",
    "exists",
    "get",
    "increment",
    "missing",
    "put",
    "revision",
    "value",
    "version",
]

_Operator = Literal["=", "!=", "<", ">"]


@dataclass(frozen=True)
class Comparison:
    """A condition on one key. A missing key has the revision 0, the version 0 and the value None."""

    _document: Document


@dataclass(frozen=True)
class Step:
    """A write or a read. Reads show the state after the whole transaction."""

    _document: Document
    _lease: Lease | None = None


@dataclass(frozen=True, kw_only=True)
class StepResult:
    path: str
    """After a sequential `create`, the path of the new key."""
    node: Node | None
    """What `get` has found."""
    number: int | None
    """The counter after `increment`."""


@dataclass(frozen=True, kw_only=True)
class Result:
    succeeded: bool
    """Whether all comparisons held, so that `then` has run and not `otherwise`."""
    revision: int
    results: tuple[StepResult, ...]
    values_omitted: bool
    """The answer is that of a retry, and the history no longer has what `get` found."""

    def __bool__(self) -> bool:
        return self.succeeded


def exists(path: str) -> Comparison:
    return Comparison({"path": checked_path(path), "exists": True})


def missing(path: str) -> Comparison:
    return Comparison({"path": checked_path(path), "exists": False})


def value(path: str, operator: _Operator, other: Value) -> Comparison:
    """Compares the key's value, byte by byte."""
    return Comparison({"path": checked_path(path), "op": operator, **value_fields(other)})


def revision(path: str, operator: _Operator, other: int) -> Comparison:
    """Compares the revision of the key's last write."""
    return Comparison({"path": checked_path(path), "op": operator, "revision": other})


def version(path: str, operator: _Operator, other: int) -> Comparison:
    """Compares the number of the key's writes."""
    return Comparison({"path": checked_path(path), "op": operator, "version": other})


def put(
    path: str, value: Value, *, parents: bool = False, lease: Lease | None = None, ttl: Duration | None = None
) -> Step:
    """Like `Client.put`."""
    return _write({"op": "put"}, path, value, parents, lease, ttl)


def create(
    path: str,
    value: Value,
    *,
    sequential: str | None = None,
    parents: bool = False,
    lease: Lease | None = None,
    ttl: Duration | None = None,
) -> Step:
    """Like `Client.create`. If the key exists, the whole transaction raises AlreadyExists."""
    named = {} if sequential is None else {"sequential": sequential}
    return _write({"op": "create", **named}, path, value, parents, lease, ttl)


def delete(path: str, *, recursive: bool = False) -> Step:
    """Like `Client.delete`."""
    return Step({"op": "delete", "path": checked_path(path), "recursive": recursive})


def increment(path: str, by: int = 1) -> Step:
    """Like `Client.increment`."""
    return Step({"op": "increment", "path": checked_path(path), "by": by})


def get(path: str) -> Step:
    """Like `Client.get`."""
    return Step({"op": "get", "path": checked_path(path)})


def _write(step: Document, path: str, value: Value, parents: bool, lease: Lease | None, ttl: Duration | None) -> Step:
    step |= {"path": checked_path(path), "parents": parents, **value_fields(value)}
    if lease:
        step["lease"] = lease.id
    if ttl is not None:
        step["ttl"] = milliseconds(seconds(ttl, "ttl"))
    return Step(step, lease)
