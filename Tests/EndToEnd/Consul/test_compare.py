"""Sends the same random requests to Consul 1.7.3 and to any of three Concord members, and compares the replies.

Statuses, bodies and the headers that clients read must agree, but for the table in compare_replies.py. The ids of
sessions, and the indexes of keys and sessions, must correspond one to one. Of an error's text, only the phrases that
clients look for are compared. Every write is followed by audits: reads that are not counted, and that must show no
change if the write was refused.

Left out, because it depends on time: expiry, the end of a lock delay, probed checks, and queries that wait long.
Left out, because Consul crashes or answers by accident: `delete-tree` of all keys in a transaction, and ids of
services that differ only in case.
It needs micromamba.
"""
import json
import random
import re
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from compare_catalog import ANCHOR, NODES, Catalog, node_audits
from compare_detours import Detours
from compare_http import Connection, Reply
from compare_keys import Keys, rewritten_keys
from compare_replies import Comparison, Difference, parsed
from compare_requests import CHECKS, KEYS, SERVICES, SESSIONS, Dice, Request, escaped
from reference import start_concord, start_development_agent
from servers import consul_program

# Each round starts with an empty store, so that the replies stay small and a difference does not spread.
ROUND_REQUESTS = 500
# A round that a stall has made longer is cut short, because a lock delay of 15 s could end on one side only.
ROUND_SECONDS_MAX = 12
SEED = random.randrange(1_000_000)


class Findings:
    """Counts the differences by kind, and keeps the shortest example of each."""

    def __init__(self) -> None:
        self.counts: Counter[str] = Counter()
        self.examples: dict[str, str] = {}

    def add(self, route: str, request: Request, difference: Difference, audit: str = "") -> None:
        kind = f"{route}: {difference.kind}"
        example = f"  {request}{audit and f', then GET {audit}'}\n  {difference.place[:100] or 'body'}: "
        example += f"Consul {difference.expected!r:.200}, Concord {difference.actual!r:.200}"
        self.counts[kind] += 1
        self.examples[kind] = min(self.examples.get(kind, example), example, key=len)

    def show(self) -> None:
        for kind, count in sorted(self.counts.items()):
            print(f"{kind} ({count} times)\n{self.examples[kind]}")


class Round:
    def __init__(self, number: int, seed: int, consul: Connection, members: Sequence[Connection],
                 findings: Findings) -> None:
        self.consul, self.members, self.findings = consul, members, findings
        self.prefix = f"r{number}/"
        self.dice = Dice(f"{seed} {number}")
        # The members have their own dice, so that their number does not change the requests.
        self.member_dice = Dice(self.dice.random())
        self.comparison = Comparison()
        self.state: dict[str, Any] = {}
        self.last_reads: dict[str, tuple[Reply, Reply]] = {}
        self.audited: dict[str, tuple[bytes, bytes]] = {}
        self.writes: list[Request] = []
        self.has_diverged = False

    def requests(self) -> Iterator[Request]:
        for connection in (self.consul, self.members[0]):
            empty(connection)
        for target in (KEYS, SESSIONS, SERVICES, CHECKS, *node_audits(NODES[0]), *node_audits(NODES[1])):
            self.audit(Request("GET", "the empty store"), target, was_refused=False)
        # A difference that even the empty store shows must not end every round before its first request.
        self.has_diverged = False
        catalog = Catalog(self.dice, self.state)
        keys = Keys(self.dice, self.state, self.prefix, self.comparison.sessions, self.comparison.indexes)
        detours = Detours(self.state)
        weights = keys.weights | catalog.weights
        deadline = time.monotonic() + ROUND_SECONDS_MAX
        while not self.has_diverged and time.monotonic() < deadline:
            if self.dice.chance(0.002):
                yield from catalog.maintain_node()
            request = self.dice.vary(self.dice.weighted(weights)())
            yield from detours.before(request)
            yield request

    def exchange(self, method: str, target: str, body: bytes = b"") -> tuple[Reply, Reply]:
        member = self.member_dice.choice(self.members)
        for connection, translate in ((member, self.comparison.for_concord), (self.consul, self.comparison.for_consul)):
            connection.send(method, translate(target.encode()).decode(), translate(body))
        return self.consul.receive(), member.receive()

    def send(self, request: Request) -> int:
        """Compares the replies and the effects, and returns Consul's status."""
        try:
            expected, actual = self.exchange(request.method, request.target, request.content)
        except OSError as error:
            raise AssertionError(f"{request}: {error}") from error
        self.comparison.rewritten = rewritten_keys(request, self.state)
        is_passing = request.route == "health/service/" and re.search("passing(=1|=true|=?&|=?$)", request.query)
        differences = self.comparison.differences(request.route + ("?passing" if is_passing else ""), expected, actual)
        if request.method == "GET":
            differences = differences or self.missed_change(request.target, expected, actual)
        else:
            self.writes.append(request)
            is_alike = expected.status == actual.status and all(difference.is_of_form for difference in differences)
            self.has_diverged |= not is_alike and min(expected.status, actual.status) < 300
        for difference in differences:
            self.findings.add(request.route, request, difference)
        if request.method != "GET" and not self.has_diverged:
            for target in request.audits:
                self.audit(request, target, was_refused=actual.status >= 300)
        return expected.status

    def missed_change(self, target: str, expected: Reply, actual: Reply) -> list[Difference]:
        """A blocked query would miss a change if Concord's reply is new, and only Consul's index has risen."""
        replies = expected, actual
        earlier = self.last_reads.get(target, replies)
        self.last_reads[target] = replies
        before, after = ([int(reply.headers.get("x-consul-index", 0)) for reply in pair] for pair in (earlier, replies))
        if after[0] > before[0] and after[1] <= before[1] and parsed(actual) != parsed(earlier[1]):
            return [Difference("header x-consul-index has not risen", (before[0], after[0]), (before[1], after[1]))]
        return []

    def audit(self, request: Request, target: str, was_refused: bool) -> None:
        expected, actual = self.exchange("GET", target)
        earlier = self.audited.get(target)
        self.audited[target] = expected.body, actual.body
        if earlier == self.audited[target]:
            return
        self.state[target] = parsed(expected)
        route = target.removeprefix("/v1/").partition("?")[0].removesuffix(NODES[0]).removesuffix(NODES[1])
        differences = self.comparison.differences(route, expected, actual)
        if was_refused and earlier and earlier[1] != actual.body:
            differences.append(Difference("changed by a refused request", earlier[1], actual.body))
        for difference in differences:
            self.has_diverged |= not difference.is_of_form
            self.findings.add(route if difference.is_of_form else f"{request.route}, then {route}", request,
                              difference, target)


def empty(connection: Connection) -> None:
    """Removes all that a round has left."""
    for session in connection.call("GET", SESSIONS):
        connection.call("PUT", f"/v1/session/destroy/{session['ID']}")
    connection.call("DELETE", KEYS)
    connection.call("PUT", "/v1/agent/service/register", {"Name": ANCHOR})
    connection.call("PUT", "/v1/agent/maintenance?enable=false")
    for service in connection.call("GET", SERVICES).keys() - {ANCHOR}:
        connection.call("PUT", f"/v1/agent/service/deregister/{escaped(service)}")
    for node in NODES:
        connection.call("PUT", "/v1/catalog/deregister", {"Node": node})


def second_consul() -> Connection:
    """Its indexes are ahead of the first one's, so that they have to be translated."""
    connection = Connection(start_development_agent())
    for number in range(100):
        connection.call("PUT", "/v1/kv/ahead", number)
    return connection


def install() -> None:
    consul_program()


def main(seed: int = SEED, requests: int = 100_000, keep_going: bool = False,
         self_test: bool = False) -> bool:
    """--keep-going shows one difference of each kind, and --self-test uses a second Consul in place of Concord."""
    consul = Connection(start_development_agent())
    members = [second_consul()] if self_test else [Connection(port) for port in start_concord()]
    findings = Findings()
    statuses: Counter[int] = Counter()
    began = time.monotonic()
    try:
        for number in range(requests):
            current = Round(number, seed, consul, members, findings)
            for _, request in zip(range(min(ROUND_REQUESTS, requests - statuses.total())), current.requests()):
                statuses[current.send(request)] += 1
                if findings.counts and not keep_going:
                    print(f"the last writes of round {number}:", *current.writes[-20:], sep="\n  ")
                    return False
            if statuses.total() == requests:
                break
    finally:
        findings.show()
        print(f"seed {seed}: {statuses.total():,} requests in {time.monotonic() - began:.0f} s, "
              f"{len(findings.counts)} kinds of difference; Consul's statuses: {json.dumps(statuses, sort_keys=True)}")
    return not findings.counts
