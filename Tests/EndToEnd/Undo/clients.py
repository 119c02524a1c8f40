"""A member with TLS, tokens and every protocol, and what each protocol's clients read from it."""
import base64
import http.client
from pathlib import Path
from typing import Any, NamedTuple

from launcher import LOOPBACK, Member, ask, check, free_port, trusting, typed
from wire import Session

ACL = list[tuple[int, str, str]]
SECRET: ACL = [(31, "digest", "ann:7RJfAeIvrl4zdj6sS2fXrQHDvHM=")]


class Key(NamedTuple):
    value: bytes | None
    # A node's kind and TTL, or the flags of Consul's key.
    kind: object
    is_leased: bool
    created: int
    modified: int
    acl: ACL | None = None


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


class Server(Member):
    def __init__(self) -> None:
        super().__init__()
        self.plain_port = free_port()
        self.flags += ["--etcd", "--consul-listen", f"{LOOPBACK}:{self.port + 3}", "--zookeeper-session-max", "10m",
                       "--zookeeper-plain-listen", f"{LOOPBACK}:{self.plain_port}"]
        self.with_zookeeper().with_certificate().start().require_tokens()
        self.concord("role", "set", "anonymous", "--allow", "leases:write")
        self.links: dict[int, http.client.HTTPSConnection] = {}
        self.zookeeper = self.session()
        self.stranger_token = self.make_token("stranger", "kv:write:/", "leases:write")

    def session(self, token: str | None = None) -> Session:
        return Session(self.plain_port, f"test:{token or self.token}", 600_000)

    def restart(self) -> None:
        self.process.kill()
        self.links = {}
        self.start()
        self.zookeeper = self.session()

    def make_token(self, name: str, *rights: str) -> str:
        self.concord("role", "set", name, *(word for right in rights for word in ("--allow", right)))
        self.concord("token", "create", name, "--role", name, "--out", f"{name}.token")
        return Path(f"{name}.token").read_text().strip()

    def type(self, *words: object, token: str = "admin", code: int = 0) -> str:
        """Returns all that the command line prints."""
        result = typed([self], *words, token=token)
        said = result.stdout + result.stderr
        check(result.returncode == code, f"{words} exited with {result.returncode}: {said}")
        return said

    def send(self, method: str, target: str, body: Any = None, port: int = 0) -> Any:
        """Returns the body of a success, and None if there is no such key."""
        if port not in self.links:
            self.links[port] = http.client.HTTPSConnection(LOOPBACK, self.port + port, context=trusting())
        reply = ask(self.links[port], method, target, body, {"Authorization": f"Bearer {self.token}"})
        check(reply.status in (200, 201, 404), f"{method} {target}: {reply.status} {reply.body}")
        return None if reply.status == 404 else reply.body

    def etcd(self, call: str, **fields: object) -> Any:
        body = {name: encoded(value) if isinstance(value, bytes) else value for name, value in fields.items()}
        return self.send("POST", f"/v3/{call}", body)

    def consul(self, method: str, target: str, body: Any = None) -> Any:
        return self.send(method, f"/v1/{target}", body, port=3)

    def revision(self) -> int:
        return int(self.send("GET", "/v1/kv?children&count")["revision"])

    def nodes(self, top: str) -> dict[str, Key]:
        """Reads a subtree through both of its protocols, which must agree."""
        own = self.send("GET", f"/v1/kv{top}")
        found = {}
        for node in [own, *self.send("GET", f"/v1/kv{top}?children&recursive&values")["nodes"]] if own else []:
            value, stat = self.zookeeper.call("getData", node["path"], False)
            shown = base64.b64decode(node["value_base64"]) if "value_base64" in node else node["value"]
            check(value == (shown.encode() if isinstance(shown, str) else shown), f"{node} is {value} in ZooKeeper")
            found[node["path"]] = Key(value, (node["kind"], node.get("ttl_ms")), bool(stat.owner), stat.czxid,
                                      node["revision"], self.zookeeper.call("getACL", node["path"])[0])
        return found

    def etcd_keys(self, prefix: bytes) -> dict[bytes, Key]:
        listed = self.etcd("kv/range", key=prefix, range_end=prefix[:-1] + bytes([prefix[-1] + 1])).get("kvs", [])
        return {base64.b64decode(key["key"]): Key(base64.b64decode(key.get("value", "")), None, "lease" in key,
                                                  int(key["create_revision"]), int(key["mod_revision"]))
                for key in listed}

    def consul_keys(self, prefix: str) -> dict[str, Key]:
        return {key["Key"]: Key(base64.b64decode(key["Value"] or ""), key["Flags"], bool(key.get("Session")),
                                key["CreateIndex"], key["ModifyIndex"])
                for key in self.consul("GET", f"kv/{prefix}?recurse") or []}
