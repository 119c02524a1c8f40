"""Moves znodes from Debian's ZooKeeper to Concord and back while they are in use, and compares both sides by itself."""
import contextlib
import itertools
import json
import os
import random
import re
import signal
import socket
import struct
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from follower import PAUSE_SECONDS_MAX, Follower
from launcher import LOOPBACK, PROGRAMS, Member, Process, check, concord, free_port, until
from moving import SUPERUSER, administrator, ensemble, following, prepare_way_back, secured_cluster, superuser
from servers import Ensemble
from trees import PRIVATE, Client, Node, create, jaas, without_zxids
from wire import EPHEMERAL, OPEN, SEQUENTIAL, Request

# The part `large` moves this many nodes of 1 KiB.
LARGE = int(os.environ.get("MOVED_NODES") or 100_000)
KAFKA = [(31, "sasl", "kafka")]


def fill(client: Client, count: int) -> None:
    requests = [Request("setData", "/", b"root", -1), create("/data"), create("/null", None), create("/é ☃ %2F?")]
    requests += [create("/kafka", b"k", KAFKA), create("/kafka/topics"), create("/large", bytes(1_000_000), PRIVATE)]
    requests += [create("/queue"), create("/sessions"), create("/drained", acl=PRIVATE)]
    requests += [Request("multi", create("/drained/a"), Request("delete", "/drained/a", -1))] * 3000
    client.run(requests)
    for first in range(0, count, 1000):
        folder = f"/data/{first // 1000}"
        numbers = range(min(1000, count - first))
        steps = [create(folder)] + [create(f"{folder}/{number}", os.urandom(1024)) for number in numbers]
        client.run([Request("multi", *steps[index : index + 250]) for index in range(0, len(steps), 250)])
    client.end()


@contextlib.contextmanager
def writer(port: int, credentials: str) -> Iterator[None]:
    """Changes values and ACLs, works a queue, and leaves sessions to expire. It outlasts a restart."""
    def work() -> None:
        while not done.wait(0.1):
            with contextlib.suppress(OSError, AssertionError, struct.error):
                client = Client(port, credentials, 4000)
                for turn in itertools.takewhile(lambda _: not done.wait(0.02), range(100)):
                    path = f"/data/0/{random.randrange(1000)}"
                    (name,), *_ = client.run([create("/queue/item-", flags=SEQUENTIAL), random.choice([
                        Request("setData", path, b"%d" % turn, -1), Request("delete", path, -1), create(path),
                        Request("setACL", path, random.choice([OPEN, PRIVATE, KAFKA]), -1),
                        create("/sessions/s-", flags=EPHEMERAL | SEQUENTIAL)])], ["NoNode", "NodeExists"])
                    client.run([Request("delete", name, -1)] * (turn % 2))
                    turns.append(turn)
                client.close()

    done, turns = threading.Event(), list[int]()
    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    check(len(turns) > 20, f"the writer has made only {len(turns)} turns")


def sequence(node: Node) -> int:
    return int(node.stat.cversion + node.stat.numChildren) // 2


def lasting(client: Client, top: str = "/") -> dict[str, Node]:
    """Returns the persistent nodes, by their paths below the top."""
    nodes = client.tree(top, with_zxids=True)
    client.end()
    return {path.removeprefix(top.rstrip("/")) or "/": node for path, node in nodes.items()
            if not node.stat.owner and not path.startswith("/zookeeper")}


def check_equal(wanted: Mapping[str, Node], held: Mapping[str, Node], keeps_stats: bool = True) -> None:
    """Children that were left out count as deleted. The marker of an export may raise the counter of its top."""
    def essence(path: str, node: Node) -> object:
        stat = without_zxids(node.stat)._replace(cversion=0, numChildren=0) if keeps_stats else None
        return node.value, node.acl, stat, path == "/" or sequence(node)

    check(wanted.keys() == held.keys(), f"the paths differ: {sorted(wanted.keys() ^ held.keys())[:5]}")
    for path, theirs in wanted.items():
        ours = held[path]
        check(essence(path, theirs) == essence(path, ours), f"{path} is {theirs}, and its copy {ours}")
        is_later = ours.stat.czxid > theirs.stat.czxid and ours.stat.mzxid > theirs.stat.mzxid
        check(is_later or path == "/", f"a zxid of {path} has fallen from {theirs.stat} to {ours.stat}")
    check(sequence(held["/"]) >= sequence(wanted["/"]), "the counter of the top has fallen")
    print(f"    {len(held)} nodes are equal")


def last_writes(client: Client) -> None:
    """No watch tells of the second."""
    client.run([create("/last"), Request("setACL", "/null", PRIVATE, -1)])
    client.end()


def move_in(count: int, has_faults: bool) -> float:
    """Returns the pause."""
    members, cluster = secured_cluster()
    source = ensemble(3 if has_faults else 1, heap=f"{512 + count // 400}m")
    fill(superuser(source), count)
    words = ["import-zookeeper", source.hosts, *cluster, "--digest-file", "super"]
    with writer(source.servers[0].zookeeper_port, SUPERUSER):
        began, copy = time.monotonic(), Follower(*words)
        until(lambda: members[0].ask("GET", f"/v1/kv/data/{count // 3000}/999").status == 200,
              lambda: f"a third is copied: {copy.err}", 900)
        copy.kill()
        doomed = [f"/data/1/{number}" for number in range(1000)] + ["/data/1"]
        superuser(source).run([Request("delete", path, -1) for path in doomed])
        copy = Follower(*words)
        copy.says("nodes are equal")
        print(f"    copying and comparing took {time.monotonic() - began:.0f} s")
        if has_faults:
            disturb(copy, source, members)
        time.sleep(2)
        last_writes(superuser(source))
    pause = copy.pause(lambda: administrator(members[0]).create("/first", mode=EPHEMERAL))
    last, client = copy.report["zxid"], administrator(members[0])
    (first,) = client.call("exists", "/first", False)
    check(first.czxid > last, f"zxids have fallen from {last} to {first.czxid}")
    # A session that waited for the other side to be read would expire.
    with ThreadPoolExecutor() as pool:
        wanted, held = pool.map(lasting, [superuser(source), client])
    check_equal(wanted, held)
    return pause


def disturb(copy: Follower, source: Ensemble, members: Sequence[Member]) -> None:
    """While the copy is frozen, the ensemble restarts in a new epoch and changes. Then the copy loses its member."""
    equal = copy.err.count("nodes are equal")
    copy.signal(signal.SIGSTOP)
    for server in source.servers:
        server.process.kill()
    source.start(*source.servers)
    superuser(source).run([Request("delete", "/large", -1), create("/kafka/topics/a"), create("/kafka/topics/a/b"),
                           Request("setData", "/kafka", b"new", -1), Request("setACL", "/drained", KAFKA, -1)])
    copy.signal(signal.SIGCONT)
    copy.says("can no longer tell its changes")
    copy.says("nodes are equal", times=equal + 1)
    check(members[0].value("/kafka") == b"new", "a change during the reconnection is missing")
    members[0].process.kill()
    copy.says("Concord does not answer")
    members[0].start()
    copy.says("nodes behind ZooKeeper")


def follow() -> None:
    """Moves an ensemble of three in, through a kill of the importer, of the ensemble and of a member."""
    move_in(3000, has_faults=True)


def large() -> None:
    """Moves $MOVED_NODES or 100,000 nodes of 1 KiB in, with a pause of at most 3 s."""
    pause = move_in(LARGE, has_faults=False)
    check(pause <= PAUSE_SECONDS_MAX, f"the pause took {pause:.1f} s")


def back() -> None:
    """Moves to an ensemble of three, through a kill of the exporter and of the ensemble's leader."""
    members, cluster = secured_cluster()
    target = ensemble(3)
    fill(administrator(members[0]), 2000)
    members[0].call("POST", "/v1/import", {"nodes": [], "min_revision": 7 << 32})
    members[0].call("POST", "/v1/import", {"nodes": [{"path": "/counted", "value": "", "next_sequence": 70_000}]})
    members[0].put("/native/key", "value")
    words = ["export-zookeeper", target.hosts, *cluster, "--allow-unauthenticated"]
    prepare_way_back(target, *words)
    check("log in as its superuser" in concord(*words, code=1), "an ACL did not stop an ordinary client")
    words += ["--digest-file", "super"]
    with writer(members[0].port + 3, f"admin:{members[0].token}"):
        old = Follower(*words)
        old.says("nodes are equal")
        old.signal(signal.SIGSTOP)
        administrator(members[0]).run([Request("delete", "/kafka/topics", -1)])
        copy = Follower(*words)
        copy.says("nodes are equal")
        old.signal(signal.SIGCONT)
        check(old.wait() == 1 and "another run has taken over" in old.err, old.err)
        target.start(target.kill_leader())
        copy.says("ZooKeeper does not answer")
        members[0].put("/%F0%9F%98%80", "ZooKeeper allows no such name")
        last_writes(administrator(members[0]))
    last = copy.finish(code=3)
    check("is not closed: some of its nodes are skipped" in copy.err, copy.err)
    check([item["name"] for item in json.loads(copy.out)["skipped"]] == ["/😀"], copy.out)
    members[0].call("DELETE", "/v1/kv/%F0%9F%98%80")
    held = lasting(superuser(target))
    check_equal(lasting(administrator(members[0])), held, keeps_stats=False)
    check(min(node.stat.czxid for path, node in held.items() if path != "/") > last, "zxids have fallen")
    named = superuser(target).run([create("/counted/", flags=SEQUENTIAL), Request("getChildren", "/zookeeper", False)])
    check(named == [("/counted/0000070000",), (["config", "quota"],)], str(named))
    check("already has nodes" in concord(*words, code=1), "a second export was not refused")


def without_watches(port: int) -> str:
    """Starts a proxy that refuses `addWatch` and `multiRead` as ZooKeeper 3.5 does, and returns its address."""
    def answer(server: socket.socket, client: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := server.recv(65536):
                client.sendall(data)

    def serve() -> None:
        while True:
            with listener.accept()[0] as client, socket.create_connection((LOOPBACK, port)) as server:
                threading.Thread(target=answer, args=(server, client), daemon=True).start()
                packets = client.makefile("rb")
                while length := packets.read(4):
                    packet = packets.read(int.from_bytes(length))
                    if int.from_bytes(packet[4:8]) in (106, 22):
                        client.sendall(struct.pack(">i4sqi", 16, packet[:4], -1, -6))
                        break
                    server.sendall(length + packet)
                client.shutdown(socket.SHUT_RDWR)

    listener = socket.create_server((LOOPBACK, free_port()))
    threading.Thread(target=serve, daemon=True).start()
    return f"{LOOPBACK}:{listener.getsockname()[1]}"


def second() -> None:
    """Moves an old ensemble in below a path of a cluster in use, without tokens and with SASL, and back out."""
    source = ensemble(1)
    member, stranger = (Member(name).with_zookeeper() for name in "ab")
    member.start("--zookeeper-sasl-file", "server.jaas")
    stranger.start("--zookeeper-sasl-file", "server.jaas")
    fill(superuser(source), 1000)
    member.put("/data/first", "mine")
    Path("admin").write_text("admin:secret")
    kafka = jaas("kafka.jaas", "Client", 'username="kafka" password="sesame"')
    login = ["--digest-file", "admin", "--source-jaas-file", kafka]
    cluster = ["--endpoints", member.url, "--via", f"{LOOPBACK}:{member.zookeeper_port}"]
    for flags, cause in [
            (cluster, "Concord already has /data"), ([*cluster, "--to", "/data"], "Concord already has /data"),
            ([*cluster, "/missing"], "no persistent node"),
            (["--endpoints", stranger.url, *cluster[2:], "--allow-lower-revisions"], "--via must name")]:
        said = concord("import-zookeeper", source.hosts, *flags, *login, "--finish-file", "word", code=1)
        check(cause in said, f"{flags}: {said}")
    check(member.get("/v1/kv")["children_count"] == 1, "a refused import has left a node")

    hosts, target = without_watches(source.servers[0].zookeeper_port), ensemble(1, "target")
    words = ["import-zookeeper", hosts, *cluster, *login, "--to", "/second/all", "--finish-file", "word"]
    with writer(source.servers[0].zookeeper_port, SUPERUSER):
        copy = Process("second", [PROGRAMS / "concord", *words])
        until(lambda: "nodes are equal" in copy.err, lambda: copy.err, 120)
        for other in target.hosts, f"{source.hosts}/data":
            said = concord("import-zookeeper", other, *words[2:], code=1)
            check("holds an unfinished import" in said, said)
        member.put("/data/meanwhile", "mine")
        last_writes(superuser(source))
    Path("word").touch()
    check(copy.wait(120) == 0 and "equal to ZooKeeper's at zxid" in copy.out, copy.err)
    check(member.get("/v1/kv/data")["children_count"] == 2, "the other keys have changed")

    words = ["export-zookeeper", target.hosts, "/second/all", "--to", "/", *cluster, "--digest-file", "both",
             "--target-jaas-file", kafka]
    Path("both").write_text(f"admin:secret\n{SUPERUSER}")
    prepare_way_back(target, *words)
    concord(*words)
    check_equal(lasting(superuser(source)), lasting(superuser(target)), keeps_stats=False)


def beside() -> None:
    """Moves an ensemble to the root of a cluster that has other keys, and skips what it may not read."""
    source, member = ensemble(1), Member().with_zookeeper().start()
    client = superuser(source)
    client.run([create("/a"), create("/a/b"), create("/b"), create("/mine", b"", PRIVATE)])
    member.put("/own/key", "mine")
    copy = Follower("import-zookeeper", source.hosts, "--endpoints", member.url, "--via",
                    f"{LOOPBACK}:{member.zookeeper_port}")
    copy.says("4 nodes are equal, but 1 more are skipped")
    member.put("/own/later", "mine")
    check(member.ask("PUT", "/v1/kv/c", "early").status == 403, "a name that the source may still use was given away")
    client.run([Request("delete", "/b", -1), create("/c"), create("/own", flags=EPHEMERAL),
                Request("setACL", "/a", PRIVATE, -1)])
    copy.tell("finish")
    copy.says("owns /own")
    client.end()
    copy.finish(code=3)
    check([item["name"] for item in json.loads(copy.out)["skipped"]] == ["/a", "/mine"], copy.out)
    paths = set(lasting(Client(member.zookeeper_port)))
    check(paths == {"/", "/c", "/own", "/own/key", "/own/later"}, f"the cluster has {paths}")


def received(service: Ensemble) -> int:
    with socket.create_connection((LOOPBACK, service.servers[0].zookeeper_port)) as connection:
        connection.sendall(b"srvr")
        return int(re.findall(r"Received: (\d+)", connection.makefile().read())[0])


def sweep() -> None:
    """Finds the changed ACLs of a small and a large node within the pause, in far fewer requests than nodes."""
    (members, cluster), source = secured_cluster(), ensemble(1)
    fill(superuser(source), 3000)
    copy = Follower("import-zookeeper", source.hosts, *cluster, "--digest-file", "super")
    copy.says("nodes are equal")
    before = received(source)
    superuser(source).run([Request("setACL", path, KAFKA, -1) for path in ("/null", "/large", "/data/2/7")])
    copy.force()
    count = received(source) - before
    check(count < 300, f"the pause took {count} requests")
    check_equal(lasting(superuser(source)), lasting(administrator(members[0])))


def mishaps() -> None:
    """Meets a rotated token, the wrong port, and a node with the name that the export uses for counters."""
    (members, cluster), source = secured_cluster(), ensemble(1)
    superuser(source).run([create("/a"), create("/a/.concord-counter"), create("/a/b"), Request("delete", "/a/b", -1)])
    members[0].concord("token", "create", "mover", "--role", "admin", "-o", "mover.token")
    words = [source.hosts, "/a", *(word.replace("admin.token", "mover.token") for word in cluster)]
    copy = Follower("import-zookeeper", *words)
    copy.says("nodes are equal")
    members[0].concord("token", "rotate", "mover", "--overlap", "2s", "-o", "next.token")
    Path("next.token").rename("mover.token")
    copy.says("Concord does not answer")
    copy.force()
    words = ["export-zookeeper", *words, "--to", "/b", "--allow-lower-revisions", "--timeout", "3s"]
    check("unless you pass --via-plain" in concord(*words, "--via-plain", code=4), "the wrong port has no advice")
    check("skipped /a/.concord-counter" in concord(*words, code=3), "the name was not skipped")


def rising() -> None:
    """Raises the zxids in a single copy too."""
    source, member = ensemble(1), Member().with_zookeeper().start()
    old = superuser(source).run([create("/a")] + [Request("setData", "/a", b"", -1)] * 222)[-1][0]
    concord("--endpoints", member.url, "import-zookeeper", source.hosts)
    client = Client(member.zookeeper_port)
    client.create("/b")
    for path in "/a", "/b":
        (new,) = client.call("exists", path, False)
        check(min(new.czxid, new.mzxid) > old.mzxid, f"the zxid {old.mzxid} has fallen to {new}")


def chroot() -> None:
    """Takes a connection string with a path, as in zk1:2181/kafka, in both kinds of import and on the way back."""
    source, member = ensemble(1), Member().with_zookeeper().start()
    superuser(source).run([create(path, b"v") for path in ("/kafka", "/kafka/topics", "/kafka/topics/a", "/other")])
    cluster = ["--endpoints", member.url, "--via", f"{LOOPBACK}:{member.zookeeper_port}"]
    following("import-zookeeper", f"{source.hosts},{source.hosts}/kafka", *cluster).force()
    concord("import-zookeeper", f"{source.hosts}/kafka", "/topics", "--to", "/once", *cluster[:2])
    paths = set(lasting(Client(member.zookeeper_port)))
    check(paths == {"/", "/kafka", "/kafka/topics", "/kafka/topics/a", "/once", "/once/a"}, f"the cluster has {paths}")
    target = ensemble(1, "target")
    concord("export-zookeeper", f"{target.hosts}/kafka", *cluster, "--allow-lower-revisions", "--force")
    paths = set(lasting(superuser(target)))
    check(paths == {"/", "/kafka", "/kafka/topics", "/kafka/topics/a"}, f"ZooKeeper has {paths}")


CASES = [beside, follow, back, second, sweep, mishaps, rising, chroot, large]
