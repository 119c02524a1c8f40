"""The tree, through Concord's API and ZooKeeper's protocol."""
from collections.abc import Iterable
from typing import Any

import wire
from choices import KIB, MIB, Choices, batches, code
from protocols import Request, http
from world import World, query, reads, writes

TRANSACTION_BYTES = 4 * MIB - KIB
PACKET_BYTES = MIB + 250 * KIB


def zookeeper(name: str, *fields: object) -> Request:
    return Request("zookeeper", name, wire.Request(name, *fields).packet(1))


class Tree(World):
    name, scope = "tree", "kv"

    def build(self) -> None:
        state = self.state
        self.root = "/t" + "/d" * state.amount("depth", 58, 0)
        self.names, self.values = state.words("names", 3900), state.words("values", MIB, are_distinct=False)
        self.is_nested = state.flag("is nested")
        size = len(self.path(0)) * (1 + self.is_nested) + len(self.values(0)) + 100
        self.count = state.count("nodes", 150_000, self.room, size)
        rounds = state.count("versions", 150_000 // self.count, self.room, size * self.count)
        self.owners = self.leases(1 + self.count // 10_000)
        owners = self.owners if state.flag("is leased") else [None] * len(self.owners)

        def put(number: int) -> dict[str, Any]:
            return {"op": "put", "path": self.path(number % self.count), "value": self.values(number), "parents": True,
                    "lease": owners[number % self.count // 10_000]}

        parts = batches(self.count * min(rounds, 2000), min(1000, self.count), 3 * MIB, size)
        self.server.load((http("POST /v1/txn?timeout=60s", {"then": [put(n) for n in part]}) for part in parts), 4)
        if state.flag("is history full"):
            settings = {"history_revisions_max": max(1000, self.server.member.get("/v1/status")["revision"])}
            self.server.load([http("PUT /v1/cluster/settings", {"settings": settings})])

    def path(self, number: int) -> str:
        return f"{self.root}/{self.names(number)}" + "/n" * self.is_nested

    def sample_name(self) -> str:
        return self.path(0)

    def some_path(self, choices: Choices, number: int) -> str:
        if choices.flag("of directory"):
            return "/t" if choices.pick("directory", "top", "parent") == "top" else self.root
        return self.path(choices.among("node", self.count, number))

    def watchers(self, count: int) -> Iterable[Request]:
        kind = self.state.pick("watchers.kind", "stream", "poll", "zookeeper")
        for number in range(count):
            if kind == "stream":
                yield self.watch(self.state, number)
            elif kind == "poll":
                yield http(f"GET /v1/kv{self.root}?recursive&limit={number + 1}&wait=5m&after={self.revision}")
            else:
                yield zookeeper("addWatch", self.some_path(self.state, number), 1)

    @reads
    def get(self, choices: Choices, number: int) -> Request:
        form = choices.pick("form", "raw", "history", "children", "recursive", "children&values", "recursive&values",
                            "children&count", "recursive&count")
        when = choices.pick("when", "now", "past", "poll")
        suffix = {"now": "", "past": f"&revision={self.past(choices)}", "poll": f"&wait=1ms&after={self.past(choices)}"}
        limit = "" if form == "raw" or "count" in form else f"&limit={1000 - number}"
        return http(f"GET /v1/kv{self.some_path(choices, number)}?{form}{limit}{suffix[when]}")

    @reads
    def watch(self, choices: Choices, number: int) -> Request:
        start = {"initial": True} if choices.flag("initial") else {"after": self.past(choices)}
        watches = choices.many("watches", 100, 63 * KIB, lambda n: {
            "id": code(n), "path": self.some_path(choices, number + n), "values": choices.flag("with values"),
            "scope": choices.pick("scope", "node", "children", "subtree"),
            **({} if choices is self.state else start)})
        return http("POST /v1/watch", {"watches": watches}, waits=True)

    @reads
    def backup(self, choices: Choices, number: int) -> Request:
        return http("GET /v1/snapshot")

    def step(self, choices: Choices, number: int, *operations: str) -> dict[str, Any]:
        operation = choices.pick("op", *operations)
        step: dict[str, Any] = {"op": operation, "path": self.some_path(choices, number)}
        if operation == "list":
            return step | {"values": choices.flag("with values"), "limit": choices.amount("limit", 1000)}
        if operation == "delete":
            step |= {"recursive": True, "if_exists": True}
        if operation in ("put", "create"):
            step["path"] += "/p" * choices.amount("levels", 60 - self.root.count("/"), 0)
            step |= {"value": choices.words("value", MIB)(number), "parents": True}
            step |= {"sequential": "s"} if operation == "create" else {}
        if operation != "get" and choices.flag("has tokens"):
            step["tokens"] = choices.many("tokens", 64, MIB, lambda n: {"lock": self.path(number + n), "token": 1})
        return step

    def transaction(self, choices: Choices, number: int, *operations: str) -> Request:
        def comparison(position: int) -> dict[str, Any]:
            operand = choices.pick("compares", "value", "version", "children_count")
            return {"path": self.some_path(choices, position), "op": choices.pick("relation", "=", "!="),
                    operand: self.values(position) if operand == "value" else 1 << 40}

        body = {"then": choices.many("steps", 1000, 2 * MIB, lambda n: self.step(choices, number + n, *operations))}
        if choices.flag("has conditions"):
            body["if"] = choices.many("comparisons", 1000, TRANSACTION_BYTES - 2 * MIB, comparison)
        return http("POST /v1/txn", body, f"Idempotency-Key: k{number}\r\n" * choices.flag("is repeatable"))

    @reads
    def reading_transaction(self, choices: Choices, number: int) -> Request:
        return self.transaction(choices, number, "get", "list")

    @writes
    def writing_transaction(self, choices: Choices, number: int) -> Request:
        return self.transaction(choices, number * 1000, "put", "create", "delete", "increment")

    @writes
    def put(self, choices: Choices, number: int) -> Request:
        path = self.some_path(choices, number) + "/p" * choices.amount("levels", 60 - self.root.count("/"), 0)
        target = f"/v1/kv{path}?timeout=60s" + query(choices, "parents")
        return http(f"PUT {target}", choices.words("value", MIB)(number).encode())

    @writes
    def delete(self, choices: Choices, number: int) -> Request:
        return http(f"DELETE /v1/kv{self.some_path(choices, number)}?recursive" + query(choices, "batch=10000"))

    @reads
    def inspect_lease(self, choices: Choices, number: int) -> Request:
        return http(f"GET /v1/leases/{self.owners[number % len(self.owners)]}")

    @writes
    def revoke_lease(self, choices: Choices, number: int) -> Request:
        return http(f"DELETE /v1/leases/{self.owners[number % len(self.owners)]}")

    @writes
    def import_nodes(self, choices: Choices, number: int) -> Request:
        acl = [{"scheme": scheme, "id": name, "permissions": 31} for _, scheme, name in self.acl(choices)]
        nodes = choices.many("nodes", 1000, TRANSACTION_BYTES, lambda n: {
            "path": self.path(choices.among("node", self.count, n)), "value": choices.words("value", MIB)(n),
            "acl": acl})
        return http("POST /v1/import", {"overwrite": True, "nodes": nodes})

    @reads
    def list_for_undo(self, choices: Choices, number: int) -> Request:
        past = choices.among("revision", self.count, number) + 1
        return http(f"GET /v1/undo?prefix=/&values&acls&revision={past}")

    @writes
    def undo(self, choices: Choices, number: int) -> Request:
        acl = [{"scheme": scheme, "id": name, "permissions": 31} for _, scheme, name in self.acl(choices)]
        steps = choices.many("steps", 1000, TRANSACTION_BYTES, lambda n: {
            "op": "put", "key": f"/undone-{number}-{n}", "value": choices.words("value", MIB)(n), "acl": acl,
            "next_sequence": n})
        return http("POST /v1/undo", {"steps": steps})

    def acl(self, choices: Choices) -> list[tuple[int, str, str]]:
        others = [(31, "digest", f"{code(n)}:x") for n in range(choices.amount("acl", 150, 0))]
        return [*others, (31, "world", "anyone")]

    @reads
    def zookeeper_read(self, choices: Choices, number: int) -> Request:
        operation = choices.pick("op", "getData", "getChildren2", "getAllChildrenNumber", "getEphemerals", "getACL")
        watches = [True] * (operation in ("getData", "getChildren2"))
        return zookeeper(operation, self.some_path(choices, number), *watches)

    @reads
    def zookeeper_multi_read(self, choices: Choices, number: int) -> Request:
        paths = choices.many("reads", 65_536, PACKET_BYTES * 2 // 5, lambda n: self.some_path(choices, number + n))
        operation = choices.pick("op", "getData", "getChildren")
        return zookeeper("multiRead", *(wire.Request(operation, path, False) for path in paths[: PACKET_BYTES // 40]))

    @reads
    def zookeeper_set_watches(self, choices: Choices, number: int) -> Request:
        paths = choices.many("paths", 100_000, MIB, lambda n: self.some_path(choices, number + n))
        kind = choices.amount("kind", 4, 0)
        return zookeeper("setWatches2", wire.Long(self.past(choices)), *(paths if n == kind else [] for n in range(5)))

    @writes
    def zookeeper_multi(self, choices: Choices, number: int) -> Request:
        def step(position: int) -> wire.Request:
            operation = choices.pick("op", "create", "setData", "delete", "check")
            path = self.some_path(choices, position)
            if operation == "create":
                mode = 2 + choices.flag("is ephemeral")
                return wire.Request(operation, path + "/s", choices.words("value", MIB)(0), self.acl(choices), mode)
            value = [choices.words("value", MIB)(position)] if operation == "setData" else []
            return wire.Request(operation, path, *value, -1)

        count = choices.count("steps", 65_536, PACKET_BYTES, len(step(65_536).body()) + 12)
        return zookeeper("multi", *(step(number * count + position) for position in range(count)))

    @writes
    def zookeeper_set_acl(self, choices: Choices, number: int) -> Request:
        return zookeeper("setACL", self.some_path(choices, number), self.acl(choices), -1)
