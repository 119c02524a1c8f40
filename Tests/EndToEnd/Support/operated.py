"""A secure cluster, and what its operator types."""
import contextlib
import json
import subprocess
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from advice import doctor_of
from launcher import (
    Member,
    ask,
    check,
    form_secure,
    run,
    trusting,
    typed,
    until,
)

MEBIBYTE = 1 << 20
# These trials are not about elections, and share the machine with others.
CALM = ["--election-timeout", "1500ms"]


class Cluster:
    """Three members with TLS and tokens."""

    def __init__(self, prepare: Callable[[Member], object] = lambda _: None) -> None:
        self.members = [Member(name, flags=CALM).with_certificate() for name in "abc"]
        for member in self.members:
            prepare(member)
        form_secure(self.members)
        self.findings = doctor_of(self.members)

    def attempt(self, *words: object, token: str = "admin") -> subprocess.CompletedProcess[str]:
        return typed(self.members, *words, token=token)

    def type(self, *words: object, code: int = 0, token: str = "admin") -> str:
        result = self.attempt(*words, token=token)
        check(result.returncode == code, f"{words} exited with {result.returncode}: {result.stdout}{result.stderr}")
        return result.stdout + result.stderr

    @contextlib.contextmanager
    def meanwhile(self, *words: object) -> Iterator[None]:
        with ThreadPoolExecutor(1) as pool:
            typed = pool.submit(self.type, *words)
            yield
            typed.result()

    def json(self, *words: object, token: str = "admin") -> Any:
        return json.loads(self.attempt("--json", *words, token=token).stdout)

    def add_token(self, name: str, rights: str, *flags: str) -> dict[str, str]:
        """Returns the header that carries it."""
        self.type("role", "set", name, "--allow", rights)
        self.type("token", "create", name, "--role", name, "--out", f"{name}.token", *flags)
        return {"Authorization": f"Bearer {Path(f'{name}.token').read_text().strip()}"}

    def finds(self, name: str, *words: str) -> str:
        """Waits until the doctor has a finding with this id and these words, and returns what it prints."""
        def found() -> bool:
            return any(one["id"] == name and all(word in f"{one['text']} {one['advice']}" for word in words)
                       for one in self.json("doctor")["findings"])

        until(found, lambda: f"{name} with {words}, but the doctor says: {self.attempt('doctor').stdout}")
        return self.attempt("doctor").stdout

    def is_well(self) -> None:
        until(lambda: self.attempt("doctor").returncode == 0, lambda: f"health: {self.attempt('doctor').stdout}")

    def put_all(self, writes: Iterable[tuple[str, bytes]], members: Sequence[Member] = ()) -> list[int]:
        """Writes on four connections, and returns the statuses."""
        todo, targets = iter(list(writes)), members or self.members

        def write(number: int) -> list[int]:
            member = targets[number % len(targets)]
            headers = {"Authorization": f"Bearer {member.token}"}
            with contextlib.closing(member.connect(trusting())) as connection:
                return [ask(connection, "PUT", f"/v1/kv{path}?parents", value, headers).status for path, value in todo]

        with ThreadPoolExecutor(4) as pool:
            return [status for statuses in pool.map(write, range(4)) for status in statuses]


def on_small_disk(member: Member, mebibytes: int) -> None:
    Path(f"{member.name}.disk").mkdir()
    run("mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "none", f"{member.name}.disk")
    Path(f"{member.name}.disk/data").mkdir(mode=0o700)
    Path(member.name).symlink_to(f"{member.name}.disk/data")


def gauge(member: Member, name: str) -> float:
    lines = member.get("/metrics").decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith((f"{name} ", f"{name}{{")))
