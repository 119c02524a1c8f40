"""The service `front`: FastAPI under uvicorn. It deposits, and passes other requests on through balancers."""

import asyncio
import contextlib
import logging
import os
import signal
import threading
from collections.abc import AsyncIterator

import concord
import httpx
import ledger
import psycopg
import uvicorn
from fastapi import FastAPI, Request, Response
from fastapi.responses import JSONResponse

PORT = int(os.environ["PORT"])
TTL = 5

client = concord.AsyncClient()
config = client.cache("/bank/config")
balancers = [client.balancer("accounts"), client.balancer("teller")]
services = httpx.AsyncClient(mounts={f"http://{it.service}": it.httpx_transport() for it in balancers}, timeout=15)
stop = threading.Event()


@contextlib.asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(report())
        tasks.create_task(client.lead("/bank/election", preside, ttl=TTL, stop=stop))
        tasks.create_task(client.run_each("/bank/jobs/front", audit, every=20, retry=True, ttl=TTL, stop=stop))
        yield


app = FastAPI(lifespan=lifespan)


@app.post("/deposit")
async def deposit() -> dict[str, int]:
    async with await connect() as database, client.lock("/bank/account", ttl=TTL, wait=10) as lock:
        await database.execute(*ledger.entry(lock, "begins"))
        node = await lock.get("/bank/balance")
        balance = int(node.text) + 1 if node else 1
        await lock.put("/bank/balance", str(balance))
        await database.execute(*ledger.entry(lock, "deposited", balance))
    return {"balance": balance}


@app.api_route("/{service}/{path:path}", methods=["GET", "POST"])
async def forward(request: Request, service: str, path: str) -> Response:
    if service not in (it.service for it in balancers):
        return Response(status_code=404)
    answer = await services.request(request.method, f"http://{service}/{path}")
    return Response(answer.content, answer.status_code, media_type="application/json")


@app.exception_handler(concord.ConcordError)
@app.exception_handler(httpx.TransportError)
async def unavailable(request: Request, error: Exception) -> Response:
    return JSONResponse({"error": repr(error)}, 503)


async def connect() -> psycopg.AsyncConnection:
    return await psycopg.AsyncConnection.connect(autocommit=True)


async def report() -> None:
    async with await connect() as database:
        while not stop.is_set():
            notice = (await config.latest())["/bank/config/notice"].text
            await database.execute(*ledger.view(notice, config.stale or any(it.stale for it in balancers)))
            await asyncio.sleep(0.5)


async def preside(lock: concord.AsyncLock) -> None:
    """A loss cancels this, as it does a run."""
    async with await connect() as database:
        await lock.put("/bank/chair", str(os.getpid()))
        while not stop.is_set():
            await database.execute(*ledger.entry(lock, "leads"))
            await asyncio.sleep(0.25)


async def audit(run: concord.AsyncRun) -> None:
    async with await connect() as database:
        is_done = await (await database.execute(*ledger.is_done(run))).fetchone() == (True,)
        for step in ["skips"] if is_done else ledger.AUDIT:
            await asyncio.sleep(0.25)
            await database.execute(*ledger.entry(run, step, ledger.period(run)))


def main() -> None:
    """The server has a thread of its own, so that it gets no signal, and serves while the instance drains."""
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(name)s %(message)s")
    logging.getLogger("httpx").setLevel(logging.WARNING)
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    server = uvicorn.Server(uvicorn.Config(app, host="127.0.0.1", port=PORT, access_log=False))
    threading.Thread(target=server.run).start()
    ready = concord.Check.local("database", lambda: psycopg.connect().close(), interval=2)
    try:
        with concord.Client().register("front", "127.0.0.1", PORT, checks=[ready], ttl=TTL, drain=2):
            stop.wait()
    finally:
        stop.set()
        server.should_exit = True


if __name__ == "__main__":
    main()
