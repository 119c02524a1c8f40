"""A session lasts twice its TTL, and its end frees its keys at once and starts the lock delay."""
import time
from functools import partial

from launcher import check, equal, until
from rules import Caller, Members, are_blocked, in_order, index, revision, text


def check_all_keys_are_freed_in_one_revision(members: Members) -> None:
    caller = Caller(members[1])
    for behavior in ("release", "delete"):
        for fields in ({}, {"TTL": "1s"}):
            keys = [f"{behavior}/{len(fields)}/{name}" for name in ("a", "a/", "a/b")]
            session = caller.holding(*keys, Behavior=behavior, **fields)
            before, newest = revision(members[0]), caller.index(f"kv/{keys[-1]}")
            reads = [Caller(members[2]).block(f"kv/{key}", caller.index(f"kv/{key}")) for key in keys]
            if not fields:
                caller.put(f"session/destroy/{session}")
            for reply in (read.result(10) for read in reads):
                equal((reply.status, index(reply)), (200 if behavior == "release" else 404, newest + 1), behavior)
                check(behavior == "delete" or "Session" not in reply.body[0], f"the key is still held: {reply.body}")
            equal(caller.get(f"session/info/{session}"), [], "the ended session")
            equal(revision(members[0]), before + 1, "the revision after the end")


def check_a_session_lasts_twice_its_ttl_or_forever(members: Members) -> None:
    caller = Caller(members[1])
    forever, renewed = caller.holding("forever"), caller.holding("renewed", TTL="1s")
    sent = time.monotonic()
    caller.holding("expiring", TTL="2s")
    answered = time.monotonic()
    while caller.holder("expiring"):
        check(time.monotonic() - answered < 5.5, "a session with a TTL of 2 s is still alive after 5.5 s")
        Caller(members[2]).put(f"session/renew/{renewed}")
        time.sleep(0.05)
    check(time.monotonic() - sent >= 4, f"a session with a TTL of 2 s ended after {time.monotonic() - sent:.2f} s")
    equal([caller.holder("forever"), caller.holder("renewed")], [forever, renewed], "the other holders")
    caller.put(f"session/renew/{forever}")
    caller.put(f"session/destroy/{renewed}")


def check_the_bounds_of_a_ttl(members: Members) -> None:
    caller = Caller(members[1])
    equal(caller.get(f"session/info/{caller.session(TTL='24h')}")[0]["TTL"], "24h", "the longest TTL")
    for ttl in ("999ms", "24h1s"):
        reply = caller.ask("PUT", "session/create", {"TTL": ttl})
        check(reply.status >= 400 and "TTL" in text(reply), f"a TTL of {ttl} got {reply.status} {text(reply)}")


def check_only_the_end_of_a_session_starts_the_lock_delay(members: Members) -> None:
    caller, other = Caller(members[1]), Caller(members[2])
    successor = other.session()
    caller.holding("expired", TTL="1s", LockDelay="60s")
    releasing = caller.holding("released", "kept", LockDelay="2s")
    deleting = caller.holding("deleted", Behavior="delete", LockDelay="2s")
    caller.put(f"kv/released?release={releasing}")
    sent = time.monotonic()
    for session in (releasing, deleting):
        caller.put(f"session/destroy/{session}")
    equal(other.entry("deleted"), None, "the key of a session that deletes")
    equal([other.acquire(key, successor) for key in ("kept", "deleted", "released")], [False, False, True],
          "acquiring right after the end")
    for key in ("kept", "deleted"):
        until(partial(other.acquire, key, successor), f"the lock delay of {key} ends", 10)
        check(time.monotonic() - sent >= 2, f"the lock delay of {key} ended early")
    until(lambda: not other.holder("expired"), "the session expires")
    equal(other.acquire("expired", successor), False, "acquiring after an expiry")


def check_a_session_id_cannot_be_guessed_from_its_lease(members: Members) -> None:
    caller = Caller(members[1])
    session = caller.session()
    for position in (0, len(session) - 1):
        guess = session[:position] + ("1" if session[position] == "0" else "0") + session[position + 1:]
        reply = caller.ask("PUT", f"kv/guessed?acquire={guess}")
        check(reply.status == 500 and text(reply).startswith("invalid session"), f"{reply.status} {text(reply)}")
        equal(caller.ask("PUT", f"session/renew/{guess}").status, 404, "renewing a wrong id")
        caller.ask("PUT", f"session/destroy/{guess}")
    equal(caller.acquire("guessed", session), True, "acquiring with the right id")


def check_keys_and_locks_are_separate_from_the_native_ones(members: Members) -> None:
    caller = Caller(members[1])
    session = caller.holding("shared")
    read = caller.block("kv/shared", caller.index("kv/shared"))
    equal(members[0].get("/v1/kv?children")["nodes"], [], "the native nodes")
    members[0].put("/shared", "native")
    members[0].call("POST", "/v1/locks/shared", {"lease": members[0].lease()})
    are_blocked({"the holder's read": read}, "after native writes")
    equal([caller.holder("shared"), caller.get("kv/shared?raw")], [session, b"held"], "the key")


main = in_order(globals())
