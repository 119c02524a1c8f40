"""Clusters of Concord or of Consul, and what serves Consul's API on port 8500 of a client's machine."""
import abc
import contextlib
import http.client
import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Self

from faults import members_in_namespaces
from launcher import LOOPBACK, PATIENCE, Member, Process, check, form, leader, run, until
from packages import conda_program

PORT = 8500
API = f"{LOOPBACK}:{PORT}"
# This is the address of the machine on which a part itself runs, and therefore the name of its node.
HERE = "10.1.9.2"


class Server(Member, abc.ABC):
    @staticmethod
    @abc.abstractmethod
    def gateway(members: Sequence["Server"], host: str, balance: str) -> list[object]:
        """Returns the command that serves the API to the programs on `host`."""


class Concord(Server):
    def launch(self, *flags: str) -> Self:
        return super().launch("--consul-listen", f"{self.host}:{self.port + 3}", "--probe-allow", "10.1.0.0/16", *flags)

    @staticmethod
    def gateway(members: Sequence[Server], host: str, balance: str) -> list[object]:
        """No member is ready during an election, so the proxy drops one only after five seconds."""
        servers = [f"server {member.name} {member.host}:{member.port + 3} port {member.port}" for member in members]
        lines = ["listen consul", f"bind {API}", "mode tcp", f"source {host}", f"balance {balance}",
                 "timeout connect 1s", "timeout client 10m", "timeout server 10m", "option redispatch 1",
                 "option httpchk GET /readyz",
                 "default-server check inter 1s fall 5 rise 1 on-marked-down shutdown-sessions", *servers, ""]
        Path(f"{host}.cfg").write_text("\n".join(lines))
        return ["/usr/sbin/haproxy", "-db", "-f", f"{host}.cfg"]


class Consul(Server):
    """Takes the cluster's members from Concord's flag, and ignores the other flags."""

    def launch(self, *flags: str) -> Self:
        founders = [founder.split("=")[1] for founder in self.flags[self.flags.index("--cluster") + 1].split(",")]
        words = agent(self.name, self.host, [founder.split(":")[0] for founder in founders])
        words += ["-server", f"-bootstrap-expect={len(founders)}", f"-client={self.host}", f"-http-port={self.port}"]
        words += ["-hcl=performance { raft_multiplier = 1 }", "-hcl=autopilot { cleanup_dead_servers = false }"]
        self.process = Process(f"consul-{self.name}", [*self.wrapper, *words])
        return self

    def is_ready(self) -> bool:
        check(self.process.is_running(), f"{self.name} has exited with {self.process.returncode}")
        return fetch(self.port, "/v1/catalog/nodes", host=self.host)[0] == 200

    def is_raising_level(self) -> bool:
        return False

    def leads(self) -> bool:
        return f'"{self.host}:' in fetch(self.port, "/v1/status/leader", host=self.host)[1]

    @staticmethod
    def gateway(members: Sequence[Server], host: str, balance: str) -> list[object]:
        """Consul needs its own agent on each machine, because services and sessions belong to an agent."""
        return agent(host, host, [member.host for member in members])


def consul_program() -> Path:
    return conda_program("consul", "1.7.3")


def agent(name: str, host: str, servers: Sequence[str]) -> list[object]:
    return [consul_program(), "agent", f"-node={name}", f"-data-dir={name}", f"-bind={host}", "-dns-port=-1",
            "-hcl=disable_update_check = true", "-retry-interval=1s", *(f"-retry-join={peer}" for peer in servers)]


def connect(members: Sequence[Server], host: str, wrapper: Sequence[str], balance: str) -> None:
    """Serves the API on a machine. With the `balance` "first", the leader's death breaks all its connections."""
    head = leader(members)
    ordered = sorted(members, key=lambda member: member is not head)
    Process(f"gateway-{host}", [*wrapper, *head.gateway(ordered, host, balance)])
    question = [*wrapper, consul_program(), "catalog", "services"]
    until(lambda: Process("question", question, env={}).wait() == 0, f"the API answers on {host}")


def start_cluster(server: type[Server], balance: str = "roundrobin") -> list[Server]:
    """Starts three members, and connects the caller's machine to them."""
    members = form(members_in_namespaces(server))
    run("ip", "address", "add", f"{HERE}/32", "dev", "lo")
    connect(members, HERE, [], balance)
    return members


def fetch(port: int, target: str, method: str = "GET", body: str | None = None,
          host: str = LOOPBACK) -> tuple[int, str]:
    """Returns the status and the body of a reply, which may come in chunks. The status is 0 if there is no reply."""
    connection = http.client.HTTPConnection(host, port, timeout=PATIENCE)
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
        connection.request(method, target, body)
        reply = connection.getresponse()
        return reply.status, reply.read().decode()
    return 0, ""


def call(method: str, route: str, body: str | None = None) -> Any:
    """Returns the decoded reply to a request that can be repeated, as it is while the cluster is unavailable."""
    def is_answered() -> bool:
        replies.append(fetch(PORT, f"/v1/{route}", method, body))
        return replies[-1][0] not in (0, 500)

    replies: list[tuple[int, str]] = []
    until(is_answered, lambda: f"{method} {route}: {replies[-1]}")
    status, text = replies[-1]
    check(status == 200, f"{method} {route}: {status} {text}")
    return json.loads(text or "null")


def expect_passing(service: str, field: str, expected: Sequence[object], tag: str | None = None) -> None:
    """Waits until the healthy instances of a service have these values in a field."""
    def values() -> list[object]:
        entries = call("GET", f"health/service/{service}?passing" + (f"&tag={tag}" if tag else ""))
        return sorted(entry["Service"][field] for entry in entries)

    until(lambda: values() == list(expected), lambda: f"{service} with the tag {tag} has {expected}, not {values()}")
