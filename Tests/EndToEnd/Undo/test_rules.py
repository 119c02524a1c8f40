"""Undo meets tokens, guards, quotas, compaction and backups."""
import subprocess
from pathlib import Path

from clients import SECRET, Server
from launcher import ENVIRONMENT, PROGRAMS, check, concord
from wire import OPEN, SEQUENTIAL


def says(text: str, *phrases: str) -> None:
    check(all(phrase in text for phrase in phrases), f"expected {phrases} in: {text}")


def lose_queue_and_secret(server: Server) -> int:
    """Returns the revision before `rm -r /app`."""
    for path, acl in [("/app", OPEN), ("/app/queue", OPEN), ("/app/secret", SECRET), ("/app/secret/below", OPEN)]:
        server.zookeeper.create(path, b"hidden", acl)
    items = [server.zookeeper.create("/app/queue/item-", mode=SEQUENTIAL) for _ in range(5)]
    for item in items[:2]:
        server.zookeeper.call("delete", item, -1)
    server.type("snapshot", "save", "backup")
    return int(server.type("rm", "-r", "/app").split("--to ")[1].split()[0])


def check_queue_and_secret(server: Server) -> None:
    stranger = server.session(server.stranger_token)
    check(stranger.result("getData", "/app/secret", False) == "NoAuth", "a stranger reads the secret")
    check(server.nodes("/app")["/app/secret"].acl == SECRET, "the ACL has changed")
    for _ in range(6):
        check(stranger.create("/app/queue/item-", mode=SEQUENTIAL) > "/app/queue/item-0000000004", "a number is reused")


def tokens() -> None:
    """A token gains no right through undo."""
    server = Server()
    good = lose_queue_and_secret(server)
    writer = server.make_token("writer", "kv:write:/app/", "etcd:write:/e/", "consul:write:c/")
    says(server.type("undo", "/app", "--to", good, "--yes", token="writer", code=3),
         "leave  /app/secret: it had a ZooKeeper ACL", "leave  /app/secret/below: its parent cannot come back")
    says(server.type("undo", "/app", "--from", "backup", "--yes", token="writer", code=3), "needs kv:admin")
    says(server.type("undo", "/app/secret/below", "--to", good, "--yes", token="writer", code=3), "needs kv:admin")
    check(not server.nodes("/app/secret"), "the node was created without its ACL")
    server.type("put", "/app/secret", "placeholder")
    server.type("undo", "/app", "--to", good, "--yes", token="writer", code=3)
    check(server.nodes("/app")["/app/secret"].value == b"placeholder", "the secret went into an open node")
    headers = {"Authorization": f"Bearer {writer}"}
    listing = server.call("GET", f"/v1/undo?prefix=/app&revision={good}", headers=headers)
    check("ann:" not in str(listing) and "acl_hidden" in str(listing), f"the listing shows a digest: {listing}")
    server.type("rm", "-r", "/app/secret")
    says(server.type("undo", "/app/secret/below", "--to", good, "--yes"), "create /app/secret  ", "(with its ACL)")
    check_queue_and_secret(server)

    server.etcd("kv/put", key=b"/e/k", value=b"old")
    server.consul("PUT", "kv/c/k", b"old")
    good = server.revision()
    server.etcd("kv/deleterange", key=b"/e/k")
    server.consul("DELETE", "kv/c/k")
    says(server.type("undo", "/", "--to", good), f"concord undo etcd: --to {good}", f"concord undo consul: --to {good}")
    says(server.type("undo", "/c", "--to", good, code=1), f"concord undo consul:c --to {good}")
    says(server.type("undo", "/c/", "--to", good, "--keep-new", code=1), f"undo consul:c/ --to {good} --keep-new")
    for prefix, right in [("etcd:", "etcd:read"), ("consul:c/", "consul:admin:c/"), ("/", "kv:read")]:
        says(server.type("undo", prefix, "--to", good, "--yes", token="writer", code=1), "forbidden", right)
    for key in ("etcd:/f", "consul:d", "/b"):
        reply = server.ask("POST", "/v1/undo", {"steps": [{"op": "put", "key": key, "value": ""}]}, headers)
        check(reply.status == 403, f"{key} was written: {reply}")
    says(server.type("undo", "etcd:/e/", "--to", "0s", "--dry-run", token="writer", code=1), "exists neither now nor")
    says(server.type("undo", "etcd:/e/", "--to", good, "--dry-run", token="writer"), 'create etcd:/e/k  "old"')
    server.etcd("kv/compaction", revision=server.revision())
    says(server.type("undo", "etcd:/e/", "--to", good, "--dry-run", token="writer", code=1), "cluster:admin")
    for prefix in ("etcd:", "consul:"):
        server.type("undo", prefix, "--to", good, "--yes")
    restored = [*server.etcd_keys(b"/e/").values(), *server.consul_keys("c/").values()]
    check([key.value for key in restored] == [b"old"] * 2, "the keys have not come back")


def limits() -> None:
    """Guards, quotas, large values, and a history that ends during the undo."""
    server = Server()
    good = lose_queue_and_secret(server)
    server.type("guard", "/app/secret", "--lock", "/lock")
    server.type("settings", "nodes_changed_max", "2")
    says(server.type("undo", "/app", "--to", good, "--yes", code=1), "guarded")
    server.make_token("tenant", "kv:admin:/app/")
    server.type("quota", "set", "/", "--keys", "6")
    says(server.type("undo", "/app", "--to", good, "--yes", token="tenant", code=5), "the quota of / by 1 keys")
    check(not server.nodes("/app"), "a refused undo has written")
    server.type("quota", "remove", "/")
    # The undo's own writes push what it restores out of the history.
    server.type("settings", "history_revisions_max", server.revision() - good + 5)
    server.type("lock", "/lock", "--", "concord", "undo", "/app", "--to", good, "--yes")
    check_queue_and_secret(server)
    says(server.type("undo", "/app", "--to", good, code=1), "compacted", "concord undo /app --from FILE")
    says(server.type("undo", "/app", "--to", good, "--skip", "/app/a", "--keep-new", code=1),
         "--from FILE --skip /app/a --keep-new")

    server.send("PUT", "/v1/cluster/settings", {"settings": {"history_revisions_max": 1000}})
    for name in "abcde":
        server.zookeeper.create(f"/{name}", b"x" * 400, SECRET)
    for name in "abcde":
        server.etcd("kv/put", key=name.encode(), value=b"x" * 400)
    good, used = server.revision(), server.send("GET", "/v1/usage?prefix=/a/")["bytes"]
    server.type("rm", "/a")
    server.type("quota", "set", "/a/", "--bytes", used - 1)
    says(server.type("undo", "/a", "--to", good, "--yes", code=5), "by 1 bytes")
    server.type("quota", "set", "/a/", "--bytes", used)
    server.type("undo", "/a", "--to", good, "--yes")
    server.etcd("kv/deleterange", key=b"a", range_end=b"z")
    # Two writes of two keys use up the minute, and the third waits for some seconds.
    server.type("quota", "set", "etcd:", "--written", "2150")
    server.type("undo", "etcd:", "--to", good, "--yes")
    check(len(server.etcd_keys(b"e")) == 1, "the paced undo is not complete")

    large = b"\x01" * 1_000_000
    server.zookeeper.create("/large", large, SECRET)
    good = server.revision()
    server.type("rm", "/large")
    server.type("undo", "/large", "--to", good, "--yes")
    check(server.nodes("/large")["/large"][::5] == (large, SECRET), "the large node differs")


def placeholders() -> None:
    """Nodes that were made anew get their ACLs and counters back, also after a restart."""
    server = Server()
    good = lose_queue_and_secret(server)
    server.type("put", "-p", "/app/secret", "placeholder")
    server.zookeeper.create("/app/queue")
    server.restart()
    server.type("undo", "/app", "--to", good, "--yes")
    check_queue_and_secret(server)


def backup() -> None:
    """A backup brings ACLs and counters back too."""
    server = Server()
    lose_queue_and_secret(server)
    server.type("undo", "/app", "--from", "backup", "--yes")
    check_queue_and_secret(server)


def warnings() -> None:
    """An undo tells of an ACL that stays open and of an idle --skip, and its way back keeps the typed flags."""
    server = Server()
    server.zookeeper.create("/s", b"secret", SECRET)
    good = server.revision()
    check("warn" not in server.type("undo", "/s", "--to", good), "an unchanged ACL is a warning")
    server.zookeeper.call("setACL", "/s", OPEN, -1)
    says(server.type("undo", "/s", "--to", good), "/s: it keeps its present ZooKeeper ACL")
    server.type("put", "/s", "public")
    says(server.type("undo", "/s", "--to", good, "--dry-run", "--json"), "kept_acls")
    says(server.type("undo", "/s", "--to", good, "--dry-run", "--skip", "/s/*"), "matches no key")

    def paste(said: str) -> None:
        command = said.split("back: ")[1].splitlines()[0]
        says(command, server.url)
        subprocess.run(["bash", "-c", command + " --yes"], env=ENVIRONMENT, check=True, capture_output=True)

    said = server.type("undo", "/s", "--to", good, "--keep-new", "--yes")
    server.type("put", "/s/order", "new")
    paste(said)
    paste(server.type("rm", "-r", "/s"))
    check((server.value("/s"), server.value("/s/order")) == (b"public", b"new"), "the way back has led elsewhere")
    good = server.revision()
    server.type("rm", "/s/order")
    says(server.type("undo", "/s", "--to", good, "--keep-new", "--yes"), "deletes those that others create")


def advice() -> None:
    """Printed commands work when they are pasted, and errors name the token or the authority."""
    server = Server()
    name = "/it's'\u0301;touch pasted;#\u202e&"
    server.type("put", name, "v")
    command = server.type("rm", "-r", name).split("back: ")[1].splitlines()[0]
    settings = {"CONCORD_ENDPOINTS": server.url, "CONCORD_CA_FILE": "pki/ca.crt", "CONCORD_TOKEN_FILE": "admin.token"}
    subprocess.run(["bash", "-c", command + " --yes"], env=ENVIRONMENT | settings, check=True, capture_output=True)
    check(server.type("get", name).strip() == "v" and not Path("pasted").exists(), f"{command} has done something else")
    good = server.revision()
    server.type("put", "/other", "v")
    command = server.type("undo", "/", "--to", good, "--skip", name, "--yes").split("back: ")[1].splitlines()[0]
    server.type("put", name, "newer")
    subprocess.run(["bash", "-c", command + " --yes"], env=ENVIRONMENT | settings, check=True, capture_output=True)
    check(server.type("get", name).strip() == "newer", f"{command} has changed the skipped key")
    check(server.value("/other") == b"v", f"{command} has not taken the undo back")
    says(server.type("undo", "/", "--to", "2999-01-01T00:00:00Z"), "in the future")
    server.type("token", "revoke", "stranger")
    says(server.type("doctor", token="stranger", code=1), "unauthenticated", "--token-file")
    says(concord("-e", server.url, "--ca-file", "pki/ca.crt", "doctor", code=1), "unauthenticated", "--token-file")
    says(concord("doctor", "--socket", server.admin_socket, "--fail-on", "error", "--json"), '"member"')
    says(concord("-e", server.url, "--timeout", "5s", "status", code=4).split(";")[0], "--ca-file")
    checked = subprocess.run([PROGRAMS / "concordd", "serve", "--check"], capture_output=True, text=True, check=False,
                             env=ENVIRONMENT | {"CONCORD_DATA": "data ; comment"})
    says(checked.stderr, "includes a comment")


CASES = [tokens, limits, placeholders, backup, advice, warnings]
