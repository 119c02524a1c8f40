"""Instances with host names, as Unbound, glibc and a probe of localhost see them."""
import time
from pathlib import Path

from launcher import ENVIRONMENT, LOOPBACK, ROOT, Member, Process, equal, run, start_all, until
from packages import needs, unpack
from support import CALM, Backend, Service, dig, founders, permanent

UNPACKED = ROOT / ".build/unbound"
AGENT = "127.0.0.4"


def install() -> None:
    needs("libevent-2.1-7", "libprotobuf-c1", "libpython3.11")
    unpack(UNPACKED, lambda: ["unbound"])


def main() -> None:
    members = founders(*CALM, "--consul-listen", f"{LOOPBACK}:8500", "--probe-allow", "127.0.0.0/8", names="a")
    member, = start_all(members)
    hosts = {"db": "10.0.0.7", "near": "db.concord", "far": "db.example", "other": "near.service.consul"}
    for name, host in hosts.items():
        Service(member, name).register("one", permanent(host, 80))
    Process("agent", [member.programs / "concordd", "agent", "--members", member.url, "--name", "one",
                      "--listen", "off", "--consul-listen", "off", "--dns-listen", f"{AGENT}:53"])
    until(lambda: f"{AGENT}:53 " in run("ss", "-lnu"), "the agent listens")
    glibc()
    for number, server in enumerate([f"{LOOPBACK}@8600", AGENT]):
        for kind in ("stub", "forward"):
            unbound(f"127.0.{number + 1}.{len(kind)}", kind, server)
    print("Unbound finds both the SRV records and the addresses of instances with host names")
    host_header(member)


def glibc() -> None:
    Path("resolv.conf").write_text(f"nameserver {AGENT}\n")
    for name in ("near.concord", "near.service.consul", "other.concord"):
        equal(run("getent", "ahosts", name).split()[0], "10.0.0.7", f"the address of {name}")
    print("glibc finds the address behind a CNAME into the zone")


def unbound(address: str, kind: str, server: str) -> None:
    Path("example.zone").write_text("example. SOA example. example. 1 1 1 1 1\ndb.example. A 10.0.0.8\n")
    zones = "".join(f"{kind}-zone:\n name: {zone}\n {kind}-addr: {server}\n" for zone in ("concord", "consul"))
    Path("unbound.conf").write_text(
        f'server:\n interface: {address}\n username: ""\n chroot: ""\n directory: ""\n pidfile: ""\n use-syslog: no\n'
        f" do-not-query-localhost: no\nauth-zone:\n name: example\n zonefile: example.zone\n{zones}")
    process = Process("unbound", [UNPACKED / "usr/sbin/unbound", "-d", "-c", "unbound.conf"], env=ENVIRONMENT)
    until(lambda: "start of service" in process.err, "Unbound has started")
    place = f"through a {kind} zone at {server}"

    def records(*query: str) -> list[str]:
        return [line for line in dig(*query, server=address, port=53) if line[0].isdigit()]

    for service, host, expected in [("far", "db.example.", "10.0.0.8"), ("near", "db.concord.", "10.0.0.7")]:
        for name in (f"{service}.concord", f"{service}.service.consul"):
            equal(records(name, "SRV"), [f"1 256 80 {host}"], f"SRV of {name} {place}")
            equal(records(name, "A"), [expected], f"A of {name} {place}")
            equal(records(f"_{name.replace('.', '._tcp.', 1)}", "SRV"), [f"1 256 80 {host}"], f"_tcp of {name} {place}")
    # Unbound keeps a CNAME until the end of the second, whatever its TTL.
    equal(records("far.concord", "AAAA"), [], f"AAAA {place}")
    time.sleep(1.1)
    equal(records("far.concord", "SRV"), ["1 256 80 db.example."], f"SRV after AAAA {place}")
    process.kill()


def host_header(member: Member) -> None:
    backend = Backend(LOOPBACK)
    body = '{"Name": "web", "Check": {"HTTP": "http://localhost:8000/", "Interval": "1s"}}'
    run("curl", "-fsS", "-X", "PUT", "-d", body, f"http://{member.host}:8500/v1/agent/service/register")
    equal(until(lambda: backend.requests, "the first probe")[0].headers["Host"], "localhost:8000", "its Host")
    print("a probe of localhost keeps that name in Host")
