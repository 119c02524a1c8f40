#!/usr/bin/env python3
"""Lets the harness drive `concord.AsyncClient`."""

import asyncio
import functools
import json
import sys
import time

import lines
from lines import concord, seconds

client = concord.AsyncClient(timeout=10)


class Deposed(BaseException):
    """Ends a campaign, which would otherwise go on after a loss."""


async def hold(kind: str, path: str, ttl: str, duration: str, rounds: str, style: str) -> None:
    async def work(round: int, lock: concord.Lock) -> None:
        end = time.monotonic() + seconds(duration)
        try:
            while time.monotonic() < end:
                stamp = time.time_ns()
                if style == "check":
                    lock.check()
                lines.work(stamp, lock, round)
                if style == "check":
                    time.sleep(0.025)  # noqa: ASYNC251 - The check must work while the loop is blocked.
                else:
                    await asyncio.sleep(0.025)
        except (asyncio.CancelledError, concord.LeaseLost) as error:
            raise Deposed from error

    for round in range(int(rounds)):
        if kind == "elect":
            await client.lead(path, functools.partial(work, round), value="candidate", ttl=seconds(ttl))
        else:
            async with client.lock(path, ttl=seconds(ttl)) as lock:
                await work(round, lock)


async def serve() -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        request = json.loads(line)
        try:
            if request["f"] == "read":
                lines.answer(await client.get(request["key"]))
            elif request["f"] == "write":
                lines.answer(await client.put(request["key"], str(request["value"])))
            else:
                lines.answer(await client.transaction(**lines.swap(request)))
        except concord.ConcordError as error:
            lines.answer(error)


async def main() -> None:
    match sys.argv[1:]:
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
            sys.exit("usage: tasks.py hold|client|watch|register|follow ARGUMENT...")


try:
    asyncio.run(main())
except Deposed:
    sys.exit(1)
