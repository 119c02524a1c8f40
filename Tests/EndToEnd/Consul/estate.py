"""A Consul with HTTPS and ACLs, a Concord with TLS and tokens, and machines that can run the agent of either."""
import contextlib
import ctypes
import http.client
import json
import signal
import ssl
import sys
import uuid
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from faults import add_host, member_in_namespace
from follower import Follower
from launcher import (
    LOOPBACK,
    PATIENCE,
    PROGRAMS,
    Member,
    Process,
    T,
    check,
    client_settings,
    concord,
    form_secure,
    trusting,
    until,
    urls,
)
from servers import PORT, consul_program

MANAGEMENT = str(uuid.uuid4())
ANONYMOUS = "00000000-0000-0000-0000-000000000002"
HTTPS_PORT, WEB_PORT = 8501, 8080
READ_CATALOG = 'service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }'
AGENT_RIGHTS = "services:admin:/@machines/,leases:write"


def request(host: str, method: str, route: str, body: object, token: str | None,
            context: ssl.SSLContext | None = None) -> tuple[int, str]:
    """The status is 0 if there is no reply."""
    connection = (http.client.HTTPSConnection(host, HTTPS_PORT, timeout=PATIENCE, context=context) if context
                  else http.client.HTTPConnection(host, PORT, timeout=PATIENCE))
    content = body if body is None or isinstance(body, str) else json.dumps(body)
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
        connection.request(method, f"/v1/{route}", content, {"X-Consul-Token": token} if token else {})
        reply = connection.getresponse()
        return reply.status, reply.read().decode()
    return 0, ""


class Host:
    """A network namespace on which Consul's agent runs."""

    consul: Process

    def __init__(self, name: str, host: str, wrapper: Sequence[str], settings: Mapping[str, object]) -> None:
        self.name, self.host, self.wrapper, self.settings = name, host, list(wrapper), settings
        self.folder = Path(f"{name}.d")
        self.folder.mkdir()
        self.threads = ThreadPoolExecutor(initializer=self.enter)

    def enter(self) -> None:
        """Moves the calling thread here."""
        with Path("/run/netns", self.name).open() as namespace:
            check(ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0, f"a thread cannot enter {self.name}")

    def inside(self, function: Callable[[], T]) -> T:
        return self.threads.submit(function).result()

    def launch_consul(self) -> None:
        Path(f"{self.name}.json").write_text(json.dumps({
            "node_name": self.name, "data_dir": f"{self.name}.consul", "bind_addr": self.host,
            "disable_update_check": True, "disable_host_node_id": True, "retry_interval": "1s", **self.settings}))
        words = [consul_program(), "agent", f"-config-file={self.name}.json", f"-config-dir={self.folder}"]
        self.consul = Process(f"consul-{self.name}", [*self.wrapper, *words])
        until(lambda: "agent running" in self.consul.out or not self.consul.is_running(), f"{self.name} starts")
        # Consul 1.7.3 sometimes uses its list of servers before it has made it.
        if "router.(*Manager).checkServers(0x0" in self.consul.err:
            self.launch_consul()

    def ask(self, method: str, route: str, body: object = None, token: str | None = MANAGEMENT) -> tuple[int, str]:
        return self.inside(lambda: request(LOOPBACK, method, route, body, token))

    def call(self, method: str, route: str, body: object = None, token: str | None = MANAGEMENT) -> Any:
        status, text = self.ask(method, route, body, token)
        check(status == 200, f"{method} {route} on {self.name}: {status} {text}")
        return text if route.endswith("?raw") else json.loads(text or "null")

    def passing(self, service: str) -> list[str]:
        """Returns the addresses of the healthy instances."""
        entries = json.loads(self.ask("GET", f"health/service/{service}?passing", token=None)[1] or "[]")
        return sorted({entry["Service"]["Address"] or entry["Node"]["Address"] for entry in entries})


def acls(agent_token: str) -> dict[str, object]:
    return {"primary_datacenter": "dc1",
            "acl": {"enabled": True, "default_policy": "deny", "tokens": {"agent": agent_token}}}


class Estate:
    def __init__(self, servers: int = 3, *flags: str) -> None:
        """The flags are for Concord's members."""
        self.members = form_secure(
            [member_in_namespace(Member, name, number, *flags) for number, name in enumerate("abc")])
        self.admin = self.members[0].concord
        concord("tls", "init", "consul-pki")
        places = {f"s{number}": add_host(f"s{number}", 3 + number) for number in range(servers)}
        self.addresses = [host for host, _ in places.values()]
        self.servers = [Host(name, *place, self.server_settings(name, place[0])) for name, place in places.items()]
        self.start_consul()
        self.admin("role", "set", "agent", "--allow", AGENT_RIGHTS)
        self.admin("token", "create", "agent", "--role", "agent", "--out", "agent.token")
        self.machines: list[Machine] = []

    def server_settings(self, name: str, host: str) -> dict[str, object]:
        concord("tls", "member", "consul-pki", name, "--host", host)
        files = f"consul-pki/members/{name}"
        return {
            "server": True, "bootstrap_expect": len(self.addresses), "retry_join": self.addresses,
            "performance": {"raft_multiplier": 1}, "autopilot": {"cleanup_dead_servers": False},
            "addresses": {"https": host}, "ports": {"https": HTTPS_PORT}, "ca_file": "consul-pki/ca.crt",
            "cert_file": f"{files}/server.crt", "key_file": f"{files}/server.key", "primary_datacenter": "dc1",
            "acl": {"enabled": True, "default_policy": "deny", "tokens": {"master": MANAGEMENT, "agent": MANAGEMENT}}}

    def start_consul(self) -> None:
        for server in self.servers:
            server.launch_consul()
        until(lambda: all(self.ask("GET", "acl/token/self", server=server)[0] == 200 for server in self.servers),
              "Consul has ACLs", 60)
        self.call("PUT", f"acl/token/{ANONYMOUS}", {"Policies": [self.policy("lookup", READ_CATALOG)]})
        self.agent_token = self.token("agent", 'node_prefix "" { policy = "write" } ' + READ_CATALOG)
        self.web_token = self.token("web", 'service "web" { policy = "write" }')
        rules = 'key_prefix "app/" { policy = "write" } session_prefix "" { policy = "write" } '
        self.app_token = self.token("app", rules + READ_CATALOG)

    def ask(self, method: str, route: str, body: object = None, token: str | None = MANAGEMENT,
            server: Host | None = None) -> tuple[int, str]:
        """Asks one of Consul's servers."""
        running = server or next(server for server in self.servers if server.consul.is_running())
        return request(running.host, method, route, body, token, trusting("consul-pki/ca.crt"))

    def call(self, method: str, route: str, body: object = None) -> Any:
        status, text = self.ask(method, route, body)
        check(status == 200, f"{method} {route}: {status} {text}")
        return text if route.endswith("?raw") else json.loads(text or "null")

    def policy(self, name: str, rules: str) -> dict[str, str]:
        return {"ID": self.call("PUT", "acl/policy", {"Name": name, "Rules": rules})["ID"]}

    def token(self, name: str, rules: str) -> str:
        request = {"Description": name, "Policies": [self.policy(name, rules)]}
        return str(self.call("PUT", "acl/token", request)["SecretID"])

    def add_machine(self, name: str, place: tuple[str, Sequence[str]] | None = None) -> "Machine":
        machine = Machine(self, name, *(place or add_host(name, 20 + len(self.machines))))
        self.machines.append(machine)
        return machine

    def words(self, command: str) -> list[str]:
        flag, side = ("--from", "source") if command == "import-consul" else ("--to", "target")
        servers = ",".join(f"https://{host}:{HTTPS_PORT}" for host in self.addresses)
        return [command, flag, servers, f"--{side}-ca-file", "consul-pki/ca.crt"]

    def variables(self) -> dict[str, str]:
        return {**client_settings(self.members), "CONSUL_HTTP_TOKEN": MANAGEMENT}

    def follow(self, command: str, *flags: str) -> Follower:
        """Returns once the keys are equal."""
        follower = Follower(*self.words(command), *flags, **self.variables())
        follower.says("are equal")
        if command == "import-consul" and not Path("anonymous.token").exists():
            self.admin("token", "create", "anonymous", "--role", "consul-anonymous", "--out", "anonymous.token")
        return follower


class Machine(Host):
    """Has the service `web`, from a file that both agents read."""

    concord: Process

    def __init__(self, estate: Estate, name: str, host: str, wrapper: Sequence[str]) -> None:
        super().__init__(name, host, wrapper, {"retry_join": estate.addresses, **acls(estate.agent_token)})
        self.estate = estate
        (self.folder / "web.json").write_text(json.dumps({"service": {
            "name": "web", "port": WEB_PORT, "token": estate.web_token,
            "check": {"http": f"http://{host}:{WEB_PORT}/", "interval": "1s"}}}))
        Path(f"{name}.web").mkdir()
        Path(f"{name}.web/index.html").write_text(name)
        self.start_web()
        self.launch_consul()

    def start_web(self) -> None:
        words = [*self.wrapper, sys.executable, "-m", "http.server", "-b", self.host, WEB_PORT]
        self.web = Process(f"web-{self.name}", words, cwd=f"{self.name}.web")

    def launch_concord(self, *flags: str, has_anonymous_token: bool = True) -> None:
        flags += ("--anonymous-token-file", "anonymous.token") * has_anonymous_token
        self.concord = Process(f"agent-{self.name}", [
            *self.wrapper, PROGRAMS / "concordd", "agent", "--name", self.name, "--members", urls(self.estate.members),
            "--tls-ca", "pki/ca.crt", "--token-file", "agent.token", "--services", self.folder,
            "--consul-ca", "consul-pki/ca.crt", *flags])

    def to_concord(self, importer: Follower) -> None:
        self.launch_concord()
        importer.says(f"{self.name} has both agents. You can stop Consul's.")
        self.consul.signal(signal.SIGTERM)
        self.consul.wait()
        until(lambda: "agent_took_ports" in self.concord.err, f"Concord's agent on {self.name} takes the ports")

    def to_consul(self, exporter: Follower) -> None:
        self.concord.signal(signal.SIGTERM)
        self.concord.wait()
        self.launch_consul()
        self.launch_concord("--consul-listen", "off", "--dns-listen", "off")
        exporter.says(f"{self.name} has both agents. You can stop Concord's.")
        self.concord.signal(signal.SIGUSR1)
        until(lambda: "machine_departed" in self.concord.err, f"{self.name} leaves Concord")
        self.concord.signal(signal.SIGTERM)
        self.concord.wait()
