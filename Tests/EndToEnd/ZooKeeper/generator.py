"""Random requests for `compare`. The generator learns which nodes exist from ZooKeeper's replies alone."""
import base64
import hashlib

from wire import CLOSED, Long, Request

CREDENTIALS = [b"ann:secret", b"bob:secret", b"ann:other", b"no-colon", "zoë:a:b".encode()]
NAMES = ["a", "b", "c", "ab"]
ODD_NAMES = ["a b", "a.b", "...", ".a", "%2F", "a?b#c", "a\\b", "~", "n" * 300]
ODD_NAMES += ["é", "e\u0301", "節点", "\u00a0", "\uf900"]
BAD_ENDINGS = ["/", "//a", "/.", "/..", "/./a", "/../a", "/a\0"]
BAD_ENDINGS += ["/\x01", "/\x7f", "/\x9f", "/\ue000", "/\ufff0", "/😀"]
BAD_PATHS = ["", "a", "a/b", "//", "//a", "/.", " /a", None]
BUILT_IN = ["/", "/", "/", "/zookeeper", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"]
OPEN = (31, "world", "anyone")
ADDRESSES = ["127.0.0.1", "127.0.0.0/8", "0.0.0.0/0", "127.0.0.2/31", "127.0.0.0/31", "192.0.2.1"]
BAD_IDENTITIES = [
    ("world", "nobody"), ("digest", "no-colon"), ("digest", "a:b:c"), ("digest", "a:"), ("ip", "127.0.0"),
    ("ip", "256.0.0.1"), ("ip", "127.0.0.1/33"), ("ip", "name"), ("unknown", "a"), ("super", ""), ("", ""), (None, "a"),
]
HOUR, LONGEST_TTL = 3_600_000, 2**40 - 1
WEIGHTS = dict(
    create=17, delete=8, setData=9, multi=10, exists=8, getData=8, getChildren=4, getChildren2=4, getACL=4, sync=1,
    multiRead=3, getEphemerals=1.5, getAllChildrenNumber=2, whoAmI=0.5, ping=0.5, truncated=0.4,
)
# These depend on the replies to all earlier requests, or race with other requests inside ZooKeeper.
UNPIPELINED_WEIGHTS = dict(setACL=4, addWatch=2, checkWatches=2, removeWatches=2.5, auth=0.7, setWatches=0.4)


def digest(credentials):
    return credentials.split(b":")[0].decode() + ":" + base64.b64encode(hashlib.sha1(credentials).digest()).decode()


def child(parent, name):
    return f"{parent.rstrip('/')}/{name}"


def lacks_ttl(request):
    return request.name.startswith("create") and request.name != "createTTL" and request.fields[3] in (5, 6)


class Watches:
    """The watches that a connection may hold. A watch that fired unseen, because of an ACL, is still listed."""

    def __init__(self):
        self.data, self.exist, self.children, self.persistent, self.recursive = self.all = [set() for _ in range(5)]

    def __contains__(self, path):
        return any(path in paths for paths in self.all)

    def paths(self):
        return sorted(set().union(*self.all) - {None})

    def is_lasting(self, path):
        return path in self.persistent or path in self.recursive

    def remove(self, path, groups):
        for paths in groups:
            paths.discard(path)

    def observe(self, request, notifications, reply):
        name, fields = request.name, request.fields
        if name.startswith("setWatches"):
            # Its notifications say nothing about the watches that were armed before it.
            for paths, listed in zip(self.all, fields[1:]):
                paths.update(listed)
            return
        for kind, _, path in notifications:
            groups = dict(NodeDeleted=self.all[:3], NodeChildrenChanged=[self.children]).get(kind, self.all[:2])
            self.remove(path, groups)
        if reply == CLOSED or request.cut:
            return
        if name == "exists" and fields[1] and reply.error == "NoNode":
            self.exist.add(fields[0])
        elif name == "removeWatches" and reply.error in ("ok", "NoWatcher"):
            self.remove(fields[0], {1: [self.children], 2: self.all[:2], 3: self.all}[fields[1]])
        elif reply.error != "ok":
            return
        elif name == "addWatch":
            (self.recursive if fields[1] else self.persistent).add(fields[0])
        elif name in ("exists", "getData", "getChildren", "getChildren2") and fields[1]:
            (self.children if "Children" in name else self.data).add(fields[0])


class Generator:
    """Makes requests about a few nodes below `base`, so that they often collide, and about the built-in nodes."""

    def __init__(self, random, base):
        self.random, self.base = random, base
        self.versions = {base: 0}
        self.recent = [base]
        self.watches, self.other_watches = Watches(), []

    def request(self, watches, other_watches, is_pipelined):
        self.watches, self.other_watches = watches, other_watches
        weights = WEIGHTS if is_pipelined else WEIGHTS | UNPIPELINED_WEIGHTS
        name = self.random.choices(list(weights), weights.values())[0]
        if name in ("exists", "getData", "getChildren", "getChildren2"):
            path = self.path()
            return Request(name, path, self.chance(0.5) and path != "" and not watches.is_lasting(path))
        if name in ("getACL", "sync"):
            return Request(name, self.echoed_path() if name == "sync" else self.path())
        if name == "getAllChildrenNumber":
            return Request(name, self.path() or "/")
        if name in ("checkWatches", "removeWatches"):
            return self.watch_query(name)
        return Request(name) if name in ("whoAmI", "ping") else getattr(self, name)()

    def observe(self, request, reply):
        if reply == CLOSED or not request.fields:
            return
        name, path = request.name, request.fields[0]
        if name == "multi" and reply.error == "ok":
            for part, (kind, _, *body) in zip(request.fields, reply.body[0]):
                if kind != "error":
                    self.observe(part, reply._replace(body=body))
        elif reply.error == "ok" and name.startswith("create"):
            self.versions[reply.body[0]] = 0
        elif reply.error == "ok" and name == "setData" and path in self.versions:
            self.versions[path] = reply.body[0].version
        elif (name, reply.error) in [("delete", "ok"), ("exists", "NoNode"), ("getData", "NoNode")]:
            if path != self.base:
                self.versions.pop(path, None)

    # Fields

    def chance(self, probability):
        return self.random.random() < probability

    def one_of(self, *values):
        return self.random.choice(values)

    def known_path(self):
        return self.random.choice(list(self.versions))

    def new_path(self):
        parent = self.base if self.chance(0.3) else self.known_path()
        if parent.count("/") > 5:
            parent = self.base
        return child(parent, self.random.choice(ODD_NAMES if self.chance(0.05) else NAMES))

    def path(self, new=0.12):
        if self.chance(0.03):
            return self.random.choice(BAD_PATHS) if self.chance(0.3) else self.known_path() + self.one_of(*BAD_ENDINGS)
        if self.chance(0.04):
            return self.random.choice(BUILT_IN)
        if self.chance(0.01):
            return self.one_of("", "/zookeeper", self.new_path()) + self.base + self.one_of("", "x")
        if self.chance(0.25):
            return self.random.choice(self.recent)
        self.recent = self.recent[-2:] + [self.new_path() if self.chance(new) else self.known_path()]
        return self.recent[-1]

    def writable_path(self, new=0.12):
        path = self.path(new)
        return self.writable_path(new) if path and path.startswith("/zookeeper") else path

    def echoed_path(self):
        path = self.path()
        return path and path.replace("😀", "\uffff")

    def data(self):
        if self.chance(0.2):
            return self.one_of(None, b"")
        size = 200_000 if self.chance(0.002) else self.one_of(1, 8, 8, 300)
        return self.random.randbytes(size)

    def version(self, path):
        version = self.versions.get(path, 0)
        if self.chance(0.15):
            return self.one_of(version + 1, version - 1, 0, 1, -2, 2**31 - 1)
        return self.one_of(-1, version)

    def acl_entry(self):
        permissions = self.one_of(0, 32, 63, -1) if self.chance(0.04) else self.one_of(31, self.random.randrange(32))
        if self.chance(0.05):
            return (permissions, *self.random.choice(BAD_IDENTITIES))
        identity = self.one_of(
            ("world", "anyone"), ("digest", digest(self.random.choice(CREDENTIALS))),
            ("auth", self.one_of("", None, "ignored")), ("ip", self.random.choice(ADDRESSES)),
        )
        return (permissions, *identity)

    def acl(self, open=0.75):
        if self.chance(open):
            return [OPEN]
        if self.chance(0.04):
            return self.one_of(None, [])
        entries = [self.acl_entry() for _ in range(self.random.randint(1, 4))]
        entries += entries[:1] * self.chance(0.1)
        return next(([entry] for entry in entries if None in entry), entries)

    # Operations

    def create(self):
        flags = self.one_of(0, 0, 0, 0, 0, 1, 1, 2, 3, 4, 5, 6)
        name = {4: "createContainer", 5: "createTTL", 6: "createTTL"}.get(flags) or self.one_of("create", "create2")
        if self.chance(0.04):
            name = self.one_of("create", "create2", "createContainer", "createTTL")
            flags = self.one_of(-1, 0, 2, 4, 5, 6, 7, 256, *[1, 3] * (name != "createContainer"))
        path = self.writable_path(new=0.9)
        if path is None:
            return Request("create", path, self.data(), [OPEN], 0)
        if flags in (2, 3, 6) and self.chance(0.1):
            path = child(self.one_of("/", self.known_path(), self.known_path()), "")
        fields = [path, self.data(), [OPEN] if path == self.base else self.acl(), flags]
        if name == "createTTL":
            invalid = [0, LONGEST_TTL + 1] + [-1] * (flags in (5, 6))
            fields.append(Long(self.random.choice(invalid if self.chance(0.08) else [24 * HOUR, LONGEST_TTL])))
        return Request(name, *fields)

    def delete(self):
        path = self.path()
        return Request("delete", path, -2 if path == self.base else self.version(path))

    def setData(self):
        path = self.writable_path()
        return Request("setData", path, self.data(), self.version(path))

    def check(self):
        path = self.path()
        return Request("check", path, self.version(path))

    def setACL(self):
        path, acl = self.writable_path(), self.acl(open=0.4)
        if acl and path in ("/", self.base):
            # Nobody could undo it if these nodes were locked.
            acl = [entry for entry in acl if None not in entry]
            acl.append(self.one_of(OPEN, (31, "ip", "127.0.0.1"), (self.one_of(29, 23, 30), "world", "anyone")))
        return Request("setACL", path, acl, self.one_of(-1, -1, -1, 0, 0, 1, 2, -2))

    def multi(self):
        if self.chance(0.25):
            return Request("multi", *self.life_cycle())
        count = self.one_of(0, 1, 1, 2, 2, 2, 2, 3, 3, 3, 4, 8)
        makers = self.random.choices([self.create, self.setData, self.delete, self.check], k=count)
        parts = [part for part in (make() for make in makers) if part.fields[0] is not None]
        return Request("multi", *parts[:1], *(part for part in parts[1:] if not lacks_ttl(part)))

    def life_cycle(self):
        """Returns operations on one node and its child that depend on each other, and mostly succeed."""
        path, parts, version, has_child = self.new_path(), [], None, False
        for _ in range(self.random.randint(2, 9)):
            if version is None:
                parts.append(Request("create", path, self.data(), self.acl(open=0.9), self.one_of(0, 0, 0, 0, 1)))
                version = 0
            elif self.chance(0.35):
                parts.append(Request("setData", path, self.data(), version))
                version += 1
            elif self.chance(0.2):
                sequential = Request("create", path + "/", b"", [OPEN], 2)
                parts.append(self.one_of(Request("check", path, version), sequential))
            elif has_child or self.chance(0.4):
                below = child(path, "a")
                parts.append(Request("delete", below, 0) if has_child else Request("create", below, b"", [OPEN], 0))
                has_child = not has_child
            else:
                parts.append(Request("delete", path, version))
                version = None
        return parts

    def multiRead(self):
        count = self.random.randrange(5)
        parts = [Request(self.one_of("getData", "getChildren"), self.path(), self.chance(0.2)) for _ in range(count)]
        return Request("multiRead", *(part for part in parts if part.fields[0] is not None))

    def getEphemerals(self):
        return Request("getEphemerals", self.one_of("/", "", None, self.base, self.path(), self.known_path()[:-1]))

    def auth(self):
        if self.chance(0.1):
            return Request("auth", 0, self.one_of("ip", "world", "unknown"), b"anyone")
        return Request("auth", 0, "digest", self.random.choice(CREDENTIALS))

    def truncated(self):
        request = self.one_of(self.create, self.delete, self.setData, lambda: Request("getData", self.path(), False))()
        request.cut = self.random.randint(1, 4)
        return request

    def addWatch(self):
        path, mode = self.one_of(self.path(), self.path(), self.base), self.random.randrange(2)
        while path in self.watches and path not in (self.watches.recursive if mode else self.watches.persistent):
            path = self.path()
        return Request("addWatch", path, 2 if self.chance(0.02) else mode) if path else self.addWatch()

    def watch_query(self, name):
        while True:
            path = self.one_of(*self.watches.paths(), self.path()) if self.chance(0.7) else self.path()
            is_answerable = path and path[0] == "/" and not any(path in watches for watches in self.other_watches)
            if name == "removeWatches" or is_answerable:
                break
        kind = 3 if self.watches.is_lasting(path) else self.one_of(1, 2, 3)
        return Request(name, path, self.one_of(0, 6) if self.chance(0.02) else kind)

    def setWatches(self):
        """Asks about changes since a zxid, which the caller fills in, to nodes that were not watched."""
        lists = [[self.echoed_path() for _ in range(self.random.randrange(3))] for _ in range(3)]
        lists = [[path for path in paths if path and not self.watches.is_lasting(path)] for paths in lists]
        return Request("setWatches", None, *lists)
