"""Writes keys in every protocol, changes them at random, and undoes that."""
import random
from collections import Counter
from typing import Any

from clients import ACL, SECRET, Key, Server, encoded
from launcher import check
from wire import EPHEMERAL, OPEN, SEQUENTIAL

ACLS: list[ACL] = [OPEN, OPEN, SECRET, [(1, "world", "anyone"), (31, "ip", "10.0.0.0/8")]]
# A batch of seeds must have met each of these.
OUTCOMES = ["an ACL came back", "a survivor kept a newer ACL", "a node made anew got its ACL", "a queue came back",
            "a kind came back", "flags came back", "a binary key came back", "a leased key was named", "a backup",
            "several revisions", "a restart", "a later ACL came back"]


class Trial:
    def __init__(self, server: Server, seed: int, met: Counter[str]) -> None:
        self.server, self.seed, self.random, self.met = server, seed, random.Random(seed), met
        self.top, self.etcd, self.consul = f"/s{seed}", f"/s{seed}/".encode(), f"s{seed}/"
        # The highest number that each protocol has handed out below each path.
        self.numbers: dict[tuple[str, str], int] = {}
        # The first ACL, other than the open one, under which the node at each path was deleted.
        self.final_acls: dict[str, ACL] = {}
        self.lease = server.etcd("lease/grant", TTL=600)["ID"]
        self.session = server.consul("PUT", "session/create", {"LockDelay": "1ms", "TTL": "24h"})["ID"]

    def value(self) -> bytes:
        return self.random.choice([b"", b"text %d" % self.random.randrange(99), self.random.randbytes(9)])

    def path(self) -> str:
        return self.top + self.random.choice(["", "/a", "/a", "/a/b", "/a/b/c", "/a.b", "/q", "/q", "/q/r"])

    def enqueue(self, protocol: str, path: str) -> int | None:
        """Returns the number of a new child, or None if the parent does not exist."""
        if protocol == "ZooKeeper":
            reply = self.server.zookeeper.attempt("create", f"{path}/item-", self.value(), OPEN, SEQUENTIAL)
            check(reply.error in ("ok", "NoNode"), f"a sequential child of {path}: {reply.error}")
            name = reply.body[0] if reply.body else None
        else:
            name = (self.server.send("POST", f"/v1/kv{path}?sequential=job-", self.value()) or {}).get("path")
        return int(name.rsplit("-")[-1]) if name else None

    def change(self, may_delete: bool) -> None:
        server, draw, path = self.server, self.random, self.path()
        name = draw.choice(["a", "a/b", "ab", "c"])
        etcd = self.etcd + draw.choice([name.encode(), b"\xff\x00"])
        match draw.randrange(17 if may_delete else 12):
            case 0 | 1 | 2:
                server.zookeeper.attempt("create", path, self.value(), draw.choice(ACLS), 0)
            case 3:
                server.zookeeper.attempt("setData", path, draw.choice([self.value(), None]), -1)
            case 4:
                server.zookeeper.attempt("setACL", path, draw.choice(ACLS), -1)
                if draw.random() < 0.7:
                    server.zookeeper.attempt("setData", path, self.value(), -1)
            case 5:
                kind = draw.choice(["", "&lease=none", "&ttl=1h", "&container&ttl=2h"])
                server.send("PUT", f"/v1/kv{path}?parents{kind}", self.value())
            case 6 | 7 | 8:
                protocol = draw.choice(["ZooKeeper", "HTTP"])
                if (number := self.enqueue(protocol, path)) is not None:
                    self.numbers[protocol, path] = max(number, self.numbers.get((protocol, path), 0))
            case 9:
                server.etcd("kv/put", key=etcd, value=self.value())
            case 10:
                server.consul("PUT", f"kv/{self.consul}{name}?flags={draw.choice([0, 7, 2**64 - 1])}", self.value())
            case 11:
                server.zookeeper.attempt("create", f"{path}/held", b"", OPEN, EPHEMERAL)
                server.etcd("kv/put", key=self.etcd + b"held", value=b"", lease=self.lease)
                server.consul("PUT", f"kv/{self.consul}held?acquire={self.session}", b"")
            case 12 | 13:
                server.send("DELETE", f"/v1/kv{path}?recursive")
            case 14:
                children = server.zookeeper.attempt("getChildren", path, False).body
                for child in (children[0] if children else [])[-2:]:
                    server.zookeeper.attempt("delete", f"{path}/{child}", -1)
            case 15:
                server.etcd("kv/deleterange", key=etcd, range_end=self.etcd + b"\xff\xff")
            case _:
                server.consul("DELETE", f"kv/{self.consul}{draw.choice([name, ''])}?recurse")

    def read(self) -> dict[str, dict[Any, Key]]:
        return {self.top: self.server.nodes(self.top), f"etcd:{self.etcd.decode()}": self.server.etcd_keys(self.etcd),
                f"consul:{self.consul}": self.server.consul_keys(self.consul)}

    def run(self) -> None:
        server, draw = self.server, self.random
        server.zookeeper.create(self.top, b"top", draw.choice(ACLS))
        server.etcd("kv/put", key=self.etcd + b"a", value=b"first")
        server.consul("PUT", f"kv/{self.consul}a", b"first")
        for _ in range(45):
            self.change(may_delete=False)
        before, numbers = self.read(), dict(self.numbers)
        source = ["--to", str(server.revision())]
        if self.seed % 4 == 0:
            server.type("snapshot", "save", "--force", "backup")
            source = ["--from", "backup"]
            self.met["a backup"] += 1
        for _ in range(draw.choice([10, 30, 60])):
            nodes = server.nodes(self.top)
            self.change(may_delete=True)
            for path in nodes.keys() - server.nodes(self.top).keys():
                if (acl := nodes[path].acl) and acl != OPEN:
                    self.final_acls.setdefault(path, acl)
        # A backup does not know the nodes that came and went since.
        numbers = self.numbers if source[0] == "--to" else numbers
        changed = self.read()
        server.send("PUT", "/v1/cluster/settings", {"settings": {"nodes_changed_max": draw.choice([2, 10_000])}})
        said, start = {}, server.revision()
        for prefix in before:
            said[prefix] = server.type("undo", prefix, *source, "--dry-run")
            server.type("undo", prefix, *source, "--yes")
        self.met["several revisions"] += server.revision() > start + 3
        server.send("PUT", "/v1/cluster/settings", {"settings": {"nodes_changed_max": 10_000}})
        if self.seed % 7 == 0:
            server.restart()
            self.met["a restart"] += 1
        for prefix, after in self.read().items():
            self.compare(before[prefix], changed[prefix], after, said[prefix])
        again = server.type("undo", self.top, *source)
        check("nothing to change" in again, f"a second undo finds more: {again}")
        self.write_on(before[self.top], changed[self.top], numbers)

    def compare(self, before: dict[Any, Key], changed: dict[Any, Key], after: dict[Any, Key], preview: str) -> None:
        held = {name for name, key in changed.items() if key.is_leased}
        above = {name for name in changed if isinstance(name, str) and name.startswith("/")
                 and any(other.startswith(name + "/") for other in held)}
        wanted = {name: key for name, key in before.items() if not key.is_leased}
        check(set(after) == set(wanted) | held | above, f"the keys are {sorted(after)}, and were {sorted(before)}")
        for name in (held | above) - set(wanted):
            check(after[name] == changed[name], f"{name} was to stay, but is {after[name]}")
        for name in set(before) - set(after):
            text = name.decode() if isinstance(name, bytes) else name
            check(any(line.startswith("leave ") and f"{text}: " in line for line in preview.splitlines()),
                  f"the preview does not name {text}: {preview}")
            self.met["a leased key was named"] += 1
        for name, then in wanted.items():
            now, key = changed.get(name), after[name]
            has_survived = now is not None and now.created == then.created
            last = self.final_acls.get(name, then.acl)
            acl = now.acl if now and (has_survived or last == OPEN) else last
            check((key.value, key.kind, key.acl, key.is_leased) == (then.value, then.kind, acl, False),
                  f"{name} was {then}, then {now}, and is {key}")
            if now and (now.value, now.kind, now.acl) == (key.value, key.kind, key.acl):
                check(key == now, f"{name} was written although it did not differ")
                continue
            check(key.modified > max(old.modified for old in [then, *changed.values()]), f"{name} has an old revision")
            cases = {"an ACL came back": not now and then.acl not in (None, OPEN),
                     "a later ACL came back": not now and last != then.acl,
                     "a survivor kept a newer ACL": has_survived and acl != then.acl,
                     "a node made anew got its ACL": now and acl != now.acl,
                     "a kind came back": then.acl and then.kind != ("persistent", None),
                     "flags came back": then.kind == 2**64 - 1,
                     "a binary key came back": isinstance(name, bytes) and b"\xff" in name}
            self.met.update(case for case, holds in cases.items() if holds)

    def write_on(self, before: dict[str, Key], changed: dict[str, Key], numbers: dict[tuple[str, str], int]) -> None:
        server = self.server
        stranger = server.session(server.stranger_token)
        for path, key in server.nodes(self.top).items():
            error = stranger.attempt("getData", path, False).error
            check(error == ("NoAuth" if key.acl == SECRET else "ok"), f"a stranger's read of {path} gives {error}")
        stranger.call("closeSession")
        for (protocol, path), highest in numbers.items():
            if path in before:
                number = self.enqueue(protocol, path)
                check(number is not None and number > highest, f"{protocol}: {number} follows {highest} in {path}")
                self.met["a queue came back"] += path not in changed
        for name, key in server.etcd_keys(self.etcd).items():
            comparison = {"key": encoded(name), "target": "MOD", "mod_revision": key.modified}
            reply = server.etcd("kv/txn", compare=[comparison], success=[{"request_put": {"key": encoded(name)}}])
            check(reply.get("succeeded"), f"etcd cannot write {name!r}")
        for text, key in server.consul_keys(self.consul).items():
            check(server.consul("PUT", f"kv/{text}?cas={key.modified}", b"on") is True, f"Consul cannot write {text}")


def main(first: int = 1, seeds: int = 30) -> None:
    server = Server()
    met: Counter[str] = Counter()
    for seed in range(first, first + seeds):
        try:
            Trial(server, seed, met).run()
        except AssertionError as failure:
            raise AssertionError(f"seed {seed}: {failure}") from failure
    counts = ", ".join(f"{case}: {met[case]}" for case in OUTCOMES)
    check(seeds < 20 or all(met[case] for case in OUTCOMES), f"the seeds have missed a case: {counts}")
    print(counts)
