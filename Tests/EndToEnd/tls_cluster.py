"""The cluster and the load of tls-trial and access-trial."""
import contextlib
import http.client
import json
import os
import random
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

LOOPBACK = "127.0.0.1"
ROOT = Path(__file__).resolve().parents[2]


def check(condition, complaint):
    if not condition:
        raise AssertionError(complaint)


def wait_for(condition, what):
    deadline = time.monotonic() + 30
    while not condition():
        check(time.monotonic() < deadline, f"timed out waiting for {what}")
        time.sleep(0.02)


def run(*words, code=0):
    """Returns the standard output, or the standard error of an expected failure."""
    result = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    check(result.returncode == code, f"{words} exited with {result.returncode}: {result.stderr}")
    return result.stderr if code else result.stdout


def concord(*words, code=0):
    return run("concord", *words, code=code)


def trusting(authorities, identity=None):
    context = ssl.create_default_context(cafile=authorities)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    if identity:
        context.load_cert_chain(f"{identity}.crt", f"{identity}.key")
    return context


class Connection(http.client.HTTPConnection):
    def __init__(self, port, context):
        super().__init__(LOOPBACK, port, timeout=10)
        self.context = context

    def connect(self):
        super().connect()
        if self.context:
            self.sock = self.context.wrap_socket(self.sock, server_hostname=LOOPBACK)

    def ask(self, method, path, body=None, headers=None):
        """Returns the status and the body, or None and the error."""
        try:
            self.request(method, path, body, headers or {})
            response = self.getresponse()
            return response.status, response.read()
        except (OSError, http.client.HTTPException) as error:
            self.close()
            return None, repr(error).encode()


class Member:
    def __init__(self, name, port):
        self.name, self.port, self.process = name, port, None
        self.log = Path(f"{name}.log")
        self.tls = ["--tls-dir", f"pki/members/{name}"]
        self.flags = ["--name", name, "--data", name, "--cluster-secret-file", "secret"]
        self.flags += ["--listen", f"{LOOPBACK}:{port}", "--peer-listen", f"{LOOPBACK}:{port + 1}"]

    def start(self, *flags, program="concordd"):
        with self.log.open("a") as log:
            self.process = subprocess.Popen([program, "serve", *self.flags, *flags], stderr=log)

    def stop(self):
        self.process.terminate()
        check(self.process.wait(30) == 0, f"{self.name} did not stop cleanly")

    def connect(self, context=None):
        return Connection(self.port, context)

    def is_ready(self):
        return self.connect().ask("GET", "/readyz")[0] == 200

    def events(self, name, **fields):
        events = [json.loads(line) for line in self.log.read_text().split("\n")[:-1] if f'"{name}"' in line]
        return [event for event in events if fields.items() <= event.items()]


class Cluster:
    """Three members and their certificates in a temporary directory, which becomes the current one."""

    def __enter__(self):
        self.directory = tempfile.mkdtemp()
        os.chdir(self.directory)
        Path("secret").write_text(os.urandom(32).hex())
        self.everyone = []
        self.members = [self.member(name) for name in "abc"]
        listed = ",".join(f"{member.name}={LOOPBACK}:{member.port + 1}" for member in self.members)
        for member in self.members:
            member.flags += ["--cluster", listed]
        self.urls = ",".join(f"https://{LOOPBACK}:{member.port}" for member in self.members)
        concord("tls", "init", "pki", "--member", listed)
        return self

    def __exit__(self, failure, *_):
        for member in self.everyone:
            if member.process:
                member.process.kill()
                member.process.wait()
                if failure:
                    print(f"{member.log} ends in:", *member.log.read_text().splitlines()[-6:], sep="\n", file=sys.stderr)
        os.chdir(ROOT)
        shutil.rmtree(self.directory)

    def member(self, name):
        """Adds a member with two free ports, below the range that outgoing connections use."""
        while True:
            port = random.randrange(10_000, 30_000, 2)
            with contextlib.suppress(OSError):
                with socket.create_server((LOOPBACK, port)), socket.create_server((LOOPBACK, port + 1)):
                    if all(member.port != port for member in self.everyone):
                        self.everyone.append(Member(name, port))
                        return self.everyone[-1]

    def start_with_tls(self):
        for member in self.members:
            member.start(*member.tls)
        self.wait_until_ready()

    def wait_until_ready(self):
        wait_for(lambda: all(member.is_ready() for member in self.members), "all members to be ready")


class Load:
    """Writers that read back each write. Half of them keep their connection, and half open one per write.

    Any status other than success fails the trial. With `fails_over`, a writer whose connection is refused or closed
    sends its request to the next member, as any client of a restarting cluster must.
    """

    def __init__(self, cluster, context, fails_over):
        self.members, self.context, self.headers = cluster.members, context, {}
        self.attempts = len(self.members) if fails_over else 1
        self.writes = [0] * 6
        self.is_running = True

    def __enter__(self):
        self.pool = ThreadPoolExecutor(len(self.writes))
        self.writers = [self.pool.submit(self.write, index) for index in range(len(self.writes))]
        return self

    def __exit__(self, failure, *_):
        try:
            if not failure:
                self.advance()
        finally:
            self.is_running = False
            self.pool.shutdown()
        for writer in self.writers:
            writer.result()
        if not failure:
            print(f"{2 * sum(self.writes)} requests, none failed")

    def advance(self):
        """Waits until every writer has made progress with the current settings."""
        for index, goal in enumerate([count + 10 for count in self.writes]):
            wait_for(lambda: self.writes[index] >= goal or self.writers[index].done(), "the writers")

    def write(self, index):
        path, connections = f"/v1/kv/writer-{index}", []

        def ask(method, target, body, headers):
            for attempt in range(self.attempts):
                connection = connections[(index + attempt) % len(connections)]
                status, reply = connection.ask(method, target, body, self.headers | headers)
                if status:
                    break
            check(status in (200, 201), f"{method} {target}: {status} {reply}")
            return reply

        while self.is_running:
            if index % 2 or not connections or connections[0].context is not self.context:
                context = self.context
                connections = [member.connect(context) for member in self.members]
            value = f"{index}-{self.writes[index]}"
            ask("PUT", path, value, {"Idempotency-Key": f"tls-trial-write-{value}"})
            node = json.loads(ask("GET", path, None, {}))
            self.writes[index] += 1
            check((node["value"], node["version"]) == (value, self.writes[index]), f"wrote {value}, but read {node}")
