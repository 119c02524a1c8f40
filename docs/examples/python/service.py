#!/usr/bin/env python3
"""A web service that answers with the key /shop/greeting. One of its instances counts seconds in /shop/uptime.

Usage: service.py PORT    Its token needs kv:admin:/shop/,locks:write:/shop/,services:write:/shop/,leases:write.
"""

import asyncio
import contextlib
import logging
import signal
import sys

import concord


async def main(port: int) -> None:
    async with concord.AsyncClient() as client, client.follow("/shop/greeting") as greeting:

        async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            with contextlib.closing(writer), contextlib.suppress(EOFError, ConnectionError):
                await reader.readuntil(b"\r\n\r\n")
                node = await greeting.latest()  # Needs no request, so it also works while the cluster is down.
                writer.write(f"HTTP/1.0 200 OK\r\n\r\n{node.text if node else 'hello'}\n".encode())

        async def count(lock: concord.AsyncLock) -> None:  # Is cancelled before another instance can get the lock.
            logging.getLogger("shop").info("leading with token %d", lock.token)
            await lock.guard("/shop/uptime", lock.path)
            while True:
                await lock.increment("/shop/uptime")  # Carries the token, so a former leader is refused.
                await asyncio.sleep(1)

        stop = asyncio.Event()
        for number in signal.SIGTERM, signal.SIGINT:
            asyncio.get_running_loop().add_signal_handler(number, stop.set)
        with contextlib.suppress(concord.AlreadyExists):
            await client.create("/shop", None)

        # The server outlasts the registration, so it still answers while the instance drains.
        async with (
            await asyncio.start_server(answer, "127.0.0.1", port),
            client.register("shop", "127.0.0.1", port, drain=2),
            asyncio.TaskGroup() as tasks,
        ):
            campaign = tasks.create_task(client.lead("/shop/leader", count, value=str(port)))
            await stop.wait()
            campaign.cancel()


logging.basicConfig(level=logging.INFO)
asyncio.run(main(int(sys.argv[1])))
