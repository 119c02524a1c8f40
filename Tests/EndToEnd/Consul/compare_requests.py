"""What the generators of requests share: dice, and ways to spoil a request.

Requests hold Consul's session ids, and Consul's indexes in the form of `index`. They are translated for Concord.
"""
import json
import random
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple, TypeVar
from urllib.parse import quote, urlencode

T = TypeVar("T")
# The parsed replies of Consul to the last audits, by their targets.
State = Mapping[str, Any]

KEYS = "/v1/kv/?recurse"
SESSIONS = "/v1/session/list"
SERVICES = "/v1/agent/services"
CHECKS = "/v1/agent/checks"

HARMLESS_PARAMETERS = ["stale", "consistent", "stale=", "dc=dc1", "dc=", "pretty", "unknown=1", "near=nowhere",
                       "index=0", "index=1&wait=1ms", "index=999999999&wait=0.001s", "wait=15.0s"]
BAD_PARAMETERS = ["dc=elsewhere", "index=x", "index=-1", "wait=soon", "wait=5", "stale&consistent", "ns=team"]
BAD_BODIES = [b"", b"{", b"[", b"{}", b"[]", b"7", b'"text"', b"not JSON", b"\xff\xfe", b'{"Name":}']


class Request(NamedTuple):
    method: str
    # The path below /v1 without the name of the subject, such as `kv/` or `session/create`.
    route: str
    subject: str = ""
    query: str = ""
    # Anything but bytes is sent as JSON.
    body: Any = b""
    # These reads follow the request unless it is a GET, and show what it has changed.
    audits: Sequence[str] = ()

    @property
    def target(self) -> str:
        return f"/v1/{self.route}{self.subject}{'?' if self.query else ''}{self.query}"

    @property
    def content(self) -> bytes:
        return self.body if isinstance(self.body, bytes) else json.dumps(self.body).encode()

    @property
    def folded(self) -> Any:
        """The body with its names in lower case, or `None` if it is not sent as JSON."""
        if isinstance(self.body, bytes):
            return None
        return json.loads(self.content, object_hook=lambda fields: {name.lower(): fields[name] for name in fields})

    def __str__(self) -> str:
        return f"{self.method} {self.target[:200]} {repr(self.content[:400])[2:-1]}".strip()


def index(number: int) -> str:
    return f"~{number}~"


def escaped(name: str) -> str:
    return quote(name, safe="/:@+", errors="surrogateescape")


def query(**parameters: object) -> str:
    """Leaves out what is `None`, and repeats a parameter for each element of a list."""
    return urlencode(present(**parameters), doseq=True)


def present(**fields: object) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value is not None}


class Dice(random.Random):
    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def maybe(self, probability: float, *choices: T) -> T | None:
        return self.choice(choices) if self.chance(probability) else None

    def mostly(self, usual: Sequence[T], rare: Sequence[T], rarity: float = 0.05) -> T:
        return self.choice(rare if not usual or self.chance(rarity) else usual)

    def weighted(self, weights: Mapping[T, float]) -> T:
        return self.choices(list(weights), list(weights.values()))[0]

    def vary(self, request: Request) -> Request:
        """Usually returns the request as it is, and otherwise in an unusual or a malformed form."""
        if self.chance(0.015):
            return request._replace(method=self.choice(["GET", "PUT", "POST", "DELETE", "PATCH", "OPTIONS"]))
        if self.chance(0.08):
            parameter = self.mostly(HARMLESS_PARAMETERS, BAD_PARAMETERS, 0.25)
            return request._replace(query=f"{request.query}&{parameter}".lstrip("&"))
        if isinstance(request.body, bytes) or self.chance(0.88):
            return request
        if self.chance(0.25):
            return request._replace(body=self.mostly(BAD_BODIES, [request.content[:-1]], 0.2))
        body = json.loads(request.content)
        if fields := list(fields_of(body)):
            self.vary_field(*self.choice(fields))
        return request._replace(body=body)

    def vary_field(self, owner: dict[str, Any], name: str) -> None:
        if self.chance(0.4):
            owner[self.choice([name.lower(), name.upper()])] = owner.pop(name)
        # Without one of these, a request could meet a known difference, such as a new output.
        elif self.chance(0.5) and name not in ("ServiceID", "ID", "Key", "Output"):
            owner[name] = None
        else:
            owner[name] = "text" if isinstance(owner[name], bool) else True


def fields_of(value: object) -> Iterator[tuple[dict[str, Any], str]]:
    """Yields every object in a document with each of its names."""
    if isinstance(value, list):
        for element in value:
            yield from fields_of(element)
    elif isinstance(value, dict):
        for name, inner in value.items():
            yield value, name
            yield from fields_of(inner)
