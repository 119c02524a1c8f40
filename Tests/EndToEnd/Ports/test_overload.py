"""Clients that send more than a member can take, or read less than it sends."""
import contextlib
import selectors
import time
from collections import Counter, deque

from clients import PORTS, Client, Port, Result
from launcher import PATIENCE, Member, check, until
from support import (
    CLAIMS,
    MIB,
    PATIENT,
    QUEUE_REFUSALS,
    Holder,
    await_metric,
    check_memory,
    claim,
    create,
    metrics,
    new_member,
    other_than,
    paused,
    repeating,
    start_three,
    still_open,
    terms,
)

# A member works on 1,024 requests at most, and may take only one at a time from each connection.
WRITERS = 1500
DEPTH = 8
LEASE_SECONDS = 4
LARGE = b"v" * 1_000_000
RESPONSES_MAX = 256 * MIB
# This many unread responses take two thirds of the budget.
READERS = 180
BUFFERED = 'concord_buffered_bytes{buffer="responses"}'
DROPPED = "concord_slow_readers_dropped_total"


class Writer:
    """Pipelines numbered writes to a node of its own, and checks each answer against the one before."""

    def __init__(self, client: Client, path: str) -> None:
        self.client, self.path = client, path
        self.sent, self.version, self.revision, self.stored = 0, 1, 0, b""
        self.unanswered: deque[bytes] = deque()

    def send(self) -> None:
        values = [b"%d" % (self.sent + index) for index in range(DEPTH - len(self.unanswered))]
        self.client.socket.sendall(b"".join(self.client.write(self.path, value) for value in values))
        self.sent += len(values)
        self.unanswered += values

    def receive(self, results: Counter[Result]) -> None:
        check(self.client.fill(), f"the member closed a connection after {results}")
        while answer := self.client.parse():
            value = self.unanswered.popleft()
            results[answer.result] += 1
            if answer.result is Result.REFUSED and self.client.refuses:
                continue
            check(answer.result is Result.OK, f"a write got {answer}")
            check(answer.version == self.version + 1 and answer.revision > self.revision,
                  f"{answer} follows version {self.version} at revision {self.revision}")
            self.version, self.revision, self.stored = answer.version, answer.revision, value


def flood(writers: list[Writer], seconds: float) -> Counter[Result]:
    """Keeps every pipeline full for that long, and then waits for the remaining answers."""
    results: Counter[Result] = Counter()
    end = time.monotonic() + seconds
    with selectors.DefaultSelector() as selector:
        for writer in writers:
            selector.register(writer.client.socket, selectors.EVENT_READ, writer)
            writer.send()
        while selector.get_map():
            check(time.monotonic() < end + 2 * PATIENCE, f"{len(selector.get_map())} connections still await answers")
            for key, _ in selector.select(1):
                key.data.receive(results)
                if time.monotonic() < end:
                    key.data.send()
                elif not key.data.unanswered:
                    selector.unregister(key.fileobj)
    return results


@claim
def overload_costs_no_lease_no_election_and_no_write(port: Port) -> None:
    leader, *followers = members = start_three(*PATIENT)
    paths = [f"/writer-{number}" for number in range(WRITERS)]
    create(leader, paths)
    writers = [Writer(port(leader).open(), path) for path in paths]
    holders = [Holder(each, leader, LEASE_SECONDS) for each in PORTS]
    before, seconds = terms(members), LEASE_SECONDS + 2
    end = time.monotonic() + seconds

    def throttle() -> None:
        """Lowers the capacity, so that Python exceeds it on any machine."""
        with paused(followers if time.monotonic() < end else []):
            time.sleep(1.2)
        time.sleep(0.1)

    with repeating(throttle, *(holder.renew for holder in holders)):
        results = flood(writers, seconds)
    for holder in holders:
        holder.renew()
    check(terms(members) == before, "there was an election")
    check_memory(members)
    reader = port(followers[0]).open()
    for writer in writers:
        stored = reader.expect(reader.read(writer.path)).content
        check(stored == writer.stored, f"{writer.path} is {stored!r}, but the last success wrote {writer.stored!r}")
    check(results[Result.OK] and bool(results[Result.REFUSED]) == port.refuses, f"the writes got {results}")
    check(metrics(leader)[QUEUE_REFUSALS] > 0, f"{QUEUE_REFUSALS} has not risen")


@claim
def unfinished_requests_take_bounded_memory(port: Port) -> None:
    member = new_member().start()
    create(member, ["/node"])
    clients = [port(member, is_narrow=True).open() for _ in range(700)]
    holders = [Holder(each, member, LEASE_SECONDS) for each in PORTS]
    request = memoryview(clients[0].write("/node", LARGE))[:-1]
    with repeating(*(holder.renew for holder in holders)), selectors.DefaultSelector() as selector:
        for client in clients:
            client.socket.setblocking(False)
            selector.register(client.socket, selectors.EVENT_WRITE, [client, request])
        # The member may close a connection, or stop reading from it.
        while selector.get_map() and (ready := selector.select(1)):
            for key, _ in ready:
                (client, rest), key.data[1] = key.data, b""
                with contextlib.suppress(ConnectionError):
                    key.data[1] = rest[client.socket.send(rest) :]
                if not key.data[1]:
                    selector.unregister(key.fileobj)
    check_memory([member])
    check_served(member)


@claim
def connections_per_address_are_limited_on_each_port(port: Port) -> None:
    def is_served(source: str) -> bool:
        with contextlib.suppress(ConnectionError):
            client = port(member, source=source).open()
            return client.ask(client.read("/node")).result is Result.OK
        return False

    crowded, limit, series = "127.0.0.2", 4, 'concord_overload_refusals_total{reason="address"}'
    member = new_member("--connections-per-address", str(limit)).start()
    create(member, ["/node"])
    clients = [each(member, source=crowded).open() for each in (other_than(port), port) for _ in range(limit)]
    for client in clients:
        client.expect(client.read("/node"))
    check(metrics(member)[series] == 0, "a connection within the limit was counted")
    check(not is_served(crowded), "a connection beyond the limit was served")
    await_metric(member, series, 1, 1)
    check(is_served("127.0.0.3"), "another address was not served")
    clients.pop().socket.close()
    until(lambda: is_served(crowded), "a closed connection makes room")


def check_served(member: Member) -> None:
    for port in PORTS:
        client = port(member).open()
        client.expect(client.write("/node", port.name.encode()))
        check(client.expect(client.read("/node")).content == port.name.encode(), f"{port.name} read another value")


def start_with_large_value() -> Member:
    member = new_member().start()
    create(member, ["/node"])
    member.put("/large", LARGE)
    return member


def request_large_value(clients: list[Client]) -> None:
    for client in clients:
        client.socket.sendall(client.read("/large"))


def exceed_the_budget(*ports: Port) -> None:
    member = start_with_large_value()
    first, second = ([port(member, is_narrow=True).open() for _ in range(READERS)] for port in ports)
    last = [ports[1](member, is_narrow=True).open() for _ in range(100)]
    member.put("/small", LARGE[:3000])
    request_large_value(first)
    await_metric(member, BUFFERED, READERS * len(LARGE) * 0.8, RESPONSES_MAX)
    # A client may be closed once it has been behind for a second.
    time.sleep(1.5)
    check(still_open(first) == first and metrics(member)[DROPPED] == 0, "a reader was closed within the budget")
    request_large_value(second)
    # A port may refuse the large reads that do not fit. Small reads are always served, so these exceed the budget.
    # If the large ones have exceeded it already, the buffers were full for only a moment.
    until(lambda: (seen := metrics(member))[BUFFERED] >= RESPONSES_MAX - 2 * MIB or seen[DROPPED] > 0,
          "the buffers are full")
    for client in last:
        client.socket.sendall(b"".join(client.read("/small") for _ in range(40)))
    check_served(member)
    await_metric(member, DROPPED, 1)
    await_metric(member, BUFFERED, RESPONSES_MAX / 2, RESPONSES_MAX)
    check(0 < len(still_open(first)) < READERS, f"{len(still_open(first))} of the slowest {READERS} are still open")
    check_served(member)
    check_memory([member])
    for client in first + second + last:
        client.socket.close()
    await_metric(member, BUFFERED, 0, MIB)


@claim
def the_slowest_readers_are_closed_beyond_the_budget(port: Port) -> None:
    exceed_the_budget(port, port)


@claim
def slow_readers_share_the_budget_with_another_port(port: Port) -> None:
    exceed_the_budget(port, other_than(port))


@claim
def a_client_that_reads_nothing_for_ten_seconds_is_closed(port: Port) -> None:
    member = start_with_large_value()
    stalled, steady = (port(member, is_narrow=True).open() for _ in range(2))
    began = time.monotonic()
    request_large_value([stalled, steady])
    while still_open([stalled]):
        check(time.monotonic() < began + 20, "the connection is still open after 20 s")
        check_served(member)
        # This client takes 25 s for the whole value, but it never stops reading.
        while len(steady.input) < 40_000 * (time.monotonic() - began):
            check(steady.fill(), "a client that reads was closed")
        time.sleep(0.25)
    check(time.monotonic() - began > 9.9, f"the connection was closed after {time.monotonic() - began:.1f} s")
    check(steady.receive().content == LARGE, "a client that reads did not get its value")


CASES = CLAIMS[__name__]
