"""Keys, transactions and guards. Each public function becomes a method of both clients."""

from collections.abc import Iterable

from . import txn
from ._caller import Caller, Fences
from ._cluster import Reply, Request
from ._errors import NotFound
from ._handles import Lease
from ._values import (
    Document,
    Duration,
    Node,
    Value,
    Written,
    checked_path,
    encoded,
    milliseconds,
    node_of,
    seconds,
    take,
    url,
)


async def get(caller: Caller, /, path: str, *, revision: int | None = None, local: bool = False) -> Node | None:
    """Returns the key, or None if it does not exist.

    `revision` reads the past. A `local` read needs no leader, and may be stale.
    """
    request = Request("GET", url("kv", path), {"revision": revision, "consistency": local and "local"})
    try:
        return await caller.send(request, lambda reply: node_of(reply.document))
    except NotFound:
        return None


async def children(caller: Caller, /, path: str, *, recursive: bool = False) -> list[Node]:
    """Returns the key's children, or all of its descendants, at one revision and sorted by path. Raises NotFound."""

    def parse(reply: Reply) -> tuple[list[Node], object]:
        return [node_of(node) for node in reply.document["nodes"]], reply.document.get("next")

    nodes: list[Node] = []
    cursor = None
    while True:
        query = {"children": True, "values": True, "recursive": recursive, "next": cursor}
        page, cursor = await caller.send(Request("GET", url("kv", path), query), parse)
        nodes += page
        if cursor is None:
            return nodes


async def put(
    caller: Caller,
    /,
    path: str,
    value: Value,
    *,
    if_revision: int | None = None,
    parents: bool = False,
    lease: Lease | None = None,
    ttl: Duration | None = None,
    fence: Fences = (),
) -> Written:
    """Creates the key or replaces its value. Text is stored as UTF-8.

    `if_revision` raises RevisionMismatch unless the key was last written at that revision. `parents` creates missing
    parents. The key is deleted with its `lease`, or after `ttl` without a write. `fence` adds tokens to those of the
    enclosing locks.
    """
    query = _options(caller, value, parents, lease, ttl)
    return await caller.write(Request("PUT", url("kv", path), query, encoded(value), _if(if_revision)), _written, fence)


async def create(
    caller: Caller,
    /,
    path: str,
    value: Value,
    *,
    sequential: str | None = None,
    parents: bool = False,
    lease: Lease | None = None,
    ttl: Duration | None = None,
    fence: Fences = (),
) -> Written:
    """Like `put`, but raises AlreadyExists if the key exists.

    With `sequential`, it creates a child of `path` whose name is that prefix and a rising number.
    """
    query = _options(caller, value, parents, lease, ttl)
    if sequential is None:
        request = Request("PUT", url("kv", path), query, encoded(value), {"If-None-Match": "*"})
    else:
        request = Request("POST", url("kv", path), {**query, "sequential": sequential}, encoded(value))
    return await caller.write(request, _written, fence)


async def delete(
    caller: Caller, /, path: str, *, if_revision: int | None = None, recursive: bool = False, fence: Fences = ()
) -> Written:
    """Deletes the key, and with `recursive` its descendants. Raises NotFound if it does not exist."""

    def parse(reply: Reply) -> Written:
        # The body has the revision of the key's last write.
        return Written(path=path, revision=int(reply.headers["concord-revision"]))

    request = Request("DELETE", url("kv", path), {"recursive": recursive}, headers=_if(if_revision))
    return await caller.write(request, parse, fence)


async def increment(caller: Caller, /, path: str, by: int = 1, *, fence: Fences = ()) -> int:
    """Adds to the decimal number in the key, which starts at 0, and returns the sum."""
    request = Request("PATCH", url("kv", path), body={"increment": by})
    return await caller.write(request, lambda reply: int(reply.document["value"]), fence)


async def transaction(
    caller: Caller,
    /,
    *,
    when: Iterable[txn.Comparison] = (),
    then: Iterable[txn.Step] = (),
    otherwise: Iterable[txn.Step] = (),
    fence: Fences = (),
) -> txn.Result:
    """Runs `then` if all comparisons hold, and else `otherwise`, in one revision. `concord.txn` makes the parts.

    If a step fails, nothing changes and its error is raised.
    """

    def steps(branch: Iterable[txn.Step]) -> list[Document]:
        listed = list(branch)
        for lease in {step._lease for step in listed if step._lease}:
            caller.use(lease)
        return [step._document for step in listed]

    body = {"if": [it._document for it in when], "then": steps(then), "else": steps(otherwise)}
    return await caller.write(Request("POST", "/v1/txn", body=body), _transaction_result, fence)


async def guard(caller: Caller, /, path: str, lock: str, *, fence: Fences = ()) -> None:
    """Makes the cluster refuse writes at and below `path` that lack the current token of `lock`.

    This needs the right `kv:admin`. Setting a guard that exists needs the token too, so hold the lock meanwhile.
    """
    await caller.write(Request("PUT", url("guards", path), body={"lock": checked_path(lock)}), _written, fence)


async def unguard(caller: Caller, /, path: str, *, fence: Fences = ()) -> None:
    """Removes the guard of `path`, which needs its lock's token. Raises NotFound if there is none."""
    await caller.write(Request("DELETE", url("guards", path)), _written, fence)


def _options(caller: Caller, value: Value, parents: bool, lease: Lease | None, ttl: Duration | None) -> Document:
    return {
        "directory": value is None,
        "parents": parents,
        "lease": lease and caller.use(lease),
        "ttl": None if ttl is None else milliseconds(seconds(ttl, "ttl")),
    }


def _if(revision: int | None) -> dict[str, str]:
    return {} if revision is None else {"If-Match": f'"{int(revision)}"'}


def _written(reply: Reply) -> Written:
    return Written(path=take(reply.document, "path", str), revision=take(reply.document, "revision", int))


def _transaction_result(reply: Reply) -> txn.Result:
    results = (
        txn.StepResult(
            path=take(step, "path", str),
            node=node_of(step["node"]) if step["op"] == "get" and step.get("node") else None,
            number=int(step["value"]) if step["op"] == "increment" else None,
        )
        for step in reply.document["results"]
    )
    return txn.Result(
        succeeded=take(reply.document, "succeeded", bool),
        revision=take(reply.document, "revision", int),
        results=tuple(results),
        values_omitted=bool(reply.document.get("values_omitted")),
    )
