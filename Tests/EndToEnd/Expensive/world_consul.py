"""The catalog, through Consul's API, Concord's and DNS; and Consul's keys and sessions."""
import base64
import json
from collections.abc import Iterable
from typing import Any

from choices import KIB, Choices, batches, code
from protocols import Request, consul, dns, http
from world import TARGET_BYTES, World, query, reads, writes

DOCUMENT_BYTES = 62 * KIB
BODY_BYTES = 511 * KIB
ADDRESS = "127.0.0.1"
# The reads of the catalog, each with the selectors of its tags and of a map.
LISTS = {
    "health/service/{service}": ("Service.Tags", "Service.Meta"),
    "catalog/service/{service}": ("ServiceTags", "ServiceMeta"),
    "health/checks/{service}": ("ServiceTags", None),
    "catalog/services": ("ServiceTags", "NodeMeta"),
    "catalog/nodes": (None, "Meta"),
    "catalog/node/{node}": ("Tags", "Meta"),
    "catalog/node-services/{node}": ("Tags", "Meta"),
    "health/node/{node}": ("ServiceTags", None),
    "health/state/any": ("ServiceTags", None),
    "agent/services": ("Tags", "Meta"),
    "agent/checks": ("ServiceTags", None),
    "agent/health/service/name/{service}": (None, None),
}


class Catalog(World):
    name, scope = "catalog", "services"

    def build(self) -> None:
        state = self.state
        self.names = state.words("services", 55)
        self.tags, self.meta = state.words("tags", DOCUMENT_BYTES // 2, are_distinct=False), state.words("meta", 128)
        self.way = state.pick("registered by", "agent", "catalog", "native")
        self.services = self.nodes = 1
        self.tags_count = len(self.instance(state, 0)["Tags"])
        size = len(self.registration(state, 0).body) + 200
        self.count = state.count("instances", 19_000, self.room, size)
        self.services = state.amount("services", self.count)
        self.nodes = state.amount("nodes", self.count) if self.way == "catalog" else 1
        self.server.load((self.registration(state, n) for n in range(self.count)), min(128, 4 * KIB * KIB // size))

    def node(self, number: int) -> str:
        return f"n{code(number)}" if number else ADDRESS

    def instance(self, choices: Choices, number: int) -> dict[str, Any]:
        meta = {self.meta(n): "v" * 100 for n in range(choices.amount("meta", 64, 0))}
        tags = choices.many("tags", 16_000, DOCUMENT_BYTES - len(json.dumps(meta)), self.tags)
        return {"ID": f"i{code(number)}", "Address": ADDRESS, "Port": 1 + number, "Tags": tags, "Meta": meta}

    def registration(self, choices: Choices, number: int) -> Request:
        """Its checks have a TTL or a stated status, so that nothing is probed."""
        service, instance = self.names(number % self.services), self.instance(choices, number)
        checks = range(choices.amount("checks", 8 if number < 2000 else 0, 0))
        if self.way == "native":
            return http(f"PUT /v1/services/{service}/{instance['ID']}", {
                "lease": "none", "address": ADDRESS, "port": instance["Port"], "tags": instance["Tags"],
                "metadata": instance["Meta"],
                "checks": [{"name": f"c{n}", "report": True, "ttl": "1h", "status": "passing"} for n in checks]})
        notes = "x" * choices.amount("notes", 15 * KIB, 0)
        made = [{"CheckID": f"c{n}-{number}", "Name": "c", "Status": "passing", "Notes": notes} for n in checks]
        if self.way == "agent":
            body = {"Name": service, **instance, "Checks": [check | {"TTL": "1h"} for check in made]}
            return consul("PUT /v1/agent/service/register", body)
        body = {"Node": self.node(number % self.nodes), "Address": ADDRESS, "Service": {"Service": service, **instance},
                "Checks": [check | {"ServiceID": instance["ID"]} for check in made]}
        if number >= self.nodes:
            return consul("PUT /v1/catalog/register", body | {"SkipNodeUpdate": True})
        room = min(DOCUMENT_BYTES, self.room // self.nodes)
        meta = choices.many("node meta", 7000, room, lambda n: (self.meta(n), ""))
        return consul("PUT /v1/catalog/register", body | {"NodeMeta": dict(meta)})

    def sample_name(self) -> str:
        return "/" + self.names(0)

    def watchers(self, count: int) -> Iterable[Request]:
        is_native = self.state.flag("watchers are native")
        for number in range(count):
            service = self.names(number % self.services)
            blocked = consul(f"GET /v1/health/service/{service}?index={self.revision + 1}&n={number % 16}")
            yield http(f"GET /v1/services/{service}?watch") if is_native else blocked

    def some_service(self, choices: Choices, number: int) -> str:
        return self.names(choices.among("service", self.services, number))

    def some_tag(self, choices: Choices, number: int) -> str:
        return self.tags(choices.among("tag", self.tags_count, number))[:TARGET_BYTES // 2]

    def list_catalog(self, choices: Choices, number: int, selects: bool) -> Request:
        path = choices.pick("list", *LISTS)
        tags, meta = LISTS[path]

        def term(position: int) -> str:
            test = choices.pick("test", "in", "not+in", "contains")
            if tags and (not meta or choices.flag("tests tags")):
                tag = f"`{self.some_tag(choices, position)}`"
                return f"{tags}+contains+{tag}" if test == "contains" else f"{tag}+{test}+{tags}"
            name = self.meta(choices.among("name", 64, position))
            return f"{meta}[`{name}`]+contains+vw" if test == "contains" else f"`{name}`+{test}+{meta}"

        by = choices.pick("selects by", "tag", "filter", "node-meta") if selects else ""
        if by == "filter":
            terms = choices.many("terms", 2000, TARGET_BYTES - 300, lambda n: term(n) + "+and")
            selection = "&filter=" + "+".join(terms)[:-4].replace("+and+", f"+{choices.pick('joint', 'and', 'or')}+")
        else:
            value = self.some_tag if by == "tag" else lambda _, n: self.meta(choices.among("name", 64, n))
            parts = choices.many("parts", 4000, TARGET_BYTES, lambda n: f"&{by}={value(choices, n)}") if by else []
            selection = "".join(parts)
        target = path.format(service=self.some_service(choices, number), node=self.node(0))
        # A member shares the reply among equal requests, and keeps it.
        return consul(f"GET /v1/{target}?n={next(self.serials)}{selection}")

    @reads
    def listing(self, choices: Choices, number: int) -> Request:
        return self.list_catalog(choices, number, selects=False)

    @reads
    def selection(self, choices: Choices, number: int) -> Request:
        return self.list_catalog(choices, number, selects=True)

    @reads
    def look_up(self, choices: Choices, number: int) -> Request:
        service, tag = self.some_service(choices, number), self.some_tag(choices, number)[:63]
        names = {"own": f"{service}.service.concord", "service": f"{service}.service.consul",
                 "tag": f"{tag}.{service}.service.consul", "node": f"{self.node(number)}.node.consul"}
        return dns(names[choices.pick("domain", *names)], 33 if choices.flag("asks for SRV") else 1)

    @reads
    def native_service(self, choices: Choices, number: int) -> Request:
        form = choices.pick("form", "all", "tag", "changes&limit=1000", "watch")
        if form == "tag":
            form = "&".join(choices.many("tags", 4000, TARGET_BYTES, lambda n: f"tag={self.some_tag(choices, n)}"))
        return http(f"GET /v1/services/{self.some_service(choices, number)}?{form}", waits=form == "watch")

    @reads
    def native_listing(self, choices: Choices, number: int) -> Request:
        return http("GET /v1/services" + choices.pick("format", "", "?format=prometheus", "?format=traefik"))

    @writes
    def register(self, choices: Choices, number: int) -> Request:
        return self.registration(choices, choices.among("instance", self.count, number))

    @writes
    def change(self, choices: Choices, number: int) -> Request:
        position = choices.among("instance", self.count, number)
        path = choices.pick("path", "maintenance?enable=true", "service/maintenance/{id}?enable=true",
                            "service/deregister/{id}", "check/fail/{check}", "check/deregister/{check}")
        return consul("PUT /v1/agent/" + path.format(id=f"i{code(position)}", check=f"c0-{position}"))

    @writes
    def change_node(self, choices: Choices, number: int) -> Request:
        body = {"Node": self.node(choices.among("node", self.nodes, number)), "Address": "127.0.0.2"}
        return consul("PUT /v1/catalog/" + choices.pick("call", "register", "deregister"), body)


class ConsulKeys(World):
    name, scope = "consul-keys", "consul"

    def build(self) -> None:
        state = self.state
        self.keys = state.words("keys", 15_000)
        self.values = state.words("values", BODY_BYTES * 3 // 4 - 2 * len(self.key(0)), are_distinct=False)
        size = len(self.key(0)) + len(self.values(0)) * 4 // 3 + 130
        self.count = state.count("keys", 50_000, self.room, size)
        body = {"Name": "x" * state.amount("session name", DOCUMENT_BYTES), "LockDelay": "1s",
                "Behavior": state.pick("behavior", "release", "delete")}
        count = state.count("sessions", 10_000, self.room // 2, len(body["Name"]))
        answers = self.server.load((consul("PUT /v1/session/create", body) for _ in range(count)), 64)
        self.sessions = [json.loads(answer.start)["ID"] for answer in answers]
        locked = 9000 if state.flag("is locked") else 0
        parts = ([self.step("lock" if n < locked else "set", self.key(n), n) for n in part]
                 for part in batches(self.count, 128, BODY_BYTES, size))
        self.server.load((consul("PUT /v1/txn", steps) for steps in parts), 8)
        if state.flag("has deleted"):
            self.server.load([consul(f"DELETE /v1/kv/{self.key(1)}?recurse")])

    def key(self, number: int) -> str:
        return "k/" + self.keys(number)

    def step(self, verb: str, key: str, number: int) -> dict[str, Any]:
        value = self.values(number).encode() if verb in ("set", "lock") else b""
        return {"KV": {"Verb": verb, "Key": key, "Value": base64.b64encode(value).decode(),
                       "Session": self.sessions[0]}}

    def sample_name(self) -> str:
        return self.key(0)

    def watchers(self, count: int) -> Iterable[Request]:
        return (consul(f"GET /v1/kv/{self.key(number % self.count)}?recurse&index={self.revision + 1}")
                for number in range(count))

    def some_key(self, choices: Choices, number: int) -> str:
        return "k/" if choices.flag("of all") else self.key(choices.among("key", self.count, number))

    def transaction(self, choices: Choices, number: int, verbs: list[str]) -> Request:
        return consul("PUT /v1/txn", choices.many("steps", 128, BODY_BYTES, lambda n: self.step(
            verbs[min(n, len(verbs) - 1)], self.some_key(choices, number * 128 + n), n)))

    @reads
    def get(self, choices: Choices, number: int) -> Request:
        key, form = self.some_key(choices, number), choices.pick("form", "raw", "recurse", "keys", "keys&separator=")
        separator = choices.words("separator", TARGET_BYTES - len(key))(self.count) if "=" in form else ""
        return consul(f"GET /v1/kv/{key}?n={next(self.serials)}&{form}{separator}" + query(choices, "stale"))

    @reads
    def list_sessions(self, choices: Choices, number: int) -> Request:
        path = choices.pick("path", "list", f"node/{ADDRESS}", "node/other")
        return consul(f"GET /v1/session/{path}?n={next(self.serials)}")

    @reads
    def reading_transaction(self, choices: Choices, number: int) -> Request:
        return self.transaction(choices, number, [choices.pick("verb", "get", "get-tree", "check-session")])

    @writes
    def writing_transaction(self, choices: Choices, number: int) -> Request:
        verbs = ("set", "lock", "unlock", "delete", "delete-tree")
        rest = choices.pick("verb", *verbs, "get", "get-tree", "get-tree")
        return self.transaction(choices, number, [choices.pick("first verb", *verbs), rest])

    @writes
    def delete(self, choices: Choices, number: int) -> Request:
        return consul(f"DELETE /v1/kv/{self.some_key(choices, number)}?recurse")

    @writes
    def destroy_session(self, choices: Choices, number: int) -> Request:
        return consul(f"PUT /v1/session/destroy/{self.sessions[number % len(self.sessions)]}")

    @reads
    def odd_document(self, choices: Choices, number: int) -> Request:
        """The body has many parts that mean nothing."""
        path = choices.pick("path", "txn", "session/create", "catalog/register", "agent/service/register")
        parts = choices.many("parts", 100_000, BODY_BYTES - 100, lambda n: (choices.words("part", 1000)(n), 0))
        return consul(f"PUT /v1/{path}", [dict(parts)] if path == "txn" else {**dict(parts), "Name": 1, "Node": 1})
