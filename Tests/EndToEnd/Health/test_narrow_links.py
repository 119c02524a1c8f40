"""Holders and an agent keep their leases while eight clients write values of 500 kB over narrow links."""
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from statistics import median

from launcher import PROGRAMS, Member, Process, ask, check, equal, run, trusting
from machines import Machine, secure_cluster, token
from support import becomes, status

SECONDS = 20


def repeat(member: Member, method: str, target: str, body: bytes | None, caller: str, pause: float) -> list[float]:
    """Returns how long each request took. All must succeed."""
    times, connection = [], member.connect(trusting())
    connection.connect()
    # A full link would drop parts of the other clients' handshakes.
    time.sleep(0.5)
    end = time.monotonic() + SECONDS
    while (began := time.monotonic()) < end:
        reply = ask(connection, method, f"{target}?timeout=40s", body, {"Authorization": f"Bearer {token(caller)}"})
        check(reply.status < 300, f"{method} {target}: {reply.status} {reply.body}")
        times.append(time.monotonic() - began)
        time.sleep(pause)
    return times


def main() -> None:
    members = secure_cluster()
    first = members[0]
    first.concord("role", "set", "calm", "--allow", "kv:write:/,locks:write:/,leases:write")
    first.concord("token", "create", "calm", "--role", "calm", "--out", "calm.token")
    machine = Machine("one", 10, members).start()
    print("each member's peers share 3 Mbit/s towards it, with a queue of 400 ms")
    for member in members:
        device = f"dev to-{member.name}"
        sources = [f"filter add {device} parent 1: protocol ip u32 match ip src {peer.host} flowid 1:1"
                   for peer in members]
        for command in [f"qdisc add {device} root handle 1: htb", f"class add {device} classid 1:1 htb rate 3mbit",
                        f"qdisc add {device} parent 1:1 bfifo limit 150k", *sources]:
            run("tc", *command.split())
    endure(members, machine, entry_seconds=2.7)
    print("all that each member sends shares 10 Mbit/s, with a queue of 50 ms")
    for member in members:
        run("tc", "qdisc", "del", "dev", f"to-{member.name}", "root")
        run(*member.wrapper, "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "10mbit", "burst", "16k",
            "latency", "50ms")
    endure(members, machine, entry_seconds=0.8)


def endure(members: Sequence[Member], machine: Machine, entry_seconds: float) -> None:
    """`entry_seconds` is the time of a value on a link that two members share."""
    first = members[0]
    holders = [Process("holder", [PROGRAMS / "concord", "--endpoints", member.url, "--ca-file", "pki/ca.crt",
                                  "--token-file", "calm.token", "lock", f"/{member.name}", "--ttl", "5s", "--",
                                  "sleep", SECONDS]) for member in members]
    becomes(lambda: len(first.get("/v1/locks")["locks"]), len(holders), "the number of locks")
    calm = {"Authorization": f"Bearer {token('calm')}"}
    renewal = f"/v1/leases/{first.lease('60s', calm)}/keepalive"
    first.call("POST", renewal, None, calm)
    term = status(first, "term")

    with ThreadPoolExecutor(14) as pool:
        work = [[pool.submit(repeat, members[n % 3], "PUT", "/v1/kv/big", bytes(500_000), "app", 0) for n in range(8)],
                [pool.submit(repeat, member, "PUT", "/v1/kv/small", b"1", "calm", 0.2) for member in members],
                [pool.submit(repeat, member, "POST", renewal, None, "calm", 0.2) for member in members]]
        large, small, renewals = ([seconds for one in kind for seconds in one.result()] for kind in work)
    for name, times in ("large writes", large), ("small writes", small), ("renewals", renewals):
        print(f"{len(times)} {name} took {median(times):.2f} s at the median, and at most {max(times):.2f} s")
    equal([holder.wait() for holder in holders], [0] * len(holders), "the exit codes of the holders")
    equal(machine.events("agent_cut_off") + machine.events("machine_lease_lost"), [], "the agent's complaints")
    equal(status(first, "term"), term, "the term")
    check(max(renewals) < 1 and max(small) < 1 + 2 * entry_seconds, "a request took longer than promised")
