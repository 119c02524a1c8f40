"""With two members together and one 60 ms away, stops and kills leave the lead at the near site."""
import signal
import time

from distance import FAR, NEAR, connect_sites, member_at
from launcher import Member, check, cluster, start_all, until


def leader(members: list[Member]) -> Member | None:
    return next((member for member in members if member.get("/v1/status")["role"] == "leader"), None)


def main() -> None:
    connect_sites(60)
    near, far = [member_at(NEAR, "a"), member_at(NEAR, "b")], member_at(FAR, "c")
    token = start_all(cluster([*near, far]))[0].require_tokens().token
    for member in [*near, far]:
        member.token = token
    near[0].concord("leader", "move", "a")
    for number in (signal.SIGTERM, signal.SIGKILL):
        if number == signal.SIGKILL:
            near[0].concord("member", "priority", "c", 0)
        waits = []
        for turn in range(10):
            victim = until(lambda: leader(near), "a leader")
            other = near[victim is near[0]]
            # The near member wins nearly every election, unless it has missed a write.
            misses_write = number == signal.SIGKILL and turn < 2
            if misses_write:
                other.stop()
            victim.put("/turn", str(turn))
            victim.stop(number)
            if misses_write:
                other.start()
            victim.start()
            quiet = time.monotonic()
            until(lambda: leader(near), f"the lead is near after {number.name} {turn}", 10)
            waits.append(time.monotonic() - quiet)
        returns = len(far.events("leader_preferred", wait_ms=0))
        print(f"{number.name}: the lead was near within {max(waits):.1f} s, and c gave it back {returns} times")
    check(returns, "c has won no election, so the priorities were not tried")
