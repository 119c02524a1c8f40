"""Without a leader, requests get 500 and never 503, blocked reads fail, and stale reads work."""
import signal
import time

from launcher import Member, check, equal, leader
from rules import ELECTION_SECONDS, Caller, Members, are_blocked, in_order, none_of, step, text

READS = ["kv/lock", "kv/?recurse", "health/service/web", "catalog/services", "session/list"]


def outage(members: Members, survivor: Member) -> None:
    caller = Caller(survivor)
    session = caller.holding("lock", TTL="1m")
    caller.register("web")
    before = {target: caller.get(target) for target in READS}
    reads = {f"blocked {target}": caller.block(target, caller.index(target)) for target in READS}
    are_blocked(reads, "before the outage")
    victims = [member for member in members if member is not survivor]
    began = time.monotonic()
    for victim in victims:
        victim.stop(signal.SIGKILL)
    try:
        for read in reads.values():
            # The member needs up to two timeouts to miss its leader or its quorum, and then waits for three.
            read.result(began + 5 * ELECTION_SECONDS + 3 - time.monotonic())
            check(time.monotonic() - began > 2 * ELECTION_SECONDS, "a blocked read failed within an election's time")
        writes = [("kv/other", "value"), (f"kv/lock?acquire={session}", "held"), ("txn", [step("set", "other")]),
                  ("session/create", {}), (f"session/renew/{session}", None), ("agent/check/pass/service:web", None),
                  ("agent/service/register", {"Name": "other"})]
        requests = {**reads, **{f"GET {target}": caller.begin("GET", target) for target in READS},
                    **{f"PUT {target}": caller.begin("PUT", target, body) for target, body in writes}}
        replies = {name: request.result() for name, request in requests.items()}
        none_of([f"{name}: {reply.status} {text(reply)}" for name, reply in replies.items()
                 if reply.status != 500 or reply.headers.get_content_type() != "text/plain"
                 or text(reply).startswith("invalid session")])
        for target in READS:
            reply = caller.ask("GET", f"{target}{'&' if '?' in target else '?'}stale")
            equal((reply.status, reply.headers["X-Consul-KnownLeader"], reply.body), (200, "false", before[target]),
                  f"a stale read of {target}")
        equal(caller.get("status/leader"), "", "the leader")
    finally:
        for victim in victims:
            victim.launch()
        for member in members:
            member.ready()
    equal(caller.holder("lock"), session, "the holder after the outage")
    caller.put(f"session/destroy/{session}")


def check_stale_reads_are_linearizable_with_a_leader(members: Members) -> None:
    """The follower is paused during each write, so its own state is behind when the read arrives."""
    for value in (b"1", b"2", b"3", b"4", b"5"):
        members[1].process.signal(signal.SIGSTOP)
        try:
            Caller(members[0]).put("kv/fresh", value)
            read = Caller(members[1]).begin("GET", "kv/fresh?raw&stale")
            time.sleep(0.05)
        finally:
            members[1].process.signal(signal.SIGCONT)
        equal(read.result().body, value, "a stale read after a write")


def check_a_member_that_stops_ends_its_blocked_reads(members: Members) -> None:
    caller = Caller(members[1])
    caller.put("kv/watched")
    read = caller.block("kv/watched", caller.index("kv/watched"))
    are_blocked({"the read": read}, "before the stop")
    members[1].stop()
    members[1].start()
    check(read.result().status in (200, 500), f"the read got {read.result().status} {text(read.result())}")


def check_a_follower_that_is_left_alone(members: Members) -> None:
    outage(members, next(member for member in members if member is not leader(members)))


main = in_order(globals())
