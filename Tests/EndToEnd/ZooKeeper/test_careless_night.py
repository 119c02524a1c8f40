"""Follows the guide from and to a ZooKeeper with ACLs, with programs that switch early, late or never."""
import contextlib
import shutil
import struct
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from follower import (
    Follower,
    check_doctor_finds,
    check_doctor_finds_no_move,
    check_doctor_misses_importer,
    restore,
    slow_writer,
)
from launcher import Member, check, equal, until
from moving import ensemble, following, prepare_way_back, secured_cluster
from servers import Ensemble
from trees import CREDENTIALS, PRIVATE, Client, create
from wire import EPHEMERAL, OPEN, Request

LOCK = "/app/lock"
NODES = {"/app": b"old"} | {f"/app/{number}": b"old" for number in range(19)}
Connect = Callable[[], Client]


def clients_of(side: Ensemble | Sequence[Member]) -> Connect:
    """The programs log in by digest, and use the first server that gives them a session."""
    ports = [one.zookeeper_port for one in side.servers] if isinstance(side, Ensemble) else [side[0].port + 3]

    def connect() -> Client | None:
        for port in ports:
            with contextlib.suppress(OSError, AssertionError, struct.error):
                return Client(port, CREDENTIALS)
        return None

    return lambda: until(connect, "a session")


def fill(connect: Connect) -> None:
    connect().run([create(path, value, PRIVATE) for path, value in NODES.items()])


def way_in(size: int = 1) -> tuple[Ensemble, list[Member], list[str]]:
    """Returns the source, the target and the command."""
    (members, cluster), source = secured_cluster(), ensemble(size)
    fill(clients_of(source))
    return source, members, ["import-zookeeper", source.hosts, *cluster, "--digest-file", "super"]


def way_back(names: str = "abc") -> tuple[list[Member], Ensemble, list[str]]:
    (members, cluster), target = secured_cluster(names), ensemble(1)
    fill(clients_of(members))
    words = ["export-zookeeper", target.hosts, *cluster, "--digest-file", "super"]
    prepare_way_back(target, *words)
    return members, target, words


def writes(connect: Connect, path: str) -> bool:
    client = connect()
    result = client.result("create", path, b"new", PRIVATE, 0)
    client.attempt("closeSession")
    return result in ("ok", "NodeExists")


def values(connect: Connect, top: str = "/app") -> dict[str, bytes | None]:
    return {path: node.value for path, node in connect().tree(top).items()}


@contextlib.contextmanager
def lock_holder(connect: Connect) -> Iterator[str]:
    """Yields the id of the session, which only pings."""
    def ping() -> None:
        while not done.wait(2):
            client.attempt("ping")

    client, done = connect(), threading.Event()
    client.create(LOCK, acl=PRIVATE, mode=EPHEMERAL)
    owner = client.call("exists", LOCK, False)[0].owner
    thread = threading.Thread(target=ping)
    thread.start()
    try:
        yield f"0x{owner % 2**64:x}"
    finally:
        done.set()
        thread.join()
        client.attempt("closeSession")


def check_refuses_writes(members: Sequence[Member]) -> None:
    client = clients_of(members)()
    for request in [create("/app/new"), create(LOCK, flags=EPHEMERAL), Request("setData", "/app/0", b"stray", -1),
                    Request("delete", "/app/1", -1), Request("setACL", "/app/2", OPEN, -1)]:
        equal(client.result(request.name, *request.fields), "NoAuth", str(request))
    client.attempt("multi", Request("setData", "/app/3", b"stray", -1))
    client.end()
    for method, target, body in [("PUT", "/v1/kv/app/0", "stray"), ("PUT", "/v1/kv/app/new", ""),
                                 ("DELETE", "/v1/kv/app/1", None), ("DELETE", "/v1/kv/app?recursive", None),
                                 ("POST", "/v1/txn", {"then": [{"op": "delete", "path": "/app/1"}]})]:
        reply = members[-1].ask(method, target, body)
        check(reply.status == 403 and "concord moves list" in str(reply.body), f"{method} {target}: {reply.body}")
    found = values(clients_of(members))
    equal({path: value for path, value in found.items() if path != LOCK}, NODES, "the nodes after the refusals")


def late_writes(words: Sequence[str]) -> set[str]:
    """Runs a finished import again, and returns the paths that it names."""
    copy = Follower(*words)
    code = copy.wait()
    check("To copy these keys anew" in copy.err, copy.err)
    paths = set(copy.report.get("late_writes") or [])
    equal(code, 3 if paths else 0, f"the exit code with {paths}")
    return paths


def wait_for_forgotten(source: Connect, target: Connect, words: Sequence[str]) -> Follower:
    copy = following(*words)
    with contextlib.ExitStack() as holding:
        with slow_writer(lambda path: writes(source, path)) as acknowledged:
            copy.tell("finish")
            copy.waits_for("/beat-")
            session = holding.enter_context(lock_holder(source))
        copy.waits_for(f"the session {session} owns {LOCK}")
    copy.ends()
    check(copy.report["waited_ms"] > 35_000, copy.out)
    check(len(acknowledged) >= 4 and set(acknowledged) <= values(target, "/").keys(), "an acknowledged write is lost")
    target().create(LOCK, mode=EPHEMERAL)
    return copy


def forgotten() -> None:
    """Names a program that writes every 5 s and then a lock's holder, and waits for each."""
    source, members, words = way_in()
    copy = wait_for_forgotten(clients_of(source), clients_of(members), words)
    check("ZooKeeper is not closed" in copy.err and not copy.report["source_closed"], copy.err)
    equal(late_writes(words), set(), "the late writes")


def forgotten_back() -> None:
    """Does the same on the way back, and closes Concord."""
    members, target, words = way_back()
    check(wait_for_forgotten(clients_of(members), clients_of(target), words).report["source_closed"], "Concord is open")
    check_refuses_writes(members)


def forced() -> None:
    """Warns of the holder that it is forced past, and names the later writes in a second run."""
    source, members, words = way_in()
    old, new, copy = clients_of(source), clients_of(members), following(*words)
    with lock_holder(old) as session, slow_writer(lambda path: writes(old, path)) as acknowledged:
        copy.tell("finish")
        copy.says(f"owns {LOCK}")
        copy.force(code=3)
        check("two holders" in copy.err and session in str(copy.report["holders"]), copy.err)
        check("ZooKeeper is not closed" in copy.err, copy.err)
        time.sleep(6)
    old().run([Request("setData", "/app/7", b"late", -1)])
    named, late = late_writes(words), set(acknowledged) - values(new, "/").keys()
    check(late and named >= {*late, "/app/7"}, f"{late} and /app/7 are late, and the second run names {named}")
    equal(values(new), NODES, "the nodes after the second run")


def late_deletion() -> None:
    """Reports a deletion that is the only write after the move."""
    source, _, words = way_in()
    following(*words).force()
    clients_of(source)().run([Request("delete", "/app/7", -1)])
    named = late_writes(words)
    check(named & {"/app", "/app/7"}, f"the second run names {named}")


def forced_back() -> None:
    """Closes Concord on its programs, until the printed command opens it."""
    members, target, words = way_back()
    old, new, copy = clients_of(members), clients_of(target), following(*words)
    with lock_holder(old) as session, slow_writer(lambda path: writes(old, path)) as acknowledged:
        copy.tell("finish")
        copy.says(f"owns {LOCK}")
        copy.force(code=3)
        check("two holders" in copy.err and session in str(copy.report["holders"]), copy.err)
        time.sleep(6)
    check(set(acknowledged) <= values(new, "/").keys(), "Concord has acknowledged a write that has not moved")
    check_refuses_writes(members)
    check_doctor_finds(members, "keys_moved_away")
    equal(copy.reopening[0], "concord", "the program that opens Concord")
    members[0].concord(*copy.reopening[1:])
    check(writes(old, "/app/late"), "Concord is still closed")


def early() -> None:
    """Refuses a client that has switched early, also over HTTP and while the importer is dead, as the doctor says."""
    source, members, words = way_in()
    with lock_holder(clients_of(source)):
        copy = following(*words)
        check_refuses_writes(members)
        check_doctor_finds(members, "move_under_way")
        copy.kill()
        check_doctor_misses_importer(members, "import-zookeeper")
        check_refuses_writes(members)
    following(*words).finish()
    equal(values(clients_of(members)), NODES, "the nodes")
    check(writes(clients_of(members), "/app/new"), "the finished import still holds its nodes")
    check_doctor_finds_no_move(members)


def name_early_writes(is_dead: bool) -> None:
    _, target, words = way_back()
    connect = clients_of(target)
    for name, requests in [("/app/0", [Request("setData", "/app/0", b"stray", -1)]), ("/app/new", [create("/app/new")]),
                           ("/app", [Request("delete", "/app/1", -1)]),
                           ("/app", [create(LOCK, flags=EPHEMERAL), Request("delete", LOCK, -1)])]:
        print(f"    {requests}")
        copy = following(*words, "--overwrite")
        equal(values(connect), NODES, "the nodes")
        if is_dead:
            copy.kill()
        connect().run(requests)
        written = values(connect)
        if not is_dead:
            copy.stops("a program has written to ZooKeeper", name)
        Follower(*words).stops("a program has written to ZooKeeper", name)
        equal(values(connect), written, "the nodes after the export has stopped")
    following(*words, "--overwrite").force()
    equal(values(connect), NODES, "the nodes")


def early_back() -> None:
    """Names a put, a deletion and a lock in ZooKeeper, and undoes none unasked."""
    name_early_writes(is_dead=False)


def early_back_unseen() -> None:
    """Does the same for those that are made while the exporter is dead."""
    name_early_writes(is_dead=True)


def wiped() -> None:
    """Keeps the last copy when a second run finds an ensemble that was wiped and has taken 100 writes."""
    source, members, words = way_in()
    following(*words).kill()
    source.servers[0].process.kill()
    shutil.rmtree(Path(source.servers[0].name, "version-2"))
    source.start(*source.servers)
    clients_of(source)().run([create("/app")] + [create(f"/app/new-{number}") for number in range(99)])
    for flags in [], ["--force", "--overwrite"]:
        Follower(*words, *flags).stops("has lost data")
    equal(values(clients_of(members)), NODES, "the last copy")


def new_leader() -> None:
    """Waits for a writer and loses none of its writes while the ensemble changes its leader twice."""
    source, members, words = way_in(3)
    old, copy = clients_of(source), following(*words)
    with slow_writer(lambda path: writes(old, path)) as acknowledged:
        source.start(source.kill_leader())
        copy.tell("finish")
        copy.says("Waiting for the programs")
        source.start(source.kill_leader())
        copy.waits_for("/beat-")
    last, new = copy.ends(), clients_of(members)
    check(set(acknowledged) <= values(new, "/").keys(), "an acknowledged write is lost")
    equal(values(new), NODES, "the nodes")
    check(new().call("setData", "/app", b"", -1)[0].mzxid > last >= 3 << 32, "zxids have fallen")


def restored_back() -> None:
    """Keeps the copy when the cluster is restored under an export."""
    members, target, words = way_back("a")
    copy = following(*words)
    members[0].concord("snapshot", "save", "backup")
    check(writes(clients_of(members), "/app/later"), "the cluster refuses a write")
    until(lambda: "/app/later" in values(clients_of(target)), "the node is copied")
    restore(members[0], "backup")
    copy.stops("restored")
    Follower(*words).stops("restored")
    check("/app/later" in values(clients_of(target)), "the last copy of a node is gone")


def unfenced_back() -> None:
    """Refuses a token that could not close the cluster, and a second ensemble beside a running export."""
    members, target, words = way_back("a")
    members[0].concord("role", "set", "weak", "--allow", "kv:admin:/,leases:write,cluster:read")
    members[0].concord("token", "create", "weak", "--role", "weak", "--out", "weak.token")
    Follower(*(word.replace("admin.token", "weak.token") for word in words)).stops("cluster:admin")
    following(*words)
    Follower(*(word.replace(target.hosts, "127.0.0.1:1") for word in words)).stops("are moving to ZooKeeper")


def native_back() -> None:
    """Does not publish a key that ZooKeeper's clients could not read, unless it is told to."""
    members, target, words = way_back("a")
    members[0].put("/app/native", "hush")
    Follower(*words).stops("anybody could read /app/native")
    check(b"hush" not in values(clients_of(target), "/").values(), "the value is in ZooKeeper")
    following(*words, "--allow-unauthenticated").force()
    equal(values(clients_of(target))["/app/native"], b"hush", "the value")


CASES = [forgotten, forgotten_back, forced, late_deletion, forced_back, early, early_back, early_back_unseen, wiped,
         new_leader,
         restored_back, unfenced_back, native_back]
