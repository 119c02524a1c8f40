#!/usr/bin/env python3
"""Lets the harness drive `concord.Client`."""

import functools
import json
import sys
import time

import lines
from lines import concord, seconds

client = concord.Client(timeout=10)


def hold(kind: str, path: str, ttl: str, duration: str, rounds: str, style: str) -> None:
    def work(round: int, lock: concord.Lock) -> None:
        end = time.monotonic() + seconds(duration)
        while time.monotonic() < end:
            stamp = time.time_ns()
            if style == "check" and lock.lost:
                sys.exit(1)
            lines.work(stamp, lock, round)
            if style == "check":
                time.sleep(0.025)
            elif lock.wait_lost(0.025):
                sys.exit(1)

    for round in range(int(rounds)):
        if kind == "elect":
            client.lead(path, functools.partial(work, round), value="candidate", ttl=seconds(ttl))
        else:
            with client.lock(path, ttl=seconds(ttl)) as lock:
                work(round, lock)


def serve() -> None:
    for request in map(json.loads, sys.stdin):
        try:
            if request["f"] == "read":
                lines.answer(client.get(request["key"]))
            elif request["f"] == "write":
                lines.answer(client.put(request["key"], str(request["value"])))
            else:
                lines.answer(client.transaction(**lines.swap(request)))
        except concord.ConcordError as error:
            lines.answer(error)


match sys.argv[1:]:
    case ["hold", *arguments]:
        hold(*arguments)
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
        sys.exit("usage: threads.py hold|client|watch|register|follow ARGUMENT...")
