"""Runs unmodified programs that were written for etcd on a Concord cluster of three, and kills its leader.

It needs micromamba and root.
"""
import contextlib
import http.client
import http.server
import json
import subprocess
import threading
from collections.abc import Sequence
from pathlib import Path

from clusters import ETCD_PROGRAMS, Concord, Etcd, Server, install_etcd
from failover import fail_over
from faults import members_in_namespaces, without
from launcher import LOOPBACK, Member, Process, form, free_port, leader, run, until, urls
from packages import conda_program, needs
from parts import on_either
from standbys import Patroni, Vault

VAULT_LEASE_SECONDS = 15


def patroni_packages() -> Path:
    return Patroni.install("patroni-etcd", "patroni==4.1.0", "python-etcd==0.4.5")


def patroni(server: Server) -> None:
    """Kills the leader alone, with the primary, and while the primary is cut off. There are never two primaries."""
    members = form(members_in_namespaces(server))
    settings = {"etcd3": {"hosts": [f"{member.host}:{member.port}" for member in members]}}
    fail_over(members, leader, Patroni.pair(patroni_packages(), settings), Patroni.LEASE_SECONDS)


def vault(server: Server) -> None:
    """Does the same to Vault, whose data is in the cluster too."""
    members = form(members_in_namespaces(server))
    storage = {"address": urls(members), "ha_enabled": "true", "lock_timeout": f"{VAULT_LEASE_SECONDS}s"}
    fail_over(members, leader, Vault.pair(Vault.install(), {"storage": {"etcd": storage}}), VAULT_LEASE_SECONDS)


def etcdctl(members: Sequence[Member], *words: str, script: str = "") -> str:
    """Waits for a leader first, because etcd may lose a write that it gets during an election."""
    leader(members)
    command = [str(ETCD_PROGRAMS / "etcdctl"), f"--endpoints={urls(members)}", *words]
    return subprocess.run(command, input=script, stdout=subprocess.PIPE, text=True, env={}, check=True).stdout


def coredns_program() -> Path:
    needs("bind9-dnsutils")
    return conda_program("coredns", "1.8.4")


def coredns(server: Server) -> None:
    """Adds, changes and deletes records, and lets one expire, while the leader dies three times."""
    def put(name: str, address: str, *flags: str) -> None:
        etcdctl(members, "put", f"/skydns/test/trial/web/{name}", json.dumps({"host": address}), *flags)

    def expect(*addresses: str) -> None:
        query = ["dig", "-r", f"@{LOOPBACK}", "-p", port, "+short", "+tries=3", "web.trial.test"]
        until(lambda: sorted(run(*query).split()) == list(addresses), f"the addresses are {addresses}")

    members, port = form([server(name) for name in "abc"]), free_port()
    endpoints = " ".join(member.url for member in members)
    Path("Corefile").write_text(f"trial.test:{port} {{\nbind {LOOPBACK}\nerrors\netcd {{\nendpoint {endpoints}\n}}\n}}")
    process = Process("coredns", [coredns_program()], env={})
    until(lambda: "CoreDNS-" in process.out, "CoreDNS listens")
    put("a", "192.0.2.1")
    expect("192.0.2.1")
    for number in range(2, 5):
        with without(leader(members)):
            put("b", f"192.0.2.{number}")
            expect("192.0.2.1", f"192.0.2.{number}")
    etcdctl(members, "del", "/skydns/test/trial/web/a")
    put("c", "192.0.2.9", f"--lease={etcdctl(members, 'lease', 'grant', '5').split()[1]}")
    expect("192.0.2.4", "192.0.2.9")
    expect("192.0.2.4")
    etcdctl(members, "del", "--prefix", "/skydns/")
    until(lambda: "NXDOMAIN" in run("dig", "-r", f"@{LOOPBACK}", "-p", port, "web.trial.test"), "the name is gone")
    print("  the answers followed each change, and the end of a lease")


def backend(name: str) -> str:
    """Returns the URL of a new web server that answers with its name."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\n{name}".encode())

    server = http.server.ThreadingHTTPServer((LOOPBACK, 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://{LOOPBACK}:{server.server_port}"


def traefik_program() -> Path:
    return conda_program("traefik", "3.7.1")


def traefik(server: Server) -> None:
    """Adds a route, moves it while each member in turn is dead, and deletes it."""
    def page() -> str:
        connection = http.client.HTTPConnection(LOOPBACK, port, timeout=5)
        with contextlib.suppress(OSError), contextlib.closing(connection):
            connection.request("GET", "/shop")
            return connection.getresponse().read().decode().strip()
        return ""

    def route_to(name: str) -> None:
        puts = ["put traefik/http/routers/shop/rule Path(`/shop`)", "put traefik/http/routers/shop/service shop",
                f"put traefik/http/services/shop/loadbalancer/servers/0/url {backend(name)}"]
        etcdctl(members, "txn", script="\n".join(["", *puts, "", "", ""]))
        until(lambda: page() == name, f"the route leads to {name}")

    members, port = form([server(name) for name in "abc"]), free_port()
    # Traefik does not begin to watch a prefix that has no keys.
    etcdctl(members, "put", "traefik/http/middlewares/unused/compress", "true")
    endpoints = ",".join(f"{member.host}:{member.port}" for member in members)
    Process("traefik", [traefik_program(), "--global.checknewversion=false", "--global.sendanonymoususage=false",
                        f"--entrypoints.web.address={LOOPBACK}:{port}", f"--providers.etcd.endpoints={endpoints}",
                        "--log.level=INFO"], env={})
    until(lambda: page() == "404 page not found", "Traefik listens")
    route_to("the first backend")
    with without(leader(members)):
        route_to("the backend after the leader's death")
    # One of the members has Traefik's watch.
    for member in members:
        member.process.kill()
        route_to(f"the backend after the death of {member.name}")
        member.start()
    etcdctl(members, "del", "--prefix", "traefik/http/routers/")
    until(lambda: page() == "404 page not found", "the route is gone")
    print("  the route followed each change")


def install(case: str) -> None:
    install_etcd()
    {"patroni": patroni_packages, "vault": Vault.install, "coredns": coredns_program,
     "traefik": traefik_program}[case]()


CASES = on_either(Concord, Etcd, patroni, vault, coredns, traefik)
