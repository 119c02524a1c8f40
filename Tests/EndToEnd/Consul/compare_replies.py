"""Finds the differences between Consul's reply and Concord's, and lists those that are allowed."""
import functools
import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from compare_http import Reply

# A pattern must match all of "ROUTE PLACE". A place is a path such as `[db-1 web].Service.Port`, in which the elements
# of lists and maps are in brackets. Another status is followed by Concord's text. Where there is no pattern, the
# generators avoid the case.
ALLOWED = [
    ("Nodes have other ids, and services other hashes.",
     r"(catalog/(nodes|service/) \[[^]]*\]|\S+ .*\.Node(\[.*\])?)\.ID|agent/service/ \.ContentHash"),
    ("Sessions have other ids, so they are listed in another order.", r"session/\S+ order"),
    ("`catalog/services` lists a service's tags in a fixed order, and Consul in a random one.",
     r"catalog/services \S+ order"),
    ("The members are the service `consul`, on nodes of their own.",
     r"(catalog|health)/\S+ (\[[abc]( [^]]*)?\]|(\.Services)?\[consul\].*)"),
    ("The cluster is described by its members, because there are no agents.",
     r"status/leader |(status/peers|agent/members) .*"),
    ("`agent/self` has the node's name, its address and the datacenter, but not an agent's settings.",
     r"agent/self \.(?!(Config(\.(NodeName|Datacenter))?|Member(\.(Name|Addr))?)$).*"),
    ("No agent adds metadata and tagged addresses to a caller's node.",
     r"\S+ (\[127\.0\.0\.1[^]]*\](\.Node)?|\.Node\[127\.0\.0\.1\])\.(Meta|NodeMeta|TaggedAddresses)\b.*"),
    ("`serfHealth` has another output, because there is no gossip.", r"\S+ .* serfHealth\]\.Output"),
    ("There is no service mesh, so its empty fields may be absent.", r"\S+ .*\.(Service)?(Proxy|Connect|Kind)\b.*"),
    ("A refused read has no index and no word about the leader.", r"\S+ header x-consul-\w+ of an error"),
    ("`?passing` keeps the order. Consul moves the last instance into each gap.", r"health/service/\?passing order"),
    ("A step that changes nothing returns the key's `ModifyIndex`. Consul returns one that the key does not get.",
     r"txn \S+\.ModifyIndex of an unchanged key"),
    ("`agent/checks` refuses a wrong selector even if no check gets as far as that part of the filter.",
     r"agent/checks status 500, not 200: .* is not valid, or not for this test"),
    ("Every route refuses `ns`.", r"\S+ status 400, not \d+: Concord does not support namespaces"),
    ("A body above 512 KiB gets 413, whatever else is wrong, and also on a route that takes none.",
     r"\S+ status 413, not \d+: Request body.* max size: 524288 bytes"),
    ("`catalog/register` refuses the weights that an agent refuses.",
     r"catalog/register status 400, not \d+: (Invalid Weights: |.* Passing must be .* to 65535).*"),
    ("A duration that is neither a text nor a number is refused. Consul ignores it.",
     r"\S+ status 400, not \d+: .* (LockDelay|TTL|Interval|Timeout|Deregister\w+) must be a whole number .*"),
    ("A new node needs an address, even with `SkipNodeUpdate`.",
     r"catalog/register status 500, not 200: Must provide address .*"),
    ("A port must be below 65,536, and an address must be an IP address or a host's name.", None),
    ("A service has at most 8 checks.", None),
    ("A transaction takes 128 steps, not 64.", None),
    ("Deregistering a node does not end its sessions.", None),
    ("A check whose definition changes starts anew. Consul keeps its status and output.", None),
    ("A check shows its service's present name and tags. Consul keeps those from the check's registration.", None),
    ("`replace-existing-checks` does not end a service's maintenance, which Consul stores as a check.", None),
    ("A node has one spelling. Consul keeps with each service and check the one that it was registered with.", None),
    ("A caller's node is in the catalog only while it has a service.", None),
    ("No agent undoes a `catalog/register` or `catalog/deregister` of its own node.", None),
    ("The maintenance of a node is that of each of its services.", None),
    ("A check's output is stored only when its status changes.", None),
    ("Unknown fields are ignored if they are empty or outside a registration. Consul refuses most of them.", None),
    ("`cached` and `near` are ignored.", None),
    ("`catalog/services` applies its filter, as later releases of Consul do. This one ignores it.", None),
    ("Filters with `matches` are refused, as are the other features that are left out.", None),
]
PATTERN = re.compile("|".join(f"(?:{pattern})" for _, pattern in ALLOWED if pattern))
# Clients look for these in the text of an error. The rest of the text may differ.
PHRASES = re.compile("^invalid session|^Invalid Session TTL|too large|Value exceeds")
UUID = re.compile(rb"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
INDEX = re.compile(rb'"?~(\d+)~"?')
# A redirect repeats the request's parameters, of which these differ between the sides.
TRANSLATED = re.compile(r"(?<=cas=)\d+|(?<=acquire=|release=)[^&]+")
ABSENT = "(absent)"


class Difference(NamedTuple):
    place: str
    expected: object
    actual: object

    @property
    def kind(self) -> str:
        return re.sub(r"\[[^]]*\]", "[]", self.place) or "body"

    @property
    def is_of_form(self) -> bool:
        """Says whether the two sides may still hold the same data."""
        if self.place.endswith(("]", ".Session")) or self.place.startswith("status"):
            return False
        values = self.expected, self.actual
        return self.place.endswith("order") or self.place.startswith("header") or ABSENT in values or not any(values)


@functools.cache
def is_allowed(route: str, place: str) -> bool:
    return bool(PATTERN.fullmatch(f"{route} {place}"))


def label(element: Any) -> str:
    """Names an element of a list by what identifies it."""
    if not isinstance(element, dict):
        return str(element)
    if isinstance(element.get("Node"), dict):
        return f"{label(element['Node'])} {element.get('Service', {}).get('ID')}"
    if "Behavior" in element:
        return str(element.get("ID"))
    names = ("Key", "OpIndex", "Node", "CheckID" if "CheckID" in element else "ServiceID")
    return " ".join(str(element[field]) for field in names if field in element)


def has_phrases(expected: str, actual: str) -> bool:
    return set(PHRASES.findall(expected)) <= set(PHRASES.findall(actual))


def parsed(reply: Reply) -> Any:
    if reply.headers.get("content-type", "").startswith("application/json"):
        try:
            return json.loads(reply.body)
        except ValueError:
            pass
    return reply.body or None


class Comparison:
    """Pairs the ids and indexes of the two sides as they appear. Each pair must hold from then on."""

    def __init__(self) -> None:
        # These two hold Consul's values, the oldest first.
        self.sessions: list[str] = []
        self.indexes: list[int] = []
        self.concord_session: dict[bytes, bytes] = {}
        self.consul_session: dict[bytes, bytes] = {}
        self.concord_index: dict[int, int] = {}
        self.consul_index: dict[int, int] = {}
        self.route = ""
        # The keys to which the present transaction gives the values that they have already.
        self.rewritten: set[str] = set()

    def for_consul(self, text: bytes) -> bytes:
        return INDEX.sub(rb"\1", text)

    def for_concord(self, text: bytes) -> bytes:
        text = INDEX.sub(lambda match: b"%d" % self.concord_index.get(int(match[1]), 0), text)
        return UUID.sub(lambda match: self.concord_session.get(match[0], match[0]), text)

    def differences(self, route: str, expected: Reply, actual: Reply) -> list[Difference]:
        self.route = route
        if expected.status != actual.status:
            place = f"status {actual.status}, not {expected.status}"
            is_known = is_allowed(route, f"{place}: {actual.body[:200].decode(errors='replace')}")
            return [] if is_known else [Difference(place, expected.body, actual.body)]
        if route == "session/create" and (ours := UUID.search(actual.body)) and (theirs := UUID.search(expected.body)):
            self.sessions.append(theirs[0].decode())
            self.concord_session[theirs[0]] = ours[0]
            self.consul_session[ours[0]] = theirs[0]
        if route.startswith(("kv", "txn", "session")):
            body = UUID.sub(lambda match: self.consul_session.get(match[0], match[0]), actual.body)
            actual = actual._replace(body=body)
        found = list(self.in_headers(expected, actual))
        if expected.status in (200, 409):
            self.walk("", parsed(expected), parsed(actual), found)
        elif not has_phrases(expected.body.decode(errors="replace"), actual.body.decode(errors="replace")):
            found.append(Difference("error text", expected.body, actual.body))
        return [difference for difference in found if not is_allowed(route, difference.place)]

    def in_headers(self, expected: Reply, actual: Reply) -> Iterator[Difference]:
        for name, value in expected.headers.items():
            other = actual.headers.get(name, ABSENT)
            if name == "location":
                agrees = TRANSLATED.sub("", value) == TRANSLATED.sub("", other)
            elif name == "x-consul-knownleader":
                agrees = value == other
            elif name == "allow":
                agrees = set(re.findall(r"\w+", value)) == set(re.findall(r"\w+", other))
            elif name == "x-consul-lastcontact":
                agrees = other.isdigit()
            elif name == "x-consul-index":
                agrees = other.isdigit() and (int(other) > 0 or value == "0")
            elif name == "content-type" and (expected.status >= 400 or value == "application/json"):
                agrees = value.partition(";")[0] == other.partition(";")[0]
            else:
                continue
            if not agrees:
                suffix = " of an error" if expected.status in (400, 500) else ""
                yield Difference(f"header {name}{suffix}", value, other)

    def walk(self, place: str, expected: Any, actual: Any, found: list[Difference]) -> None:
        if type(expected) is not type(actual):
            found.append(Difference(place, expected, actual))
        elif isinstance(expected, dict):
            self.walk_object(place, expected, actual, found)
        elif isinstance(expected, list):
            self.walk_list(place, expected, actual, found)
        elif place.endswith(("CreateIndex", "ModifyIndex")):
            # The catalog's indexes have no counterparts: Concord stores an instance and its checks as one.
            if self.route.startswith(("kv", "txn", "session")) and not self.pair(expected, actual):
                found.append(Difference(place, self.concord_index.get(expected, "a new index"), actual))
        elif place.endswith(".What") and actual != ABSENT:
            if not has_phrases(expected, actual):
                found.append(Difference(place, expected, actual))
        elif expected != actual:
            found.append(Difference(place, expected, actual))

    def walk_object(self, place: str, expected: dict[str, Any], actual: dict[str, Any],
                    found: list[Difference]) -> None:
        if place == ".Node":
            place += f"[{label(expected)}]"
        if expected.get("Key") in self.rewritten and actual.get("ModifyIndex") in self.consul_index:
            index = self.consul_index[actual["ModifyIndex"]]
            if expected["ModifyIndex"] > index:
                found.append(Difference(f"{place}.ModifyIndex of an unchanged key", expected["ModifyIndex"], index))
                expected = expected | {"ModifyIndex": index}
        is_map = place == ".Services" or (not place and self.route.endswith(("/services", "/checks")))
        for name in expected | actual:
            inner = f"{place}[{name}]" if is_map else f"{place}.{name}"
            self.walk(inner, expected.get(name, ABSENT), actual.get(name, ABSENT), found)

    def walk_list(self, place: str, expected: list[Any], actual: list[Any], found: list[Difference]) -> None:
        theirs, ours = labelled(expected), labelled(actual)
        for name in theirs | ours:
            self.walk(f"{place}[{name}]", theirs.get(name, ABSENT), ours.get(name, ABSENT), found)
        orders = [name for name in theirs if name in ours], [name for name in ours if name in theirs]
        if orders[0] != orders[1]:
            found.append(Difference(f"{place} order".strip(), *orders))

    def pair(self, expected: int, actual: int) -> bool:
        """Says whether the indexes are equal to the same earlier ones, and new ones are the highest on both sides."""
        if expected in self.concord_index or actual in self.consul_index:
            return self.concord_index.get(expected) == actual
        last = self.indexes[-1] if self.indexes else 0
        self.indexes.append(expected)
        self.concord_index[expected] = actual
        self.consul_index[actual] = expected
        return (expected > last) == (actual > self.concord_index.get(last, 0))


def labelled(elements: list[Any]) -> dict[str, Any]:
    result: dict[str, Any] = {}
    for element in elements:
        name = label(element)
        result[f"{name}#{len(result)}" if name in result else name] = element
    return result
