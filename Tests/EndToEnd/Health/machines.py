"""Members and agents in network namespaces of their own, with TLS and tokens. The part's own routes between them."""
import contextlib
import json
import signal
import subprocess
import sys
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple, Self

from faults import add_host, member_in_namespace
from launcher import PROGRAMS, Member, Process, check, form_secure, run, until, urls
from support import CALM

CONSUL, NATIVE = "http://127.0.0.1:8500", "http://127.0.0.1:7400"
RIGHTS = {
    "agent": "services:admin:/@machines/,services:write:/,leases:write",
    "app": "services:write:/,leases:write,consul:write:,kv:write:/",
    "reader": "services:read:/",
}


def secure_member(name: str, number: int, flags: Sequence[str] = CALM) -> Member:
    return member_in_namespace(Member, name, number, *flags).with_certificate()


def secure_cluster(names: str = "abc", programs: Path = PROGRAMS, flags: Sequence[str] = CALM) -> list[Member]:
    """Starts members that know nothing of agents, Consul, DNS or probes, and writes a token for each of RIGHTS."""
    members = [secure_member(name, number, flags) for number, name in enumerate(names)]
    for member in members:
        member.programs = programs
    first = form_secure(members)[0]
    for name, rights in RIGHTS.items():
        first.concord("role", "set", name, "--allow", rights)
        first.concord("token", "create", name, "--role", name, "--out", f"{name}.token")
    return members


def token(name: str) -> str:
    return Path(f"{name}.token").read_text().strip()


class Answer(NamedTuple):
    status: int
    headers: dict[str, str]
    text: str

    @property
    def json(self) -> Any:
        check(self.status < 300, f"{self.status} {self.text}")
        return json.loads(self.text or "null")

    @classmethod
    def parse(cls, output: str) -> Self:
        head, _, text = output.replace("\r", "").partition("\n\n")
        lines = head.splitlines() or ["none 0"]
        fields = (line.split(": ", 1) for line in lines[1:])
        return cls(int(lines[0].split()[1]), {name.lower(): value for name, value in fields}, text)


class Machine:
    """A machine with an agent, which has its defaults unless flags are given."""

    process: Process
    programs = PROGRAMS

    def __init__(self, name: str, place: int | Member, members: Sequence[Member], *flags: str) -> None:
        """The place is the number of a new host, or the member whose host it shares."""
        self.name = name
        self.host, inside = add_host(name, place) if isinstance(place, int) else (place.host, place.wrapper)
        self.reboot()
        script = f'hostname {name}; mount --bind {name}.boot /proc/sys/kernel/random/boot_id; exec "$@"'
        self.wrapper = [*inside, "unshare", "--uts", "sh", "-c", script, "-"]
        self.folder = Path(f"{name}.d")
        self.folder.mkdir()
        self.flags = ["--members", urls(members), "--tls-ca", "pki/ca.crt", "--token-file", "agent.token",
                      "--services", str(self.folder), *flags]

    def reboot(self) -> None:
        """The processes that start from now on see another boot."""
        Path(f"{self.name}.boot").write_text(str(uuid.uuid4()))

    def launch(self, *flags: str) -> Self:
        words = [*self.wrapper, self.programs / "concordd", "agent", *self.flags, *flags]
        self.process = Process(f"agent-{self.name}", words)
        return self

    def start(self, *flags: str) -> Self:
        self.launch(*flags)
        until(lambda: self.ask("GET", f"{NATIVE}/readyz").status == 200, f"the agent of {self.name} is ready")
        return self

    def stop(self) -> None:
        self.process.signal(signal.SIGTERM)
        check(self.process.wait() == 0, f"the agent of {self.name} did not stop cleanly")

    def serve(self, port: int, address: str = "127.0.0.1") -> Process:
        """Starts a web server, by default one that only the machine itself reaches."""
        server = Process("web", [*self.wrapper, sys.executable, "-m", "http.server", "-b", address, port])
        until(lambda: self.ask("GET", f"http://{address}:{port}/", caller=None).status == 200, "the web server listens")
        return server

    def curl(self, method: str, url: str, body: object = None, caller: str | None = "app", *flags: str) -> list[str]:
        words = [*self.wrapper, "curl", "-si", "-X", method, url, *flags]
        words += ["-H", f"Authorization: Bearer {token(caller)}"] if caller else []
        return words + ([] if body is None else ["-H", "Content-Type: application/json", "-d", json.dumps(body)])

    def ask(self, method: str, url: str, body: object = None, caller: str | None = "app", *flags: str) -> Answer:
        words = self.curl(method, url, body, caller, "-m", "20", *flags)
        return Answer.parse(subprocess.run(words, capture_output=True, text=True, check=False).stdout)

    def register(self, service: dict[str, object]) -> None:
        answer = self.ask("PUT", f"{CONSUL}/v1/agent/service/register", service)
        check(answer.status == 200, f"{service}: {answer}")

    def passing(self, service: str) -> list[str]:
        return [one["Node"]["Node"] for one in self.ask("GET", f"{CONSUL}/v1/health/service/{service}?passing").json]

    def dig(self, *query: str) -> str:
        return run(*self.wrapper, "dig", "-p", 8600, "@127.0.0.1", "+tries=1", "+time=3", *query)

    def addresses(self, name: str) -> list[str]:
        return sorted(self.dig("+short", name).split())

    def events(self, name: str) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.process.err.split("\n")[:-1] if f'"event":"{name}"' in line]


@contextlib.contextmanager
def cut_off(machines: Sequence[Machine]) -> Iterator[None]:
    """The machines' packets vanish, in both directions."""
    def change(verb: str) -> None:
        for machine in machines:
            for direction in ("from", "to"):
                run("ip", "rule", verb, direction, machine.host, "blackhole")

    change("add")
    yield
    change("del")
