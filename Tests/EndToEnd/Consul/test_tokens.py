"""Concord's tokens and rights apply, and secrets stay out of the logs."""
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from launcher import check, equal, until
from rules import FIRST, Caller, Members, in_order, none_of, resolve, revision, start, step, text

# A request is its method and target, and perhaps a body.
Request = str | tuple[str, Any]


def start_members() -> Members:
    # Nearly every write then appears in the log.
    members = start("--slow-request", "1ms")
    members[0].require_tokens()
    for member in members:
        member.token = members[0].token
    for key in ("app/key", "apple", "other"):
        admin(members).put(f"kv/{key}", "value")
    for service in ("web", "db"):
        admin(members).register(service)
    return members


def admin(members: Members) -> Caller:
    return Caller(members[1], headers={"X-Consul-Token": str(members[0].token)})


def new_token(members: Members, name: str, rights: str) -> str:
    parsed = [dict(zip(("scope", "level", "prefix"), right.split(":"), strict=False)) for right in rights.split(",")]
    members[0].call("PUT", f"/v1/auth/roles/{name}", {"rights": parsed})
    members[0].concord("token", "create", name, "--role", name, "--out", f"{name}.token")
    return Path(f"{name}.token").read_text().strip()


def new_caller(members: Members, name: str, rights: str) -> Caller:
    return Caller(members[1], headers={"X-Consul-Token": new_token(members, name, rights)})


def verdicts(caller: Caller, allowed: Sequence[Request] = (), refused: Sequence[Request] = ()) -> None:
    def complaints(requests: Sequence[Request], status: int) -> list[str]:
        pairs = [(request, None) if isinstance(request, str) else request for request in requests]
        replies = [(line, body, caller.ask(line.split()[0], line.split()[1], body)) for line, body in pairs]
        return [f"expected {status}, got {reply.status}: {line} {body or ''}: {text(reply)}"
                for line, body, reply in replies if reply.status != status]

    before = revision(caller.member)
    wrong = complaints(refused, 403)
    wrong += ["a refused request changed something"] * (revision(caller.member) != before)
    none_of(wrong + complaints(allowed, 200))


def check_a_token_is_needed(members: Members) -> None:
    revoked = new_token(members, "revoked", "consul:write:app/,services:write:/,leases:write")
    members[0].concord("token", "revoke", "revoked")
    for headers in ({}, {"X-Consul-Token": "nonsense"}, {"X-Consul-Token": revoked}):
        verdicts(Caller(members[1], headers=headers), refused=[
            "GET kv/app/key", "GET kv/app/key?stale", "GET kv/app/missing", "PUT kv/app/key", "DELETE kv/app/key",
            ("PUT txn", [step("get", "app/key")]), "GET catalog/services", "GET catalog/nodes", "GET agent/services",
            "GET health/service/web", "GET agent/service/web", ("PUT agent/service/register", {"Name": "web"}),
            ("PUT catalog/register", {"Node": "far", "Address": FIRST}), "PUT session/create", "GET session/list"])


def check_rights_on_keys(members: Members) -> None:
    reads: list[Request] = ["GET kv/app/key", "GET kv/app/?recurse", "GET kv/app/k?keys",
                            ("PUT txn", [step("get", "app/key"), step("get-tree", "app/")])]
    writes: list[Request] = ["PUT kv/app/new", "DELETE kv/app/new", "DELETE kv/app/n?recurse",
                             ("PUT txn", [step("set", "app/new"), step("delete-tree", "app/n")])]
    beyond: list[Request] = [
        "GET kv/apple", "GET kv/missing", "GET kv/app?recurse", "GET kv/?keys", "PUT kv/other", "PUT kv/APP/key",
        "DELETE kv/app?recurse", ("PUT txn", [step("set", "app/new"), step("get", "other")]),
        ("PUT txn", [step("get-tree", "app")]), ("PUT txn", [step("delete-tree", "app")]),
        ("PUT txn", [step("check-not-exists", "other")]), "GET catalog/services", "PUT session/create"]
    verdicts(new_caller(members, "reader", "consul:read:app/"), reads, writes + beyond)
    verdicts(new_caller(members, "writer", "consul:write:app/"), reads + writes, beyond)
    verdicts(new_caller(members, "bytes", "consul:read:app"), ["GET kv/apple", "GET kv/app?recurse"], ["GET kv/ap"])
    verdicts(new_caller(members, "native", "kv:admin:/,etcd:write:app/"), refused=reads + writes)


def check_rights_on_services(members: Members) -> None:
    reads: list[Request] = ["GET health/service/web", "GET catalog/service/web", "GET health/checks/web",
                            "GET agent/service/web"]
    writes: list[Request] = [("PUT agent/service/register", {"Name": "web", "ID": "second"}),
                             "PUT agent/service/deregister/second", "PUT agent/check/warn/service:web",
                             "PUT agent/service/maintenance/web?enable=false"]
    lists: list[Request] = ["GET catalog/services", "GET health/state/any", f"GET catalog/node/{FIRST}",
                            f"GET health/node/{FIRST}", "GET agent/services", "GET agent/checks"]
    beyond: list[Request] = [
        "GET health/service/db", "GET agent/service/db", ("PUT agent/service/register", {"Name": "db"}),
        ("PUT agent/service/register", {"Name": "web", "ID": "db"}), "PUT agent/service/deregister/db",
        "PUT agent/check/fail/service:db", "PUT agent/check/pass/service:db", "PUT agent/check/deregister/service:db",
        ("PUT agent/check/register", {"Name": "extra", "ServiceID": "db", "TTL": "1m"}),
        "PUT agent/service/maintenance/db?enable=true", "PUT agent/maintenance?enable=true",
        ("PUT catalog/deregister", {"Node": FIRST}), ("PUT catalog/deregister", {"Node": FIRST, "ServiceID": "db"}),
        "GET kv/app/key"]
    verdicts(new_caller(members, "all", "services:read:/"), reads + lists, [writes[0], *writes[2:]])
    verdicts(new_caller(members, "web", "services:write:/web/"), reads + writes, lists + beyond)


def check_rights_on_sessions(members: Members) -> None:
    owner = new_caller(members, "owner", "leases:write,consul:write:app/")
    session = owner.holding("app/lock")
    reads: list[Request] = [f"GET session/info/{session}", "GET session/list", f"GET session/node/{FIRST}"]
    uses: list[Request] = [f"PUT kv/app/second?acquire={session}", f"PUT session/renew/{session}",
                           f"PUT session/destroy/{session}"]
    verdicts(new_caller(members, "keys", "consul:write:app/"), refused=reads + uses)
    verdicts(new_caller(members, "observer", "leases:read"), reads, ["PUT session/create", *uses])
    verdicts(new_caller(members, "rival", "leases:write,consul:write:app/"), ["PUT session/create"], uses)
    verdicts(owner, reads + uses, [f"PUT kv/other?acquire={session}"])


def check_dns_needs_a_right(members: Members) -> None:
    equal(resolve(members[1], "db.service.consul").records, [], "the answer without a right")
    members[0].concord("role", "set", "dns", "--allow", "services:read:/db/")
    members[0].concord("token", "create", "dns", "--role", "dns", "--certificate", "port:dns")
    until(lambda: resolve(members[1], "db.service.consul").records == [FIRST], "DNS answers with the right", 5)
    equal(resolve(members[1], "web.service.consul").records, [], "the answer for another service")


def check_three_ways_to_send_a_token_and_none_is_logged(members: Members) -> None:
    member, token = members[1], new_token(members, "sender", "consul:write:sent/")
    for headers, query in [({"X-Consul-Token": token}, ""), ({"Authorization": f"Bearer {token}"}, ""),
                           ({}, f"?token={token}"), ({}, f"?flags=1&%74oken={token}&dc=dc1")]:
        verdicts(Caller(member, headers=headers), [f"PUT kv/sent/key{query}", f"GET kv/sent/key{query}"],
                 [f"PUT kv/denied{query}"])
    for target in (f"kv/sent/key?token={token}x", f"kv/sent/key?cas=no&token={token}", f"unknown?token={token}"):
        reply = Caller(member).ask("PUT", target)
        check(reply.status >= 400 and token not in text(reply), f"{reply.status} {text(reply)}")
    # A member that has stopped has written all its lines.
    member.stop()
    audit = Path(f"{member.name}.audit").read_text()
    check("sent/key" in audit and "denied" in audit, "the audit log lacks the writes or the refusals")
    for name, content in [("audit log", audit), ("log", member.process.out + member.process.err)]:
        none_of([f"the {name} has a secret: {line}" for line in content.splitlines() if token[-20:] in line])


main = in_order(globals())
