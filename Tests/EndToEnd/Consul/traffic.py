"""What goes on while machines change sides: lookups, requests through HAProxy, and writes to Vault."""
import abc
import contextlib
import socket
import threading
import time
from collections.abc import Sequence
from pathlib import Path

from estate import Host
from launcher import LOOPBACK, Process
from servers import fetch
from standbys import Vault

PROXY_PORT = 8000
# It asks for the addresses of web.service.consul, over TCP.
QUERY = b"\x00\x24\x00\x01\x01\x00\x00\x01" + bytes(6) + b"\x03web\x07service\x06consul\x00\x00\x01\x00\x01"


class Repeated(threading.Thread, abc.ABC):
    """Counts answers, keeps the wrong ones, and measures the longest time without any."""

    def __init__(self, name: str) -> None:
        super().__init__(name=name, daemon=True)
        self.answers, self.longest_gap, self.is_over = 0, 0.0, False
        self.wrong: list[str] = []
        self.start()

    @abc.abstractmethod
    def attempt(self) -> bool:
        """Returns whether there was an answer."""

    def run(self) -> None:
        last = time.monotonic()
        while not self.is_over and threading.main_thread().is_alive():
            was_answered = self.attempt()
            self.longest_gap = max(self.longest_gap, time.monotonic() - last)
            if was_answered:
                self.answers, last = self.answers + 1, time.monotonic()
            time.sleep(0.05)

    def complain(self, text: str) -> None:
        self.wrong.append(f"{time.strftime('%T')} {self.name}: {text}")

    def end(self) -> None:
        self.is_over = True
        self.join()


class DNSLookups(Repeated):
    def __init__(self, machine: Host, expected: Sequence[str]) -> None:
        self.machine, self.expected = machine, expected
        super().__init__(f"DNS on {machine.name}")

    @staticmethod
    def exchange() -> bytes:
        with contextlib.suppress(OSError), socket.create_connection((LOOPBACK, 8600), 1) as connection:
            connection.sendall(QUERY)
            with connection.makefile("rb") as stream:
                return stream.read(int.from_bytes(stream.read(2)))
        return b""

    def attempt(self) -> bool:
        reply = self.machine.inside(self.exchange)
        is_server_failure = not reply or reply[3] & 15 == 2
        missing = [address for address in self.expected if b"\x00\x04" + socket.inet_aton(address) not in reply]
        if missing and not is_server_failure:
            self.complain(f"{missing} are missing")
        return not is_server_failure


class HTTPLookups(Repeated):
    def __init__(self, machine: Host, service: str, expected: Sequence[str]) -> None:
        self.machine, self.service, self.expected = machine, service, expected
        super().__init__(f"{service} on {machine.name}")

    def attempt(self) -> bool:
        status, text = self.machine.ask("GET", f"health/service/{self.service}?passing", token=None)
        if status == 200 and (missing := [address for address in self.expected if f'"{address}"' not in text]):
            self.complain(f"{missing} are missing")
        return status == 200


class ProxiedRequests(Repeated):
    def __init__(self, machine: Host) -> None:
        self.machine = machine
        self.backends: set[str] = set()
        super().__init__("HAProxy")

    @staticmethod
    def launch_proxy(machine: Host) -> None:
        Path("proxy.cfg").write_text("\n".join([
            "resolvers local", "nameserver agent 127.0.0.1:8600", "accepted_payload_size 4096", "hold valid 1s",
            "hold nx 1s", "hold other 1d", "hold timeout 1d", "listen web", f"bind {machine.host}:{PROXY_PORT}",
            "mode http", "timeout connect 1s", "timeout client 10s", "timeout server 10s", "balance roundrobin",
            "server-template web 20 _web._tcp.service.consul resolvers local resolve-opts allow-dup-ip init-addr none",
            ""]))
        Process("haproxy", [*machine.wrapper, "/usr/sbin/haproxy", "-db", "-f", "proxy.cfg"])

    def attempt(self) -> bool:
        status, text = fetch(PROXY_PORT, "/", host=self.machine.host)
        if status == 200:
            self.backends.add(text)
        else:
            self.complain(f"the status is {status}")
        return status == 200


class VaultWrites(Repeated):
    def __init__(self, instances: Sequence[Vault]) -> None:
        self.instances, self.tried = instances, 0
        self.stored: set[int] = set()
        super().__init__("Vault")

    def attempt(self) -> bool:
        self.tried += 1
        if is_stored := any(instance.is_active() and instance.store(self.tried) for instance in self.instances):
            self.stored.add(self.tried)
        return is_stored
