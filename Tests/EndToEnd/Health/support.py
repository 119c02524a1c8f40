"""Clusters, backends and lists for the parts. A part has its own network, so all ports are fixed."""
import http.server
import json
import ssl
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from launcher import LOOPBACK, PATIENCE, Member, Process, check, cluster, equal, run, until

Document = dict[str, Any]

SCHEDULE = {"interval": "1s", "timeout": "500ms", "fall": 3, "rise": 2}
# The parts share the processors. A longer election timeout keeps a leader in place until a part moves it.
CALM = ["--election-timeout", "2s"]
ALLOW_LOOPBACK = ["--probe-allow", "127.0.0.0/8"]
# Servers that refuse to be root, or would switch to a user that the namespace lacks, start as nobody.
AS_NOBODY = ["unshare", "--map-user=65534", "--map-group=65534"]


def bound(interval: float = 1, timeout: float = 0.5, fall: int = 3) -> float:
    """The seconds within which a stable leader unlists a dead instance. The defaults are those of SCHEDULE."""
    return (fall + 1) * (interval + 2 * timeout)


def name_host(name: str, address: str) -> None:
    with Path("hosts").open("a") as hosts:
        hosts.write(f"{address} {name}\n")


def becomes(read: Callable[[], object], expected: object, what: str, seconds: float = PATIENCE,
            since: float | None = None) -> float:
    """Waits until `read` returns `expected`, at most `seconds` from `since`. Returns the seconds that it took."""
    since = since or time.monotonic()
    while True:
        found, elapsed = read(), time.monotonic() - since
        check(elapsed <= seconds, f"{what}: expected {expected} within {seconds} s, found {found} at {elapsed:.1f} s")
        if found == expected:
            return elapsed
        time.sleep(0.1)


def stays(read: Callable[[], object], expected: object, what: str, seconds: float) -> None:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        equal(read(), expected, what)
        time.sleep(0.1)


# MARK: Members

def founders(*flags: str, names: str = "abc") -> list[Member]:
    """Returns members with the ports that the guides use, and does not start them."""
    return cluster([Member(name, port=7400 + 10 * index, flags=[*flags, "--dns-listen", f"{LOOPBACK}:86{index}0"])
                    for index, name in enumerate(names)])


def status(member: Member, field: str) -> Any:
    return member.get("/v1/status")[field]


def revision(member: Member) -> int:
    return int(member.get("/v1/services")["revision"])


def dig(*query: str, server: str = LOOPBACK, port: int = 8600) -> list[str]:
    return sorted(run("dig", "-p", port, f"@{server}", "+tries=1", "+short", *query).splitlines())


# MARK: Services

def permanent(address: str, port: int, *checks: Document, **fields: object) -> Document:
    """Returns a registration. Probed checks follow SCHEDULE, and unnamed ones are numbered."""
    named = [{"name": f"check{number}", **({} if "report" in one else SCHEDULE), **one}
             for number, one in enumerate(checks)]
    return {"lease": "none", "address": address, "port": port, **({"checks": named} if named else {}), **fields}


class Service:
    """One service, as one member shows it."""

    def __init__(self, member: Member, name: str = "web") -> None:
        self.member, self.name, self.target = member, name, f"/v1/services/{name}"

    def register(self, instance: str, registration: Document) -> Any:
        return self.member.call("PUT", f"{self.target}/{instance}", registration)

    def instances(self, query: str = "") -> dict[str, Document]:
        return {instance["id"]: instance for instance in self.member.get(self.target + query)["instances"]}

    def listed(self) -> list[str]:
        return list(self.instances())

    def statuses(self) -> dict[str, str]:
        return {name: instance["status"] for name, instance in self.instances("?all").items()}

    def reason(self, instance: str) -> str:
        return str(self.instances("?all")[instance]["checks"][0]["reason"])


class Watch:
    """Records every list that a member streams for a service."""

    def __init__(self, service: Service) -> None:
        member = service.member
        flags = ["--cacert", "pki/ca.crt", "-H", f"Authorization: Bearer {member.token}"] if member.token else []
        self.process = Process("watch", ["curl", "-fsSN", *flags, f"{member.url}{service.target}?watch"])
        until(self.lists, "the watch has its first list")

    def lists(self) -> list[list[str]]:
        check(self.process.is_running(), "the watch has ended")
        documents = [json.loads(line) for line in self.process.out.split("\n")[:-1]]
        return [[one["id"] for one in document["instances"]] for document in documents if "instances" in document]


# MARK: Backends

def web_server(address: str, port: int) -> list[object]:
    """Returns the command of a server that knows nothing of Concord. Its page is its address."""
    home = Path(f"web-{address}").resolve()
    home.mkdir(exist_ok=True)
    (home / "index.html").write_text(f"{address}\n")
    (home / "metrics").write_text("up_and_well 1\n")
    return [sys.executable, "-m", "http.server", "-d", home, "-b", address, port]


class Handler(http.server.BaseHTTPRequestHandler):
    server: "Backend"

    def handle(self) -> None:
        self.server.callers.append(self.client_address[0])
        super().handle()

    def do_GET(self) -> None:
        self.server.requests.append(self)
        self.server.answer(self)

    do_HEAD = do_GET

    def log_message(self, *_: object) -> None:
        pass


class Backend(http.server.ThreadingHTTPServer):
    """An HTTP server in this process, which answers with `status` and records its callers and their requests."""

    request_queue_size = 128

    def __init__(self, address: str, port: int = 8000, status: int = 200, tls: ssl.SSLContext | None = None) -> None:
        super().__init__((address, port), Handler)
        self.address, self.port, self.status = address, port, status
        self.authority = f"{address}:{port}"
        self.url = f"{'https' if tls else 'http'}://{self.authority}/health"
        self.headers: dict[str, str] = {}
        self.callers: list[str] = []
        self.requests: list[Handler] = []
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def answer(self, request: Handler) -> None:
        request.send_response(self.status)
        for name, value in {"Content-Length": "0", **self.headers}.items():
            request.send_header(name, value)
        request.end_headers()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """A probe may hang up at any time."""
        if not isinstance(sys.exception(), OSError):
            super().handle_error(request, client_address)

    def close(self) -> None:
        self.shutdown()
        self.server_close()

    def registration(self, **fields: object) -> Document:
        return permanent(self.address, self.port, {"http": self.url}, **fields)
