"""Secured clusters of etcd and of Concord, and what the tests of a move read and write there."""
import base64
import itertools
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from clusters import ETCD_PROGRAMS, Concord, Etcd, encoded
from follower import Follower
from launcher import LOOPBACK, Member, check, concord, form, form_secure

SECURED = ["--ca-file", "pki/ca.crt", "--token-file", "admin.token"]
Entry = dict[str, str]


def call(member: Member, route: str, **fields: object) -> Any:
    # etcd takes its token without a scheme.
    headers = {"Authorization": member.token} if member.token else None
    return member.call("POST", f"/v3/{route}", json.dumps(fields), headers)


def revision(member: Member) -> int:
    return int(call(member, "kv/range", key=encoded("a"))["header"]["revision"])


def put(member: Member, key: str, value: str = "", seconds: int = 0) -> None:
    lease = call(member, "lease/grant", TTL=seconds)["ID"] if seconds else 0
    call(member, "kv/put", key=encoded(key), value=encoded(value), lease=lease)


def has(member: Member, key: str) -> bool:
    return "kvs" in call(member, "kv/range", key=encoded(key))


def entries(member: Member, at: int) -> Iterator[Entry]:
    key = b"\0"
    while True:
        page = call(member, "kv/range", key=base64.b64encode(key).decode(), range_end="AA==", limit=5000, revision=at)
        yield from page.get("kvs", [])
        if not page.get("more"):
            return
        key = base64.b64decode(page["kvs"][-1]["key"]) + b"\0"


def contents(found: Iterator[Entry]) -> Iterator[Entry]:
    return ({name: entry.get(name, "") for name in ("key", "value", "lease")} for entry in found)


def check_equal(wanted: Iterator[Entry], held: Iterator[Entry]) -> None:
    count = 0
    for theirs, ours in itertools.zip_longest(wanted, held):
        check(theirs == ours, f"the source has {str(theirs)[:200]}, and the target {str(ours)[:200]}")
        count += 1
    check(count, "there are no keys")
    print(f"    {count} keys are equal")


def secured_cluster(names: str = "abc") -> list[Concord]:
    return form_secure([Concord(name) for name in names])


def secured_etcds(*names: str) -> tuple[list[Etcd], str]:
    """Returns the servers of an etcd, and their URLs that demand a client certificate. The test itself uses others."""
    if not Path("pki/clients/root").exists():
        for client in "root", "stranger", "gateway":
            concord("tls", "client", "pki", client)
    servers = [Etcd(name) for name in names]
    for etcd in servers:
        concord("tls", "member", "pki", etcd.name, "--host", LOOPBACK)
        files, gateway = f"pki/members/{etcd.name}/server", "pki/clients/gateway/client"
        etcd.own_flags = [
            "--listen-client-urls", f"{etcd.url},{secure_url(etcd)}", "--cert-file", f"{files}.crt", "--key-file",
            f"{files}.key", "--trusted-ca-file", "pki/ca.crt", "--client-cert-auth", "--bcrypt-cost=4",
            "--quota-backend-bytes", str(8 << 30),
            # etcd passes JSON on to one of its own listeners, which it picks at random.
            "--client-cert-file", f"{gateway}.crt", "--client-key-file", f"{gateway}.key"]
    return form(servers), ",".join(map(secure_url, servers))


def secured_etcd(name: str = "etcd") -> tuple[Etcd, str]:
    (etcd,), url = secured_etcds(name)
    return etcd, url


def secure_url(server: Member) -> str:
    return server.url if isinstance(server, Concord) else f"https://{LOOPBACK}:{server.port + 3}"


def etcdctl(server: Member, name: str | None = None) -> list[object]:
    """Returns the command for a secured server, as the client with this certificate or else as its administrator."""
    words: list[object] = [ETCD_PROGRAMS / "etcdctl", "--endpoints", secure_url(server), "--cacert", "pki/ca.crt"]
    if isinstance(server, Concord) and not name:
        return [*words, "--user", f"any:{server.token}"]
    files = f"pki/clients/{name or 'root'}/client"
    return [*words, "--cert", f"{files}.crt", "--key", f"{files}.key"]


def enable_users(etcd: Etcd) -> None:
    call(etcd, "auth/user/add", name="root", password="se:cret")
    call(etcd, "auth/user/grant", user="root", role="root")
    call(etcd, "auth/enable")
    log_in(etcd)


def log_in(etcd: Etcd) -> None:
    etcd.token = None
    etcd.token = call(etcd, "auth/authenticate", name="root", password="se:cret")["token"]


def certificate(side: str, name: str) -> list[str]:
    files = f"pki/clients/{name}/client"
    return [f"--{side}-ca-file", "pki/ca.crt", f"--{side}-cert-file", f"{files}.crt",
            f"--{side}-key-file", f"{files}.key"]


def following(*words: object) -> Follower:
    copy = Follower(*words)
    copy.says("keys are equal")
    return copy
