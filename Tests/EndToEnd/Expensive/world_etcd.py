"""etcd's keys and leases, through gRPC and the JSON gateway."""
from collections.abc import Iterable

from choices import KIB, MIB, Choices, batches
from protocols import Message, Request, document, http, protobuf
from world import World, reads, writes

REQUEST_BYTES = 3 * MIB // 2 - KIB
METHODS = {
    "kv/range": "KV/Range", "kv/put": "KV/Put", "kv/deleterange": "KV/DeleteRange", "kv/txn": "KV/Txn",
    "kv/compaction": "KV/Compact", "watch": "Watch/Watch", "lease/grant": "Lease/LeaseGrant",
    "lease/revoke": "Lease/LeaseRevoke", "lease/timetolive": "Lease/LeaseTimeToLive",
    "lease/leases": "Lease/LeaseLeases", "maintenance/hashkv": "Maintenance/HashKV",
    "maintenance/status": "Maintenance/Status", "maintenance/snapshot": "Maintenance/Snapshot",
}


def grpc(route: str, *messages: Message) -> Request:
    body = b"".join(len(data).to_bytes(5) + data for data in map(protobuf, messages))
    return Request("grpc", f"/etcdserverpb.{METHODS[route]}", body, waits=route == "watch")


def call(choices: Choices, route: str, message: Message) -> Request:
    if choices.pick("through", "grpc", "grpc", "json") == "grpc":
        return grpc(route, message)
    return http(f"POST /v3/{route}", document(message), waits=route == "watch")


class Etcd(World):
    name, scope = "etcd", "etcd"

    def build(self) -> None:
        state = self.state
        self.keys = state.words("keys", 65_000)
        self.values = state.words("values", REQUEST_BYTES - len(self.key(0)) - KIB, are_distinct=False)
        size = len(self.key(0)) + len(self.values(0)) + 40
        self.count = state.count("keys", 100_000, self.room, size)
        rounds = state.count("versions", min(2000, 100_000 // self.count), self.room, size * self.count)
        self.owners = state.amount("leases", min(self.count, 5000), 0)
        grants = (grpc("lease/grant", [(1, "TTL", 3600), (2, "ID", 1 + n)]) for n in range(self.owners))
        self.server.load(grants, 128)

        def put(number: int) -> Message:
            lease = 1 + number % self.count % self.owners if self.owners else 0
            fields = [(1, "", self.key(number % self.count)), (2, "", self.values(number).encode()), (3, "", lease)]
            return [(2, "", fields)]

        parts = batches(self.count * rounds, min(128, self.count), REQUEST_BYTES, size)
        self.server.load((grpc("kv/txn", [(2, "", tuple(map(put, part)))]) for part in parts), 4)
        if state.flag("has deleted"):
            self.server.load([grpc("kv/deleterange", [(1, "", b"k"), (2, "", self.key(self.count // 2))])])

    def key(self, number: int) -> bytes:
        return b"k" + self.keys(number).encode()

    def sample_name(self) -> str:
        return self.key(0).decode()

    def watchers(self, count: int) -> Iterable[Request]:
        state = self.state
        if state.pick("watched through", "grpc", "grpc", "json") == "grpc":
            return (self.watches(state, number, 0) for number in range(count))
        options = [(6, "prev_kv", state.flag("returns previous"))]
        creations = ([(1, "create_request", [*self.span(state, number), *options])] for number in range(count))
        return (http("POST /v3/watch", document(creation), waits=True) for creation in creations)

    def span(self, choices: Choices, number: int, fields: tuple[int, int] = (1, 2)) -> Message:
        shape = choices.pick("range", "one key", "all", "all", "up to a long key", "from a key")
        if shape in ("all", "up to a long key"):
            key, end = b"k", b"\0" if shape == "all" else self.key(0)[:-1] + b"~"
        else:
            key, end = self.key(choices.among("key", self.count, number)), b"" if shape == "one key" else b"l"
        return [(fields[0], "key", key), (fields[1], "range_end", end)]

    def reading(self, choices: Choices, number: int) -> Message:
        targets = ("key", "version", "create", "mod", "value")
        form = choices.pick("form", "whole", "keys", "count", "filtered")
        return [
            *self.span(choices, number), (3, "limit", choices.amount("limit", 100_000, 0)),
            (4, "revision", self.past(choices) if choices.flag("is past") else 0),
            (5, "sort_order", 1 + choices.flag("descends")),
            (6, "sort_target", targets.index(choices.pick("sort", *targets))), (8, "keys_only", form == "keys"),
            (9, "count_only", form == "count"), (10, "min_mod_revision", (form == "filtered") << 40)]

    def putting(self, choices: Choices, number: int) -> Message:
        keeps = choices.flag("keeps value")
        return [(1, "key", self.key(choices.among("written key", self.count, number))),
                (2, "value", b"" if keeps else choices.words("value", MIB, are_distinct=False)(number).encode()),
                (3, "lease", 1 + number % self.owners if self.owners and choices.flag("is leased") else 0),
                (4, "prev_kv", choices.flag("returns previous")), (5, "ignore_value", keeps)]

    def deleting(self, choices: Choices, number: int) -> Message:
        return [*self.span(choices, number), (3, "prev_kv", choices.flag("returns previous"))]

    def comparison(self, choices: Choices, number: int) -> Message:
        is_of_value = choices.flag("compares value")
        operand = (7, "value", self.values(0)[:-1].encode() + b"~") if is_of_value else (4, "version", 1 << 40)
        return [(1, "result", 3), (2, "target", 3 * is_of_value), *self.span(choices, number, (3, 64)), operand]

    def transaction(self, choices: Choices, first: int, kinds: list[str]) -> Request:
        """Each kind is a list of steps or comparisons, which are nested if they are too many for one transaction."""
        steps: list[Message] = []
        for kind in kinds:
            field, name, make = {
                "compare": (0, "", self.comparison), "range": (1, "request_range", self.reading),
                "put": (2, "request_put", self.putting), "delete": (3, "request_delete_range", self.deleting)}[kind]
            size = len(protobuf(make(choices, 4096))) + 16
            count = choices.count(f"{kind}s", 4096 // len(kinds), REQUEST_BYTES // len(kinds), size)
            for part in batches(count, 64, count, 1):
                made = [make(choices, first + number) for number in part]
                inner = (2, "success", tuple([(field, name, step)] for step in made))
                steps.append([(4, "request_txn", [inner if field else (1, "compare", tuple(made))])])
        for _ in range(choices.amount("nesting", 60 - len(steps), 0)):
            steps = [[(4, "request_txn", [(2, "success", tuple(steps))])]]
        return call(choices, "kv/txn", [(2, "success", tuple(steps))])

    def watches(self, choices: Choices, number: int, start: int) -> Request:
        def creation(position: int) -> Message:
            fields = [*self.span(choices, position), (3, "", start), (6, "", choices.flag("returns previous"))]
            return [(1, "", [*fields, (5, "", tuple(range(choices.amount("filters", 2, 0))))])]

        count = choices.count("watches", 300, 256 * KIB, len(protobuf(creation(0))))
        return grpc("watch", *(creation(number * count + position) for position in range(count)))

    @reads
    def read(self, choices: Choices, number: int) -> Request:
        return call(choices, "kv/range", self.reading(choices, number))

    @reads
    def transaction_of_reads(self, choices: Choices, number: int) -> Request:
        return self.transaction(choices, number, ["range"])

    @reads
    def transaction_of_comparisons(self, choices: Choices, number: int) -> Request:
        return self.transaction(choices, number, ["compare"])

    @reads
    def watch(self, choices: Choices, number: int) -> Request:
        return self.watches(choices, number, self.past(choices))

    @reads
    def inspect(self, choices: Choices, number: int) -> Request:
        route = choices.pick("call", "lease/timetolive", "lease/leases", "maintenance/hashkv", "maintenance/status",
                             "maintenance/snapshot")
        return call(choices, route, [(1, "ID", 1), (2, "keys", True)] if route == "lease/timetolive" else [])

    @writes
    def put(self, choices: Choices, number: int) -> Request:
        return call(choices, "kv/put", self.putting(choices, number))

    @writes
    def delete(self, choices: Choices, number: int) -> Request:
        return call(choices, "kv/deleterange", self.deleting(choices, number))

    @writes
    def writing_transaction(self, choices: Choices, number: int) -> Request:
        kinds = choices.pick("parts", "put", "put range", "range put", "compare put", "delete", "delete range")
        return self.transaction(choices, number * 4096, kinds.split())

    @writes
    def revoke(self, choices: Choices, number: int) -> Request:
        return call(choices, "lease/revoke", [(1, "ID", 1 + number)])

    @writes
    def compact(self, choices: Choices, number: int) -> Request:
        return call(choices, "kv/compaction", [(1, "revision", self.past(choices) + number)])

    @writes
    def lock(self, choices: Choices, number: int) -> Request:
        name = self.key(0)[: choices.amount("name", 65_000)]
        route = choices.pick("call", "lock/lock", "election/campaign", "election/leader", "election/observe")
        return http(f"POST /v3/{route}", document([(1, "name", name), (2, "lease", 1 + number)]), waits=True)
