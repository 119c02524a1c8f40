"""Uses tokens on a real cluster with TLS: certificates, rotation, joining, the audit log, a crash and a restore."""
import hashlib
import json
import os
from pathlib import Path

from launcher import (
    ENVIRONMENT,
    Member,
    Process,
    ask,
    check,
    client_settings,
    cluster,
    concord,
    run,
    secret_flags,
    trusting,
    until,
    urls,
)


def new_member(name):
    return Member(name, flags=[*secret_flags(), "--election-timeout", "1s"]).with_certificate()


def status(member, target, token=None, identity=None):
    headers = {"Authorization": f"Bearer {Path(token).read_text().strip()}"} if token else {}
    return ask(member.connect(trusting(identity=identity)), "GET", target, None, headers).status


def start(members):
    for member, audit in zip(members, ["audit.log", "/dev/full", "/dev/null"]):
        member.launch("--audit-log", audit)
    for member in members:
        member.ready()


def first_tokens(members):
    check(os.stat("a/admin.sock").st_mode & 0o777 == 0o600, "other users can use the admin socket")
    concord("token", "init", "--socket", "a/admin.sock", "--out", "admin.token")
    check(os.stat("admin.token").st_mode & 0o777 == 0o600, "other users can read the token")
    ENVIRONMENT.update(client_settings(members))
    concord("role", "set", "app", "--allow", "kv:write:/app/,locks:write:/app/", "--allow", "leases:write")
    concord("token", "create", "app", "--role", "app", "--ttl", "1d", "--out", "app.token")
    concord("--token-file", "app.token", "put", "/app", "CLASSIFIED")
    check("kv:write:/b/" in concord("--token-file", "app.token", "put", "/b", "v", code=1), "no right is named")
    child = concord("--token-file", "app.token", "lock", "/app/l", "--", "concord", "token", "whoami", "--json")
    check(json.loads(child)["id"] == "app", "a child command does not inherit the token")


def refusals(members):
    challenges = []
    for headers in [{}, {"Authorization": "Bearer wrong"}, {"Authorization": f"Bearer concord_app_{'0' * 64}"}]:
        reply = ask(members[1].connect(trusting()), "GET", "/v1/kv/app", None, headers)
        challenges.append(reply.headers["WWW-Authenticate"].removeprefix('Bearer realm="concord"'))
    check(challenges == ["", ', error="invalid_token"', ', error="invalid_token"'], f"the challenges are {challenges}")
    check("'ghost'" in concord("token", "create", "x", "--role", "ghost", code=1), "the unknown role is not named")


def certificates(members):
    for name in ["known", "other"]:
        concord("tls", "client", "pki", name)
    concord("token", "create", "proxy", "--role", "app", "--certificate", "known")
    asked = [("known", "/v1/kv/app"), ("known", "/metrics"), ("other", "/v1/kv/app")]
    statuses = [status(members[1], target, identity=f"pki/clients/{name}/client") for name, target in asked]
    check(statuses == [200, 403, 401], f"certificates get {statuses}")


def watch_across_rotation(_):
    watcher = Process("watcher", ["concord", "--token-file", "app.token", "watch", "/app", "--json"])
    until(lambda: concord("put", "/app", "first") and "first" in watcher.out, "the watch")
    # The second rotation ends the watcher's secret, and the file then holds a valid one.
    concord("token", "rotate", "app", "--out", "app.token")
    concord("token", "rotate", "app", "--force", "--out", "newest.token")
    concord("put", "/app", "second")
    until(lambda: "second" in watcher.out, "the event after the rotation")
    concord("token", "revoke", "app")
    concord("put", "/app", "third")
    until(lambda: "keeps trying: unauthenticated" in watcher.err, "the watch says that it is refused")
    check("third" not in watcher.out and watcher.is_running(), f"after the revocation, the watch has: {watcher.out}")
    watcher.kill()


def audit_log(members):
    os.rename("audit.log", "audit.1")
    concord("put", "/app", "v")
    until(lambda: Path("audit.log").exists(), "a new audit file")
    text = Path("audit.1").read_text()
    records = {(line.get("id"), line["path"], line["result"]) for line in map(json.loads, text.splitlines())}
    wanted = {(None, "/v1/auth/init", "ok"), ("app", "/v1/kv/app", "ok"), ("app", "/v1/kv/b", "forbidden")}
    check(wanted <= records and "CLASSIFIED" not in text, f"the audit log has {records}")
    concord("--endpoints", members[1].url, "put", "/app", "v")
    until(lambda: members[1].events("audit_log_failed"), "the alarm about the full audit disk")


def crash_and_reset(members):
    for member in members:
        member.process.kill()
    start(members)
    os.rename("admin.token", "lost.token")
    concord("token", "init", "--reset", "--socket", "c/admin.sock", "--out", "admin.token")
    statuses = [status(members[0], "/v1/kv/app", f"{name}.token") for name in ["lost", "app", "admin"]]
    check(statuses == [401, 401, 200], f"after a reset, the tokens get {statuses}")


def join(members):
    member = new_member("d")
    member.launch("--join", urls(members))
    until(lambda: "--join-token-file" in member.process.err, "the advice to give a token")
    member.stop()
    check(not Path("d/admin.sock").exists(), "a clean stop leaves the admin socket behind")
    concord("role", "set", "join", "--allow", "cluster:admin")
    Path("join.token").write_text(concord("token", "create", "join", "--role", "join"), "utf-16", newline="\r\n")
    member.launch("--join", urls(members), "--join-token-file", "join.token")
    until(lambda: member.events("joined"), "the join")


def restore(members):
    concord("snapshot", "save", "backup")
    member = new_member("e")
    run("concordd", "restore", "--drill",
        "--from", "backup", "--data", "e", "--name", "e", "--peer-listen", member.peer)
    member.start()
    statuses = [status(member, "/v1/kv/app", token) for token in [None, "admin.token"]]
    check(statuses == [401, 200], f"the restored cluster answers {statuses}")


def no_stored_secret(_):
    tokens = [Path(f"{name}.token").read_bytes().strip() for name in ["admin", "lost", "app", "newest"]]
    check(hashlib.sha256(tokens[0]).digest() in Path("backup").read_bytes(), "the backup lacks the token's digest")
    secrets = [form for token in tokens for form in [token[-64:], bytes.fromhex(token[-64:].decode())]]
    for path in Path().rglob("*"):
        if path.is_file() and path.suffix != ".token":
            content = path.read_bytes()
            check(not any(secret in content for secret in secrets), f"{path} contains a secret")


def main():
    founders = cluster([new_member(name) for name in "abc"])
    start(founders)
    steps = [first_tokens, refusals, certificates, watch_across_rotation, audit_log, crash_and_reset, join, restore]
    for step in steps + [no_stored_secret]:
        step(founders)
        print(f"{step.__name__} passed")
