"""Builds the Go programs in Drivers against Debian's etcd client, and runs them."""
from clusters import ETCD_DIRECTORY, HERE, install_etcd
from launcher import PROGRAMS, ROOT, run, shown
from packages import needs

BUILD = ROOT / ".build/etcd-drivers"


def install() -> None:
    needs("golang-go", "golang-etcd-server-dev")
    install_etcd()


def build(name: str) -> None:
    run("env", "--chdir", HERE / "Drivers" / name, "GO111MODULE=off", "GOPATH=/usr/share/gocode", "GOFLAGS=",
        "CGO_ENABLED=0", "go", "build", "-o", BUILD / name, ".")


def drive(name: str, *words: str) -> bool:
    build(name)
    return shown("env", f"CONCORD_BIN={PROGRAMS}", f"ETCD_DIRECTORY={ETCD_DIRECTORY}", BUILD / name, *words)
