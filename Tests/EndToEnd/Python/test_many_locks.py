"""Measures what holding many locks costs a process, on three members with TLS and tokens.

It fails above one connection in use or 2 % of a core.
"""

import asyncio
import contextlib
import os
import socket
import struct
import sys
import time

import concord
import real

TTL = 10
# The offset of tcpi_bytes_acked in Linux's struct tcp_info.
BYTES_ACKED = 120
opened = 0


def bytes_sent():
    """Returns the bytes that each TCP connection of this process has sent, by its local port."""
    found = {}
    for name in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError):
            if os.readlink(f"/proc/self/fd/{name}").startswith("socket:"):
                with socket.socket(fileno=os.dup(int(name))) as it:
                    info = it.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 256)
                    found[it.getsockname()[1]] = struct.unpack_from("Q", info, BYTES_ACKED)[0]
    return found


def count_new_sockets(event, _):
    global opened
    opened += event == "socket.connect"


async def measure(count, seconds):
    async def hold(number, taken):
        async with client.lock(f"/many/{number}", ttl=TTL):
            taken.set()
            await done.wait()

    done = asyncio.Event()
    async with concord.AsyncClient() as client, asyncio.TaskGroup() as tasks:
        for number in range(count):
            tasks.create_task(hold(number, taken := asyncio.Event()))
            await taken.wait()
        await asyncio.sleep(TTL)
        before, opened_before, began = bytes_sent(), opened, time.process_time()
        await asyncio.sleep(seconds)
        share = 100 * (time.process_time() - began) / seconds
        after = bytes_sent()
        used = sum(after.get(port, sent) != sent for port, sent in before.items()) + opened - opened_before
        done.set()
    print(f"{count} locks with a TTL of {TTL} s, for {seconds} s: {share:.2f} % of a core, connections in use: {used}")
    return used == 1 and share < 2


def main(locks=1000, seconds=30):
    sys.addaudithook(count_new_sockets)
    real.members(3)
    return asyncio.run(measure(locks, seconds))
