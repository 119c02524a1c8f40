"""Starts members and other processes for the end-to-end tests. Their files are in the current directory."""
import contextlib
import http.client
import json
import os
import random
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, NamedTuple, Self, TypeVar

LOOPBACK = "127.0.0.1"
ROOT = Path(__file__).resolve().parents[3]
PROGRAMS = Path(os.environ.get("CONCORD_BIN") or ROOT / ".build/release").resolve()
# This is the runner's environment, before any part has changed it.
INHERITED = dict(os.environ)
# Every process inherits this, unless it is given an environment of its own.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("CONCORD_")}
ENVIRONMENT["PATH"] = f"{PROGRAMS}:{os.environ['PATH']}"
# Only a failing test waits this many seconds.
PATIENCE = 30
LAST_RELEASE_LEVEL = 6

T = TypeVar("T")
M = TypeVar("M", bound="Member")
Headers = Mapping[str, str] | None


def check(condition: object, complaint: str) -> None:
    if not condition:
        raise AssertionError(complaint)


def equal(found: object, expected: object, what: str) -> None:
    check(found == expected, f"{what}: expected {expected!r}, found {repr(found)[:2000]}")


def until(condition: Callable[[], T | None], what: str | Callable[[], str], seconds: float = PATIENCE) -> T:
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting: {what() if callable(what) else what}")
        time.sleep(0.05)
    return result


def attempt(*words: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(word) for word in words], env=ENVIRONMENT, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=False)


def run(*words: object, code: int = 0) -> str:
    """Returns the standard output, or the standard error of an expected failure."""
    result = attempt(*words)
    said = result.stderr or result.stdout[-2000:]
    check(result.returncode == code, f"{words} exited with {result.returncode}: {said}")
    return result.stderr if code else result.stdout


def shown(*words: object) -> bool:
    """Runs a program whose output is that of the case, and returns whether it has succeeded."""
    return subprocess.run([str(word) for word in words], env=ENVIRONMENT, check=False).returncode == 0


def concord(*words: object, code: int = 0) -> str:
    return run(PROGRAMS / "concord", *words, code=code)


TAKEN_PORTS: set[int] = set()


def free_port() -> int:
    """Returns the first of four free ports, below the range that outgoing connections use."""
    while True:
        port = random.randrange(10_000, 30_000, 4)
        if port not in TAKEN_PORTS:
            TAKEN_PORTS.add(port)
            with contextlib.suppress(OSError):
                for offset in range(4):
                    socket.create_server((LOOPBACK, port + offset)).close()
                return port


class Process(subprocess.Popen[bytes]):
    """A program in its own session, whose output goes to files."""

    started: ClassVar[list["Process"]] = []

    def __init__(self, name: str, words: Sequence[object], env: Mapping[str, str] = ENVIRONMENT,
                 stdin: int = subprocess.DEVNULL, **options: Any) -> None:
        self.name = name
        self.paths = [Path(f"{len(self.started):03}-{name}.{stream}").resolve() for stream in ("out", "err")]
        with self.paths[0].open("w") as out, self.paths[1].open("w") as err:
            super().__init__([str(word) for word in words], env=env, stdin=stdin, stdout=out, stderr=err,
                             start_new_session=True, **options)
        self.started.append(self)

    @property
    def out(self) -> str:
        return self.paths[0].read_text(errors="replace")

    @property
    def err(self) -> str:
        return self.paths[1].read_text(errors="replace")

    def is_running(self) -> bool:
        return self.poll() is None

    def memory(self, field: str = "VmHWM") -> int:
        """Returns a size in bytes from /proc/PID/status, by default the peak of the resident memory."""
        return int(Path(f"/proc/{self.pid}/status").read_text().split(f"{field}:")[1].split()[0]) * 1024

    def processor_seconds(self) -> float:
        fields = Path(f"/proc/{self.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def signal(self, number: int) -> None:
        check(self.is_running(), f"{self.name} has exited with {self.returncode}")
        self.send_signal(number)

    def wait(self, timeout: float | None = PATIENCE) -> int:
        return super().wait(timeout)

    def kill(self) -> None:
        """Kills the whole process group, and waits for the end."""
        if self.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)
            self.wait()


def show_ends() -> None:
    """Prints the last lines of every process's output, and of the records of jobs."""
    for path in sorted(path for pattern in ("*.out", "*.err", "*.job") for path in Path().glob(pattern)):
        for line in path.read_text(errors="replace").splitlines()[-6:]:
            print(f"    {path}: {line[:300]}", file=sys.stderr)


@contextlib.contextmanager
def sandbox() -> Iterator[None]:
    """Gives a step of a case a directory of its own. At the end, kills the processes that were started in it."""
    first = len(Process.started)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory, contextlib.chdir(directory):
        try:
            yield
        except Exception:
            show_ends()
            raise
        finally:
            for process in reversed(Process.started[first:]):
                process.kill()


def secret_flags() -> list[str]:
    """Returns the flags for a cluster secret, which is created once."""
    if not Path("secret").exists():
        Path("secret").touch(0o600)
        Path("secret").write_text(os.urandom(32).hex())
    return ["--cluster-secret-file", "secret"]


def trusting(authorities: str = "pki/ca.crt", identity: str | None = None) -> ssl.SSLContext:
    """`identity` is the path of a certificate and its key, without the extension."""
    context = ssl.create_default_context(cafile=authorities)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    if identity:
        context.load_cert_chain(f"{identity}.crt", f"{identity}.key")
    return context


class Reply(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: Any


def ask(connection: http.client.HTTPConnection, method: str, target: str, body: Any = None,
        headers: Headers = None) -> Reply:
    """Sends a dictionary as JSON, and decodes a body that is JSON."""
    body = json.dumps(body) if isinstance(body, dict) else body
    connection.request(method, target, body.encode() if isinstance(body, str) else body, headers or {})
    response = connection.getresponse()
    is_document = response.headers.get_content_type() in ("application/json", "application/problem+json")
    # A stream has no end to wait for.
    content = response.read() if response.getheader("Content-Length") else b""
    return Reply(response.status, response.headers, json.loads(content) if is_document and content else content)


class Member:
    """One concordd. As with `concordd dev`, its ports for HTTP, peers and ZooKeeper follow each other."""

    process: Process

    def __init__(self, name: str = "a", host: str = LOOPBACK, port: int | None = None, flags: Sequence[str] = (),
                 programs: Path | str = PROGRAMS) -> None:
        self.name, self.host, self.flags, self.programs = name, host, list(flags), programs
        self.port = port or free_port()
        self.peer_port, self.zookeeper_port = self.port + 1, self.port + 2
        self.address, self.peer = (host, self.port), f"{host}:{self.peer_port}"
        # With TLS, this is the default of --admin-socket.
        self.admin_socket = f"{name}/admin.sock"
        self.tls_directory: str | None = None
        # The requests of `ask` and `concord` carry this token.
        self.token: str | None = None
        # This command runs the member, for example in another network namespace.
        self.wrapper: list[str] = []

    @property
    def url(self) -> str:
        return f"{'https' if self.tls_directory else 'http'}://{self.host}:{self.port}"

    def with_zookeeper(self) -> Self:
        self.flags += ["--zookeeper-listen", f"{self.host}:{self.zookeeper_port}"]
        return self

    def with_certificate(self, *flags: str) -> Self:
        """Makes the member require TLS, with a certificate of the authorities in `pki`, which are created once."""
        if not Path("pki").exists():
            concord("tls", "init", "pki")
        concord("tls", "member", "pki", self.name, "--host", self.host, *flags)
        self.tls_directory = f"pki/members/{self.name}"
        return self

    def launch(self, *flags: str) -> Self:
        """Starts the process without waiting. The flags apply to this start only."""
        words = [f"{self.programs}/concordd", "serve", "--name", self.name, "--data", self.name]
        words += ["--listen", f"{self.host}:{self.port}", "--peer-listen", self.peer]
        words += ["--tls-dir", self.tls_directory] if self.tls_directory else []
        self.process = Process(f"member-{self.name}", [*self.wrapper, *words, *self.flags, *flags])
        return self

    def is_ready(self) -> bool:
        check(self.process.is_running(), f"{self.name} has exited with {self.process.returncode}")
        with contextlib.suppress(OSError), contextlib.closing(self.connect()) as connection:
            return ask(connection, "GET", "/readyz").status == 200
        return False

    def ready(self) -> Self:
        until(lambda: self.is_ready() and not self.is_raising_level(), f"{self.name} is ready")
        return self

    def is_raising_level(self) -> bool:
        """A new cluster of a release can be ready at level 1. One that refuses to tell its level is past that."""
        with contextlib.suppress(OSError):
            status = self.ask("GET", "/v1/status")
            level = status.body["feature_level"] if status.status == 200 else LAST_RELEASE_LEVEL
            return bool(level < LAST_RELEASE_LEVEL and level < self.highest_level)
        return False

    @property
    def highest_level(self) -> int:
        return int(self.get("/v1/version")["feature_level"])

    def at_highest_level(self) -> Self:
        until(lambda: self.get("/v1/status")["feature_level"] == self.highest_level, "the feature level rises")
        return self

    def leads(self) -> bool:
        return bool(self.get("/v1/status")["role"] == "leader")

    def start(self, *flags: str) -> Self:
        return self.launch(*flags).ready()

    def stop(self, number: int = signal.SIGTERM) -> None:
        self.process.signal(number)
        check(self.process.wait() == 0 or number != signal.SIGTERM, f"{self.name} did not stop cleanly")

    def events(self, name: str, **fields: object) -> list[dict[str, Any]]:
        """Returns the log events with this name and these fields since the last start."""
        events = [json.loads(line) for line in self.process.err.split("\n")[:-1] if f'"event":"{name}"' in line]
        return [event for event in events if fields.items() <= event.items()]

    def logged(self, name: str) -> list[dict[str, Any]]:
        """Waits for such an event. A thread of its own writes the log, so a line may come after the reply."""
        return until(lambda: self.events(name), f"{self.name} logs {name}")

    def concord(self, *words: object) -> str:
        """Runs the command line against this member, as its administrator."""
        flags = ["--ca-file", "pki/ca.crt"] if self.tls_directory else []
        flags += ["--token-file", "admin.token"] if self.token else []
        return concord("--endpoints", self.url, *flags, *words)

    def require_tokens(self) -> Self:
        Path("admin.token").unlink(missing_ok=True)
        concord("token", "init", "--socket", self.admin_socket, "--out", "admin.token")
        self.token = Path("admin.token").read_text().strip()
        return self

    def connect(self, context: ssl.SSLContext | None = None) -> http.client.HTTPConnection:
        if context:
            return http.client.HTTPSConnection(*self.address, timeout=2 * PATIENCE, context=context)
        return http.client.HTTPConnection(*self.address, timeout=2 * PATIENCE)

    def ask(self, method: str, target: str, body: Any = None, headers: Headers = None) -> Reply:
        headers = {**({"Authorization": f"Bearer {self.token}"} if self.token else {}), **(headers or {})}
        with contextlib.closing(self.connect(trusting() if self.tls_directory else None)) as connection:
            return ask(connection, method, target, body, headers)

    def call(self, method: str, target: str, body: Any = None, headers: Headers = None) -> Any:
        """Returns the body of a request that must succeed."""
        reply = self.ask(method, target, body, headers)
        check(reply.status in (200, 201), f"{method} {target}: {reply.status} {reply.body}")
        return reply.body

    def get(self, target: str) -> Any:
        return self.call("GET", target)

    def put(self, path: str, value: str | bytes) -> Any:
        return self.call("PUT", f"/v1/kv{path}?parents", value)

    def value(self, path: str) -> Any:
        return self.get(f"/v1/kv{path}?raw")

    def lease(self, ttl: str = "10m", headers: Headers = None) -> Any:
        return self.call("POST", "/v1/leases", {"ttl": ttl}, headers)["lease"]


def cluster(members: Sequence[M]) -> list[M]:
    """Makes the members the founders of one cluster, and does not start them."""
    for member in members:
        member.flags += ["--cluster", ",".join(f"{peer.name}={peer.peer}" for peer in members)]
    return list(members)


def start_all(members: Sequence[M]) -> list[M]:
    """Returns the members once they are ready, the leader first."""
    for member in members:
        member.launch()
    for member in members:
        member.ready()
    return sorted(members, key=lambda member: not member.leads())


def urls(members: Sequence[Member]) -> str:
    return ",".join(member.url for member in members)


def form(members: Sequence[M]) -> list[M]:
    """Starts the members as one cluster, and returns them in the same order once they are ready."""
    for member in cluster(members):
        member.launch()
    return [member.ready() for member in members]


def form_secure(members: Sequence[M]) -> list[M]:
    """Does the same with TLS and tokens. The requests to each member carry the administrator's token."""
    form([member if member.tls_directory else member.with_certificate() for member in members])
    token = members[0].require_tokens().token
    for member in members:
        member.token = token
    return list(members)


def leader(members: Sequence[M]) -> M:
    running = [member for member in members if member.process.is_running()]
    return until(lambda: next((member for member in running if member.leads()), None), "a leader")


def client_settings(members: Sequence[Member]) -> dict[str, str]:
    """Returns the variables that make a client the administrator of a secure cluster."""
    return {"CONCORD_ENDPOINTS": urls(members), "CONCORD_CA_FILE": os.path.abspath("pki/ca.crt"),
            "CONCORD_TOKEN_FILE": os.path.abspath("admin.token")}


def typed(members: Sequence[Member], *words: object, token: str = "admin") -> subprocess.CompletedProcess[str]:
    """Runs the command line against the members, with the token in TOKEN.token if they have tokens."""
    flags = ["--ca-file", "pki/ca.crt"] if Path("pki").exists() else []
    flags += ["--token-file", f"{token}.token"] if members[0].token else []
    return attempt(PROGRAMS / "concord", "--endpoints", urls(members), *flags, *words)
