"""Prometheus and Traefik, which follow the healthy instances of a service."""
import json
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from faults import without
from launcher import LOOPBACK, Process, free_port, leader, until
from packages import conda_program
from servers import API, HERE, Server, call, fetch, start_cluster


class Backend:
    """A web server whose pages hold its name."""

    def __init__(self, name: str) -> None:
        self.name, self.port = name, free_port()
        Path(name).mkdir()
        Path(name, "metrics").write_text(f"backend_{name} 1\n")
        for page in ("catalog", "keys"):
            Path(name, page).write_text(name)
        self.start()

    def start(self) -> None:
        self.process = Process(self.name, [sys.executable, "-m", "http.server", "-b", HERE, self.port], cwd=self.name)

    def register(self, tags: Sequence[str]) -> None:
        """The address is left to the node."""
        call("PUT", "agent/service/register", json.dumps({
            "Name": "web", "ID": self.name, "Port": self.port, "Tags": tags, "Meta": {"backend": self.name},
            "Check": {"HTTP": f"http://{HERE}:{self.port}/metrics", "Interval": "1s"}}))


def follow_health(members: Sequence[Server], tags: Sequence[str], in_use: Callable[[], set[str]]) -> None:
    """`in_use` returns the names of the backends that the program uses."""
    def expect(*names: str) -> None:
        # Prometheus waits 15 s after an error, and up to 10 s more before it scrapes a new target.
        until(lambda: in_use() == set(names), lambda: f"the backends are {names}, not {in_use()}", 45)

    one, two = Backend("one"), Backend("two")
    one.register(tags)
    two.register(tags)
    expect("one", "two")
    one.process.kill()
    expect("two")
    with without(leader(members)):
        one.start()
        expect("one", "two")
        two.process.kill()
        expect("one")
    call("PUT", "agent/service/deregister/one")
    expect()
    print("  it followed registrations, deaths, a recovery and a deregistration")


def prometheus_program() -> Path:
    return conda_program("prometheus", "2.34.0")


def prometheus(server: type[Server]) -> None:
    """Scrapes the healthy instances of a service, while these and the leader die."""
    def scraped() -> set[str]:
        status, text = fetch(port, "/api/v1/targets?state=active")
        targets = json.loads(text)["data"]["activeTargets"] if status == 200 else []
        return {target["labels"]["backend"] if target["health"] == "up" else "down" for target in targets}

    members, port = start_cluster(server), free_port()
    labels = [f"__meta_consul_{label}" for label in ("health", "dc", "node", "service")]
    Path("prometheus.yml").write_text(json.dumps({"scrape_configs": [{
        "job_name": "consul", "scrape_interval": "1s",
        "consul_sd_configs": [{"server": API, "tags": ["metrics"], "refresh_interval": "1s"}],
        "relabel_configs": [
            {"source_labels": labels, "regex": f"passing;dc1;{HERE};web", "action": "keep"},
            {"source_labels": ["__meta_consul_service_metadata_backend"], "target_label": "backend"}]}]}))
    Process("prometheus", [prometheus_program(), f"--web.listen-address={LOOPBACK}:{port}"], env={})
    follow_health(members, ["metrics"], scraped)


def traefik_program() -> Path:
    return conda_program("traefik", "3.7.1")


def traefik(server: type[Server]) -> None:
    """Routes to the healthy instances of a service, and by keys that change while each member in turn is dead."""
    def answers(path: str) -> set[str]:
        """A dead backend that still gets requests shows as 502."""
        replies = [fetch(port, path) for _ in range(6)]
        return {text if status == 200 else str(status) for status, text in replies if status != 404}

    def route_to(backend: Backend) -> None:
        call("PUT", "kv/traefik/http/services/shop/loadbalancer/servers/0/url", f"http://{HERE}:{backend.port}")
        until(lambda: answers("/keys") == {backend.name}, f"the route leads to {backend.name}")

    members, port = start_cluster(server), free_port()
    call("PUT", "kv/traefik/http/routers/shop/rule", "Path(`/keys`)")
    call("PUT", "kv/traefik/http/routers/shop/service", "shop")
    catalog = [f"endpoint.address={API}", "exposedbydefault=false", "watch=true"]
    Process("traefik", [traefik_program(), "--global.checknewversion=false", "--global.sendanonymoususage=false",
                        f"--entrypoints.web.address={LOOPBACK}:{port}", f"--providers.consul.endpoints={API}",
                        *(f"--providers.consulcatalog.{flag}" for flag in catalog), "--log.level=INFO"], env={})
    route_to(Backend("first"))
    # One of the members has Traefik's blocked read.
    for member in members:
        with without(member):
            route_to(Backend(f"without_{member.name}"))
    call("DELETE", "kv/traefik/http/routers/?recurse")
    until(lambda: not answers("/keys"), "the route is gone")
    print("  the route from keys followed each change")
    tags = ["traefik.enable=true", "traefik.http.routers.web.rule=Path(`/catalog`)"]
    follow_health(members, tags, lambda: answers("/catalog"))
