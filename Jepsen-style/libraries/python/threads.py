#!/usr/bin/env python3
"""Lets the harness drive `concord.Client`."""

import contextlib
import functools
import json
import signal
import sys
import time
from collections.abc import Iterator
from typing import Any

import lines
from lines import concord, seconds

client = concord.Client(timeout=10)


def hold(kind: str, path: str, ttl: str, duration: str, rounds: str, style: str) -> None:
    def work(round: int, lock: concord.Lock) -> None:
        end = time.monotonic() + seconds(duration)
        while time.monotonic() < end:
            stamp = time.time_ns()
            if style == "check" and lock.lost:
                return
            lines.work(stamp, lock, round)
            if style == "check":
                time.sleep(0.025)
            elif lock.wait_lost(0.025):
                return

    for round in range(int(rounds)):
        if kind == "elect":
            client.lead(path, functools.partial(work, round), value="candidate", ttl=seconds(ttl))
        else:
            with client.lock(path, ttl=seconds(ttl)) as lock:
                work(round, lock)


@contextlib.contextmanager
def deadline(milliseconds: int) -> Iterator[None]:
    """Raises TimeoutError from a signal handler, in the way of Celery's soft time limit. 0 sets no deadline."""

    def interrupt(*_: object) -> None:
        raise TimeoutError

    def repeat(ignored: "sys.UnraisableHookArgs") -> None:
        """Python drops an exception that is raised in a finalizer, and a wait would then never end."""
        if ignored.exc_type is TimeoutError:
            signal.setitimer(signal.ITIMER_REAL, 0.01)
        else:
            sys.__unraisablehook__(ignored)

    sys.unraisablehook = repeat
    signal.signal(signal.SIGALRM, interrupt)
    signal.setitimer(signal.ITIMER_REAL, seconds(milliseconds))
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        # The signal may be on its way already.
        signal.signal(signal.SIGALRM, lambda *_: None)


def perform(request: dict[str, Any]) -> lines.Outcome:
    match request["f"]:
        case "read":
            return client.get(request["key"])
        case "write":
            return client.put(request["key"], str(request["value"]))
        case "lock":
            with client.lock(request["key"], ttl=seconds(request["value"])):
                return None
        case _:
            return client.transaction(**lines.swap(request))


def serve() -> None:
    for request in map(json.loads, sys.stdin):
        try:
            with deadline(request.get("deadline", 0)):
                outcome = perform(request)
        except (concord.ConcordError, TimeoutError) as error:
            lines.answer(error)
        else:
            lines.answer(outcome)


match sys.argv[1:]:
    case ["features"]:
        lines.say(lines.FEATURES)
    case ["hold", *arguments]:
        try:
            hold(*arguments)
        except concord.LeaseLost:
            sys.exit(1)
    case ["client"]:
        serve()
    case ["watch", path]:
        for update in client.watch(path, scope="subtree"):
            lines.update(update)
    case ["register", service, name, port, ttl, drain]:
        with client.register(service, "127.0.0.1", int(port), id=name, ttl=seconds(ttl), drain=seconds(drain)):
            sys.stdin.read()
        lines.say("stopped")
    case ["follow", service]:
        for listed in client.follow_instances(service):
            lines.instances(listed)
    case _:
        sys.exit("usage: threads.py features|hold|client|watch|register|follow ARGUMENT...")
