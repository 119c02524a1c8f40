"""What threads.py and tasks.py share: the checkout's package, and the lines that the harness reads."""

import json
import logging
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "Sources/Client/python/src"))

import concord

__all__ = ["concord"]

FEATURES = "tls refusals deadlines"

logging.basicConfig(format="%(asctime)s %(levelname)s %(message)s")
logging.getLogger("concord").setLevel(logging.DEBUG)


def say(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


def seconds(milliseconds: str | int) -> float:
    return int(milliseconds) / 1000


def work(time: int, lock: concord.Lock, round: int) -> None:
    say(f"{time} {lock.cluster or '-'} {lock.token} {round}")


def swap(request: dict[str, Any]) -> dict[str, Any]:
    """Returns the arguments of the transaction for a `cas`."""
    key, (old, new) = request["key"], request["value"]
    comparison = concord.txn.missing(key) if old is None else concord.txn.value(key, "=", str(old))
    return {"when": [comparison], "then": [concord.txn.put(key, str(new))]}


Outcome = concord.Node | concord.Written | concord.txn.Result | concord.ConcordError | None


def answer(result: Outcome | TimeoutError) -> None:
    match result:
        case TimeoutError():
            say(json.dumps({"type": "info", "error": "the caller's deadline has passed"}))
        case concord.ConcordError():
            say(json.dumps({"type": "info" if result.outcome_unknown else "fail", "error": str(result)}))
        case concord.Written():
            say(json.dumps({"type": "ok"}))
        case concord.txn.Result():
            say(json.dumps({"type": "ok", "value": result.succeeded}))
        case _:
            say(json.dumps({"type": "ok", "value": int(result.text) if result else None}))


def update(given: concord.Snapshot | concord.Changes) -> None:
    def text(node: concord.Node | None) -> str | None:
        return node.text if node and node.value is not None else None

    if isinstance(given, concord.Snapshot):
        say(json.dumps({"revision": given.revision, "state": [[it.path, text(it)] for it in given.nodes]}))
    else:
        changes = [[it.kind, it.path, text(it.node)] for it in given.changes]
        say(json.dumps({"revision": given.revision, "changes": changes}))


def instances(listed: Iterable[concord.Instance]) -> None:
    say(json.dumps([instance.id for instance in listed]))
