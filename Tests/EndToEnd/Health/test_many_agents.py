"""Many agents with five services each: what they cost the leader, what they write, and what a real one needs.

The agents are simulated in this process. They make the requests of real ones, at the same pace, with TLS and tokens.
"""
import asyncio
import itertools
import json
import os
import random
import ssl
import time
from pathlib import Path

from launcher import Member, check, equal, leader, trusting
from machines import Machine, secure_cluster, token
from support import status

SERVICES, SECONDS = 5, 30
# The members log the first use of a token from an address within two rounds of 5 s.
SETTLING_SECONDS = 12
RENEWAL_SECONDS, RENEWALS_PER_REFRESH = 2.5, 12


class SimulatedAgent:
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    def __init__(self, number: int, member: Member) -> None:
        self.name, self.member, self.token = f"sim-{number}", member, token("agent")
        self.address = f"10.9.{number // 250}.{number % 250 + 1}"
        self.lease = ""

    async def ask(self, method: str, target: str, body: str = "", header: str = "") -> bytes:
        self.writer.write(f"{method} {target} HTTP/1.1\r\nHost: {self.member.host}\r\n{header}"
                          f"Authorization: Bearer {self.token}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        head = await self.reader.readuntil(b"\r\n\r\n")
        reply = await self.reader.readexactly(int(head.split(b"Content-Length:")[1].split()[0]))
        check(head.split()[1] == b"200", f"{method} {target}: {head.split()[1]!r} {reply!r}")
        return reply

    async def join(self, context: ssl.SSLContext) -> None:
        self.reader, self.writer = await asyncio.open_connection(*self.member.address, ssl=context)
        view = await self.ask("PUT", f"/v1/machines/{self.name}?address={self.address}")
        secret, self.lease = (f"{int.from_bytes(view[at:at + 8], 'little'):016x}" for at in (16, 25))
        for number in range(SERVICES):
            probe = {"HTTP": f"http://127.0.0.1:{8000 + number}/health", "Interval": "10s", "Status": "passing"}
            service = {"Name": f"service-{random.randrange(200)}", "ID": f"s{number}", "Port": 8000 + number,
                       "Check": probe}
            await self.ask("PUT", "/v1/consul/v1/agent/service/register", json.dumps(service),
                           f"Concord-Machine: {self.name};{self.address};{secret}\r\n")

    async def live(self) -> None:
        for number in itertools.count(random.randrange(RENEWALS_PER_REFRESH)):
            await self.ask("POST", f"/v1/leases/{self.lease}/keepalive")
            await asyncio.sleep(RENEWAL_SECONDS - random.random() / 2)
            if number % RENEWALS_PER_REFRESH == 0:
                await self.ask("GET", f"/v1/machines/{self.name}")


async def measure(members: list[Member], count: int) -> None:
    context, joining = trusting(), asyncio.Semaphore(16)
    joined: list[SimulatedAgent] = []

    async def agent(number: int) -> None:
        simulated = SimulatedAgent(number, members[number % len(members)])
        async with joining:
            await simulated.join(context)
        joined.append(simulated)
        await simulated.live()

    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(agent(number)) for number in range(count)]
        while len(joined) < count:
            await asyncio.sleep(0.5)
        first = leader(members)
        await asyncio.sleep(SETTLING_SECONDS)
        began, index, used = time.monotonic(), status(first, "commit_index"), first.process.processor_seconds()
        await asyncio.sleep(SECONDS)
        share = (first.process.processor_seconds() - used) / (time.monotonic() - began)
        written = status(first, "commit_index") - index
        listed = sum(one["instances"] for one in first.get("/v1/services")["services"])
        for task in tasks:
            task.cancel()
    print(f"{count} agents with {listed} instances cost the leader {share:.1%} of a core, and wrote {written} entries")
    equal((listed, written), (SERVICES * (count + 1), 0), "the listed instances and the new entries")
    check(share <= 0.1 * max(1, count / 2000), "the leader needs more than a tenth of a core for 2,000 agents")


def main(agents: int = 2000) -> None:
    members = secure_cluster()
    real = Machine("real", 10, members).start()
    real.serve(8000)
    for number in range(SERVICES):
        real.register({"Name": f"real-{number}", "Port": 8000,
                       "Check": {"HTTP": "http://127.0.0.1:8000/", "Interval": "10s"}})
    asyncio.run(measure(members, agents))
    resident = int(Path(f"/proc/{real.process.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    print(f"a real agent with {SERVICES} services has {resident / 1e6:.1f} MB")
    check(resident <= 30e6, "the agent needs more than 30 MB")
