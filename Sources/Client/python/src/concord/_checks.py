"""Health checks of a registered instance, and the rounds of those that run in this process."""

import asyncio
import contextlib
import contextvars
import functools
import inspect
import math
import threading
import weakref
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Self

from . import _limits as limits
from ._runtime import Runtime, now
from ._threads import Mailbox
from ._values import Document, Duration, milliseconds, seconds


class CheckWarning(Exception):
    """Raised by a local check to give it the status `warning`, which keeps the instance listed."""


class Check:
    """An instance is listed only while none of its checks fails. A check fails until its first result.

    After that, `fall` bad rounds in a row unlist the instance, and `rise` good ones list it again. The members run
    `tcp`, `http` and `grpc` checks, against addresses that their `--probe-allow` permits.
    """

    def __init__(self, name: str, kind: Document, interval: Duration, timeout: Duration, fall: int, rise: int) -> None:
        if not all(isinstance(it, int) and 1 <= it <= limits.CHECK_ROUNDS_MAX for it in (fall, rise)):
            raise ValueError(f"fall and rise must be numbers from 1 to {limits.CHECK_ROUNDS_MAX}")
        self.name = name
        self._kind = kind
        self._interval = seconds(interval, "interval", least=1)
        self._timeout = seconds(timeout, "timeout", least=0.05)
        self._fall = fall
        self._rise = rise
        self._test: Callable[[], object] | None = None

    @classmethod
    def tcp(
        cls,
        target: str,
        *,
        name: str = "tcp",
        interval: Duration = 10,
        timeout: Duration = 2,
        fall: int = 3,
        rise: int = 2,
    ) -> Self:
        """Passes if HOST:PORT accepts a connection."""
        return cls(name, {"tcp": target}, interval, timeout, fall, rise)

    @classmethod
    def http(
        cls,
        url: str,
        *,
        name: str = "http",
        method: str = "GET",
        headers: Mapping[str, str] | None = None,
        interval: Duration = 10,
        timeout: Duration = 2,
        fall: int = 3,
        rise: int = 2,
    ) -> Self:
        """Passes on 2xx, also after redirects on the same host, and warns on 429."""
        return cls(name, {"http": url, "method": method, "headers": {**(headers or {})}}, interval, timeout, fall, rise)

    @classmethod
    def grpc(
        cls,
        target: str,
        *,
        name: str = "grpc",
        tls: bool = False,
        interval: Duration = 10,
        timeout: Duration = 2,
        fall: int = 3,
        rise: int = 2,
    ) -> Self:
        """Passes if the standard health call at HOST:PORT or HOST:PORT/SERVICE answers SERVING."""
        return cls(name, {"grpc": target, "tls": tls}, interval, timeout, fall, rise)

    @classmethod
    def local(
        cls,
        name: str,
        test: Callable[[], object],
        *,
        interval: Duration = 10,
        timeout: Duration = 2,
        fall: int = 3,
        rise: int = 2,
    ) -> Self:
        """Calls `test` in a thread of this process, or awaits it in the event loop that has registered the instance.

        A round fails if `test` raises, returns False or outlasts `timeout`. All readers of the service can see the
        exception's text. `test` is not called again before it has ended.
        """
        if not callable(test):
            raise TypeError(f"the test must be a function, not {test!r}")
        check = cls(name, {"report": True}, interval, timeout, fall, rise)
        check._test = test
        return check

    def _document(self, result: "Result | None") -> Document:
        """Under a new lease, a local check starts with the verdict that it has."""
        if self._test:
            return {"name": self.name, **self._kind, "status": "passing" if result and result.is_good else "failing"}
        times = {"interval": milliseconds(self._interval), "timeout": milliseconds(self._timeout)}
        return {"name": self.name, **self._kind, **times, "fall": self._fall, "rise": self._rise}


@dataclass(frozen=True)
class Result:
    status: str
    reason: str = ""

    @property
    def is_good(self) -> bool:
        return self.status != "failing"


class Health:
    """The checks of one registration."""

    def __init__(self, checks: Iterable[Check], runtime: Runtime) -> None:
        self._checks = list(checks)
        if not all(isinstance(it, Check) for it in self._checks):
            raise TypeError("checks must be made by concord.Check, such as Check.local(name, function)")
        self._runtime = runtime
        self._rounds = [_Rounds(it, it._test, runtime) for it in self._checks if it._test]
        self._tasks: list[asyncio.Task[None]] = []

    def fields(self) -> Document:
        results = self.results()
        return {"checks": [it._document(results.get(it.name)) for it in self._checks]} if self._checks else {}

    def results(self) -> dict[str, Result]:
        return {it.name: it.result for it in self._rounds if it.result}

    def start(self, on_change: Callable[[str, Result], object]) -> None:
        """May be called again."""
        self._tasks = self._tasks or [self._runtime.spawn(it.run(on_change)) for it in self._rounds]

    def stop(self) -> None:
        for task in self._tasks:
            task.cancel()
        for rounds in self._rounds:
            rounds.close()


class _Rounds:
    """Runs a local check. It is made on the program's thread, so that under gevent the test runs in a greenlet."""

    def __init__(self, check: Check, test: Callable[[], object], runtime: Runtime) -> None:
        self.name = check.name
        # The result that last changed the status.
        self.result: Result | None = None
        self._check = check
        self._damper = _Damper(check._fall, check._rise)
        self._orders: Mailbox[asyncio.Future[Result] | None] = Mailbox()
        loop = None
        with contextlib.suppress(RuntimeError):
            loop = asyncio.get_running_loop()
        arguments = (_serve, self._orders, test, check._timeout, loop, runtime)
        self.close = weakref.finalize(self, self._orders.put, None)
        threading.Thread(target=contextvars.Context().run, args=arguments, name="concord-check", daemon=True).start()

    async def run(self, on_change: Callable[[str, Result], object]) -> None:
        call: asyncio.Future[Result] | None = None
        timeout = self._check._timeout
        while True:
            began = now()
            if not call or call.done():
                call = asyncio.Future()
                self._orders.put(call)
            await asyncio.wait([call], timeout=timeout)
            result = call.result() if call.done() else Result("failing", f"no result within {timeout:g} s")
            if self._damper.changes(result, self.result, now()):
                self.result = result
                on_change(self.name, result)
            await asyncio.sleep(began + self._check._interval - now())


def _serve(
    orders: Mailbox[asyncio.Future[Result] | None],
    test: Callable[[], object],
    timeout: float,
    loop: asyncio.AbstractEventLoop | None,
    runtime: Runtime,
) -> None:
    while call := orders.get():
        try:
            outcome = test()
            if inspect.isawaitable(outcome):
                outcome = _await(outcome, timeout, loop)
            result = Result("failing", "the test has returned False") if outcome is False else Result("passing")
        except CheckWarning as warning:
            result = Result("warning", str(warning)[: limits.CHECK_REASON_MAX])
        except Exception as error:  # noqa: BLE001 - Whatever the program's test raises is its verdict.
            result = Result("failing", f"{type(error).__name__}: {error}"[: limits.CHECK_REASON_MAX])
        runtime.post(functools.partial(call.set_result, result))


def _await(outcome: Awaitable[object], timeout: float, loop: asyncio.AbstractEventLoop | None) -> object:
    if not loop:
        raise TypeError("an async function needs an AsyncClient")
    return asyncio.run_coroutine_threadsafe(asyncio.wait_for(outcome, timeout), loop).result()


class _Damper:
    """Turns the results of rounds into a status that does not flap, by the rules of the members' probes."""

    def __init__(self, fall: int, rise: int) -> None:
        self._fall = fall
        self._first_rise = rise
        self._rise = rise
        self._recovered_at = -math.inf
        # The rounds in a row that disagree with the status about being listed, and those that differ only in warning.
        self._opposing_count = 0
        self._differing_count = 0

    def changes(self, result: Result, current: Result | None, time: float) -> bool:
        """Counts a round, and returns whether its result becomes the status."""
        if current:
            agrees = result.is_good == current.is_good
            self._opposing_count = 0 if agrees else self._opposing_count + 1
            self._differing_count = self._differing_count + 1 if agrees and result.status != current.status else 0
            needed = self._first_rise if result.status == "passing" else self._fall
            if max(self._opposing_count, self._differing_count) < (needed if current.is_good else self._rise):
                return False
            if not current.is_good:
                self._recovered_at = time
            if not result.is_good:
                is_flapping = time - self._recovered_at < limits.CHECK_FLAPPING
                self._rise = min(2 * self._rise, limits.CHECK_ROUNDS_MAX) if is_flapping else self._first_rise
        self._opposing_count = 0
        self._differing_count = 0
        return True
