#!/usr/bin/env python3
"""Lets the harness drive `concord.AsyncClient`."""

import asyncio
import functools
import json
import sys
import time
from typing import Any

import lines
from lines import concord, seconds

client = concord.AsyncClient(timeout=10)


async def hold(kind: str, path: str, ttl: str, duration: str, rounds: str, style: str) -> None:
    async def work(round: int, lock: concord.Lock) -> None:
        end = time.monotonic() + seconds(duration)
        while time.monotonic() < end:
            stamp = time.time_ns()
            if style == "check":
                lock.check()
            lines.work(stamp, lock, round)
            if style == "check":
                time.sleep(0.025)  # noqa: ASYNC251 - The check must work while the loop is blocked.
            else:
                await asyncio.sleep(0.025)

    for round in range(int(rounds)):
        if kind == "elect":
            await client.lead(path, functools.partial(work, round), value="candidate", ttl=seconds(ttl))
        else:
            async with client.lock(path, ttl=seconds(ttl)) as lock:
                await work(round, lock)


async def perform(request: dict[str, Any]) -> lines.Outcome:
    match request["f"]:
        case "read":
            return await client.get(request["key"])
        case "write":
            return await client.put(request["key"], str(request["value"]))
        case "lock":
            async with client.lock(request["key"], ttl=seconds(request["value"])):
                return None
        case _:
            return await client.transaction(**lines.swap(request))


async def serve() -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        request = json.loads(line)
        try:
            async with asyncio.timeout(seconds(request["deadline"]) if "deadline" in request else None):
                outcome = await perform(request)
        except (concord.ConcordError, TimeoutError) as error:
            lines.answer(error)
        else:
            lines.answer(outcome)


async def main() -> None:
    match sys.argv[1:]:
        case ["features"]:
            lines.say(lines.FEATURES)
        case ["hold", *arguments]:
            await hold(*arguments)
        case ["client"]:
            await serve()
        case ["watch", path]:
            async for update in client.watch(path, scope="subtree"):
                lines.update(update)
        case ["register", service, name, port, ttl, drain]:
            async with client.register(
                service, "127.0.0.1", int(port), id=name, ttl=seconds(ttl), drain=seconds(drain)
            ):
                await asyncio.to_thread(sys.stdin.read)
            lines.say("stopped")
        case ["follow", service]:
            async for listed in client.follow_instances(service):
                lines.instances(listed)
        case _:
            sys.exit("usage: tasks.py features|hold|client|watch|register|follow ARGUMENT...")


try:
    asyncio.run(main())
except concord.LeaseLost:
    sys.exit(1)
