"""With two members together and one 60 ms away, stops and kills leave the lead at the near site."""
import argparse
import signal
import time

from distance import FAR, NEAR, connect_sites, member_at
from launcher import Member, check, cluster, start_all, until


def leader(members: list[Member]) -> Member | None:
    return next((member for member in members if member.get("/v1/status")["role"] == "leader"), None)


def main(_: argparse.Namespace) -> None:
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
            victim.put("/turn", str(turn))
            others = [member for member in near if member is not victim]
            # The near member would win nearly every election, unless it is a little late.
            late = others if number == signal.SIGKILL and turn % 2 else []
            for member in late:
                member.process.signal(signal.SIGSTOP)
            victim.stop(number)
            for member in late:
                time.sleep(0.2)
                member.process.signal(signal.SIGCONT)
            victim.start()
            quiet = time.monotonic()
            until(lambda: leader(near), f"the lead is near after {number.name} {turn}", 10)
            waits.append(time.monotonic() - quiet)
        returns = len(far.events("leader_preferred", wait_ms=0))
        print(f"{number.name}: the lead was near within {max(waits):.1f} s, and c gave it back {returns} times")
    check(returns, "c has won no election, so the priorities were not tried")
