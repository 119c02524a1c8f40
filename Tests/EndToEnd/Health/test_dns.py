"""HAProxy and systemd-resolved follow leased instances by DNS, and HAProxy outlasts a lost quorum.

A killed instance must be out of both within its TTL plus six seconds. systemd-resolved is unpacked, not installed, so
the machine's resolver is untouched.
"""
import signal
import socket
import time
from pathlib import Path

from consumers import HAProxy, answering, fetch, guide
from launcher import ENVIRONMENT, LOOPBACK, ROOT, Process, check, equal, run, start_all, until
from packages import needs, unpack
from support import becomes, dig, founders, stays, web_server

KEPT, KILLED = "127.0.0.2", "127.0.0.3"
PORT = 7480
TTL = 4
RECORD = f"1 256 {PORT} 7f000002.web.concord."
UNPACKED = ROOT / ".build/systemd-resolved"


def install() -> None:
    # libsystemd-shared is installed for its dependencies, and also unpacked, because its version must match exactly.
    needs("haproxy", "libsystemd-shared")
    unpack(UNPACKED, lambda: ["systemd-resolved", "libsystemd-shared"])


def start_resolved() -> None:
    # It sends no queries unless a link has a routable address. Both ends of this one stay in the namespace.
    run("ip", "link", "add", "near", "type", "veth", "peer", "name", "far")
    run("ip", "address", "add", "192.0.2.1/24", "dev", "near")
    for link in ("near", "far"):
        run("ip", "link", "set", link, "up")
    for directory in ("resolve", "resolved.conf.d"):
        Path("/run/systemd", directory).mkdir(parents=True)
    # Caching is the harder case, and is otherwise off for a server on loopback.
    Path("/run/systemd/resolved.conf.d/concord.conf").write_text(
        guide("resolved") + "CacheFromLocalhost=yes\nDNSStubListener=no\nDNSStubListenerExtra=127.0.0.1:5300\n"
        "LLMNR=no\nMulticastDNS=no\n")
    libraries = next(UNPACKED.glob("usr/lib/*/systemd"))
    # As root, it would switch to a user that only its installation creates. Its unit gives it capabilities too.
    Process("resolved", ["unshare", "--map-user=1000", "--map-group=1000", "--keep-caps",
                         next(UNPACKED.glob("**/lib/systemd/systemd-resolved"))],
            env={**ENVIRONMENT, "SYSTEMD_LOG_TARGET": "console", "LD_LIBRARY_PATH": str(libraries)})
    until(lambda: ":5300 " in run("ss", "-lnu"), "systemd-resolved listens")


def check_tcp_limits() -> None:
    def is_answered(connection: socket.socket, size: int = 12) -> bool:
        connection.sendall(size.to_bytes(2, "big") + bytes(size))
        return connection.recv(100) != b""

    def connect() -> socket.socket:
        connection = socket.create_connection((LOOPBACK, 8600), timeout=5)
        check(is_answered(connection), "a new connection is not answered")
        time.sleep(0.002)
        return connection

    held = [connect() for _ in range(128)]
    check(is_answered(held[0], 1024), "a query of the greatest size is not answered")
    newest = connect()
    check(held[1].recv(1) == b"" and is_answered(held[2]), "a new connection does not replace just the longest idle")
    check(not is_answered(newest, 1025), "a query above the greatest size is answered")
    began, idle = time.monotonic(), connect()
    idle.settimeout(15)
    check(idle.recv(1) == b"" and time.monotonic() - began > 9.9, "an idle connection is closed early")


def main() -> None:
    members = founders("--election-timeout", "1s", names="ab")
    start_all(members)

    def serve(address: str) -> Process:
        return Process("web", ["concord", "service", "register", "web", "--ttl", f"{TTL}s", "--address", address,
                               "--port", PORT, "--", *web_server(address, PORT)])

    def resolved(*query: str) -> list[str]:
        return dig(*query, port=5300)

    serve(KEPT)
    becomes(lambda: dig("web.concord"), [KEPT], "the answer over UDP")
    equal(dig("+tcp", "+keepopen", "_web._tcp.concord", "SRV", "7f000002.web.concord", "A"), [RECORD, KEPT],
          "the answers to two queries on one TCP connection")
    check_tcp_limits()

    haproxy = HAProxy()
    start_resolved()
    becomes(lambda: fetch(haproxy.url).strip(), KEPT, "the page through HAProxy", 20)
    becomes(lambda: resolved("_web._tcp.concord", "SRV"), [RECORD], "SRV through systemd-resolved", 20)
    killed = serve(KILLED)
    becomes(haproxy.servers, [KEPT, KILLED], "the servers of HAProxy", 20)
    becomes(lambda: answering(haproxy.url), [KEPT, KILLED], "the pages through HAProxy", 10)
    becomes(lambda: resolved("web.concord"), [KEPT, KILLED], "the addresses through systemd-resolved", 20)

    died = time.monotonic()
    killed.kill()
    becomes(haproxy.servers, [KEPT], "the servers of HAProxy", TTL + 6, died)
    seconds = becomes(lambda: resolved("web.concord"), [KEPT], "the addresses through systemd-resolved", TTL + 6, died)
    print(f"a killed instance was out of both after {seconds:.1f} s, with a TTL of {TTL} s")

    members[1].stop(signal.SIGKILL)
    until(lambda: "EDE: 3" in run("dig", "-p", 8600, f"@{LOOPBACK}", "web.concord"), "a stale answer", 10)
    stays(lambda: fetch(haproxy.url).strip(), KEPT, "the page through HAProxy", 6)
    print("a member without a quorum gives its last answer, and HAProxy keeps its server")
