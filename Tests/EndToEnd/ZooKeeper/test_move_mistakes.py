"""Makes an operator's mistakes during a move from ZooKeeper, none of which may cost data."""

from follower import Follower
from launcher import LOOPBACK, Member, check, concord
from moving import following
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


def move_of(member: Member, path: str) -> str:
    """Returns the id of the move that holds a path, as the command line lists it."""
    rows = [line.split() for line in member.concord("moves", "list").splitlines()]
    return next(row[0] for row in rows if row[3].removeprefix("kv:").rstrip("/") == path)


def nested() -> None:
    """Refuses a copy into an unfinished one, until that is ended."""
    member, words = prepare()[1:]
    following(*words, "/a").kill()
    following(*words, "--to", "/beside").kill()
    for path in "/", "/a/new", "/beside/new":
        Follower(*words, "--to", path, "--overwrite").stops("belong to an unfinished 'import-zookeeper'")
    once = [*words[:4], "--to", "/beside", "--overwrite"]
    check("concord moves list" in (said := concord(*once, code=1)), said)
    member.concord("moves", "end", move_of(member, "/beside"))
    concord(*once)
    following(*words, "/a").force()
    following(*words, "--overwrite").kill()
    Follower(*words, "--to", "/a", "--overwrite").stops("belong to an unfinished 'import-zookeeper'")


def above() -> None:
    """Refuses a single copy that would overwrite an unfinished one below its top, but not one that passes it by."""
    words = prepare()[2]
    following(*words, "/a", "--to", "/beside").kill()
    for top in "", "/deep":
        following(*words, "/a", "--to", f"{top}/a").kill()
        once = [*words[:4], "--to", top or "/", "--overwrite"]
        check("concord moves list" in (said := concord(*once, code=1)), said)
        following(*words, "/a", "--to", f"{top}/a").force()
        concord(*once)


def other() -> None:
    """Keeps the copy when the next server belongs to another ensemble with the same paths and a higher zxid."""
    source, member, words = prepare()
    second = start_zookeeper(1, "second")
    client(second).run([create("/a")] + [Request("setData", "/a", b"", -1)] * 50)
    words[1] += f",{second.hosts}"
    copies = [following(*words, "/a"), following(*words, "/a", "--to", "/b")]
    source.servers[0].process.kill()
    for copy in copies:
        copy.stops("is another ensemble")
    check(member.value("/a/x") == member.value("/b/x") == b"old", "the copy has lost nodes")


def wiped() -> None:
    """Keeps the copy when a new run finds an empty ensemble."""
    source, member, words = prepare()
    client(source).run([Request("setData", "/a", b"", -1)] * 50)
    following(*words).kill()
    words[1] = f"{start_zookeeper(1, 'empty').hosts},{source.hosts}"
    source.servers[0].process.kill()
    Follower(*words).stops("has lost data")
    check(member.value("/a/x") == b"old", "the copy has lost nodes")


def unreadable() -> None:
    """Keeps the cluster's own nodes where the source's cannot be read, also in a later run."""
    source, member, words = prepare()
    client(source).run([create("/a/secret", b"", PRIVATE)])
    member.put("/a/secret/keep", "mine")
    for flags in ["/a", "--overwrite"], ["/a"]:
        Follower(*words, *flags).stops("cannot replace it")
    check(member.value("/a/secret/keep") == b"mine", "the node is gone")


def early() -> None:
    """Refuses the writes of a program that has switched too early, and on the way back undoes them only on request."""
    def strays(top: str) -> list[Request]:
        return [Request("setData", f"{top}/x", b"stray", -1), Request("delete", f"{top}/y", -1), create(f"{top}/extra")]

    def check_untouched(port: int, top: str) -> None:
        held = Client(port).tree(top)
        check(set(held) == {top, f"{top}/x", f"{top}/y"} and held[f"{top}/x"].value == b"old", str(held))

    source, member, words = prepare()
    copy = following(*words, "/a")
    for request in strays("/a"):
        check(Client(member.zookeeper_port).result(request.name, *request.fields) == "NoAuth", f"{request} has passed")
    copy.force()
    check_untouched(member.zookeeper_port, "/a")
    export = ["export-zookeeper", *words[1:], "--allow-lower-revisions", "/a", "--to", "/b"]
    copy = following(*export)
    client(source).run([Request("multi", *strays("/b"))])
    copy.stops("/b/x", "/b/extra", "--overwrite")
    following(*export, "--overwrite").force()
    check_untouched(source.servers[0].zookeeper_port, "/b")


def unseen_acl() -> None:
    """Keeps an ACL that was set in the target while the export was dead."""
    source, member, words = prepare()
    following(*words, "/a").force()
    export = ["export-zookeeper", *words[1:], "--allow-lower-revisions", "/a", "--to", "/b"]
    following(*export).kill()
    client(source).run([Request("setACL", "/b/x", [(1, "world", "anyone")], -1)])
    Follower(*export).stops("the ACL of /b/x", "--overwrite")
    check(client(source).result("setData", "/b/x", b"new", -1) == "NoAuth", "the ACL has been undone")
    check(member.value("/a/x") == b"old", "the cluster has lost its node")


CASES = [nested, above, other, wiped, unreadable, early, unseen_acl]
