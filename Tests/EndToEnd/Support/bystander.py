"""A program with a token of its own that holds a lock in every protocol, whatever the others do."""
import contextlib
import json
import threading
from collections.abc import Callable
from typing import Any

from launcher import Member, ask, check, equal, trusting
from protocols import connect, document, http
from wire import EPHEMERAL, Session

TTL_SECONDS = 10
RIGHTS = [{"scope": scope, "level": "write", "prefix": "/bystander/"} for scope in ("kv", "locks")]
RIGHTS += [{"scope": scope, "level": "write", "prefix": "bystander/"} for scope in ("etcd", "consul")]
LEASES = {"scope": "leases", "level": "write"}


class Bystander:
    """The member needs tokens, and the ports of `protocols.port_flags`."""

    def __init__(self, member: Member) -> None:
        self.member, self.context = member, trusting() if member.tls_directory else None
        member.call("PUT", "/v1/auth/roles/bystander", {"rights": [*RIGHTS, LEASES]})
        # A ZooKeeper client gets its session before it shows a token.
        member.call("PUT", "/v1/auth/roles/anonymous", {"rights": [LEASES]})
        self.token = member.call("PUT", "/v1/auth/tokens/bystander", {"roles": ["bystander"]})["token"]
        member.put("/bystander", "")
        self.failures: list[str] = []
        self.is_over = threading.Event()
        for hold in (self.native, self.etcd, self.consul, self.zookeeper):
            threading.Thread(target=self.keep, args=[hold()], daemon=True).start()

    def call(self, method: str, target: str, body: Any = None, is_consul: bool = False) -> Any:
        with contextlib.closing(self.member.connect(self.context)) as connection:
            connection.port += 3 * is_consul
            reply = ask(connection, method, target, body, {"Authorization": f"Bearer {self.token}"})
        check(reply.status < 300, f"{method} {target}: {reply.status} {reply.body}")
        return json.loads(reply.body) if isinstance(reply.body, bytes) and reply.body else reply.body

    def native(self) -> Callable[[], object]:
        lease = self.call("POST", "/v1/leases", {"ttl": f"{TTL_SECONDS}s"})["lease"]
        self.call("POST", "/v1/locks/bystander/lock", {"lease": lease})
        return lambda: self.call("POST", f"/v1/leases/{lease}/keepalive")

    def etcd(self) -> Callable[[], object]:
        lease = self.call("POST", "/v3/lease/grant", {"TTL": TTL_SECONDS})["ID"]
        self.call("POST", "/v3/kv/put", {"key": document(b"bystander/lock"), "lease": lease})
        link = connect("http", self.member, 0, self.token, TTL_SECONDS)

        def renew() -> None:
            link.send(http("POST /v3/lease/keepalive", {"ID": lease}))
            answer = link.receive().start
            check(b'"TTL":"%d"' % TTL_SECONDS in answer, f"the renewal of etcd's lease got {answer!r}")

        return renew

    def consul(self) -> Callable[[], object]:
        session = self.call("PUT", "/v1/session/create", {"TTL": f"{TTL_SECONDS}s"}, True)["ID"]
        check(self.call("PUT", f"/v1/kv/bystander/lock?acquire={session}", b"", True), "Consul's lock is refused")
        return lambda: self.call("PUT", f"/v1/session/renew/{session}", b"", True)

    def zookeeper(self) -> Callable[[], object]:
        session = Session(self.member.zookeeper_port, f"any:{self.token}", 1000 * TTL_SECONDS, self.context)
        # Clients give up a connection that is silent for two thirds of the timeout.
        session.socket.settimeout(TTL_SECONDS * 2 / 3)
        session.create("/bystander/lock", mode=EPHEMERAL)
        return lambda: equal(session.result("exists", "/bystander/lock", False), "ok", "ZooKeeper's lock")

    def keep(self, renew: Callable[[], object]) -> None:
        try:
            while not self.is_over.wait(1):
                renew()
        except (AssertionError, OSError) as error:
            self.failures.append(repr(error))

    def check(self) -> None:
        check(not self.failures, f"the bystander has lost a lock: {self.failures}")

    def close(self) -> None:
        self.is_over.set()
