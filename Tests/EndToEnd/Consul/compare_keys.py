"""Random requests for keys, transactions and sessions."""
import base64
from collections.abc import Sequence
from typing import Any

from compare_catalog import NODES
from compare_requests import KEYS, SESSIONS, Dice, Request, State, escaped, index, present, query
from launcher import LOOPBACK

VALUE_BYTES_MAX = 512 * 1024
# Consul takes the first number of steps, and Concord refuses the second.
STEP_COUNTS = [64, 129]
NAMES = ["a", "a/", "a/b", "a/b/c", "a/c", "ab", "b", "A"]
ODD_NAMES = ["", "a b", "a+b", "a%2Fb", "a?b#c", "é/ü", "😀", '"<&>\\', "a-b-c", ".a", "a..b", "a//b", "a/../b",
             "a/./b", "a/..", "a//", "a\tb", "long" * 250]
VERBS = {"set": 6, "cas": 3, "lock": 3, "unlock": 2, "get": 3, "get-tree": 2, "check-index": 2, "check-session": 2,
         "check-not-exists": 1, "delete": 2, "delete-tree": 0.5, "delete-cas": 2, "unknown": 0.1}
UNKNOWN_SESSION = "01234567-89ab-cdef-0123-456789abcdef"
MALFORMED_SESSIONS = ["", "nope", UNKNOWN_SESSION[:8], UNKNOWN_SESSION + "0", UNKNOWN_SESSION.replace("a", "z")]


class Keys:
    """Generates the requests of one round. Its keys have their own prefix, because lock delays outlast the round."""

    def __init__(self, dice: Dice, state: State, prefix: str, sessions: Sequence[str], indexes: Sequence[int]) -> None:
        """The caller keeps `state` current, and appends to `sessions` and `indexes` what Consul hands out."""
        self.dice, self.state, self.prefix, self.sessions, self.indexes = dice, state, prefix, sessions, indexes
        self.weights = {self.get: 9, self.get_tree: 7, self.put: 9, self.lock: 7, self.delete: 3, self.transact: 12,
                        self.create_session: 3, self.destroy_session: 1.6, self.renew_session: 1.5,
                        self.read_sessions: 3}

    def key(self) -> str:
        if self.dice.chance(0.02):
            return self.dice.choice(["", f"/{self.prefix}a", self.prefix[:-1]])
        stored = [entry["Key"] for entry in self.state[KEYS] or []]
        if stored and self.dice.chance(0.4):
            return str(self.dice.choice(stored))
        return self.prefix + self.dice.mostly(NAMES, ODD_NAMES, 0.12)

    def tree(self) -> str:
        key = self.key()
        return key[:self.dice.choice([0, len(self.prefix), len(self.prefix) + 1, len(self.prefix) + 2, len(key)])]

    def entry(self, key: str) -> dict[str, Any]:
        return next((entry for entry in self.state[KEYS] or [] if entry["Key"] == key), {})

    def value(self) -> bytes:
        return self.dice.mostly([b"", b"1", b"2", b"text"], [self.dice.randbytes(40), b"\0", b"{}", b"x" * 3000], 0.2)

    def flags(self) -> int | None:
        return self.dice.maybe(0.3, 0, 1, 42, 2**53 + 1, 2**63, 2**64 - 1)

    def expected_index(self, key: str) -> object:
        """Returns the key's index, or else one that is stale, zero, another key's or from the future."""
        entry = self.entry(key)
        if self.dice.chance(0.6):
            return index(entry["ModifyIndex"]) if entry else 0
        others = [*self.indexes[-3:], *([entry["CreateIndex"]] if entry else [])]
        return self.dice.choice([0, 2**40, *map(index, others)])

    def session(self, key: str | None = None) -> str:
        """Prefers the holder of the key, and then the sessions that are alive."""
        holder = key and self.entry(key).get("Session")
        if holder and self.dice.chance(0.6):
            return str(holder)
        alive = {session["ID"] for session in self.state[SESSIONS]}
        others = self.dice.mostly([UNKNOWN_SESSION, *self.sessions[-4:]], MALFORMED_SESSIONS, 0.3)
        return self.dice.mostly([session for session in self.sessions[-40:] if session in alive], [others], 0.15)

    def request(self, method: str, key: str, body: bytes = b"", **parameters: object) -> Request:
        return Request(method, "kv/", escaped(key), query(**parameters), body, [KEYS])

    def get(self) -> Request:
        return self.request("GET", self.key(), raw=self.dice.maybe(0.25, ""), cached=self.dice.maybe(0.02, ""))

    def get_tree(self) -> Request:
        if self.dice.chance(0.5):
            return self.request("GET", self.tree(), recurse=self.dice.choice(["", "true", "false"]),
                                raw=self.dice.maybe(0.03, ""), separator=self.dice.maybe(0.05, "/"))
        return self.request("GET", self.tree(), keys="", separator=self.dice.maybe(0.7, "/", "/", "/", "b", "/b", ""),
                            recurse=self.dice.maybe(0.05, ""))

    def condition(self, key: str, probability: float) -> object:
        return self.dice.maybe(probability, self.dice.mostly([self.expected_index(key)], ["", "x", -1, 2**64]))

    def put(self) -> Request:
        key = self.key()
        value = bytes(VALUE_BYTES_MAX + 1) if self.dice.chance(0.002) else self.value()
        flags = self.dice.mostly([self.flags()], ["", "x", -1, 1.5, 2**64], 0.03)
        return self.request("PUT", key, value, flags=flags, cas=self.condition(key, 0.4))

    def lock(self) -> Request:
        key = self.key()
        verbs = self.dice.mostly([["acquire"], ["acquire"], ["release"]], [["acquire", "release"]], 0.02)
        return self.request("PUT", key, self.value(), flags=self.flags(), cas=self.condition(key, 0.02),
                            **{verb: self.session(key) for verb in verbs})

    def delete(self) -> Request:
        if self.dice.chance(0.2):
            return self.request("DELETE", self.tree(), recurse="", cas=self.dice.maybe(0.1, 0))
        key = self.key()
        return self.request("DELETE", key, cas=self.condition(key, 0.5))

    def step(self, key: str) -> dict[str, Any]:
        verb = self.dice.weighted(VERBS)
        step: dict[str, Any] = {"Verb": verb, "Key": self.tree() if verb.endswith("tree") else key}
        if verb == "delete-tree":
            step["Key"] = step["Key"] or self.prefix
        if verb in ("set", "cas", "lock", "unlock"):
            value = self.dice.mostly([base64.b64encode(self.value()).decode(), None], ["not base64!"], 0.01)
            step |= present(Value=value, Flags=self.dice.mostly([self.flags()], [-1, 2**64], 0.01))
        if verb in ("cas", "delete-cas", "check-index"):
            step["Index"] = self.expected_index(key)
        if verb in ("lock", "unlock", "check-session"):
            step["Session"] = self.session(key)
        return {"KV": step}

    def transact(self) -> Request:
        keys = [self.key() for _ in range(3)]
        steps = [self.step(self.dice.choice(keys)) for _ in range(self.dice.mostly([1, 1, 2, 2, 3, 4], [0, 8, 20]))]
        if self.dice.chance(0.004):
            steps = [{"KV": {"Verb": "set", "Key": keys[0]}}] * self.dice.choice(STEP_COUNTS)
        elif self.dice.chance(0.002):
            steps.append({"KV": {"Verb": "set", "Key": keys[0], "Value": "AAAA" * (VALUE_BYTES_MAX // 3 + 1)}})
        return Request("PUT", "txn", body=steps, audits=[KEYS])

    def create_session(self) -> Request:
        """Every TTL and every lock delay but zero is longer than a round."""
        dice = self.dice
        body = present(
            Name=dice.maybe(0.5, "leader", "é", ""),
            Behavior=dice.mostly([None, "release", "delete", "delete"], ["", "keep", "Delete"]),
            TTL=dice.mostly([None, "10s", "15.0s", "1m30s", "24h", "", "0s"], ["9s", "25h", "-10s", "10", "soon"], 0.1),
            LockDelay=dice.mostly(["0s", "0s", "0ms", None, "30.5s", "2m", 20 * 10**9], [0, "soon", "5"], 0.08),
        )
        if dice.chance(0.25):
            body |= present(Node=dice.maybe(0.6, LOOPBACK, "nowhere", *NODES))
            body[dice.choice(["Checks", "NodeChecks"])] = dice.mostly([[], ["serfHealth"]], [["unknown"]])
        return Request("PUT", "session/create", body=dice.mostly([body], [b""]), audits=[SESSIONS])

    def destroy_session(self) -> Request:
        return Request("PUT", "session/destroy/", self.session(self.key()), audits=[SESSIONS, KEYS])

    def renew_session(self) -> Request:
        return Request("PUT", "session/renew/", self.session(), audits=[SESSIONS])

    def read_sessions(self) -> Request:
        node = self.dice.mostly([LOOPBACK, *NODES], ["", "nowhere", NODES[0].upper()], 0.15)
        route, subject = self.dice.choice([("info/", self.session()), ("list", ""), ("node/", node)])
        return Request("GET", f"session/{route}", subject)


def rewritten_keys(request: Request, state: State) -> set[str]:
    """Returns the keys to which a transaction gives the value and the flags that they have."""
    if request.route != "txn":
        return set()
    steps = [step["kv"] for step in request.folded or [] if isinstance(step["kv"], dict)]
    written = [(step["key"], step.get("value") or None, step.get("flags") or 0) for step in steps
               if step["verb"] in ("set", "cas", "lock")]
    return {entry["Key"] for entry in state[KEYS] or [] if (entry["Key"], entry["Value"], entry["Flags"]) in written}
