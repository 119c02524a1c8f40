"""A world is one kind of state, with the grammar of the requests that concern it."""
import itertools
import json
from collections.abc import Callable, Iterable
from typing import Any, ClassVar, TypeVar

from choices import MIB, Choices, code
from protocols import Request, http
from server import Server

# The keys and values of a state. Larger ones would take most of the search's time to build. Small ones are built at
# once, and suffice for the stalls that come from a few large items.
STATE_BYTES = {"large": 40 * MIB, "small": 3 * MIB}
TARGET_BYTES = 16_000
# Makes the `number`th of the requests that are sent together.
Rule = Callable[[Any, Choices, int], Request]
R = TypeVar("R", bound=Rule)


def reads(rule: R) -> R:
    rule.__dict__["kind"] = "read"
    return rule


def writes(rule: R) -> R:
    rule.__dict__["kind"] = "write"
    return rule


def query(choices: Choices, *flags: str) -> str:
    """Returns some of the parameters."""
    return "".join(f"&{flag}" for flag in flags if choices.flag(flag.split("=")[0]))


class World:
    name: ClassVar[str]
    # The scope of the rights that its requests need most.
    scope: ClassVar[str]

    def __init__(self, state: Choices, server: Server) -> None:
        self.state, self.server = state, server
        self.serials = itertools.count()
        self.room = STATE_BYTES[state.pick("room", *STATE_BYTES)]
        self.build()
        self.tokens = {"plain": server.admin, "large": self.large_token()}
        self.revision: int = server.member.get("/v1/status")["revision"]
        if state.pick("is watched", "no", "no", "yes") == "yes":
            server.hold(self.watchers(state.amount("watchers", 500)), self.tokens["large"])

    @classmethod
    def rules(cls, kind: str) -> dict[str, Rule]:
        return {name: rule for name, rule in vars(cls).items() if getattr(rule, "kind", None) == kind}

    def build(self) -> None:
        raise NotImplementedError

    def sample_name(self) -> str:
        """Returns a name that requests use, as a right would spell it."""
        raise NotImplementedError

    def watchers(self, count: int) -> Iterable[Request]:
        return []

    def past(self, choices: Choices) -> int:
        return max(1, self.revision - choices.amount("revisions back", self.revision, 0))

    def idle_right(self, number: int) -> dict[str, Any]:
        """Returns a right that is much like the needed one, and grants nothing of use."""
        size_max = 240 if self.scope == "services" else 500
        prefix = self.sample_name()[:-1][: self.state.amount("rights.size", size_max)].rstrip("/") or "/"
        end = "" if self.scope in ("etcd", "consul") else "/"
        return {"scope": self.scope, "level": "write", "prefix": f"{prefix}_{code(number)}{end}"}

    def large_token(self) -> str:
        """Returns a token with many roles and rights, of which the last allow everything."""
        needed = [{"scope": scope, "level": "admin", "prefix": "/"} for scope in ("kv", "locks", "services", "topics")]
        needed += [{"scope": scope, "level": "write", "prefix": ""} for scope in ("etcd", "consul")]
        needed += [{"scope": scope, "level": "admin"} for scope in ("leases", "auth", "backups", "cluster")]
        each, names = self.state.amount("rights", 64), [f"r{code(n)}" for n in range(self.state.amount("roles", 15))]
        roles = {name: [self.idle_right(n * 16 + first) for n in range(each)] for first, name in enumerate(names)}
        # DNS has no tokens, and a ZooKeeper client gets its session before it shows one.
        anonymous = [{"scope": "services", "level": "read", "prefix": "/"}, {"scope": "leases", "level": "write"}]
        roles |= {"z": needed, "anonymous": anonymous}
        self.server.load(http(f"PUT /v1/auth/roles/{name}", {"rights": rights}) for name, rights in roles.items())
        [answer] = self.server.load([http("PUT /v1/auth/tokens/large", {"roles": [*names, "z"]})])
        return str(json.loads(answer.start)["token"])

    def leases(self, count: int) -> list[str]:
        answers = self.server.load((http("POST /v1/leases", {"ttl": "1h"}) for _ in range(count)), width=128)
        return [json.loads(answer.start)["lease"] for answer in answers]
