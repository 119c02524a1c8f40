#!/usr/bin/env python3
"""Works under a Concord lock, by the rules of docs/reference/lock-holders.md. Needs Linux and Python 3.9.

    CONCORD_ENDPOINTS=URL,URL,... [CONCORD_TOKEN=SECRET] lock.py PATH TTL_SECONDS WORK_SECONDS

Exits with 0 after the work, 125 if the lock was lost, 143 after SIGTERM, and 1 after any other failure.
To use it in your own program, copy everything above `work`.
"""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import queue
import signal
import socket
import sys
import threading
import time
import urllib.parse
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

# The work stops after this part of the TTL. The rest is the margin in which its last step must end.
USABLE = 0.8


def now() -> float:
    """Unlike time.monotonic(), this clock keeps running while the machine is suspended."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Lost(Exception):
    """The lock may belong to someone else."""


class Refused(Exception):
    """The cluster refused a request, and asking again would not help."""


@dataclass
class Reply:
    status: int  # 0 if no member answered; the request may still have taken effect.
    body: dict[str, Any]
    cluster: str = ""

    def is_final(self) -> bool:
        return 0 < self.status < 500 and self.status not in (408, 429) and not self.body.get("retryable")

    def __str__(self) -> str:
        return f"{self.body.get('code', self.status)}: {self.body.get('detail')}"


class Client:
    def __init__(self, endpoints: list[str], access_token: str = "") -> None:
        self.endpoints = [urllib.parse.urlsplit(endpoint.strip()) for endpoint in endpoints]
        if not all(url.scheme in ("http", "https") and url.hostname and url.port != 0 for url in self.endpoints):
            raise ValueError("each endpoint must be a URL such as http://127.0.0.1:7400")
        self.headers = {"Authorization": f"Bearer {access_token}"} if access_token else {}
        self.preferred = 0

    def call(
        self, method: str, path: str, body: object, headers: dict[str, str], until: float, patience: float
    ) -> Reply:
        """Asks one member after another until one gives a final answer, or `until` has come.

        After `patience` seconds of silence the next member is asked too, so a frozen one costs only that long.
        """
        replies: queue.SimpleQueue[tuple[int, Reply]] = queue.SimpleQueue()

        def attempt(member: int, timeout: float) -> None:
            replies.put((member, self._send(member, method, path, body, headers, timeout)))

        first, attempts, failure = self.preferred, 0, "timed out"
        while (left := until - now()) > 0:
            member = (first + attempts) % len(self.endpoints)
            threading.Thread(target=attempt, args=(member, min(left, 10 * patience)), daemon=True).start()
            attempts += 1
            with contextlib.suppress(queue.Empty):
                member, reply = replies.get(timeout=min(left, patience))
                if reply.is_final():
                    self.preferred = member
                    return reply
                failure = reply.body.get("detail", failure)
                time.sleep(min(0.02 * attempts, patience))
        return Reply(0, {"code": "unavailable", "detail": failure})

    def _send(
        self, member: int, method: str, path: str, body: object, headers: dict[str, str], timeout: float
    ) -> Reply:
        url = self.endpoints[member]
        connect = http.client.HTTPSConnection if url.scheme == "https" else http.client.HTTPConnection
        try:
            with contextlib.closing(connect(url.netloc, timeout=timeout)) as connection:
                data = None if body is None else json.dumps(body)
                connection.request(method, url.path.rstrip("/") + path, data, {**self.headers, **headers})
                response = connection.getresponse()
                return Reply(response.status, dict(json.load(response)), response.getheader("Concord-Cluster", ""))
        except (OSError, http.client.HTTPException, TypeError, ValueError) as error:  # Also a proxy's error page.
            return Reply(0, {"detail": f"{url.netloc}: {error}"})


class Lock:
    """One claim on a lock, under a lease that owns nothing else. Get one from `hold`."""

    def __init__(self, client: Client, path: str, ttl: float) -> None:
        self.token = 0  # The fencing token.
        self.cluster = ""  # The cluster that issued the lease and the token.
        self._client = client
        self._url = "/v1/locks/" + urllib.parse.quote(path.lstrip("/"))
        self._ttl = ttl
        self._lease = ""
        self._closed = threading.Event()
        # Once the lease is granted, only the renewing thread writes these three.
        self._deadline = 0.0
        self._revision = 0
        self._refusal = ""

    def check(self) -> None:
        """Raises Lost unless a step of up to a fifth of the TTL may begin. It never waits for the network."""
        if self._refusal:
            raise Lost(self._refusal)
        if now() >= self._deadline:
            raise Lost("the lease was not renewed in time")
        if 0 < self.token < self._revision:
            raise Lost("someone else released the lock")

    def acquire(self) -> None:
        self._grant_lease()
        # Each request extends the wait of the one before it, so the lease keeps its place in the queue.
        claim, interval = {"lease": self._lease, "wait": "60s"}, min(self._ttl / 2, 20)
        while not self.token:
            reply = self._call("POST", self._url, claim, {}, now() + interval, patience=interval)
            if reply.status == 200:  # A refusal can contain a token too: that of the holder.
                self.token = reply.body["token"]
            elif reply.body.get("code") in ("lease_expired", "lease_not_found", "other_cluster"):
                raise Lost(str(reply))
            elif reply.body.get("code") not in ("unavailable", "lock_timeout"):
                raise Refused(str(reply))
            self.check()

    def release(self) -> None:
        """Raises Lost if the lock was taken away since the last renewal."""
        # Without the key, a retry of a successful release would look like a loss.
        url, headers = f"{self._url}?lease={self._lease}&token={self.token}", {"Idempotency-Key": uuid.uuid4().hex}
        reply = self._call("DELETE", url, None, headers, now() + min(self._ttl, 5))
        if reply.status not in (0, 200):
            raise Lost(str(reply))

    def close(self) -> None:
        """Revokes the lease, which also voids lock requests in flight. If that fails, the lease expires."""
        self._refusal = "the lock was given up"
        self._closed.set()
        if self._lease:
            self._call("DELETE", f"/v1/leases/{self._lease}", None, {}, now() + min(self._ttl, 5))

    def _grant_lease(self) -> None:
        process = {
            "host": socket.gethostname(),
            "pid": os.getpid(),
            "user": os.environ.get("USER") or os.getuid(),
            "program": os.path.basename(sys.argv[0]),
        }
        headers = {"Idempotency-Key": uuid.uuid4().hex, "Concord-Process": urllib.parse.urlencode(process)}
        sent = now()  # The TTL counts from before the first attempt.
        body = {"ttl": f"{round(self._ttl * 1000)}ms"}
        reply = self._call("POST", "/v1/leases", body, headers, sent + self._ttl / 2)
        if reply.status != 201:
            raise Refused(str(reply)) if reply.status else Lost(str(reply))
        self.cluster = reply.cluster
        self._lease = reply.body["lease"]
        self._deadline = sent + USABLE * self._ttl
        threading.Thread(target=self._renew, args=(sent,), daemon=True).start()

    def _renew(self, sent: float) -> None:
        while not self._closed.wait(sent + self._ttl / 3 - now()):
            sent = now()
            reply = self._call("POST", f"/v1/leases/{self._lease}/keepalive", None, {}, self._deadline)
            if reply.status != 200:
                self._refusal = str(reply)
                return
            self._revision = max(self._revision, reply.body["revision"])
            self._deadline = sent + USABLE * self._ttl

    def _call(
        self, method: str, path: str, body: object, headers: dict[str, str], until: float, patience: float = 0
    ) -> Reply:
        if self.cluster:  # In a rebuilt cluster, the same lease id belongs to someone else.
            headers = {**headers, "Concord-Cluster": self.cluster}
        return self._client.call(method, path, body, headers, until, patience or min(self._ttl / 10, 1))


@contextlib.contextmanager
def hold(client: Client, path: str, ttl: float) -> Iterator[Lock]:
    """Waits for the lock, and keeps it until the block ends. The block must call `check` before each step."""
    while True:
        with contextlib.closing(Lock(client, path, ttl)) as lock:
            try:
                lock.acquire()
            except Lost as error:  # No work has begun, so a new lease can queue again.
                print(f"lock: still waiting: {error}", file=sys.stderr)
                continue
            yield lock
            lock.check()
            lock.release()
            return


def work(lock: Lock, seconds: float) -> None:
    """Stands for your job, which sends the token with each write to the protected resource."""
    end = now() + seconds
    while True:
        lock.check()
        os.write(1, f"{time.time_ns()} {lock.cluster or '-'} {lock.token}\n".encode())
        time.sleep(0.02)
        if now() >= end:
            return


def main() -> int:
    try:
        path, ttl, seconds = sys.argv[1], *map(float, sys.argv[2:])
        if not (0 < ttl < 1e9 and 0 <= seconds < 1e9):
            raise ValueError
    except (IndexError, ValueError):
        print("usage: lock.py PATH TTL_SECONDS WORK_SECONDS", file=sys.stderr)
        return 1
    # The exception ends the work first, and then leaves `hold`.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    endpoints = os.environ.get("CONCORD_ENDPOINTS") or "http://127.0.0.1:7400"
    try:
        client = Client(endpoints.split(","), os.environ.get("CONCORD_TOKEN", "").strip())
        with hold(client, path, ttl) as lock:
            work(lock, seconds)
    except Lost as error:
        print(f"lock: the lock was lost: {error}", file=sys.stderr)
        return 125
    except (Refused, ValueError) as error:
        print(f"lock: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
