"""Mock members that answer as a test tells them, and a clock that the test can move."""

import contextlib
import http.server
import itertools
import json
import logging
import os
import threading
import time
import unittest
import urllib.parse
from dataclasses import dataclass, field

import concord
from launcher import PATIENCE, until

CLUSTER = "c1"
# The tests move the clock, so no lease is lost because the machine is slow.
TTL = 200

for name in [name for name in os.environ if name.startswith("CONCORD_")]:
    del os.environ[name]
logging.getLogger("concord").addHandler(logging.NullHandler())

_real_clock = time.clock_gettime
_suspended = 0.0
time.clock_gettime = lambda clock: _real_clock(clock) + (_suspended if clock == time.CLOCK_BOOTTIME else 0)


def suspend(seconds):
    """Acts like a suspension of the machine, which only CLOCK_BOOTTIME notices."""
    global _suspended
    _suspended += seconds


def flush_logs():
    """Records are handled on another thread, so one test could see those of the test before."""
    for runtime in concord._runtime._runtimes[-1:]:
        runtime.flush_log(PATIENCE)


@dataclass
class Seen:
    member: int
    port: int
    method: str
    path: str
    query: dict
    headers: dict
    body: object


@dataclass
class Answer:
    body: object
    status: int = 200
    headers: dict = field(default_factory=dict)


def problem(status, code, **fields):
    return Answer({"code": code, "detail": code, "retryable": status in (408, 429, 503, 504), **fields}, status)


def lines(*documents):
    """A stream that breaks off after the documents."""
    data = b"".join(it if isinstance(it, bytes) else json.dumps(it).encode() + b"\n" for it in documents)
    head = f"HTTP/1.1 200 OK\r\nConcord-Cluster: {CLUSTER}\r\nTransfer-Encoding: chunked\r\n\r\n{len(data):x}\r\n"
    return head.encode() + data + b"\r\n"


BROKEN = b""
SILENT = object()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(OSError):
            super().handle()

    def serve(self):
        url = urllib.parse.urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        body = json.loads(body) if body.startswith(b"{") else body
        seen = Seen(self.server.number, self.client_address[1], self.command, url.path, query, dict(self.headers), body)
        answer = self.server.test.answer(seen)
        if answer is SILENT:
            self.rfile.read()
        elif isinstance(answer, bytes):
            self.wfile.write(answer)
        self.close_connection = not isinstance(answer, Answer)
        if isinstance(answer, Answer):
            data = answer.body if isinstance(answer.body, bytes) else json.dumps(answer.body).encode()
            self.send_response(answer.status)
            for name, value in {"Concord-Cluster": CLUSTER, "Content-Length": len(data), **answer.headers}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(data)

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = serve

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 256


class Scripted(unittest.TestCase):
    """Three members that grant whatever is asked, unless `script` says otherwise."""

    def setUp(self):
        flush_logs()
        self.seen = []
        self.scripts = {}
        self.grants = {}
        # Members of release 0.5.0 ignore the lock that a grant names.
        self.grants_take_locks = False
        self._lease_numbers = itertools.count(1)
        self.endpoints = []
        for number in range(3):
            server = Server(("127.0.0.1", 0), Handler)
            server.number, server.test = number, self
            threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
            self.addCleanup(server.server_close)
            self.addCleanup(server.shutdown)
            self.endpoints.append(f"127.0.0.1:{server.server_port}")
        self.client = self.enterContext(concord.Client(self.endpoints))
        self.tasks = concord.AsyncClient(self.endpoints)

    def script(self, start, *answers, then=None):
        """The next requests that begin so get these answers, and later ones `then`. None is the usual answer."""
        self.scripts[start] = (list(answers), then)

    def requests(self, start):
        return [it for it in list(self.seen) if f"{it.method} {it.path}".startswith(start)]

    def arrived(self, start, count=1):
        until(lambda: len(self.requests(start)) >= count, f"{count} of {start}")
        return self.requests(start)

    def hold_back(self, start):
        """The next such request gets its usual answer once the returned event is set. Later ones get none."""
        event = threading.Event()
        self.addCleanup(event.set)
        self.script(start, lambda _: event.wait(PATIENCE) and None, then=SILENT)
        return event

    def answer(self, seen):
        answer = None
        for start, (answers, then) in list(self.scripts.items()):
            if f"{seen.method} {seen.path}".startswith(start):
                answer = answers.pop(0) if answers else then
        self.seen.append(seen)
        answer = answer(seen) if callable(answer) else answer
        return self.usual(seen) if answer is None else answer

    def usual(self, seen):
        if seen.path == "/v1/leases":
            # As in a cluster, the id of a write decides whether it is new.
            is_new = seen.headers["Concord-Client"] not in self.grants
            number = self.grants.setdefault(seen.headers["Concord-Client"], next(self._lease_numbers))
            lock = {"token": 7} if self.grants_take_locks and is_new and "Concord-Lock" in seen.headers else {}
            return Answer({"lease": f"{number:016x}", "revision": 1, **lock}, 201)
        if seen.path == "/v1/leases/keepalive":
            return renewed(seen)
        if seen.method == "POST" and seen.path.startswith("/v1/locks/"):
            return Answer({"lease": seen.body["lease"], "token": 7})
        if seen.path.startswith("/v1/locks/"):
            return Answer({"holder": {"lease": "", "token": 7}})
        node = {"path": "/a", "value": "1", "revision": 9, "create_revision": 9, "version": 1}
        return Answer(node, headers={"Concord-Revision": 9})


def renewed(seen, **fields):
    return Answer({"leases": [{"lease": lease, **(fields or {"revision": 1})} for lease in seen.body["leases"]]})
