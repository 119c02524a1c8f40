"""Clusters of Concord or of etcd 3.5."""
import base64
import contextlib
import os
import re
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Self

from launcher import ROOT, Member, Process, check, concord, run

HERE = Path(__file__).resolve().parent
ETCD_DIRECTORY = Path(os.environ.get("ETCD_DIRECTORY") or ROOT / ".build/etcd").resolve()
ETCD_PROGRAMS = ETCD_DIRECTORY / "usr/bin"

Server = type[Member]


def install_etcd() -> None:
    run(HERE / "get-etcd", ETCD_DIRECTORY)


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Gateway(Member):
    def leads(self) -> bool:
        status = self.call("POST", "/v3/maintenance/status", "{}")
        return bool(status.get("leader") == status["header"]["member_id"])


class Concord(Gateway):
    def launch(self, *flags: str) -> Self:
        return super().launch("--etcd", *flags)


class Etcd(Gateway):
    """Takes the cluster's members from Concord's flag, and ignores the other flags."""

    own_flags: Sequence[str] = ()

    def launch(self, *flags: str) -> Self:
        founders = self.flags[self.flags.index("--cluster") + 1].replace("=", "=http://")
        words = [ETCD_PROGRAMS / "etcd", "--name", self.name, "--data-dir", self.name, "--initial-cluster", founders]
        words += ["--listen-client-urls", self.url, "--advertise-client-urls", self.url]
        words += ["--listen-peer-urls", f"http://{self.peer}", "--initial-advertise-peer-urls", f"http://{self.peer}"]
        if files := self.tls_directory:
            words += ["--cert-file", f"{files}/server.crt", "--key-file", f"{files}/server.key"]
        self.process = Process(f"etcd-{self.name}", [*self.wrapper, *words, *self.own_flags])
        return self

    def bump_revision(self, count: int) -> None:
        """Restarts an empty etcd of one member at a higher revision, as the guide does before the way back."""
        run(ETCD_PROGRAMS / "etcdctl", "--endpoints", self.url, "snapshot", "save", "empty.db")
        self.process.kill()
        shutil.rmtree(self.name)
        run(ETCD_PROGRAMS / "etcdutl", "snapshot", "restore", "empty.db", "--bump-revision", count, "--mark-compacted",
            "--data-dir", self.name, "--name", self.name, "--initial-cluster", f"{self.name}=http://{self.peer}",
            "--initial-advertise-peer-urls", f"http://{self.peer}")
        self.start()

    def is_raising_level(self) -> bool:
        return False

    def is_ready(self) -> bool:
        check(self.process.is_running(), f"{self.name} has exited with {self.process.returncode}")
        with contextlib.suppress(OSError):
            return self.ask("GET", "/readyz").status == 200
        return False


def prepare_way_back(target: Etcd, *words: object) -> None:
    """Raises etcd's revision as far as the refusal of `export-etcd` advises."""
    refusal = concord(*words, code=1)
    target.bump_revision(int(re.findall(r"--bump-revision (\d+)", refusal)[0]))
