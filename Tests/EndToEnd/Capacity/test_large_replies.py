"""A token that asks for many large replies at once neither exhausts a member nor keeps another token from its own."""
import base64
import contextlib
import json
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import protocols
from launcher import Member, check, form_secure, free_port, leader
from protocols import Connection, Request

LIMIT_MIB = 256
# Clients repeat a call that ends with gRPC's code for a lack of resources, but not with this one.
INTERNAL = 13


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Site:
    def __init__(self) -> None:
        members = [Member(name, flags=["--memory", f"{LIMIT_MIB}MiB"]) for name in "abc"]
        for member in members:
            member.flags += protocols.port_flags(member, free_port())
        form_secure(members)
        members[0].at_highest_level()
        for name in "greedy", "honest":
            members[0].concord("token", "create", name, "--role", "admin", "--out", f"{name}.token")
        # Only the member that answers a transaction lists its keys, so the leader cannot measure them.
        first = leader(members)
        self.member = next(member for member in members if member is not first)

    def connect(self, caller: str, request: Request, seconds: float = 60) -> Connection:
        return protocols.connect(request.protocol, self.member, 0, Path(f"{caller}.token").read_text().strip(), seconds)

    def ask(self, request: Request, seconds: float = 60) -> None:
        link = self.connect("honest", request, seconds)
        link.send(request)
        answer = link.receive()
        link.close()
        check(answer.is_success, f"the honest token gets {answer.start!r}")

    def read_slowly(self, request: Request) -> None:
        """Takes 10 MB at about 4 MB a second."""
        link = self.connect("honest", request)
        link.send(request)
        for _ in range(100):
            link.take(100_000)
            time.sleep(0.025)
        link.take(3_000_000)
        link.close()


def main() -> None:
    site = Site()
    blocked_queries(site)
    slow_readers(site)
    prompt_readers(site)
    unread_results(site)
    large_deletion(site)
    listing_transactions(site)


def blocked_queries(site: Site) -> None:
    """A reply repeats the instance's tags with each check, and so has half a megabyte."""
    site.ask(protocols.http("PUT /v1/services/wide/one", {
        "lease": "none", "address": "10.0.0.1", "port": 1, "tags": [f"{tag:0200}" for tag in range(280)],
        "checks": [{"name": f"c{number}", "report": True} for number in range(8)]}))
    index = site.member.get("/v1/services/wide")["revision"] + 1
    links = []
    for number in range(500):
        request = protocols.consul(f"GET /v1/health/service/wide?index={index}&n={number}")
        links.append(site.connect("greedy", request))
        links[-1].send(request)
    site.ask(protocols.consul("GET /v1/health/service/wide"))
    peak = site.member.process.memory() >> 20
    for link in links:
        link.close()
    print(f"with 500 different blocked queries for large replies, the member has taken {peak} MiB")
    check(peak < LIMIT_MIB // 2, "it keeps their replies")


def slow_readers(site: Site) -> None:
    for number in range(100):
        site.ask(protocols.http("POST /v3/kv/put", {"key": encoded(f"e/{number}"), "value": encoded("x" * 100_000)}))
    listing = protocols.http("POST /v3/kv/range", {"key": encoded("e/"), "range_end": encoded("e0")})
    links = [site.connect("greedy", listing) for _ in range(60)]
    for link in links:
        link.send(listing)
        time.sleep(0.03)
    site.ask(listing, seconds=10)
    site.read_slowly(listing)
    for link in links:
        link.close()
    print("a large range of etcd passes those of a token that does not read")


def listing_write() -> Request:
    listing = {"request_range": {"key": encoded("e/"), "range_end": encoded("e0")}}
    return protocols.http("POST /v3/kv/txn", {"success": [{"request_put": {"key": encoded("z")}}, listing]})


def prompt_readers(site: Site) -> None:
    for number in range(40):
        site.ask(protocols.http("POST /v1/txn", {"then": [
            {"op": "put", "path": f"/n/{number}", "value": "x" * 100_000, "parents": True}]}))
        site.ask(protocols.consul("PUT /v1/txn", [
            {"KV": {"Verb": "set", "Key": f"n/{number}", "Value": encoded("x" * 100_000)}}]))
    native = [{"op": "put", "path": "/z", "value": "x"}, {"op": "list", "path": "/n", "values": True}]
    consul = [{"KV": {"Verb": "set", "Key": "z"}}, {"KV": {"Verb": "get-tree", "Key": "n/"}}]
    for request, count in [(listing_write(), 24), (protocols.http("POST /v1/txn", {"then": native}), 48),
                           (protocols.consul("PUT /v1/txn", consul), 48)]:
        links = [site.connect("honest", request) for _ in range(count)]
        for link in links:
            link.send(request)
        # Even a prompt client takes a moment to begin.
        time.sleep(0.3)
        with ThreadPoolExecutor(count) as pool:
            for answer in pool.map(lambda link: link.receive(), links):
                check(answer.is_success, f"{request.head} answers {answer.start!r}")
        for link in links:
            link.close()
    print("writes with large results wait for memory, and get all of them")


def unread_results(site: Site) -> None:
    request = listing_write()
    links = [site.connect("greedy", request) for _ in range(60)]
    for link in links:
        link.send(request)
    site.ask(request)
    refusals = []
    for link in links:
        with contextlib.closing(link), contextlib.suppress(OSError):
            if not (answer := link.receive()).is_success:
                refusals.append(json.loads(answer.start))
    check(any("the transaction has run" in one["message"] and one["code"] == INTERNAL for one in refusals), refusals)


def large_deletion(site: Site) -> None:
    for number in range(100, 240):
        site.ask(protocols.http("POST /v3/kv/put", {"key": encoded(f"e/{number}"), "value": encoded("x" * 100_000)}))
    everything = {"key": encoded("e/"), "range_end": encoded("e0"), "prev_kv": True}
    site.ask(protocols.http("POST /v3/kv/deleterange", everything))
    print("a deletion returns more than a read may")


def listing_transactions(site: Site) -> None:
    def step(verb: str, key: str) -> dict[str, dict[str, str]]:
        return {"KV": {"Verb": verb, "Key": key}}

    for first in range(0, 60_000, 120):
        site.ask(protocols.consul("PUT /v1/txn", [step("set", f"c/{key}") for key in range(first, first + 120)]))
        puts = [{"request_put": {"key": encoded(f"c/{key}")}} for key in range(first, first + 120)]
        site.ask(protocols.http("POST /v3/kv/txn", {"success": puts}))
    burst(site, protocols.consul("PUT /v1/txn", [step("set", "z"), step("get-tree", "c/")]))
    listing = {"request_range": {"key": encoded("c/"), "range_end": encoded("c0")}}
    burst(site, protocols.http("POST /v3/kv/txn", {"success": [{"request_put": {"key": encoded("z")}}, listing]}))


def burst(site: Site, costly: Request) -> None:
    links = [site.connect("greedy", costly) for _ in range(150)]
    is_over = threading.Event()

    def flood(link: Connection) -> None:
        with contextlib.suppress(OSError, EOFError):
            while not is_over.is_set():
                link.send(costly)
                link.receive()

    with ThreadPoolExecutor(len(links)) as pool:
        pool.map(flood, links)
        try:
            for _ in range(40):
                site.ask(protocols.consul("PUT /v1/kv/beside"))
                time.sleep(0.1)
        finally:
            is_over.set()
            for link in links:
                with contextlib.suppress(OSError):
                    socket.socket.shutdown(link.socket, socket.SHUT_RDWR)
    peak = site.member.process.memory() >> 20
    print(f"with 150 times {costly.head} at once, each listing 60,000 keys, the member has taken {peak} MiB")
    check(peak < LIMIT_MIB, "that is beyond its limit")
