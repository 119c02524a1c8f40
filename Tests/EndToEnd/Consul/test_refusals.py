"""What is unsupported or too large is refused by name, and changes nothing."""
import re
from collections.abc import Sequence
from typing import Any
from urllib.parse import quote

from launcher import check, equal, until
from rules import FIRST, SECOND, Caller, Members, in_order, none_of, revision, step, text, ttl_check

BODY_BYTES_MAX = 512 * 1024
STEPS_MAX = 128
CHECKS_MAX = 8


def are_refused(members: Members, rows: Sequence[tuple[str, str, Any]], statuses: Sequence[int] = ()) -> None:
    """A row has a pattern that the error must match, the method and target, and the body."""
    complaints = []
    for pattern, line, body in rows:
        before = revision(members[0])
        method, target = line.split()
        reply = Caller(members[1]).ask(method, target, body)
        is_refusal = reply.status in statuses if statuses else reply.status >= 400 and reply.status != 503
        is_named = reply.headers.get_content_type() == "text/plain" and re.search(pattern, text(reply), re.IGNORECASE)
        changed = revision(members[0]) != before
        if not is_refusal or not is_named or changed:
            complaints.append(f"{line} {str(body or '')[:100]} (/{pattern}/): {reply.status} {text(reply)}"
                              + " and a change" * changed)
    none_of(complaints)


def check_routes(members: Members) -> None:
    routes = {
        "mesh|connect": ["GET connect/ca/roots", "POST connect/intentions", "GET agent/connect/ca/leaf/web",
                         "GET health/connect/web", "GET catalog/connect/web", "GET discovery-chain/web", "PUT config"],
        "gossip|join": [f"PUT agent/join/{SECOND}", "PUT agent/leave", "GET operator/keyring"],
        "datacenter": ["GET kv/key?dc=west", "PUT kv/key?dc=west", "GET health/service/web?dc=west",
                       "PUT session/create?dc=west"],
        "namespace": ["GET namespaces", "PUT kv/key?ns=team", "GET catalog/services?ns=team"],
        "ACL": ["PUT acl/bootstrap", "GET acl/tokens", "PUT acl/policy", "PUT acl/auth-method"],
        "prepared quer": ["GET query", "POST query", "GET query/web/execute"],
        "event": ["PUT event/fire/deploy", "GET event/list"],
        "coordinate": ["GET coordinate/nodes", "PUT coordinate/update"],
        "snapshot": ["GET snapshot", "PUT snapshot"],
        r"\bUI\b": ["GET /ui/", "GET internal/ui/services"],
    }
    are_refused(members, [(pattern, line, None) for pattern, lines in routes.items() for line in lines])


def check_kinds_of_checks(members: Members) -> None:
    Caller(members[1]).register("web")
    kinds: list[tuple[str, Any]] = [
        ("script", {"Args": ["true"]}), ("script", {"Script": "true"}), ("script", {"ScriptArgs": ["true"]}),
        ("docker", {"DockerContainerID": "none", "Args": ["true"]}), ("alias", {"AliasService": "web"}),
        ("alias", {"AliasNode": FIRST}), ("UDP", {"UDP": f"{FIRST}:8000"}), ("OSService", {"OSService": "web"}),
        ("TCPUseTLS", {"TCP": f"{FIRST}:8000", "TCPUseTLS": True}),
        ("DisableRedirects", {"HTTP": f"http://{FIRST}:8000/", "DisableRedirects": True})]
    rows: list[tuple[str, str, Any]] = []
    for pattern, fields in kinds:
        one = {**fields, "Interval": "10s"}
        rows += [(pattern, "PUT agent/service/register", {"Name": "new", "Check": one}),
                 (pattern, "PUT agent/service/register", {"Name": "new", "Checks": [ttl_check(), one]}),
                 (pattern, "PUT agent/check/register", {"Name": "new", "ServiceID": "web", **one}),
                 (pattern, "PUT agent/check/register", {"Name": "new", **one})]
    are_refused(members, rows)


def check_fields(members: Members) -> None:
    node, register = {"Node": "far", "Address": SECOND}, "PUT agent/service/register"
    proxy = {"Kind": "connect-proxy", "Port": 80, "Proxy": {"DestinationServiceName": "web"}}
    steps: dict[str, Any] = {"Node": {"Node": node}, "Service": {"Node": FIRST, "Service": {"Service": "new"}},
                             "Check": {"Check": {"Node": FIRST, "CheckID": "disk"}}}
    are_refused(members, [
        ("mesh|connect", register, {"Name": "new", **proxy}),
        ("mesh|connect", register, {"Name": "new", "Port": 80, "Connect": {"SidecarService": {}}}),
        ("mesh|connect", register, {"Name": "new", "Port": 80, "Connect": {"Native": True}}),
        ("mesh|connect", "PUT catalog/register", {**node, "Service": {"Service": "new", **proxy}}),
        ("HealthCheck", register, {"Name": "new", "HealthCheck": {"TCP": f"{FIRST}:8000", "Interval": "1s"}}),
        ("Intervall", register, {"Name": "new", "Check": {"TTL": "1m", "Intervall": "1s"}}),
        ("Checks", "PUT catalog/register", {**node, "Service": {"Service": "new", "Checks": [ttl_check()]}}),
        ("namespace", register, {"Name": "new", "Namespace": "team"}),
        ("datacenter", "PUT catalog/register", {**node, "Datacenter": "west"}),
        ("check", "PUT session/create", {"Checks": ["serfHealth", "service:web"]}),
        ("check", "PUT session/create", {"NodeChecks": ["disk"]}),
        ("check", "PUT session/create", {"ServiceChecks": [{"ID": "service:web"}]}),
        *[(f"catalog|{kind}", "PUT txn", [step("set", "key"), {kind: {"Verb": "set", **fields}}])
          for kind, fields in steps.items()],
        ("matches", "GET health/service/web?filter=" + quote('Service.ID matches "w.*"'), None),
        ("Colour", "GET health/service/web?filter=" + quote('Service.Colour == "red"'), None),
    ])


def check_a_refused_registration_is_logged(members: Members) -> None:
    Caller(members[2]).ask("PUT", "agent/service/register", {"Name": "new", "SocketPath": "/run/new"})
    until(lambda: re.search("registration_refused.*Unix socket", members[2].process.err), "a line in the log")


def check_sizes(members: Members) -> None:
    caller, largest = Caller(members[1]), b"x" * BODY_BYTES_MAX
    caller.put("kv/largest", largest)
    check(Caller(members[2]).get("kv/largest?raw") == largest, "the largest value has changed")
    caller.put("txn", [step("set", f"many/{number}") for number in range(STEPS_MAX)])
    equal(len(caller.get("kv/many/?keys")), STEPS_MAX, "the keys of the longest transaction")
    caller.register("checked", Check=None, Checks=[ttl_check()] * CHECKS_MAX)
    are_refused(members, [
        ("too large", "PUT kv/key", largest + b"x"),
        ("too large", "PUT txn", [step("set", "key", largest)]),
        ("too large", "PUT agent/service/register", {"Name": "new", "Tags": [largest.decode()]}),
        ("too many", "PUT txn", [step("set", f"more/{number}") for number in range(STEPS_MAX + 1)]),
    ], statuses=[413])
    are_refused(members, [
        ("checks", "PUT agent/service/register", {"Name": "new", "Checks": [ttl_check()] * (CHECKS_MAX + 1)}),
        ("checks", "PUT agent/check/register", {"Name": "ninth", "ServiceID": "checked", "TTL": "1m"}),
        ("name|255", "PUT agent/service/register", {"Name": "n" * 256, "ID": "short"}),
        (r"\bid\b|255", "PUT agent/service/register", {"Name": "new", "ID": "i" * 256}),
    ])


def check_a_foreign_host_is_refused(members: Members) -> None:
    reply = Caller(members[1], headers={"Host": "rebound.invalid"}).ask("PUT", "kv/rebound")
    check(400 <= reply.status < 500, f"a foreign Host got {reply.status} {text(reply)}")
    equal(Caller(members[1], headers={"Host": "localhost:8500"}).entry("rebound"), None, "the key")


main = in_order(globals())
