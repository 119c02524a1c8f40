"""Builds the Go programs in Drivers against Debian's etcd client, and runs them."""
from pathlib import Path

from clusters import ETCD_DIRECTORY, HERE, install_etcd
from launcher import PROGRAMS, ROOT, run, shown
from packages import needs

BUILD = ROOT / ".build/etcd-drivers"


def install() -> None:
    needs("golang-go", "golang-etcd-server-dev")
    install_etcd()


def build_package(source: Path, program: Path) -> None:
    run("env", "--chdir", source, "GO111MODULE=off", "GOPATH=/usr/share/gocode", "GOFLAGS=", "CGO_ENABLED=0",
        "go", "build", "-o", program, ".")


def build(name: str) -> None:
    build_package(HERE / "Drivers" / name, BUILD / name)


def drive(name: str, *words: str) -> bool:
    build(name)
    return shown("env", f"CONCORD_BIN={PROGRAMS}", f"ETCD_DIRECTORY={ETCD_DIRECTORY}", BUILD / name, *words)
