"""Sessions, locks and indexes survive a new leader, a leader's loss of its quorum, and a restart of all members."""
import signal
import time
from collections.abc import Callable

from launcher import check, equal, leader, start_all, until
from rules import Caller, Members, in_order, index
from test_outage import outage


def survives(members: Members, name: str, fault: Callable[[], object]) -> None:
    def state() -> list[object]:
        replies = [caller.ask("GET", target) for target in (f"kv/{name}/kept?recurse", f"health/service/{name}")]
        return [(reply.status, index(reply), reply.body) for reply in replies]

    caller = Caller(next(member for member in members if member is not leader(members)))
    sessions = [caller.holding(f"{name}/kept/forever"), caller.holding(f"{name}/kept/timed", TTL="1m")]
    caller.put(f"session/destroy/{caller.holding(f'{name}/kept/delayed', LockDelay='60s')}")
    caller.register(name)
    before = state()
    sent = time.monotonic()
    caller.holding(f"{name}/abandoned", TTL="2s")
    fault()

    equal(state(), before, "the keys and the service")
    for session in sessions:
        equal(caller.put(f"session/renew/{session}")[0]["ID"], session, "the renewed session")
    rival = caller.session()
    for key in ("forever", "timed", "delayed"):
        equal(caller.acquire(f"{name}/kept/{key}", rival), False, f"acquiring {key}")
    until(lambda: not caller.holder(f"{name}/abandoned"), "the abandoned session expires", 15)
    check(time.monotonic() - sent >= 4, "the abandoned session ended early")
    caller.put(f"session/destroy/{sessions[0]}")
    equal(caller.acquire(f"{name}/kept/forever", rival), True, "acquiring after the holder's end")
    caller.put(f"agent/check/warn/service:{name}")


def check_the_death_of_the_leader(members: Members) -> None:
    def kill_leader() -> None:
        victim = leader(members)
        victim.stop(signal.SIGKILL)
        leader(members)
        victim.start()

    survives(members, "election", kill_leader)


def check_a_leader_that_is_left_alone(members: Members) -> None:
    outage(members, leader(members))


def check_the_death_of_all_members(members: Members) -> None:
    def kill_all() -> None:
        for member in members:
            member.stop(signal.SIGKILL)
        start_all(members)

    survives(members, "restart", kill_all)


main = in_order(globals())
