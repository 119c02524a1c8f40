"""Compares the replies of a Concord cluster of three and of Debian's ZooKeeper 3.8.0 to the same random requests.

Four sessions take turns, on different members. Error codes, whole bodies, and the order of notifications and replies
on each connection must be equal. Zxids and session ids must correspond one to one, and times must lie within the run.
A session whose turn follows another's write sends a sync first, which is compared but not counted.

Compared without their order, which in ZooKeeper is that of a hash table: lists of children, ephemerals and identities,
adjacent digests with equal permissions in an ACL, and the notifications that one closeSession causes.

Left out, because ZooKeeper 3.9 corrected 3.8.0 and Concord follows 3.9:
  - one-shot, persistent and recursive watches together on one path of one connection
  - watcher types 4 and 5, and types 1 and 2 on a path with a persistent or recursive watch
  - checkWatches on a path that another connection watches: 3.8.0 answers for all connections
  - the Stat of a create2 inside a multi, and the zxid in the header of a notification: 3.8.0 sends neither
Left out, because ZooKeeper's answer is an accident:
  - check outside a multi: it never replies
  - a null path in a multi (an error with half a body) or in addWatch (the connection can never be closed)
  - the empty path in a watch (it reads as the root, but never fires) or in getAllChildrenNumber (one too many)
  - createTTL with a negative TTL and a mode without TTL, and createContainer with an ephemeral mode: it checks one
    kind of node and stores another
  - a null string in an ACL of several entries, checkWatches on a relative path, a null path in a create that has a
    second fault, and a TTL mode without a TTL late in a multi: the code depends on where Java throws an exception
  - a character above U+FFFF, which no valid path has, in sync and setWatches: it is echoed as invalid UTF-8
  - setACL and auth in a pipeline: they race with the requests around them
  - a wrong password for a connected session: it disconnects the rightful client
Left out, because it depends on time: the expiry of sessions, containers and TTL nodes.
Left out, because Concord differs by design:
  - create, setData and setACL in /zookeeper, which is read-only in Concord
  - an unknown session with a zxid from the future: Concord reports it as expired, and ZooKeeper does not answer
  - SASL, read-only mode, reconfig, quotas, and sizes beyond Concord's limits
"""
import random
import time
from collections import Counter, defaultdict

from equivalence import Difference, Equivalence, require
from generator import CREDENTIALS, OPEN, Generator, Watches
from launcher import LOOPBACK
from servers import start_concord, start_zookeeper
from wire import CLOSED, Connection, Long, Request

SESSIONS = 4
TIMEOUT = 40_000
# Each round has new sessions and a new subtree, which keeps the tree small and confines the effects of a difference.
ROUND = 500
WRITES = ("create", "delete", "setData", "setACL", "multi", "closeSession")


class Session:
    """One session on each side. Every pair has the reference's value first."""

    def __init__(self, number):
        self.number, self.member = number, number
        self.connections, self.handshakes = None, None
        self.zxids, self.earlier_zxids = [0, 0], [0, 0]
        self.watches, self.credentials = Watches(), []
        self.is_current = False


class Comparison:
    def __init__(self, ensembles, seed):
        self.ensembles, self.seed = ensembles, seed
        self.equivalence = Equivalence()
        self.results, self.notifications = defaultdict(Counter), Counter()
        self.differences, self.count, self.xid = Counter(), 0, 0

    def run_round(self, number, goal):
        self.random = random.Random(f"{self.seed}/{number}")
        self.generator = Generator(self.random, f"/round-{number}")
        self.sessions = [Session(index) for index in range(SESSIONS)]
        self.has_diverged = False
        session = self.sessions[0]
        self.connect(session)
        self.exchange(session, [Request("setACL", "/", [OPEN], -1)])
        self.exchange(session, [Request("create", self.generator.base, b"", [OPEN], 0)])
        while self.count < goal and not self.has_diverged:
            if self.random.random() < 0.3:
                session = self.random.choice(self.sessions)
            self.step(session)
        for session in self.sessions:
            if session.handshakes:
                self.close_session(session)

    def step(self, session):
        if not session.connections:
            return self.connect(session)
        dice = self.random.random()
        if dice < 0.003:
            self.close_session(session)
        elif dice < 0.011:
            self.disconnect(session)
        elif dice < 0.013:
            self.take_over(session)
        elif dice < 0.015:
            self.visit()
        elif dice < 0.016:
            self.exchange(session, [Request("unknown")])
        else:
            count = self.random.randint(2, 20) if dice < 0.04 else 1
            others = [other.watches for other in self.sessions if other is not session]
            self.exchange(session, [self.generator.request(session.watches, others, count > 1) for _ in range(count)])

    # Requests

    def exchange(self, session, requests, is_counted=True, is_ordered=True):
        """Sends the requests to both sides without waiting in between, and compares all that comes back."""
        if is_counted:
            self.catch_up(session)
        for side, connection in enumerate(session.connections):
            packets = [self.for_side(r, session, side).packet(self.xid + i) for i, r in enumerate(requests, 1)]
            connection.send(b"".join(packets))
        self.xid += len(requests)
        for request in requests:
            try:
                received = [connection.receive(request.name) for connection in session.connections]
            except TimeoutError as error:
                raise AssertionError(f"no reply to {request} in {requests}") from error
            notifications, replies = zip(*received)
            try:
                self.equivalence.replies(request, *replies)
                ordered = notifications if is_ordered else [sorted(each) for each in notifications]
                require(ordered[0] == ordered[1], "the notifications differ")
            except Difference as difference:
                self.report(session, request, difference, *received, pipeline=requests)
            self.record(session, request, notifications[0], replies, is_counted)
        if CLOSED in replies or replies[0].error in ("AuthFailed", "Unimplemented") or request.name == "closeSession":
            self.expect_close(session, request)

    def for_side(self, request, session, side):
        if not request.name.startswith("setWatches"):
            return request
        return Request(request.name, Long(session.earlier_zxids[side]), *request.fields[1:])

    def record(self, session, request, notifications, replies, is_counted):
        self.notifications.update(notification.type for notification in notifications)
        self.generator.observe(request, replies[0])
        session.watches.observe(request, notifications, replies[0])
        if CLOSED in replies:
            return
        session.zxids = [max(zxid, reply.zxid) for zxid, reply in zip(session.zxids, replies)]
        result = replies[0].error
        if request.name == "multi" and result == "ok" and any(part[0] == "error" for part in replies[0].body[0]):
            result = "rolled back"
        if request.name == "auth" and result == "ok":
            session.credentials.append(request)
        if request.name.startswith(WRITES) and request.name != "multiRead":
            for other in self.sessions:
                other.is_current &= other is session
        if is_counted:
            self.tally(request.name, result)

    def catch_up(self, session, is_ordered=True):
        """Collects the notifications that are due, and makes the session's member show all writes."""
        if session.connections and not session.is_current:
            session.is_current = True
            self.exchange(session, [Request("sync", "/")], is_counted=False, is_ordered=is_ordered)

    # Sessions

    def handshake(self, session, name, arguments):
        """Opens a connection to each side with its arguments, and returns the connections and the replies."""
        connections, replies = [], []
        for ensemble, fields in zip(self.ensembles, arguments):
            for _ in range(100):
                server = ensemble.servers[session.member % len(ensemble.servers)]
                connection = Connection(LOOPBACK, server.zookeeper_port)
                reply = connection.handshake(*fields)
                # A member that lags behind the client closes the connection, and the client tries again.
                if reply != CLOSED or not replies or replies[0] == CLOSED:
                    break
                connection.close()
                time.sleep(0.01)
            connections.append(connection)
            replies.append(reply)
        try:
            self.equivalence.handshakes(*replies)
        except Difference as difference:
            self.report(session, Request(name, *arguments[1]), difference, *replies)
        self.tally(name, "closed" if replies[0] == CLOSED else "ok" if replies[0].session else "refused")
        return connections, replies

    def attach(self, session, name, password=None):
        pairs = zip(session.zxids, session.handshakes)
        return self.handshake(session, name, [(z, TIMEOUT, h.session, password or h.password) for z, h in pairs])

    def expect_refusal(self, session, name, password=None):
        for connection in self.attach(session, name, password)[0]:
            connection.close()

    def connect(self, session):
        session.is_current = False
        if not session.handshakes:
            arguments = [(0, TIMEOUT, 0, bytes(16))] * 2
            session.connections, session.handshakes = self.handshake(session, "connect", arguments)
            if self.random.random() < 0.7:
                self.exchange(session, [Request("auth", 0, "digest", self.random.choice(CREDENTIALS))])
            return
        session.member = self.random.randrange(3)
        if self.random.random() < 0.2:
            self.expect_refusal(session, "wrong password", self.random.randbytes(16))
        session.connections = self.attach(session, "reconnect")[0]
        self.restore(session)

    def restore(self, session):
        """Sends what a client sends on a new connection. Sometimes it has forgotten its credentials."""
        credentials, session.credentials = session.credentials, []
        lists = [sorted(paths - {None}) for paths in session.lost_watches.all]
        for request in credentials * (self.random.random() < 0.8):
            if session.connections:
                self.exchange(session, [request])
        if session.connections:
            name = "setWatches2" if lists[3] or lists[4] else "setWatches"
            self.exchange(session, [Request(name, None, *(lists if name == "setWatches2" else lists[:3]))])

    def disconnect(self, session):
        self.catch_up(session)
        for connection in session.connections or []:
            connection.close()
        if session.connections:
            session.connections, session.earlier_zxids = None, session.zxids
            session.lost_watches, session.watches = session.watches, Watches()

    def take_over(self, session):
        """Attaches a second connection to the session, which must end the first."""
        self.catch_up(session)
        connections = self.attach(session, "take over")[0]
        self.expect_close(session, Request("take over"))
        session.connections = connections
        self.restore(session)

    def expect_close(self, session, request):
        endings = []
        for connection in session.connections:
            connection.socket.settimeout(5)
            try:
                endings.append(connection.receive("ping"))
            except TimeoutError:
                endings.append("still open")
        if endings[0] != endings[1]:
            self.report(session, request, "the connections end differently", *endings)
        session.is_current = True
        self.disconnect(session)

    def close_session(self, session):
        if not session.connections:
            self.connect(session)
        for other in self.sessions:
            self.catch_up(other)
        if session.connections:
            self.exchange(session, [Request("closeSession")], is_ordered=False)
        for other in self.sessions:
            self.catch_up(other, is_ordered=False)
        if self.random.random() < 0.3:
            self.expect_refusal(session, "closed session")
        session.__init__(session.number)

    def visit(self):
        """Tries an unusual handshake: any timeout, an old client, an unknown session or a zxid from the future."""
        session, choice = Session(self.random.randrange(3)), self.random.choice
        zxid, session_id = choice([(0, 0), (0, 0), (2**62, 0), (0, 2**61 + 1)])
        timeout = choice([-1, 0, 3999, 4001, 12_345, 40_001, 2**31 - 1])
        fields = [zxid, timeout, session_id, choice([bytes(16), b"", None]), choice([True, False])]
        session.connections, replies = self.handshake(session, "odd connect", [fields] * 2)
        if all(reply != CLOSED and reply.session for reply in replies):
            self.exchange(session, [Request("closeSession")])
        for connection in session.connections or []:
            connection.close()

    # Results

    def tally(self, name, result):
        self.count += 1
        self.results[name][result] += 1

    def report(self, session, request, complaint, expected, got, pipeline=()):
        kind = f"{request.name}: {complaint}"
        self.differences[kind] += 1
        if request.name.startswith(WRITES) and request.name != "multiRead":
            self.has_diverged |= CLOSED in got or (expected[1].error == "ok") != (got[1].error == "ok")
        if self.differences[kind] <= 2 and len(self.differences) <= 30:
            print(f"request {self.count + 1}, session {session.number}, {kind}")
            lines = dict(request=request, expected=expected, got=got)
            for label, value in (lines | dict(pipeline=pipeline) if len(pipeline) > 1 else lines).items():
                print(f"  {label:9}{str(value)[:1500]}")

    def summarize(self):
        for name, results in sorted(self.results.items()) + [("notifications", self.notifications)]:
            counts = ", ".join(f"{result} {count}" for result, count in results.most_common())
            print(f"{name:21}{results.total():7}  {counts}")
        for kind, count in self.differences.most_common():
            print(f"different {count:6} times: {kind}")


def main(original=False, requests=10_000, seed=1):
    reference = start_zookeeper(1, "reference")
    if original:
        subject = start_zookeeper(1)
    else:
        subject = start_concord("--zookeeper-container-delay", "24h")
    comparison, began, number = Comparison([reference, subject], seed), time.monotonic(), 0
    try:
        while comparison.count < requests:
            number += 1
            comparison.run_round(number, min(requests, comparison.count + ROUND))
    finally:
        comparison.summarize()
    differences, seconds = comparison.differences.total(), time.monotonic() - began
    print(f"{comparison.count} requests with seed {seed} in {seconds:.0f} s, ", end="")
    print(f"{len(comparison.equivalence.zxids) - 1} zxids matched, {differences} differences")
    return not differences
