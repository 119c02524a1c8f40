"""Makes an operator's mistakes during a move from ZooKeeper, none of which may cost data."""

from follower import Follower
from launcher import LOOPBACK, Member, check, concord
from servers import Ensemble, start_zookeeper
from trees import PRIVATE, Client, create
from wire import Request


def client(service: Ensemble) -> Client:
    return Client(service.servers[0].zookeeper_port)


def prepare() -> tuple[Ensemble, Member, list[str]]:
    source, member = start_zookeeper(1, "source"), Member().with_zookeeper().start()
    client(source).run([create("/a"), create("/a/x", b"old"), create("/a/y")])
    via = f"{LOOPBACK}:{member.zookeeper_port}"
    return source, member, ["import-zookeeper", source.hosts, "--endpoints", member.url, "--via", via]


def following(*words: str) -> Follower:
    copy = Follower(*words)
    copy.says("nodes are equal")
    return copy


def check_refused(copy: Follower, cause: str) -> None:
    check(copy.wait(15) == 1 and cause in copy.err, copy.err)


def nested() -> None:
    """Refuses a copy into an unfinished one, until its marker is deleted."""
    member, words = prepare()[1:]
    following(*words).kill()
    following(*words, "--to", "/beside").kill()
    for path in "/a", "/a/new", "/beside/new":
        check_refused(Follower(*words, "--to", path, "--overwrite"), "belongs to an unfinished copy")
    once = [*words[:4], "--to", "/beside", "--overwrite"]
    check("deleting /beside/.concord-copy" in concord(*once, code=1), "a single copy was not refused")
    member.call("DELETE", "/v1/kv/beside/.concord-copy")
    concord(*once)
    following(*words).finish()


def above() -> None:
    """Refuses a single copy that would overwrite an unfinished one below its top, but not one that passes it by."""
    words = prepare()[2]
    following(*words, "/a", "--to", "/beside").kill()
    for top in "", "/deep":
        following(*words, "/a", "--to", f"{top}/a").kill()
        once = [*words[:4], "--to", top or "/", "--overwrite"]
        check(f"deleting {top}/a/.concord-copy" in concord(*once, code=1), "a single copy was not refused")
        following(*words, "/a", "--to", f"{top}/a").finish()
        concord(*once)


def other() -> None:
    """Keeps the copy when the next server belongs to another ensemble with the same paths and a higher zxid."""
    source, member, words = prepare()
    second = start_zookeeper(1, "second")
    client(second).run([create("/a")] + [Request("setData", "/a", b"", -1)] * 50)
    words[1] += f",{second.hosts}"
    copies = [following(*words), following(*words, "/a", "--to", "/b")]
    source.servers[0].process.kill()
    for copy in copies:
        check_refused(copy, "is another ensemble")
    check(member.value("/a/x") == member.value("/b/x") == b"old", "the copy has lost nodes")


def wiped() -> None:
    """Keeps the copy when a new run finds an empty ensemble."""
    source, member, words = prepare()
    client(source).run([Request("setData", "/a", b"", -1)] * 50)
    following(*words).kill()
    words[1] = f"{start_zookeeper(1, 'empty').hosts},{source.hosts}"
    source.servers[0].process.kill()
    check_refused(Follower(*words), "has lost data")
    check(member.value("/a/x") == b"old", "the copy has lost nodes")


def unreadable() -> None:
    """Keeps the cluster's own nodes where the source's cannot be read, also in a later run."""
    source, member, words = prepare()
    client(source).run([create("/a/secret", b"", PRIVATE)])
    member.put("/a/secret/keep", "mine")
    for flags in ["/a", "--overwrite"], ["/a"]:
        check_refused(Follower(*words, *flags), "cannot replace it")
    check(member.value("/a/secret/keep") == b"mine", "the node is gone")


def early() -> None:
    """Undoes the writes of a program that has switched too early, in both directions."""
    source, member, words = prepare()
    export = ["export-zookeeper", *words[1:], "--allow-lower-revisions"]
    for port, top, command in (member.zookeeper_port, "/a", words), (source.servers[0].zookeeper_port, "/b", export):
        copy = following(*command, "/a", "--to", top)
        Client(port).run([Request("setData", f"{top}/x", b"stray", -1), Request("delete", f"{top}/y", -1),
                          create(f"{top}/extra")])
        copy.finish()
        held = Client(port).tree(top)
        check(set(held) == {top, f"{top}/x", f"{top}/y"} and held[f"{top}/x"].value == b"old", str(held))


CASES = [nested, above, other, wiped, unreadable, early]
