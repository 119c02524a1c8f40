"""Decides whether two servers gave the same reply, although their zxids, session ids and clocks differ."""
import bisect
import itertools
import time

from wire import CLOSED, Handshake, Stat


class Difference(Exception):
    pass


def require(condition, complaint):
    if not condition:
        raise Difference(complaint)


def stats_in(value):
    if isinstance(value, Stat):
        yield value
    elif isinstance(value, (list, tuple)):
        for item in value:
            yield from stats_in(item)


def without_create2_stats(request, results):
    """ZooKeeper 3.8.0 answers a create2 inside a multi as a create, and 3.9 adds the Stat."""
    return [
        ("create", *result[1:3]) if part and part.name == "create2" and result[0] == "create2" else result
        for part, result in itertools.zip_longest(request.fields[: len(results)], results)
    ]


def with_sorted_digests(acl):
    """ZooKeeper expands the scheme `auth` in the order of a hash table."""
    runs = itertools.groupby(acl, lambda entry: entry[:2] if entry[1] == "digest" else entry)
    return [entry for _, run in runs for entry in sorted(run)]


class Equivalence:
    """In every pair, the reference's value comes first."""

    def __init__(self):
        self.zxids = [(0, 0)]
        self.sessions = {0: 0}
        self.times = {}
        self.start = time.time() * 1000

    def handshakes(self, expected, got):
        if CLOSED in (expected, got) or not expected.session:
            return require(expected == got, "the handshakes differ")
        if expected.session not in self.sessions:
            require(got.session not in self.sessions.values(), "the session id is not new")
            self.sessions[expected.session] = got.session
        self.session_ids(expected.session, got.session)
        shapes = [Handshake(h.protocol, h.timeout, None, len(h.password), h.rest) for h in (expected, got)]
        require(shapes[0] == shapes[1], "the handshakes differ")

    def replies(self, request, expected, got):
        if CLOSED in (expected, got):
            return require(expected == got, "only one connection was closed")
        require(expected.xid == got.xid, "the xids differ")
        require(expected.error == got.error, f"{got.error} instead of {expected.error}")
        bodies = [expected.body, got.body]
        if expected.error == "ok" and "undecodable" not in got.body:
            if request.name == "multi":
                bodies = [(without_create2_stats(request, body[0]), *body[1:]) for body in bodies]
            elif request.name == "getACL":
                bodies = [(with_sorted_digests(body[0]), *body[1:]) for body in bodies]
        self.values(*bodies)
        if request.name in ("auth", "unknown"):
            require(expected.zxid == got.zxid, "the zxids in the headers differ")
        else:
            self.header_zxids(expected.zxid, got.zxid)

    def values(self, expected, got):
        require(type(expected) is type(got), "the bodies differ")
        if isinstance(expected, Stat):
            self.stats(expected, got)
        elif isinstance(expected, (list, tuple)) and any(stats_in(expected)):
            require(len(expected) == len(got), "the bodies differ")
            for pair in zip(expected, got):
                self.values(*pair)
        else:
            require(expected == got, "the bodies differ")

    def stats(self, expected, got):
        for field in ["version", "cversion", "aversion", "dataLength", "numChildren"]:
            require(getattr(expected, field) == getattr(got, field), f"{field} differs")
        self.session_ids(expected.owner, got.owner)
        for field in ["czxid", "mzxid", "pzxid"]:
            self.change_zxids(field, getattr(expected, field), getattr(got, field))
        for zxid, milliseconds in [(got.czxid, got.ctime), (got.mzxid, got.mtime)]:
            is_plausible = self.start - 1000 < milliseconds < time.time() * 1000 + 1000 if zxid else milliseconds == 0
            require(is_plausible, "a time is outside the run")
            require(self.times.setdefault(zxid, milliseconds) == milliseconds, "one zxid has two times")

    def session_ids(self, expected, got):
        require(self.sessions.get(expected) == got, "the session ids do not correspond")

    def change_zxids(self, field, expected, got):
        """The zxids of changes must correspond one to one, and in the same order."""
        index = bisect.bisect_left(self.zxids, (expected, got))
        if self.zxids[index : index + 1] == [(expected, got)]:
            return
        follows = all(first < expected and second < got for first, second in self.zxids[max(0, index - 1) : index])
        precedes = all(first > expected and second > got for first, second in self.zxids[index : index + 1])
        require(follows and precedes, f"{field} does not correspond")
        self.zxids.insert(index, (expected, got))

    def header_zxids(self, expected, got):
        """Both headers must cover the same changes. They need not match, since ZooKeeper numbers failures too."""
        index = bisect.bisect_left(self.zxids, (expected + 1,))
        require(self.zxids[index - 1][1] <= got, "the zxid in the header is too low")
        require(index == len(self.zxids) or got < self.zxids[index][1], "the zxid in the header is too high")
