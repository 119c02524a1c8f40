"""Makes an operator's mistakes during a move from etcd, none of which may cost data."""
import shutil
import signal

from clusters import Concord, Etcd, encoded, install_etcd
from launcher import Member, check, concord, form
from moving import following


def put(member: Member, key: str, value: str = "old") -> int:
    return int(member.call("POST", "/v3/kv/put", {"key": encoded(key), "value": encoded(value)})["header"]["revision"])


def check_holds(member: Member, *keys: str) -> None:
    route = "concord" if isinstance(member, Concord) else "kv"
    found = member.call("POST", f"/v3/{route}/range", {"key": "AA==", "range_end": "AA=="}).get("kvs", [])
    held = {entry["key"]: entry["value"] for entry in found}
    check(held == {encoded(key): encoded("old") for key in keys}, f"{member.name} has {held}")


def prepare() -> tuple[Etcd, Concord, list[str]]:
    (etcd,), (member,) = form([Etcd("etcd")]), form([Concord("a")])
    put(etcd, "/s/a")
    return etcd, member, ["--endpoints", member.url, "import-etcd", "--from", etcd.url]


def nested() -> None:
    """Refuses a copy that overlaps an unfinished one, until that is abandoned."""
    etcd, member, words = prepare()
    concord(*words, "--prefix", "/s/", "--prefix", "/t/", "--keep-open")
    put(etcd, "/s/b")
    for flags in ["--prefix", "/s/b"], ["--prefix", "/"], ["--prefix", "/s/", "--abandon"], []:
        said = concord(*words, *flags, code=1)
        check("'etcd:/s/', 'etcd:/t/' belong to an unfinished 'import-etcd'" in said, said)
    concord(*words, "--prefix", "/u/", "--force")
    concord(*words, "--prefix", "/t/", "--prefix", "/s/", "--abandon")
    concord(*words, "--prefix", "/s/b", "--force")
    check_holds(member, "/s/a", "/s/b")


def abandon() -> None:
    """Abandons an import without its source, but never one that has finished."""
    member, words = prepare()[1:]
    concord(*words, "--keep-open")
    concord(*words[:3], "--abandon")
    check_holds(member)
    concord(*words, "--force")
    check("no import is under way" in concord(*words, "--abandon", code=1), "a finished import was abandoned")
    check_holds(member, "/s/a")


def other() -> None:
    """Refuses a second etcd during an import, and resumes from the first, with and without their histories."""
    etcd, member, words = prepare()
    (second,) = form([Etcd("second")])
    put(second, "/b")
    concord(*words, "--keep-open")
    for compacts in False, True:
        if compacts:
            for source, key in (etcd, "/s/a"), (second, "/b"):
                source.call("POST", "/v3/kv/compaction", {"revision": put(source, key)})
        check("cannot be traced" in concord(*words[:-1], second.url, code=1), "another source was taken")
        concord(*words, "--keep-open")
    check_holds(member, "/s/a")


def wiped() -> None:
    """Keeps the copy when etcd has come back empty and passed its old revision."""
    etcd, member, words = prepare()
    copy = following(*words)
    copy.signal(signal.SIGSTOP)
    etcd.process.kill()
    shutil.rmtree(etcd.name)
    etcd.start()
    for number in range(5):
        put(etcd, f"/beat/{number}")
    copy.signal(signal.SIGCONT)
    copy.stops("has lost data")
    check_holds(member, "/s/a")


def early() -> None:
    """Refuses the put of a program that has switched too early, and on the way back undoes it only on request."""
    member, words = prepare()[1:]
    copy = following(*words, "--prefix", "/s/")
    reply = member.ask("POST", "/v3/kv/put", {"key": encoded("/s/a"), "value": encoded("stray")})
    check(reply.status != 200 and "an import holds these keys" in str(reply.body), str(reply.body))
    copy.force()
    check_holds(member, "/s/a")
    (back,) = form([Etcd("back")])
    export = [*words[:2], "export-etcd", "--to", back.url, "--allow-lower-revisions"]
    copy = following(*export)
    put(back, "/s/a", "stray")
    copy.stops("'/s/a'", "--overwrite")
    following(*export, "--overwrite").force()
    check_holds(back, "/s/a")


install = install_etcd
CASES = [nested, abandon, other, wiped, early]
