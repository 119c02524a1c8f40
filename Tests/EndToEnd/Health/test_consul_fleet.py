"""A fleet with Concord and one with Consul 1.7.3 meet the same changes, while HAProxy sends them requests by DNS.

Both have TLS and tokens, the same service file, and otherwise their defaults. They run at the same time, so a busy
machine slows both. Concord may fail more requests than Consul only up to 1 % of all.
"""
import abc
import base64
import json
import os
import signal
import threading
import time
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from consumers import fetch, guide
from faults import add_host
from launcher import Process, check, leader, run, until
from machines import CONSUL, Machine, secure_cluster
from packages import conda_program, needs
from support import becomes, web_server

MACHINES = 8
REQUESTS_PER_SECOND = 10
# Both have unlisted a dead machine by then.
SETTLING_SECONDS = 20
OVERLAP_SECONDS = 5
SERVICE = {"service": {"name": "web", "port": 8000, "check": {"http": "http://127.0.0.1:8000/", "interval": "2s"}}}


def consul() -> Path:
    return conda_program("consul", "1.7.3")


def install() -> None:
    needs("haproxy")
    consul()


def set_power(host: str, is_on: bool) -> None:
    """Without power, a machine answers nothing, not even with a refusal."""
    for direction in ("from", "to"):
        run("ip", "rule", "del" if is_on else "add", direction, host, "blackhole")


class Fleet(abc.ABC):
    """What happens to both fleets. Only the agents and their servers differ."""

    def __init__(self, title: str, first_number: int) -> None:
        self.title, self.number = title, first_number
        self.machines: dict[str, Machine] = {}
        self.servers: dict[str, Process] = {}
        self.step = ""
        self.sent: Counter[str] = Counter()
        self.failures: list[str] = []
        self.requests: list[threading.Thread] = []

    @abc.abstractmethod
    def new_machine(self, label: str) -> Machine: ...

    @abc.abstractmethod
    def start_agent(self, machine: Machine, name: str) -> None: ...

    @abc.abstractmethod
    def announce_shutdown(self, machine: Machine) -> None: ...

    @abc.abstractmethod
    def leading_member(self) -> tuple[str, Process]: ...

    @abc.abstractmethod
    def issue_tokens(self) -> None: ...

    @abc.abstractmethod
    def revoke_old_tokens(self) -> None: ...

    def machine(self) -> Machine:
        self.number += 1
        return self.new_machine(f"n{self.number}")

    def add(self, name: str) -> None:
        machine = self.machines[name] = self.machine()
        (machine.folder / "web.json").write_text(json.dumps(SERVICE))
        self.start_service(name)
        self.start_agent(machine, name)

    def start_service(self, name: str) -> None:
        machine = self.machines[name]
        words = web_server(machine.host, 8000)
        words[words.index("-b") + 1] = "0.0.0.0"
        self.servers[name] = Process("web", [*machine.wrapper, *words])

    def power_off(self, name: str) -> Machine:
        machine = self.machines.pop(name)
        set_power(machine.host, False)
        machine.process.kill()
        self.servers.pop(name).kill()
        return machine

    def power_on(self, name: str, machine: Machine) -> None:
        self.machines[name] = machine
        machine.reboot()
        set_power(machine.host, True)
        self.start_agent(machine, name)

    def start_proxy(self) -> None:
        """HAProxy has no checks of its own, and does not try another server."""
        self.proxy = self.machine()
        self.start_agent(self.proxy, "proxy")
        Path(f"{self.title}.cfg").write_text(
            "global\n maxconn 200\ndefaults\n mode http\n retries 0\n timeout connect 1s\n timeout client 9s\n"
            " timeout server 9s\nfrontend front\n bind :8081\n default_backend web\n"
            + guide("haproxy").replace("_tcp.concord", "_tcp.service.consul"))
        Process("haproxy", [*self.proxy.wrapper, "haproxy", "-db", "-f", f"{self.title}.cfg"])

    def page(self) -> str:
        return fetch(f"http://{self.proxy.host}:8081/").strip()

    def settle(self) -> None:
        """Neither may win by sending requests to fewer machines."""
        hosts = sorted(machine.host for machine in self.machines.values())
        becomes(lambda: sorted({self.page() for _ in range(2 * len(hosts))}), hosts, f"the pages of {self.title}", 60)

    def send(self) -> None:
        def request(step: str) -> None:
            if not self.page():
                self.failures.append(step)

        self.sent[self.step] += 1
        self.requests.append(threading.Thread(target=request, args=[self.step]))
        self.requests[-1].start()


class ConcordFleet(Fleet):
    def __init__(self) -> None:
        super().__init__("Concord", 10)
        self.members = secure_cluster(flags=[])

    def new_machine(self, label: str) -> Machine:
        return Machine(label, self.number, self.members, "--anonymous-token-file", "reader.token")

    def start_agent(self, machine: Machine, name: str) -> None:
        machine.launch("--name", name)

    def announce_shutdown(self, machine: Machine) -> None:
        """This is what the unit does."""
        machine.process.signal(signal.SIGUSR1)
        machine.process.signal(signal.SIGTERM)

    def leading_member(self) -> tuple[str, Process]:
        member = leader(self.members)
        return member.host, member.process

    def issue_tokens(self) -> None:
        for name in ("agent", "reader"):
            leader(self.members).concord("token", "rotate", name, "--overlap", f"{OVERLAP_SECONDS}s", "--out", "new")
            Path("new").replace(f"{name}.token")

    def revoke_old_tokens(self) -> None:
        """They have ended with their overlap."""


class ConsulFleet(Fleet):
    MASTER = "00000000-0000-4000-8000-000000000001"

    def __init__(self) -> None:
        super().__init__("Consul", 110)
        run(consul(), "tls", "ca", "create")
        for kind in ("-server", "-client"):
            run(consul(), "tls", "cert", "create", kind)
        self.gossip_key = base64.b64encode(os.urandom(32)).decode()
        self.hosts = {f"s{number}": add_host(f"s{number}", 100 + number)[0] for number in range(3)}
        self.members: dict[str, Process] = {}
        for name, host in self.hosts.items():
            tokens = {"master": self.MASTER, "agent": self.MASTER}
            own = {"server": True, "bootstrap_expect": 3, "acl": {"tokens": tokens}}
            self.members[name] = self.launch(["ip", "netns", "exec", name], name, name, host, own)
        rules = 'node_prefix "" { policy = "write" }\nservice_prefix "" { policy = "write" }'
        until(lambda: self.call("PUT", "acl/policy", {"Name": "agent", "Rules": rules}), "Consul takes a policy", 60)
        self.tokens: list[str] = []
        self.write_token()

    def launch(self, wrapper: Sequence[str], label: str, name: str, host: str, own: dict[str, Any],
               *flags: str) -> Process:
        """The API stays on loopback, as that of Concord's agents does. Consul would look for updates by default."""
        files = f"dc1-{'server' if own.get('server') else 'client'}-consul-0"
        Path(f"{label}.json").write_text(json.dumps({
            **own, "node_name": name, "bind_addr": host, "data_dir": f"{label}.data", "disable_update_check": True,
            "retry_join": list(self.hosts.values()), "retry_interval": "1s", "encrypt": self.gossip_key,
            "ca_file": "consul-agent-ca.pem", "cert_file": f"{files}.pem", "key_file": f"{files}-key.pem",
            "verify_incoming_rpc": True, "verify_outgoing": True, "verify_server_hostname": True,
            "primary_datacenter": "dc1", "acl": {"enabled": True, "default_policy": "deny", **own.get("acl", {})},
        }))

        def start() -> Process | None:
            """On a busy machine, this release can crash in a race of its start."""
            process = Process(f"consul-{label}", [*wrapper, consul(), "agent", "-config-file", f"{label}.json", *flags])
            until(lambda: "agent running" in process.out or not process.is_running(), f"{label} has started")
            return process if process.is_running() else None

        return until(start, f"{label} runs")

    def call(self, method: str, route: str, body: object = None) -> Any:
        """Asks a server that runs, and returns nothing after a failure."""
        name = next(name for name, process in self.members.items() if process.is_running())
        words = ["ip", "netns", "exec", name, "curl", "-fsm", "10", "-X", method, f"{CONSUL}/v1/{route}",
                 "-H", f"X-Consul-Token: {self.MASTER}", *(["-d", json.dumps(body)] if body else [])]
        process = Process("call", words)
        return json.loads(process.out) if process.wait() == 0 else None

    def write_token(self) -> None:
        token = until(lambda: self.call("PUT", "acl/token", {"Policies": [{"Name": "agent"}]}), "a token of Consul")
        self.tokens.append(token["AccessorID"])
        Path("tokens.json").write_text(json.dumps({"acl": {"tokens": {"default": token["SecretID"]}}}))

    def new_machine(self, label: str) -> Machine:
        return Machine(label, self.number, [])

    def start_agent(self, machine: Machine, name: str) -> None:
        flags = ["-config-file", "tokens.json", "-config-dir", str(machine.folder)]
        machine.process = self.launch(machine.wrapper, machine.name, name, machine.host, {}, *flags)

    def announce_shutdown(self, machine: Machine) -> None:
        machine.process.signal(signal.SIGTERM)

    def leading_member(self) -> tuple[str, Process]:
        address = until(lambda: self.call("GET", "status/leader"), "a leader of Consul")
        name, = (name for name, host in self.hosts.items() if address.startswith(f"{host}:"))
        return self.hosts[name], self.members[name]

    def issue_tokens(self) -> None:
        self.write_token()
        for machine in [self.proxy, *self.machines.values()]:
            machine.process.signal(signal.SIGHUP)

    def revoke_old_tokens(self) -> None:
        until(lambda: self.call("DELETE", f"acl/token/{self.tokens[0]}"), "Consul has deleted the old token")


def scale_in(fleets: Sequence[Fleet]) -> None:
    """Five of eight machines are shut down, which takes two seconds."""
    names = [f"web{number}" for number in range(3, MACHINES)]
    for fleet in fleets:
        for name in names:
            fleet.announce_shutdown(fleet.machines[name])
    time.sleep(2)
    for fleet in fleets:
        for name in names:
            fleet.power_off(name)


def reuse_name(fleets: Sequence[Fleet]) -> None:
    """A machine dies, and another one takes its name. So does one with the name of a machine that was shut down."""
    for fleet in fleets:
        fleet.power_off("web0")
    time.sleep(SETTLING_SECONDS)
    for fleet in fleets:
        fleet.add("web0")
        fleet.add("web3")


def reboot(fleets: Sequence[Fleet]) -> None:
    """A machine is reset, and its service starts well after its agent."""
    machines = [fleet.power_off("web1") for fleet in fleets]
    time.sleep(5)
    for fleet, machine in zip(fleets, machines, strict=True):
        fleet.power_on("web1", machine)
    time.sleep(10)
    for fleet in fleets:
        fleet.start_service("web1")


def cut_power(fleets: Sequence[Fleet]) -> None:
    """The leader loses its power for good."""
    for fleet in fleets:
        host, process = fleet.leading_member()
        set_power(host, False)
        process.kill()


def rotate_token(fleets: Sequence[Fleet]) -> None:
    """Afterwards a service dies and a machine is added, which only agents with a working token can show."""
    for fleet in fleets:
        fleet.issue_tokens()
    time.sleep(OVERLAP_SECONDS)
    for fleet in fleets:
        fleet.revoke_old_tokens()
        fleet.servers["web2"].kill()
        del fleet.machines["web2"]
        fleet.add("web4")


def main() -> None:
    ours, theirs = fleets = [ConcordFleet(), ConsulFleet()]
    for fleet in fleets:
        fleet.start_proxy()
        for number in range(MACHINES):
            fleet.add(f"web{number}")
    for fleet in fleets:
        fleet.settle()
    is_over = threading.Event()

    def load() -> None:
        while not is_over.wait(1 / REQUESTS_PER_SECOND):
            for fleet in fleets:
                fleet.send()

    sender = threading.Thread(target=load, daemon=True)
    steps = [scale_in, reuse_name, reboot, cut_power, rotate_token]
    for step in steps:
        ours.step = theirs.step = step.__name__
        if step is steps[0]:
            sender.start()
        step(fleets)
        time.sleep(SETTLING_SECONDS)
        for fleet in fleets:
            fleet.settle()
        counts = ", ".join(f"{fleet.title} {fleet.failures.count(fleet.step)}" for fleet in fleets)
        print(f"{step.__name__}: of {ours.sent[ours.step]} requests, these failed: {counts}")
    is_over.set()
    sender.join()
    for request in ours.requests + theirs.requests:
        request.join()
    sent = ours.sent.total()
    print(f"of {sent} requests, Concord failed {len(ours.failures)} and Consul {len(theirs.failures)}")
    check(len(ours.failures) <= len(theirs.failures) + sent / 100, "Concord has failed too many requests")
