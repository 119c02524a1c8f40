"""What the processes of Django and Celery do. The client and its view are made at import, and go on after a fork."""

import os
import threading
from collections.abc import Callable

import concord
import ledger
import psycopg

TTL = 5

client = concord.Client()
config = client.cache("/bank/config")


def notice() -> str:
    return config.latest()["/bank/config/notice"].text


def deposit(execute: Callable[[str, list[int | str]], object]) -> int:
    with client.lock("/bank/account", ttl=TTL, wait=10) as lock:
        execute(*ledger.entry(lock, "begins"))
        node = lock.get("/bank/balance")
        balance = int(node.text) + 1 if node else 1
        lock.put("/bank/balance", str(balance))
        execute(*ledger.entry(lock, "deposited", balance))
    return balance


class Duties:
    """Work in the background. Make it after the fork, since threads do not survive one."""

    def __init__(self) -> None:
        self._stop = threading.Event()
        self._threads: list[threading.Thread] = []

    def report(self) -> None:
        self._start(self._report)

    def campaign(self) -> None:
        self._start(lambda: client.lead("/bank/election", self._preside, ttl=TTL, stop=self._stop))

    def schedule(self, job: str, offset: int) -> None:
        self._start(lambda: client.run_each(job, _audit, every=20, offset=offset, retry=True, ttl=TTL, stop=self._stop))

    def finish(self) -> None:
        """Resigns, and lets a run that has begun end."""
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def _start(self, work: Callable[[], object]) -> None:
        self._threads.append(threading.Thread(target=work, daemon=True))
        self._threads[-1].start()

    def _report(self) -> None:
        with psycopg.connect(autocommit=True) as database:
            while not self._stop.wait(0.5):
                database.execute(*ledger.view(notice(), config.stale))

    def _preside(self, lock: concord.Lock) -> None:
        with psycopg.connect(autocommit=True) as database:
            lock.put("/bank/chair", str(os.getpid()))
            while not self._stop.is_set() and not lock.wait_lost(0.25):
                database.execute(*ledger.entry(lock, "leads"))


def _audit(run: concord.Run) -> None:
    with psycopg.connect(autocommit=True) as database:
        is_done = database.execute(*ledger.is_done(run)).fetchone() == (True,)
        for step in ["skips"] if is_done else ledger.AUDIT:
            run.wait_lost(0.25)
            run.check()
            database.execute(*ledger.entry(run, step, ledger.period(run)))
