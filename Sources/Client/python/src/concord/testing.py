"""Runs a real `concordd` for tests. Under pytest, the fixture `concord_cluster` gives each test one of its own.

def test_billing_stops(concord_cluster):
    with pytest.raises(concord.LeaseLost), concord_cluster.client.lock("/billing") as lock:
        concord_cluster.lose_lock("/billing")
        lock.put("/invoice", "paid")
"""

import asyncio
import contextlib
import http.client
import json
import os
import shutil
import socket
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Self

from . import _keeper, _locks, _methods, _schedules
from . import _limits as limits
from ._caller import Caller
from ._client import Client
from ._cluster import MALFORMED, Request
from ._enclosing import detached
from ._errors import Conflict, NotFound
from ._settings import File
from ._values import url

__all__ = ["LocalCluster"]

# An idle machine needs a fraction of a second.
_START_MAX = 30.0


class LocalCluster:
    """One member on loopback with empty data, for a `with` block.

    In the block, CONCORD_ENDPOINTS names it and the other settings are unset, so that new clients and child
    processes use it. `program` is the path of `concordd`, by default the one in PATH.
    """

    endpoint: str
    client: Client

    def __init__(self, program: File | None = None) -> None:
        if not (found := shutil.which(program or "concordd")):
            raise FileNotFoundError(f"cannot find {program or 'concordd in PATH'}; Concord's release archive has it")
        self._program = found
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(_set_variables, _set_variables({}))
            directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="concord-")))
            # Another process may take a port between its choice and its use.
            if not any(self._start(directory / str(attempt), cleanup) for attempt in range(3)):
                raise RuntimeError(f"concordd did not start: {(directory / '2.log').read_text(errors='replace')}")
            due_file = _schedules.due_files[self.endpoint] = str(directory / "due")
            cleanup.callback(_schedules.due_files.pop, self.endpoint)
            _set_variables({"CONCORD_ENDPOINTS": self.endpoint, _schedules.DUE_VARIABLE: due_file})
            self.client = cleanup.enter_context(Client())
            self._cleanup = cleanup.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def lose_lock(self, path: str) -> None:
        """Ends the lease of the lock's holder, so that the lock passes on. Raises NotFound if nobody holds it.

        A holder in this process knows of the loss when this returns, and one in another at its next renewal.
        """
        with detached():
            _methods.call(_end_lease)(self.client, path)

    def make_due(self, path: str) -> None:
        """Forgets the job's runs, and lets its latest period or occurrence start again, however long ago that was.

        A `run_each` then runs it within a second, and so does the next `run_once`, in this process or in one that has
        inherited the block's variables. In the last 45 s before an occurrence, they wait for that one instead.
        """
        with detached(), contextlib.suppress(NotFound):
            _methods.call(_forget_runs)(self.client, path)
        with open(_schedules.due_files[self.endpoint], "ab") as file:
            file.write(_schedules.due_record(self.endpoint, path))

    def _start(self, data: Path, cleanup: contextlib.ExitStack) -> bool:
        """Returns whether the member serves."""
        with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
            address, peer_address = (f"127.0.0.1:{it.getsockname()[1]}" for it in (first, second))
        words = [self._program, "serve", "--name", "test", "--data", str(data), "--probe-allow", "127.0.0.0/8"]
        words += ["--listen", address, "--peer-listen", peer_address]
        with data.with_suffix(".log").open("wb") as log:
            process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        cleanup.callback(process.wait)
        cleanup.callback(process.kill)
        self.endpoint = f"http://{address}"
        deadline = time.monotonic() + _START_MAX
        while process.poll() is None and time.monotonic() < deadline:
            if _is_ready(address):
                return True
            time.sleep(limits.BACKOFF_MIN)
        return False


def _is_ready(address: str) -> bool:
    """A new cluster serves before it has raised its feature level."""

    def level(document: str) -> object:
        with contextlib.closing(http.client.HTTPConnection(address, timeout=limits.PATIENCE_MAX)) as connection:
            connection.request("GET", f"/v1/{document}")
            return json.load(connection.getresponse())["feature_level"]

    with contextlib.suppress(OSError, http.client.HTTPException, *MALFORMED):
        return level("status") == level("version")
    return False


async def _end_lease(caller: Caller, path: str) -> None:
    if not (holder := await _locks.holder(caller, path)):
        raise NotFound("not_found", f"nobody holds {path}")
    await caller.write(Request("DELETE", f"/v1/leases/{holder.lease}"), lambda _: None)
    for keeper in list(_keeper.keepers):
        if keeper.cluster.runtime is caller.cluster.runtime:
            await keeper.renew_now(caller.cluster.id, holder.lease)


async def _forget_runs(caller: Caller, path: str) -> None:
    """A run that has done its work may still be recording its result, and only then can it be forgotten."""
    deadline = time.monotonic() + limits.RELEASE_WAIT
    while True:
        try:
            return await caller.write(Request("DELETE", url("schedules", path)), lambda _: None)
        except Conflict:
            if time.monotonic() >= deadline:
                raise
            await asyncio.sleep(limits.BACKOFF_MIN)


def _set_variables(variables: dict[str, str]) -> dict[str, str]:
    """Replaces all CONCORD_ variables, and returns the former ones."""
    former = {name: os.environ.pop(name) for name in list(os.environ) if name.startswith("CONCORD_")}
    os.environ.update(variables)
    return former
