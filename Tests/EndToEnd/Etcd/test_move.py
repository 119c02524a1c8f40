"""Moves keys from etcd 3.5 to Concord and back while they are in use, and compares both sides by itself."""
import base64
import contextlib
import http.client
import http.server
import itertools
import json
import os
import random
import shutil
import signal
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clusters import ETCD_PROGRAMS, Concord, Etcd, encoded, install_etcd, prepare_way_back
from follower import PAUSE_SECONDS_MAX, Follower
from launcher import LOOPBACK, PROGRAMS, Member, Process, attempt, check, concord, form, free_port, until, urls
from moving import (
    SECURED,
    Entry,
    call,
    certificate,
    check_equal,
    contents,
    enable_users,
    entries,
    etcdctl,
    following,
    has,
    log_in,
    put,
    revision,
    secured_cluster,
    secured_etcd,
)

# The part `large` moves this many keys of 1 KiB.
LARGE = int(os.environ.get("MOVED_KEYS") or 100_000)


def fill(member: Member, count: int, prefix: str = "/data/") -> None:
    def write(first: int) -> None:
        puts = [{"key": encoded(f"{prefix}{number:07}"), "value": base64.b64encode(os.urandom(1024)).decode()}
                for number in range(first, min(count, first + 125))]
        call(member, "kv/txn", success=[{"request_put": entry} for entry in puts])

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(write, range(0, count, 125)))
    put(member, f"{prefix}large", "x" * 1_400_000)
    put(member, f"{prefix}\0é", seconds=3600)
    call(member, "lease/grant", TTL=3599)


def long_leases(member: Member) -> dict[str, int]:
    ids = [lease["ID"] for lease in call(member, "lease/leases").get("leases", [])]
    granted = {name: int(call(member, "lease/timetolive", ID=name).get("grantedTTL", 0)) for name in ids}
    return {name: seconds for name, seconds in granted.items() if seconds > 1000}


@contextlib.contextmanager
def writer(member: Member, prefix: str = "/data/") -> Iterator[None]:
    """Changes and deletes keys, and leaves leases behind that expire for the next 20 s. It outlasts a restart."""
    def work() -> None:
        for turn in itertools.count():
            if done.wait(0.02):
                return
            key = f"{prefix}{random.randrange(1000):07}"
            with contextlib.suppress(OSError, AssertionError, http.client.HTTPException):
                if turn % 5 == 0:
                    put(member, f"{prefix}event/{turn}", seconds=random.randint(2, 20))
                elif turn % 5 == 1:
                    call(member, "kv/deleterange", key=encoded(key))
                else:
                    put(member, key, str(turn))

    done = threading.Event()
    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def move_in(count: int, has_faults: bool) -> float:
    """Returns the pause."""
    members = secured_cluster()
    etcd, url = secured_etcd()
    fill(etcd, count)
    enable_users(etcd)
    words = ["--endpoints", urls(members), *SECURED, "import-etcd", "--from", url]
    check("permission denied" in concord(*words, *certificate("source", "stranger"), code=1), "a stranger has read")
    with writer(etcd):
        began, copy = time.monotonic(), Follower(*words, *certificate("source", "root"))
        until(lambda: int(call(members[0], "concord/range", key="AA==", range_end="AA==", count_only=True)
                          .get("count", 0)) > count // 3, "a third is copied", 900)
        copy.kill()
        call(etcd, "kv/deleterange", key=encoded("/data/0000200"), range_end=encoded("/data/0000400"))
        files = "pki/clients/stranger/client"
        copy = Follower(*words, ETCDCTL_CACERT="pki/ca.crt", ETCDCTL_CERT=f"{files}.crt", ETCDCTL_KEY=f"{files}.key",
                        ETCDCTL_USER="root:se:cret")
        copy.says("keys are equal")
        print(f"    copying and comparing took {time.monotonic() - began:.0f} s")
        if has_faults:
            disturb(copy, etcd, members)
        time.sleep(2)
        put(etcd, "/data/last")
    pause = copy.pause(lambda: put(members[0], "/first"))
    last = copy.report["revision"]
    check(has(members[0], "/data/last") and revision(members[0]) > last, "the last write is lost, or revisions fell")
    check_equal(entries(etcd, last), entries(members[0], last + 1))
    check(len(long_leases(etcd)) == 2 and long_leases(members[0]) == long_leases(etcd), "the leases differ")
    return pause


def disturb(copy: Follower, etcd: Etcd, members: Sequence[Member]) -> None:
    """While the copy is frozen, etcd restarts and compacts a deletion away. Then the copy loses its member."""
    copy.signal(signal.SIGSTOP)
    etcd.process.kill()
    etcd.token = None
    log_in(etcd.start())
    call(etcd, "kv/deleterange", key=encoded("/data/large"))
    put(etcd, "/data/later")
    call(etcd, "kv/compaction", revision=revision(etcd))
    copy.signal(signal.SIGCONT)
    copy.says("can no longer tell its changes")
    copy.says("keys are equal", times=2)
    members[0].process.kill()
    copy.says("Concord does not answer")
    members[0].start()


def follow() -> None:
    """Moves a secured etcd in, through a kill of the importer, of etcd and of a member, and a compaction."""
    move_in(3000, has_faults=True)


def large() -> None:
    """Moves $MOVED_KEYS or 100,000 keys of 1 KiB in, with a pause of at most 3 s."""
    pause = move_in(LARGE, has_faults=False)
    check(pause <= PAUSE_SECONDS_MAX, f"the pause took {pause:.1f} s")


def back() -> None:
    """Moves to a secured etcd with small transactions. The exporter is dead for longer than a lease lasts."""
    members = secured_cluster()
    etcd, url = secured_etcd()
    etcd.own_flags = [*etcd.own_flags, "--max-txn-ops=50"]
    fill(members[0], 3000)
    words = ["--endpoints", urls(members), *SECURED, "export-etcd", "--to", url, *certificate("target", "root")]
    prepare_way_back(etcd, *words)
    enable_users(etcd)
    lease = call(members[0], "lease/grant", TTL=5)["ID"]
    call(members[0], "kv/put", key=encoded("/leader"), lease=lease)
    Process("leader", [*etcdctl(members[0]), "lease", "keep-alive", f"{int(lease):x}"])
    with writer(members[0]):
        copy = Follower(*words)
        copy.says("keys are equal")
        copy.signal(signal.SIGSTOP)
        until(lambda: not has(etcd, "/leader"), "the lease expires in etcd")
        copy.signal(signal.SIGCONT)
        until(lambda: has(etcd, "/leader"), "the key is written again")
        copy.kill()
        until(lambda: not has(etcd, "/leader"), "the lease expires in etcd")
        copy = Follower(*words)
        copy.says("keys are equal")
        # This leaves a gap in the revisions of etcd's keys.
        members[0].put("/native", "value")
        put(members[0], "/data/last")
    # The leader still renews its lease.
    last = copy.force()
    check(has(etcd, "/data/last") and has(etcd, "/leader"), "the last write or the leader's key is lost")
    held = list(entries(etcd, 0))
    check_equal(contents(lasting(entries(members[0], last))), contents(lasting(iter(held))))
    check(min(int(entry["create_revision"]) for entry in held) > last, "revisions have fallen")
    check(len(long_leases(etcd)) == 2 and long_leases(members[0]) == long_leases(etcd), "the leases differ")
    until(lambda: not has(etcd, "/leader"), "the leader's key ends with its lease")
    refusal = concord(*words, code=1)
    check("have moved to etcd" in refusal, refusal)


def lasting(found: Iterator[Entry]) -> Iterator[Entry]:
    """Leaves out the writer's events, some of which expire between the end of a copy and a read."""
    return (entry for entry in found if b"/event/" not in base64.b64decode(entry["key"]))


def second() -> None:
    """Moves a second etcd in beside the first, while the cluster serves clients."""
    (member,), (first,), (other,) = form([Concord("a")]), form([Etcd("first")]), form([Etcd("other")])
    fill(first, 500)
    fill(other, 2000, "/second/")
    put(other, "/left-out")
    words = ["--endpoints", member.url, "import-etcd", "--from"]
    concord(*words, first.url, "--keep-source-open", "--force")
    check("--prefix" in concord(*words, other.url, code=1), "the refusal does not name --prefix")
    check("such as '/data/" in concord(*words, other.url, "--prefix", "/", code=1), "an overlap was not refused")
    with writer(other, "/second/"):
        copy = Process("second", [PROGRAMS / "concord", *words, other.url, "--prefix", "/second/", "--json",
                                  "--finish-file", "word"])
        until(lambda: "keys are equal" in copy.err, lambda: copy.err)
        for target in first, member:
            put(target, "/data/meanwhile")
    Path("word").touch()
    check(copy.wait() == 0 and "1 keys of etcd have none of the prefixes" in copy.err, copy.err)
    last = json.loads(copy.out)["revision"]
    moved = (entry for entry in entries(other, last) if entry["key"] != encoded("/left-out"))
    check_equal(contents(lasting(itertools.chain(entries(first, 0), moved))), contents(lasting(entries(member, 0))))
    check(long_leases(member) == long_leases(first) | long_leases(other), "the leases differ")


def proxy(member: Member) -> str:
    """Starts a proxy that passes only HTTP/1.1, and returns its URL."""
    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self) -> None:
            headers = {name: value for name, value in self.headers.items() if name.lower().startswith("concord-")}
            content = self.rfile.read(int(self.headers["Content-Length"] or 0))
            reply = member.ask(self.command, self.path, content, headers)
            body = reply.body if isinstance(reply.body, bytes) else json.dumps(reply.body).encode()
            self.send_response(reply.status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_PUT = do_POST

        def log_message(self, *_: object) -> None:
            pass

    server = http.server.ThreadingHTTPServer((LOOPBACK, free_port()), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://{LOOPBACK}:{server.server_port}"


def stopped() -> None:
    """Copies ahead and then finishes while leases expire, also through proxies, and refuses what cannot work."""
    (etcd,), (plain,) = form([Etcd("etcd")]), form([Member("plain")])
    for number in range(30):
        put(etcd, f"/data/{number}", "value", seconds=3600 * (number % 2))
    for name, way in ("direct", lambda member: member.url), ("proxied", proxy):
        (member,) = form([Concord(name)])
        words = ["--endpoints", way(member), "import-etcd", "--from", way(etcd)]
        ahead = json.loads(concord(*words, "--keep-open", "--json"))
        check(ahead["keys"] == ahead["differences"] >= 29 and ahead["revision"] == revision(etcd), str(ahead))
        check(member.ask("POST", "/v3/kv/range", {"key": "AA=="}).status == 503, "an unfinished import is open")
        call(etcd, "kv/deleterange", key=encoded(f"/data/{len(name)}"))
        events = range(100 * (name == "direct"))
        for number in events:
            put(etcd, f"/event/{number}", seconds=2 + number // 2)
        time.sleep(2)
        last = int(concord(*words, "--keep-source-open").removesuffix(".\n").split()[-1])
        check(not events or has(etcd, f"/event/{events[-1]}"), "the import has waited for the last lease")
        check_equal(entries(etcd, last), entries(member, last + 1))
        call(etcd, "kv/deleterange", key=encoded("/event/"), range_end=encoded("/event0"))

    (member,) = form([Concord("empty")])
    call(etcd, "auth/role/add", name="root")
    enable_users(etcd)
    Path("wrong").write_text("root:wrong\n")
    Path("right").write_text("root:se:cret\n")
    Path("word").touch()
    right = ["--from", etcd.url, "--source-user-file", "right"]
    for target, flags, code, cause in [
            (member, ["--from", etcd.url], 1, "give them with --source-user-file"),
            (member, ["--from", etcd.url, "--source-user-file", "wrong"], 1, "invalid user ID or password"),
            (member, ["--from", member.url], 1, "the source is the cluster itself"),
            (member, ["--from", f"{LOOPBACK}:{free_port()}", "--timeout", "1s"], 4, "etcd does not answer"),
            (member, [*right, "--keep-open", "--follow"], 2, "cannot follow"),
            (member, [*right, "--finish-file", "word"], 1, "word exists already"),
            (member, [*right, "--follow"], 1, "standard input has ended"),
            (plain, right, 1, "start the members with --etcd")]:
        said = concord("--endpoints", target.url, "import-etcd", *flags, code=code)
        check(cause in said, f"{flags}: {said}")


def lost() -> None:
    """Keeps the copy when etcd comes back empty, and then abandons the import as the reference says."""
    (etcd,), (member,) = form([Etcd("etcd")]), form([Concord("a")])
    fill(etcd, 10)
    words = ["--endpoints", member.url, "import-etcd", "--from", etcd.url]
    copy = Follower(*words)
    copy.says("keys are equal")
    etcd.process.kill()
    shutil.rmtree(etcd.name)
    etcd.start()
    check(copy.wait(10) == 1 and "has fallen" in copy.err, copy.err)
    held = call(member, "concord/range", key="AA==", range_end="AA==", count_only=True)
    check(held["count"] == "12", f"the copy has lost keys: {held}")
    said = concord(*words, "--prefix", "/a", "--timeout", "5s", code=1)
    check("belong to an unfinished 'import-etcd'" in said, said)
    check("cannot be traced" in concord(*words, code=1), "another run has emptied the copy")
    concord(*words, "--abandon")
    check(not list(entries(member, 0)) and not long_leases(member), "the abandoned import has left something")


def advice() -> None:
    """Names a key that is too large, a forgotten writer's key, and a prefix without keys."""
    etcd = Etcd("etcd")
    etcd.own_flags = ["--max-request-bytes=4000000"]
    (etcd,), (member,) = form([etcd]), form([Concord("a")])
    fill(etcd, 2000)
    put(etcd, "/huge", "x" * 2_500_000)
    words = ["--endpoints", member.url, "import-etcd", "--from", etcd.url]
    for limit, key in ("64KiB", "/data/large"), ("1536KiB", "/huge"):
        member.concord("settings", "etcd_request_bytes_max", limit)
        said = concord(*words, code=1)
        check(f"'{key}'" in said and "raise the setting etcd_request_bytes_max" in said, said)
    member.concord("settings", "etcd_request_bytes_max", "4MiB")
    with writer(etcd, "/forgotten/"):
        copy = Process("copy", [PROGRAMS / "concord", *words])
        until(lambda: "have written '/forgotten/" in copy.err, lambda: copy.err, 60)
    check(copy.wait(60) == 0 and has(member, "/huge"), copy.err)
    copy = Follower(*words, "--prefix", "/typo/")
    copy.force()
    check("no key of etcd has the prefix '/typo/'" in copy.err, copy.err)


def rising() -> None:
    """Gives the keys of a prefix, and later writes, revisions above those that they had in etcd."""
    (etcd,), (member,) = form([Etcd("etcd")]), form([Concord("a")])
    etcd.bump_revision(5_000_000_000)
    put(etcd, "/s/a")
    concord("--endpoints", member.url, "import-etcd", "--from", etcd.url, "--prefix", "/s/", "--force")
    put(member, "/s/b")
    revisions = [int(entry["create_revision"]) for entry in entries(member, 0)]
    check(len(revisions) == 2 and min(revisions) > revision(etcd), f"{revision(etcd)} has fallen to {revisions}")


def grpc_proxy() -> None:
    """Follows and closes an etcd behind its own proxy, which ends a stream whose client has half-closed it."""
    (etcd,), (member,) = form([Etcd("etcd")]), form([Concord("a")])
    fill(etcd, 1000)
    address = f"{LOOPBACK}:{free_port()}"
    Process("proxy", [ETCD_PROGRAMS / "etcd", "grpc-proxy", "start", "--endpoints", etcd.url, "--listen-addr", address,
                      "--advertise-client-url", address, "--data-dir", "proxy"])
    until(lambda: attempt(ETCD_PROGRAMS / "etcdctl", "--endpoints", address, "get", "a").returncode == 0, "the proxy")
    with writer(etcd):
        copy = following("--endpoints", member.url, "import-etcd", "--from", f"http://{address}")
        time.sleep(2)
        put(etcd, "/data/last")
    last = copy.finish()
    check(has(member, "/data/last") and copy.report["source_closed"], copy.err)
    check_equal(entries(etcd, last), entries(member, last + 1))


install = install_etcd
CASES = [stopped, follow, back, second, lost, advice, rising, grpc_proxy, large]
