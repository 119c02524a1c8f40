"""Starts Consul 1.7.3, and the Concord members that `compare` and `speed` measure against it."""
import contextlib
import json
from pathlib import Path
from typing import Self

from compare_http import Connection
from launcher import LOOPBACK, Member, Process, check, cluster, start_all, until
from servers import consul_program


def api_port(member: Member) -> int:
    return member.port + 3


def start_concord() -> list[int]:
    """Starts three members, and returns the ports of their Consul API."""
    members = cluster([Member(name) for name in "abc"])
    for member in members:
        # The allow-list covers no service. Without one, services and sessions would need a TTL.
        member.flags += ["--consul-listen", f"{LOOPBACK}:{api_port(member)}", "--probe-allow", f"{LOOPBACK}:1"]
    return [api_port(member) for member in start_all(members)]


def start_development_agent() -> int:
    """Starts `consul agent -dev` under the node name that Concord gives to a caller on loopback."""
    # Without this interval, the catalog gets a check's new output up to five minutes late.
    agent = Consul(LOOPBACK).launch("-dev", "-hcl", 'check_update_interval = "0s"')
    agent.wait_for_servers(1)
    return api_port(agent)


def start_consul_servers() -> list[int]:
    """Starts three servers, and returns the ports of their API."""
    servers = [Consul(f"consul-{name}") for name in "abc"]
    joins = [f"-retry-join={LOOPBACK}:{server.gossip_port}" for server in servers]
    for server in servers:
        server.launch("-server", "-bootstrap-expect=3", f"-data-dir={server.name}", "-retry-interval=200ms", *joins)
    for server in servers:
        server.wait_for_servers(len(servers))
    return [api_port(server) for server in servers]


class Consul(Member):
    """One Consul agent, which serves its API on the same port as a member would."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.gossip_port = self.port + 2

    def launch(self, *flags: str) -> Self:
        ports = {"http": api_port(self), "server": self.peer_port, "serf_lan": self.gossip_port}
        settings = Path(f"consul-{self.port}.json")
        settings.write_text(json.dumps({
            "node_name": self.name, "bind_addr": self.host, "client_addr": self.host, "log_level": "warn",
            "ports": ports | {"serf_wan": -1, "dns": -1, "grpc": -1}, "disable_update_check": True,
            "connect": {"enabled": False}, "performance": {"raft_multiplier": 1},
        }))
        self.process = Process(f"consul-{self.port}", [consul_program(), "agent", "-config-file", settings, *flags])
        return self

    def wait_for_servers(self, count: int) -> None:
        """Waits until every server has joined and has written its own node, with its metadata, to the catalog."""
        def has_all() -> bool:
            check(self.process.is_running(), f"{self.name} has exited with {self.process.returncode}")
            with contextlib.suppress(OSError), contextlib.closing(Connection(api_port(self))) as connection:
                reply = connection.ask("GET", "/v1/catalog/service/consul?filter=NodeMeta+is+not+empty")
                return reply.status == 200 and len(json.loads(reply.body)) == count
            return False

        until(has_all, f"{self.name} is ready")
