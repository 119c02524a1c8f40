"""Checks what an operator of etcd relies on besides keys: backups, alerts, health checks, TTLs and certificates."""
import contextlib
import json
import re
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clusters import ETCD_PROGRAMS, Concord, Etcd, Server, encoded, install_etcd
from launcher import Member, ask, check, concord, form, leader, run, trusting, until
from packages import needs
from parts import on_either

# The series that the rules in etcd's contrib/mixin select, but for the commits of its backend.
SELECTED = [
    "etcd_server_has_leader", "etcd_server_leader_changes_seen_total", "etcd_server_proposals_failed_total",
    'etcd_network_peer_sent_failures_total{To=~".+"}', 'etcd_network_peer_round_trip_time_seconds_bucket{To=~".+"}',
    'grpc_server_handled_total{grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put",grpc_code="OK"}',
    'grpc_server_handling_seconds_bucket{grpc_type="unary",grpc_method="Put"}',
    "etcd_disk_wal_fsync_duration_seconds_bucket", "etcd_mvcc_db_total_size_in_bytes",
    "etcd_mvcc_db_total_size_in_use_in_bytes", "etcd_server_quota_backend_bytes"]


def etcdctl(member: Member, *words: object, code: int = 0) -> str:
    return run("timeout", 60, ETCD_PROGRAMS / "etcdctl", "--endpoints", member.url, *words, code=code)


def identity(name: str) -> list[str]:
    return ["--cacert=pki/ca.crt", f"--cert=pki/clients/{name}/client.crt", f"--key=pki/clients/{name}/client.key"]


def survivor(server: Server) -> None:
    """Saves a snapshot at the survivor of three, with a certificate that may read backups and with no other."""
    members = form([server(name).with_certificate() for name in "abc"])
    for name in "backup", "app":
        concord("tls", "client", "pki", name)
    if server is Concord:
        admin = members[0].require_tokens()
        for name, rights in ("backup", "backups:read"), ("app", "etcd:write:"):
            admin.concord("role", "set", name, "--allow", rights)
            admin.concord("token", "create", name, "--role", name, "--certificate", name)
    etcdctl(members[0], *identity("app"), "put", "key", "the last value")
    for member in members[1:]:
        member.process.kill()
    until(lambda: "no leader" in etcdctl(members[0], *identity("app"), "endpoint", "status"), "the leader is lost")
    etcdctl(members[0], *identity("backup"), "snapshot", "save", "saved.db")
    check(b"the last value" in Path("saved.db").read_bytes(), "the snapshot lacks the last write")
    if server is Concord:
        concord("snapshot", "inspect", "saved.db")
        refusal = etcdctl(members[0], *identity("app"), "snapshot", "save", "stolen.db", code=5)
        check("permission denied" in refusal and not Path("stolen.db").exists(), refusal)


def samples(member: Member) -> dict[str, float]:
    with contextlib.closing(member.connect()) as connection:
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
    return {line.rpartition(" ")[0]: float(line.rpartition(" ")[2]) for line in lines if re.match("etcd_|grpc_", line)}


def holds(scrapes: Sequence[dict[str, float]], expressions: Sequence[str]) -> None:
    """Lets promtool find a result for each expression, with the scrapes a minute apart."""
    series = [{"series": name, "values": " ".join(repr(scrape.get(name, 0)) for scrape in scrapes)}
              for name in scrapes[-1]]
    tests = [{"expr": f"count({expression}) > bool 0", "eval_time": f"{len(scrapes) - 1}m",
              "exp_samples": [{"labels": "{}", "value": 1}]} for expression in expressions]
    Path("test.json").write_text(
        json.dumps({"tests": [{"interval": "1m", "input_series": series, "promql_expr_test": tests}]}))
    run("promtool", "test", "rules", "test.json")


def alerts(server: Server) -> None:
    """Finds the series of etcd's alert rules, and meets their conditions with a full store and a lost majority."""
    def put() -> int:
        return member.ask("POST", "/v3/kv/put", {"key": encoded("key")}).status

    members = [server(name) for name in "abc"]
    for member in members:
        member.own_flags = ["--metrics=extensive"]  # type: ignore[attr-defined]
    member = leader(form(members))
    etcdctl(member, "put", "key", "x" * 100_000)
    until(lambda: any("round_trip_time_seconds_count" in name and value for name, value in samples(member).items()),
          "a round trip is measured", 60)
    healthy = samples(member)
    holds([healthy], [
        *(selector for selector in SELECTED if server is Concord or "sent_failures" not in selector),
        "etcd_server_has_leader == 1", "etcd_server_proposals_failed_total == 0",
        "etcd_server_leader_changes_seen_total >= 1", "etcd_disk_wal_fsync_duration_seconds_count > 0",
        "histogram_quantile(0.5, etcd_network_peer_round_trip_time_seconds_bucket) < 0.15",
        "etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes < 0.95"])
    if server is not Concord:
        return
    member.concord("settings", "state_bytes_max", int(healthy["etcd_mvcc_db_total_size_in_bytes"]) + 1000)
    for other in members:
        if other is not member:
            other.process.kill()
    until(lambda: samples(member)["etcd_server_has_leader"] == 0, "the leader is lost")
    with ThreadPoolExecutor(10) as pool:
        statuses = list(pool.map(lambda _: put(), range(10)))
    check(statuses == [503] * 10, f"the writes got {statuses}")
    holds([healthy, samples(member)], [
        "etcd_server_has_leader == 0", "etcd_server_proposals_failed_total == 10",
        "rate(etcd_network_peer_sent_failures_total[2m]) > 0.01",
        'rate(grpc_server_handled_total{grpc_method="Put",grpc_code="Unavailable"}[5m]) > 0',
        "etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.95"])


def health(member: Member, service: str) -> tuple[str, bytes]:
    """Returns gRPC's status and the body."""
    message = bytes([0x0A, len(service)]) + service.encode()
    Path("request").write_bytes(bytes([0, 0, 0, 0, len(message)]) + message)
    run("curl", "-sS", "--http2-prior-knowledge", "-H", "content-type: application/grpc", "-H", "te: trailers",
        "--data-binary", "@request", "-D", "headers", "-o", "reply", f"{member.url}/grpc.health.v1.Health/Check")
    return re.findall(r"grpc-status: (\d+)", Path("headers").read_text())[0], Path("reply").read_bytes()


def answers(server: Server) -> None:
    """Counts a lease's TTL down from the grant, and knows no service of gRPC's health check but the whole server."""
    (member,) = form([server("a")])
    check(health(member, "") == ("0", b"\0\0\0\0\2\x08\1"), "the server is not serving")
    check(health(member, "unknown")[0] == "5", "an unknown service was found")
    began = time.monotonic()
    lease = member.call("POST", "/v3/lease/grant", {"TTL": 3600})["ID"]
    time.sleep(4)
    left = int(member.call("POST", "/v3/lease/timetolive", {"ID": lease})["TTL"])
    check(3599 - (time.monotonic() - began) <= left <= 3596, f"{left} s are left")


def spiffe(server: Server) -> None:
    """Knows a certificate without a common name by its SPIFFE ID, over HTTP and gRPC."""
    if server is not Concord:
        return
    admin = form([server("a").with_certificate()])[0].require_tokens()
    name = "spiffe://example.org/ns/shop/sa/app"
    admin.concord("role", "set", "app", "--allow", "etcd:write:,kv:read:/")
    for token, bound in ("app", name), ("web", "https://example.org/app"):
        admin.concord("token", "create", token, "--role", "app", "--certificate", bound)
    for folder, subject, uris, status in [
            ("empty", "/", [name], 200), ("spire", "/C=US/O=SPIRE", [name], 200),
            ("other", "/", [f"{name}2"], 401), ("two", "/", [name, f"{name}2"], 401), ("named", "/CN=x", [name], 401),
            ("web", "/", ["https://example.org/app"], 401)]:
        files = f"pki/clients/{folder}/client"
        Path(files).parent.mkdir(parents=True)
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1",
            "-subj", subject, "-CA", "pki/ca.crt", "-CAkey", "pki/ca.key", "-keyout", f"{files}.key",
            "-out", f"{files}.crt", "-addext", "basicConstraints=CA:FALSE", "-addext", "extendedKeyUsage=clientAuth",
            "-addext", "subjectAltName=critical," + ",".join(f"URI:{uri}" for uri in uris))
        with contextlib.closing(admin.connect(trusting(identity=files))) as connection:
            reply = ask(connection, "GET", "/v1/kv")
        check(reply.status == status, f"the certificate '{folder}' got {reply.status}: {reply.body}")
        etcdctl(admin, *identity(folder), "put", "key", "value", code=0 if status == 200 else 1)


def version(server: Server) -> None:
    """Reports at least 3.6, which etcd's Go client 3.7 demands with `RejectOldCluster`."""
    if server is Etcd:
        print("        skipped: this etcd is older")
        return
    (member,) = form([Concord("a")])
    (status,) = json.loads(etcdctl(member, "endpoint", "status", "-w", "json"))
    for text in status["Status"]["version"], *member.get("/version").values():
        check([int(part) for part in text.split(".")] >= [3, 6, 0], f"the member reports {text}")


def history(server: Server) -> None:
    """Shows the changes of one key with `concord history etcd:KEY`, also after its deletion."""
    if server is Etcd:
        print("        skipped: only Concord has the command")
        return
    (member,) = form([Concord("a")])
    for words in ["put", "/db", "first"], ["put", "/db2", "other"], ["put", "/db", "second"], ["del", "/db"]:
        etcdctl(member, *words)
    lines = member.concord("history", "etcd:/db").splitlines()
    check(len(lines) == 3 and "delete" in lines[0] and "second" in lines[1] and "first" in lines[2], str(lines))
    check(member.concord("history", "etcd:/db", "-n", 2).splitlines() == lines[:2], "-n has not cut the list")
    changes = [json.loads(line) for line in member.concord("history", "etcd:/db", "--json").splitlines()]
    check([change.get("value") for change in changes] == [None, "second", "first"], str(changes))


def install(case: str) -> None:
    install_etcd()
    needs("curl", "openssl")
    if case == "alerts":
        needs("prometheus")


CASES = on_either(Concord, Etcd, survivor, alerts, answers, spiffe, version, history)
