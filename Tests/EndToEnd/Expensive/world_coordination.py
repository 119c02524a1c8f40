"""Leases, locks, guards, topics, tokens and roles, through Concord's API."""
import json
from collections.abc import Iterable

from choices import KIB, MIB, Choices, code
from protocols import Request, http
from world import TARGET_BYTES, World, query, reads, writes


class Locks(World):
    name, scope = "locks", "locks"

    def build(self) -> None:
        state = self.state
        self.names, self.values = state.words("names", 4000), state.words("values", 60 * KIB, are_distinct=False)
        self.claims = state.count("claims", 10_000, self.room, len(self.names(0)) + len(self.values(0)) + 100)
        self.count = state.amount("locks", self.claims)
        # A lease claims each lock once, so it takes this many to make the rest wait.
        self.holders = self.leases(max(-(-self.claims // self.count), state.amount("leases", self.claims)))
        grants = self.server.load((self.claim(n, self.holder(n)) for n in range(self.count)), 128)
        self.fencing_tokens = [json.loads(grant.start)["token"] for grant in grants]
        self.guards = state.count("guards", 10_000, self.room // 4, 2 * len(self.names(0)))
        self.server.load((http(f"PUT /v1/guards/g/{self.names(n)}", {"lock": self.lock(n % self.count)})
                          for n in range(self.guards)), 128)
        waiters = range(self.count, min(self.claims, self.count + 4000))
        self.server.hold((self.claim(n % self.count, self.holder(n), "1h") for n in waiters), self.server.admin)

    def lock(self, number: int) -> str:
        return f"/l/{self.names(number)}"

    def holder(self, claim: int) -> str:
        return self.holders[(claim % self.count + claim // self.count) % len(self.holders)]

    def claim(self, lock: int, lease: str, wait: str | None = None) -> Request:
        body = {"lease": lease, "value": self.values(lock), **({"wait": wait} if wait else {})}
        return http(f"POST /v1/locks{self.lock(lock)}", body)

    def sample_name(self) -> str:
        return self.lock(0)

    def watchers(self, count: int) -> Iterable[Request]:
        return (http(f"GET /v1/locks{self.lock(number % self.count)}?watch") for number in range(count))

    def some_lease(self, choices: Choices, number: int) -> str:
        return self.holders[choices.among("lease", len(self.holders), number) % len(self.holders)]

    @reads
    def read_lock(self, choices: Choices, number: int) -> Request:
        lock, waits = self.lock(choices.among("lock", self.count, number)), choices.flag("watch")
        return http(f"GET /v1/locks{lock}" + "?watch" * waits, waits=waits)

    @reads
    def listing(self, choices: Choices, number: int) -> Request:
        return http(f"GET /v1/{choices.pick('of', 'locks', 'leases')}?limit={1000 - number}")

    @reads
    def inspect_lease(self, choices: Choices, number: int) -> Request:
        return http(f"GET /v1/leases/{self.some_lease(choices, number)}")

    @reads
    def renew(self, choices: Choices, number: int) -> Request:
        leases = choices.many("leases", 10_000, 255 * KIB, lambda n: self.some_lease(choices, n))
        return http("POST /v1/leases/keepalive", {"leases": leases})

    @reads
    def describe(self, choices: Choices, number: int) -> Request:
        return http("GET " + choices.pick("page", "/metrics", "/v1/status", "/v1/cluster"))

    @writes
    def end_lease(self, choices: Choices, number: int) -> Request:
        lease = self.some_lease(choices, number)
        return http(f"POST /v1/leases/{lease}/evict" if choices.flag("evicts") else f"DELETE /v1/leases/{lease}")

    @writes
    def release(self, choices: Choices, number: int) -> Request:
        lock = choices.among("lock", self.count, number)
        return http(f"DELETE /v1/locks{self.lock(lock)}?lease={self.holder(lock)}")

    @writes
    def guarded_write(self, choices: Choices, number: int) -> Request:
        guard = choices.among("guard", self.guards, number)
        tokens = choices.many("tokens", min(64, self.count), TARGET_BYTES - 1500, lambda n: (
            f'{self.fencing_tokens[(guard + n) % self.count]}; lock="{self.lock((guard + n) % self.count)}"'))
        headers = f"Concord-Fencing-Token: {','.join(tokens)}\r\n" * choices.flag("has tokens")
        if choices.flag("deletes"):
            return http("DELETE /v1/kv/g?recursive", headers=headers)
        return http(f"PUT /v1/kv/g/{self.names(guard)}?parents", b"", headers)


class Topics(World):
    name, scope = "topics", "topics"

    def build(self) -> None:
        state = self.state
        self.names, self.values = state.words("names", 240), state.words("values", MIB, are_distinct=False)
        self.messages = state.count("messages", 30_000, self.room, len(self.names(0)) + len(self.values(0)) + 161)
        self.count = state.amount("topics", min(9000, self.messages))
        self.server.load([self.retention(0, 100_000)])
        self.server.load((http(f"POST /v1/topics/{self.names(n % self.count)}?timeout=60s", self.values(n).encode())
                          for n in range(self.messages)), max(1, min(128, 4 * MIB // len(self.values(0)))))

    def retention(self, topic: int, messages: int) -> Request:
        return http(f"PUT /v1/topics/{self.names(topic)}", {"retain": {"messages": messages, "bytes": 256 * MIB}})

    def sample_name(self) -> str:
        return "/" + self.names(0)

    def watchers(self, count: int) -> Iterable[Request]:
        return (http(f"GET /v1/topics/{self.names(number % self.count)}?follow") for number in range(count))

    @reads
    def read(self, choices: Choices, number: int) -> Request:
        topic, waits = self.names(choices.among("topic", self.count, number)), choices.flag("follow")
        return http(f"GET /v1/topics/{topic}?from={1 + number}&" + ("follow" if waits else "limit=1000"), waits=waits)

    @reads
    def listing(self, choices: Choices, number: int) -> Request:
        return http(f"GET /v1/topics?limit={1000 - number}" + query(choices, f"prefix={self.names(self.count)}"))

    @writes
    def publish(self, choices: Choices, number: int) -> Request:
        topic = self.names(choices.among("topic", self.count, number))
        return http(f"POST /v1/topics/{topic}", choices.words("value", MIB)(number).encode())

    @writes
    def shorten(self, choices: Choices, number: int) -> Request:
        topic = choices.among("topic", self.count, number)
        if choices.flag("deletes"):
            return http(f"DELETE /v1/topics/{self.names(topic)}")
        return self.retention(topic, choices.amount("messages", 100_000))


class Access(World):
    name, scope = "access", "kv"

    def build(self) -> None:
        state = self.state
        self.names, self.prefixes = state.words("names", 60), state.words("prefixes", 500)
        self.roles, self.count = state.amount("other roles", 950), state.amount("tokens", 9900)
        self.server.load(self.role(state, n) for n in range(self.roles))
        self.server.load((self.token(state, n) for n in range(self.count)), 128)
        claims = {f"c{n}": self.prefixes(n) for n in range(16)}
        keys = [{"kty": "OKP", "crv": "Ed25519", "kid": self.prefixes(n), "x": "A" * 43} for n in range(32)]
        rule = {"audience": "a", "claims": claims, "roles": ["admin"], "keys": keys}
        self.server.load(http(f"PUT /v1/auth/login-rules/r{n}", rule) for n in range(state.amount("login rules", 256)))

    def role(self, choices: Choices, number: int) -> Request:
        scope = choices.pick("scope", "kv", "etcd", "consul")
        rights = choices.many("rights of each", 64, 63 * KIB, lambda n: {
            "scope": scope, "level": "write", "prefix": f"/{self.prefixes(number + n)}/"})
        return http(f"PUT /v1/auth/roles/o{self.names(number)}", {"rights": rights})

    def token(self, choices: Choices, number: int) -> Request:
        count = choices.amount("roles of each", min(16, self.roles))
        roles = [f"o{self.names((number + n) % self.roles)}" for n in range(count)]
        return http(f"PUT /v1/auth/tokens/o{self.names(number)}", {"roles": roles, "ttl": "1h"})

    def sample_name(self) -> str:
        return "/" + self.prefixes(0)

    @reads
    def listing(self, choices: Choices, number: int) -> Request:
        return http("GET /v1/auth/" + choices.pick("of", "roles", "tokens", "whoami", "login-rules"))

    @reads
    def list_for_etcd(self, choices: Choices, number: int) -> Request:
        return http(f"POST /v3/auth/{choices.pick('of', 'role', 'user')}/list", {})

    @writes
    def set_role(self, choices: Choices, number: int) -> Request:
        return self.role(choices, choices.among("role", self.roles, number))

    @writes
    def set_token(self, choices: Choices, number: int) -> Request:
        return self.token(choices, self.count + number)

    @writes
    def delete(self, choices: Choices, number: int) -> Request:
        table = choices.pick("of", "roles", "tokens")
        position = choices.among("which", self.roles if table == "roles" else self.count, number)
        return http(f"DELETE /v1/auth/{table}/o{self.names(position)}")

    @writes
    def delete_for_etcd(self, choices: Choices, number: int) -> Request:
        return http("POST /v3/auth/role/delete", {"role": f"o{self.names(choices.among('role', self.roles, number))}"})

    @writes
    def add_for_etcd(self, choices: Choices, number: int) -> Request:
        body = {"name": f"u{code(number)}", "password": choices.words("password", MIB)(number)}
        return http("POST /v3/auth/" + choices.pick("call", "user/add", "authenticate"), body)
