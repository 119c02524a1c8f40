"""Patroni and Vault, of which one instance is active while it holds a lease and another stands by."""
import abc
import contextlib
import http.client
import json
import os
import pwd
import shutil
import signal
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any, ClassVar, Self

from faults import add_host
from launcher import Process, check, until
from packages import conda_program, needs, virtual_environment


class Instance(abc.ABC):
    """Runs on a host of its own, and stores numbers."""

    PORT: ClassVar[int]
    process: Process

    def __init__(self, name: str, number: int, installation: Path, settings: Mapping[str, object]) -> None:
        self.name, self.home = name, Path.cwd() / name
        self.installation, self.settings = installation, settings
        self.host, self.wrapper = add_host(name, number)
        self.environment = {"PATH": "/usr/bin:/bin:/usr/sbin:/sbin", "HOME": str(self.home), "LANG": "C.UTF-8"}
        self.home.mkdir()

    @classmethod
    def pair(cls, installation: Path, settings: Mapping[str, object]) -> list[Self]:
        """`settings` is the part of the configuration that names the coordination service."""
        return [cls("first", 10, installation, settings), cls("second", 11, installation, settings)]

    def ask(self, method: str, target: str, body: Any = None, token: str = "", seconds: float = 2) -> tuple[int, Any]:
        """Returns the status and the body of a reply. The status is 0 if there is no reply."""
        connection = http.client.HTTPConnection(self.host, self.PORT, timeout=seconds)
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
            connection.request(method, target, json.dumps(body) if body else None,
                               {"Authorization": f"Bearer {token}"} if token else {})
            reply = connection.getresponse()
            return reply.status, json.loads(reply.read() or "{}")
        return 0, {}

    def kill(self) -> None:
        self.process.kill()

    @abc.abstractmethod
    def start(self) -> None: ...

    @abc.abstractmethod
    def is_active(self) -> bool: ...

    @abc.abstractmethod
    def stands_by(self) -> bool: ...

    @abc.abstractmethod
    def store(self, number: int) -> bool:
        """Returns whether the write was acknowledged. It can be repeated."""

    @abc.abstractmethod
    def numbers(self) -> set[int]: ...


class Patroni(Instance):
    # Patroni allows no shorter lease.
    LEASE_SECONDS = 20
    PORT = 8008
    # PostgreSQL refuses to run as root, and another user may be unable to run the Python that runs this script.
    PYTHON = "/usr/bin/python3"

    @staticmethod
    def install(name: str, *pinned: str) -> Path:
        needs("postgresql", "python3-venv")
        return virtual_environment(name, *pinned, "psycopg2-binary==2.9.10", python=Patroni.PYTHON)

    @property
    def programs(self) -> Path:
        return max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent

    def start(self) -> None:
        # The user postgres may be unable to read the repository.
        os.umask(0o022)
        packages = Path.cwd() / "packages"
        if not packages.exists():
            Path.cwd().chmod(0o755)
            shutil.copytree(next(self.installation.glob("lib/*/site-packages")), packages)
        user = pwd.getpwnam("postgres")
        os.chown(self.home, user.pw_uid, user.pw_gid)
        (self.home / "patroni.yml").write_text(json.dumps(self.configuration()))
        words = [*self.wrapper, "setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups"]
        words += [self.PYTHON, "-m", "patroni", "patroni.yml"]
        self.process = Process(self.name, words, cwd=self.home, env={**self.environment, "PYTHONPATH": str(packages)})

    def configuration(self) -> dict[str, object]:
        address, api = f"{self.host}:5432", f"{self.host}:{self.PORT}"
        postgresql = {
            "listen": address, "connect_address": address, "data_dir": f"{self.home}/data",
            "bin_dir": str(self.programs), "pgpass": f"{self.home}/pgpass", "use_pg_rewind": True,
            "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
            "pg_hba": [f"host {database} all 10.1.0.0/16 trust" for database in ["all", "replication"]],
            "parameters": {"unix_socket_directories": str(self.home), "shared_buffers": "16MB",
                           "dynamic_shared_memory_type": "mmap"}}
        return {
            "scope": "trial", "name": self.name, "watchdog": {"mode": "off"}, "postgresql": postgresql,
            "restapi": {"listen": api, "connect_address": api}, **self.settings,
            "bootstrap": {"dcs": {"ttl": self.LEASE_SECONDS, "loop_wait": 2, "retry_timeout": 6},
                          "initdb": ["data-checksums", "no-sync"]}}

    def kill(self) -> None:
        """Patroni starts PostgreSQL in a process group of its own, so it is found by its pid file."""
        super().kill()
        os.kill(int((self.home / "data/postmaster.pid").read_text().split()[0]), signal.SIGKILL)

    def sql(self, statement: str) -> str | None:
        """Returns the output of the statement, or None if it fails."""
        words = [str(self.programs / "psql"), "-XAt", "-h", self.host, "-U", "postgres", "-c", statement]
        result = subprocess.run(words, capture_output=True, text=True, timeout=30, env={}, check=False)
        return result.stdout.strip() if result.returncode == 0 else None

    def is_active(self) -> bool:
        """Asks PostgreSQL, which takes writes whatever Patroni believes."""
        return self.sql("select pg_is_in_recovery()") == "f"

    def stands_by(self) -> bool:
        return bool(self.ask("GET", "/patroni")[1].get("replication_state") == "streaming")

    def store(self, number: int) -> bool:
        return bool(self.sql(f"create table if not exists numbers (n int); insert into numbers values ({number})"))

    def numbers(self) -> set[int]:
        return set(map(int, (self.sql("select n from numbers") or "").split()))


class Vault(Instance):
    """Keeps its data in the service too."""

    PORT = 8200
    # The instances share the key and the root token that the first one made.
    secrets: ClassVar[dict[str, Any]] = {}

    @staticmethod
    def install() -> Path:
        return conda_program("vault", "2.0.1")

    def start(self) -> None:
        address = f"{self.host}:{self.PORT}"
        (self.home / "vault.json").write_text(json.dumps({
            **self.settings, "listener": {"tcp": {"address": address, "tls_disable": True}},
            "api_addr": f"http://{address}", "disable_mlock": True}))
        words = [*self.wrapper, self.installation, "server", "-config=vault.json"]
        self.process = Process(self.name, words, cwd=self.home, env=self.environment)
        until(lambda: self.ask("GET", "/v1/sys/seal-status")[0] == 200, f"{self.name} listens", 60)
        is_first = not self.secrets
        if is_first:
            self.secrets.update(self.call("/v1/sys/init", {"secret_shares": 1, "secret_threshold": 1}))
        self.call("/v1/sys/unseal", {"key": self.secrets["keys"][0]})
        if is_first:
            until(self.is_active, f"{self.name} is active")
            self.call("/v1/sys/mounts/numbers", {"type": "kv"})

    def call(self, target: str, body: Any) -> Any:
        status, reply = self.ask("POST", target, body, self.secrets.get("root_token", ""), seconds=30)
        check(status in (200, 204), f"{target}: {status} {reply}")
        return reply

    def is_active(self) -> bool:
        """The health check reads the storage, so it fails on an instance that is cut off but still active."""
        return bool(self.ask("GET", "/v1/sys/leader")[1].get("is_self"))

    def stands_by(self) -> bool:
        return self.ask("GET", "/v1/sys/health")[0] == 429

    def store(self, number: int) -> bool:
        return self.ask("POST", f"/v1/numbers/{number}", {"n": number}, self.secrets["root_token"], 10)[0] == 204

    def numbers(self) -> set[int]:
        """A standby passes the request on to the active instance."""
        reply = self.ask("LIST", "/v1/numbers", token=self.secrets["root_token"])[1]
        return set(map(int, reply.get("data", {}).get("keys", [])))
