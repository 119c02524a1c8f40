"""Follows the guide from and to a secured etcd, with programs that switch early, late or never."""
import json
import shutil
import subprocess
import time
from collections.abc import Sequence

from clusters import Concord, Etcd, encoded, install_etcd, prepare_way_back
from follower import (
    Follower,
    check_doctor_finds,
    check_doctor_finds_no_move,
    check_doctor_misses_importer,
    restore,
    slow_writer,
)
from launcher import Member, Process, attempt, check, concord, equal, leader, run, until, urls
from moving import (
    SECURED,
    call,
    certificate,
    check_equal,
    enable_users,
    entries,
    etcdctl,
    following,
    has,
    put,
    secured_cluster,
    secured_etcd,
    secured_etcds,
)

LOCK = "/s/lock"
KEYS = [f"/s/{number}" for number in range(20)]


def importing(members: Sequence[Member], url: str) -> list[str]:
    return ["--endpoints", urls(members), *SECURED, "import-etcd", "--from", url, *certificate("source", "root")]


def way_in() -> tuple[Etcd, Concord, list[str]]:
    """Returns the source, the target and the command."""
    (member,), (etcd, url) = secured_cluster("a"), secured_etcd()
    for key in KEYS:
        put(etcd, key, "old")
    return etcd, member, importing([member], url)


def way_back() -> tuple[Concord, Etcd, list[str]]:
    (member,), (etcd, url) = secured_cluster("a"), secured_etcd()
    for key in KEYS:
        put(member, key, "old")
    words = ["--endpoints", member.url, *SECURED, "export-etcd", "--to", url, *certificate("target", "root")]
    prepare_way_back(etcd, *words)
    return member, etcd, words


def tried(server: Member, *words: object) -> subprocess.CompletedProcess[str]:
    return attempt("timeout", 10, *etcdctl(server), "--command-timeout=2s", *words)


def writes(server: Member, key: str) -> bool:
    return tried(server, "put", key, "new").returncode == 0


def lock_keys(server: Member) -> int:
    return int(call(server, "kv/range", key=encoded(f"{LOCK}/"), range_end=encoded(f"{LOCK}0")).get("count", 0))


def lock_holder(server: Member) -> Process:
    holder = Process("holder", [*etcdctl(server), "lock", "--ttl=10", LOCK])
    until(lambda: LOCK in holder.out, lambda: f"the lock is taken: {holder.err}")
    return holder


def check_refuses_writes(server: Member) -> None:
    for words in ["put", "/s/0", "stray"], ["put", "/s/new", ""], ["del", "/s/1"], ["lock", "--ttl=5", LOCK, "true"]:
        # `timeout` exits with 124, and a client that waits has not been refused.
        check((result := tried(server, *words)).returncode not in (0, 124), f"{server.name} has not refused: {result}")
    key, headers = {"key": encoded("/s/2")}, {"Authorization": server.token} if server.token else None
    for route, body in ("put", key), ("deleterange", key), ("txn", {"success": [{"request_put": key}]}):
        reply = server.ask("POST", f"/v3/kv/{route}", body, headers)
        check(reply.status not in (200, 401), f"{server.name} answers {route} over HTTP with {reply.body}")


def check_has_old_keys(server: Member) -> None:
    route = "concord" if isinstance(server, Concord) else "kv"
    found = call(server, f"{route}/range", key=encoded("/s/"), range_end=encoded("/s0")).get("kvs", [])
    equal({entry["key"]: entry.get("value") for entry in found}, {encoded(key): encoded("old") for key in KEYS},
          f"the keys of {server.name}")


def wait_for_forgotten(source: Member, target: Member, words: Sequence[str]) -> None:
    copy = following(*words)
    with slow_writer(lambda key: writes(source, key)) as acknowledged:
        copy.tell("finish")
        copy.waits_for("'/beat-")
        holder = lock_holder(source)
    copy.waits_for(f"'{LOCK}/")
    check(lock_keys(source) == 1, "the wait has taken the holder's lock")
    holder.kill()
    copy.ends()
    check(copy.report["source_closed"] and copy.report["waited_ms"] > 35_000, copy.out)
    check(len(acknowledged) >= 4 and all(has(target, key) for key in acknowledged), "an acknowledged write is lost")
    check_refuses_writes(source)
    run("timeout", 20, *etcdctl(target), "lock", LOCK, "true")


def forgotten() -> None:
    """Names a program that writes every 5 s and then a lock's holder, and waits for each."""
    wait_for_forgotten(*way_in())


def forgotten_back() -> None:
    """Does the same on the way back."""
    wait_for_forgotten(*way_back())


def force_past_forgotten(source: Member, target: Member, words: Sequence[str]) -> Follower:
    copy = following(*words)
    lock_holder(source)
    with slow_writer(lambda key: writes(source, key)) as acknowledged:
        copy.tell("finish")
        copy.says(f"'{LOCK}/")
        copy.force()
        check(lock_keys(target) == 1, "the lock is free in the target while its holder may still trust it")
        check(copy.report["source_closed"] and lock_keys(source) == 0, f"the holder has kept its lock: {copy.err}")
        time.sleep(6)
    check(all(has(target, key) for key in acknowledged), "the source has acknowledged a write that has not moved")
    check_refuses_writes(source)
    run("timeout", 20, *etcdctl(target), "lock", LOCK, "true")
    return copy


def forced() -> None:
    """Closes etcd on its programs, also beyond a restart. Once it is open again, a second run names their writes."""
    etcd, member, words = way_in()
    copy = force_past_forgotten(etcd, member, words)
    etcd.process.kill()
    etcd.launch()
    until(lambda: tried(etcd, "alarm", "list").returncode == 0, "etcd answers")
    check_refuses_writes(etcd)
    check("nothing has written to etcd since" in concord(*words), "a second run has found a write")
    equal(copy.reopening[0], "etcdctl", "the program that opens etcd")
    run(*etcdctl(etcd), *copy.reopening[1:])
    check(writes(etcd, "/late") and tried(etcd, "del", "/s/3").returncode == 0, "etcd is still closed")
    said = concord(*words, code=3)
    check("'/late'" in said and "'/s/3'" in said, said)
    check_has_old_keys(member)


def forced_back() -> None:
    """Closes Concord on its programs, also beyond a restart, until the printed command opens it."""
    member, etcd, words = way_back()
    copy = force_past_forgotten(member, etcd, words)
    member.stop()
    check_refuses_writes(member.start())
    check_doctor_finds([member], "keys_moved_away")
    member.put("/native", "value")
    equal(copy.reopening[0], "concord", "the program that opens Concord")
    member.concord(*copy.reopening[1:])
    check(writes(member, "/late"), "Concord is still closed")


def forced_with_users() -> None:
    """Leaves an etcd with users open and its permissions in force, says so, and names later writes in a second run."""
    def check_permissions() -> None:
        for command in ["del", "/s/0"], ["put", "/s/0", "stray"], ["get", "/s/0"], ["user", "list"]:
            result = attempt(*etcdctl(etcd, "stranger"), *command)
            check("permission denied" in result.stderr, f"a user without rights was not refused: {result}")
        equal(run(*etcdctl(etcd), "alarm", "list"), "", "etcd's alarms")

    etcd, member, words = way_in()
    call(etcd, "auth/user/add", name="stranger", password="secret")
    enable_users(etcd)
    copy = following(*words)
    lock_holder(etcd)
    copy.tell("finish")
    copy.says(f"'{LOCK}/")
    check_permissions()
    copy.tell("force")
    while copy.is_running():
        check_permissions()
    copy.ends(code=3)
    check("etcd is not closed: it has users" in copy.err and "two holders" in copy.err, copy.err)
    check(not copy.report["source_closed"] and LOCK in str(copy.report["holders"]), copy.out)
    check_permissions()
    check("nothing has written to etcd since" in concord(*words), "a second run has found a write")
    put(etcd, "/late")
    check("'/late'" in concord(*words, code=3) and not has(member, "/late"), "a second run has missed the late write")


def forced_prefix() -> None:
    """Leaves etcd open for its other keys, and names only the later writes of the prefix in a second run."""
    etcd, member, words = way_in()
    words += ["--prefix", "/s/"]
    copy = following(*words)
    copy.force()
    check("etcd is not closed: only some of its keys move" in copy.err, copy.err)
    check(writes(etcd, "/other"), "etcd is closed for the keys that stay")
    check("nothing has written to etcd since" in concord(*words), "a key that stays counts as a late write")
    run(*etcdctl(etcd), "del", "/s/3")
    said = concord(*words, code=3)
    check("'/s/3'" in said and "'/other'" not in said, said)
    check_has_old_keys(member)


def refuse_early_client(*flags: str) -> None:
    etcd, member, words = way_in()
    holder, copy = lock_holder(etcd), following(*words, *flags)
    check_refuses_writes(member)
    equal(writes(member, "/other"), bool(flags), "whether a key outside of /s/ can be written")
    copy.kill()
    check_refuses_writes(member)
    member.stop()
    check_refuses_writes(member.start())
    holder.terminate()
    following(*words, *flags).finish()
    check_has_old_keys(member)
    check(writes(member, "/s/new"), "the finished import still holds its keys")


def early() -> None:
    """Refuses a client that has switched early, by gRPC and HTTP, also while the importer is dead."""
    refuse_early_client()


def early_prefix() -> None:
    """Does the same for a prefix, and serves the other keys."""
    refuse_early_client("--prefix", "/s/")


def early_back() -> None:
    """Names a put, a deletion and a lock in etcd, made while the exporter runs or is dead, and undoes none unasked."""
    _, etcd, words = way_back()
    enable_users(etcd)
    for is_dead in False, True:
        for name, command in [("'/s/0'", ["put", "/s/0", "stray"]), ("'/s/new'", ["put", "/s/new", "stray"]),
                              ("'/s/1'", ["del", "/s/1"]), (f"'{LOCK}/", ["lock", LOCK, "true"])]:
            print(f"    {' '.join(command)}, while the exporter {'is dead' if is_dead else 'runs'}")
            copy = following(*words, "--overwrite")
            check_has_old_keys(etcd)
            if is_dead:
                copy.kill()
            run(*etcdctl(etcd), *command)
            written = run(*etcdctl(etcd), "get", "--prefix", "/s/")
            if not is_dead:
                copy.stops("a program has written to etcd", name)
            Follower(*words).stops("a program has written to etcd", name)
            equal(run(*etcdctl(etcd), "get", "--prefix", "/s/"), written, "the keys after the export has stopped")
    following(*words, "--overwrite").force()
    check_has_old_keys(etcd)


def refuse_wiped(*flags: str) -> None:
    etcd, member, words = way_in()
    following(*words, *flags).kill()
    etcd.process.kill()
    shutil.rmtree(etcd.name)
    etcd.start()
    for number in range(100):
        put(etcd, f"/s/{number % 30}", "new")
    Follower(*words, *flags).stops("has lost data")
    check("has lost data" in concord(*words, *flags, "--force", code=1), "--force has accepted another source")
    check_has_old_keys(member)


def wiped() -> None:
    """Keeps the last copy when a second run finds an etcd that was wiped and has taken 100 writes."""
    refuse_wiped()


def wiped_prefix() -> None:
    """Does the same for a prefix."""
    refuse_wiped("--prefix", "/s/")


def new_leader() -> None:
    """Waits for a holder and loses no write while etcd changes its leader twice, and closes all three servers."""
    def change_leader() -> None:
        old = leader(servers)
        old.process.kill()
        leader(servers)
        old.start()

    members, (servers, url) = secured_cluster(), secured_etcds("one", "two", "three")
    holder = Process("holder", [*etcdctl(servers[0]), "--endpoints", url, "lock", "--ttl=15", LOCK])
    until(lambda: LOCK in holder.out, "the lock is taken")
    copy = following(*importing(members, url))
    with slow_writer(lambda key: any(writes(server, key) for server in servers)) as acknowledged:
        change_leader()
        before = len(acknowledged)
        until(lambda: len(acknowledged) > before, "a write under the new leader")
    copy.tell("finish")
    change_leader()
    copy.waits_for(f"'{LOCK}/")
    holder.terminate()
    last = copy.ends()
    check(all(has(members[0], key) for key in acknowledged), "an acknowledged write is lost")
    check_equal(entries(servers[0], last), entries(members[0], last + 1))
    for server in servers:
        check_refuses_writes(server)


def dead_importer() -> None:
    """Shows an unfinished import at /health and in the doctor's report, until a second run has finished it."""
    members, (etcd, url) = secured_cluster(), secured_etcd()
    put(etcd, "/s/0")
    copy = following(*importing(members, url))
    check_doctor_finds(members, "move_under_way")
    copy.kill()
    check_doctor_misses_importer(members, "import-etcd")
    for member in members:
        reply = member.ask("GET", "/health")
        check(reply.status == 503 and "import" in json.dumps(reply.body, default=str), f"/health says {reply.body}")
    following(*importing(members, url)).force()
    until(lambda: all(member.ask("GET", "/health").status == 200 for member in members), "/health is content")
    check_doctor_finds_no_move(members)


def killed_at_handover() -> None:
    """Puts both sides as an importer leaves them that dies just after the switch. A second run closes etcd."""
    etcd, member, words = way_in()
    following(*words).force()
    run(*etcdctl(etcd), "alarm", "disarm")
    call(etcd, "maintenance/alarm", action="ACTIVATE", memberID=str(int.from_bytes(b"concord")), alarm="NOSPACE")
    (move,) = member.get("/v1/moves")["moves"]
    del move["reported_ms"]
    note = json.dumps(json.loads(move["note"]) | {"isSealed": None})
    member.call("PUT", "/v1/moves", move | {"run": "8000000000000001", "replaces": move["run"], "note": note})
    check("interrupted" in concord(*words, code=3), "the second run does not speak of the first")
    check_refuses_writes(etcd)
    concord(*words)


def restored() -> None:
    """Stops when the cluster is restored under it. A second run brings back what the backup lacks."""
    etcd, member, words = way_in()
    copy = following(*words)
    member.concord("snapshot", "save", "backup")
    put(etcd, KEYS[0], "new")
    time.sleep(1)
    restore(member, "backup")
    copy.tell("force")
    copy.stops("restored")
    following(*words).force()
    check("new" in run(*etcdctl(member), "get", KEYS[0]), "an acknowledged write is lost")


def rehearsed() -> None:
    """Refuses the keys of a rehearsal, with advice that works."""
    etcd, member, words = way_in()
    following(*words, "--keep-source-open").force()
    advice = concord(*words, "--force", code=1)
    check("rehearsal" in advice, advice)
    run(*etcdctl(member), "del", "--prefix", "")
    member.concord("moves", "end", advice.split("moves end ")[1].split("'")[0])
    following(*words).force()
    check_refuses_writes(etcd)


def two_exports() -> None:
    """Refuses a second target while the keys leave and afterwards, but not once the first export is abandoned."""
    member, _, words = way_back()
    etcd, url = secured_etcd("second")
    other = ["--endpoints", member.url, *SECURED, "export-etcd", "--to", url, *certificate("target", "root")]
    prepare_way_back(etcd, *other)
    following(*words).kill()
    check("are moving to etcd" in concord(*other, code=1), "a second export has begun")
    concord(*words, "--abandon")
    following(*other).force()
    check("have moved to etcd" in concord(*words, code=1), "the keys have left twice")


def killed_at_handover_back() -> None:
    """Puts the move as an exporter leaves it that dies just after the switch. A second run finishes it."""
    member, _, words = way_back()
    following(*words).force()
    (move,) = member.get("/v1/moves")["moves"]
    del move["reported_ms"]
    member.call("PUT", "/v1/moves", move | {"run": "8000000000000001", "replaces": move["run"], "stage": "closed"})
    check("interrupted" in concord(*words, code=3), "the second run does not speak of the first")
    equal(member.get("/v1/moves")["moves"][0]["stage"], "finished", "the stage")


install = install_etcd
CASES = [forgotten, forgotten_back, forced, forced_back, forced_with_users, forced_prefix, early, early_prefix,
         early_back, wiped, wiped_prefix, new_leader, dead_importer, killed_at_handover, killed_at_handover_back,
         restored, rehearsed, two_exports]
