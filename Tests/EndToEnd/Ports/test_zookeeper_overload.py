"""Lets ZooKeeper clients offer three times the writes that a cluster can serve, while HTTP clients renew leases.

Passes if every renewal succeeds, no election happens, no member's resident memory reaches 512 MiB, the ZooKeeper
clients get no error and keep their connections, and the alert ConcordOverloaded fires. The history is limited to
32 MiB, so that the memory is mostly that of requests.
"""
import itertools
import json
import selectors
import time
from collections import defaultdict
from pathlib import Path

from clients import HTTP, ZooKeeper
from launcher import ROOT, Member, check, run
from packages import needs
from support import MIB, Holder, check_memory, create, metrics, repeating, start_three, terms

FACTOR = 3
LEASE_SECONDS = 2
LEASES_PER_MEMBER = 4
VALUE = bytes(100)
# The writes that go out in one system call.
BATCH = 16
# A successful setData is answered with a length, a header and a Stat. An error has no Stat.
REPLY_BYTES = 4 + 16 + 68
# The alert needs five minutes of pending after the first refusals.
QUIET_SECONDS = 360


class Writer:
    """Sends one encoded batch again and again, and checks only the length of each reply."""

    def __init__(self, member: Member, path: str) -> None:
        self.client = ZooKeeper(member).open()
        self.client.socket.setblocking(False)
        self.batch, self.rest = self.client.write(path, VALUE) * BATCH, b""
        self.answered = 0

    def offer(self) -> None:
        """What the socket does not take is given up, apart from the rest of a batch that has begun."""
        data = self.rest or self.batch
        try:
            self.rest = data[self.client.socket.send(data) :]
        except BlockingIOError:
            pass

    def receive(self) -> int:
        """Returns the number of new replies."""
        check(self.client.fill(), "a member closed a connection")
        replies = self.client.input
        check(set(replies[3::REPLY_BYTES]) <= {REPLY_BYTES - 4}, "a write was answered with an error")
        count = len(replies) // REPLY_BYTES
        del replies[: count * REPLY_BYTES]
        self.answered += count
        return count


def measure_capacity(writers: list[Writer], selector: selectors.BaseSelector, seconds: float) -> float:
    """Gives each connection a new batch when its last one is answered. The first second does not count."""
    start, served = time.monotonic() + 1, 0
    for writer in writers:
        writer.offer()
    while time.monotonic() < start + seconds:
        for key, _ in selector.select(0.1):
            count = key.data.receive()
            served += count * (time.monotonic() >= start)
            if count and key.data.answered % BATCH == 0:
                key.data.offer()
    return served / (time.monotonic() - start)


def offer(writers: list[Writer], selector: selectors.BaseSelector, rate: float, seconds: float) -> tuple[float, float]:
    """Sends on schedule, whatever is answered. Returns the offered and the served writes per second."""
    turns, began, offered, served = itertools.cycle(writers), time.monotonic(), 0, 0
    while (elapsed := time.monotonic() - began) < seconds:
        for key, _ in selector.select(0.005):
            served += key.data.receive()
        while offered < rate * min(seconds, time.monotonic() - began):
            next(turns).offer()
            offered += BATCH
            # A generator that falls behind must still read, and end on time.
            if offered % (BATCH * len(writers)) == 0:
                break
    return offered / elapsed, served / elapsed


class Scraper:
    """Samples the refusals of all members once a second."""

    def __init__(self, members: list[Member]) -> None:
        self.members, self.due = members, time.monotonic()
        self.samples: defaultdict[str, list[float]] = defaultdict(list)

    def scrape(self) -> None:
        time.sleep(max(0, self.due - time.monotonic()))
        self.due += 1
        for member in self.members:
            for series, value in metrics(member).items():
                if series.startswith("concord_overload_refusals_total"):
                    self.samples[series.replace("{", f'{{job="concordd",instance="{member.name}",')].append(value)

    def check_alert(self) -> None:
        """Runs the shipped rules over the samples, which keep their first value before and their last one after."""
        series = [{"series": name, "values": f"{values[0]:.0f}x{QUIET_SECONDS} "
                   + "".join(f"{value:.0f} " for value in values) + f"{values[-1]:.0f}x{QUIET_SECONDS}"}
                  for name, values in self.samples.items()]
        end = 2 * QUIET_SECONDS + max(map(len, self.samples.values()))
        fired = f'group(count_over_time(ALERTS{{alertname="ConcordOverloaded",alertstate="firing"}}[{end}s]))'
        query = {"expr": fired, "eval_time": f"{end}s", "exp_samples": [{"labels": "{}", "value": 1}]}
        Path("alert.yml").write_text(json.dumps({
            "rule_files": [str(ROOT / "docs/reference/monitoring/alerts.yml")], "evaluation_interval": "1s",
            "tests": [{"interval": "1s", "input_series": series, "promql_expr_test": [query]}]}))
        run("promtool", "test", "rules", "alert.yml")


def install() -> None:
    needs("prometheus")


def main(seconds: int = 60, connections: int = 300) -> None:
    members = start_three()
    members[0].call("PUT", "/v1/cluster/settings", {"settings": {"history_bytes_max": 32 * MIB}})
    paths = [f"/writer-{number}" for number in range(connections)]
    create(members[0], paths)
    writers = [Writer(member, path) for member, path in zip(itertools.cycle(members), paths)]
    selector = selectors.DefaultSelector()
    for writer in writers:
        selector.register(writer.client.socket, selectors.EVENT_READ, writer)
    before = terms(members)
    capacity = measure_capacity(writers, selector, 4)
    print(f"capacity: {capacity:.0f} writes a second over {connections} connections", flush=True)

    holders = [Holder(HTTP, member, LEASE_SECONDS) for member in members * LEASES_PER_MEMBER]
    scraper = Scraper(members)
    with repeating(scraper.scrape, *(holder.renew for holder in holders)):
        offered, served = offer(writers, selector, FACTOR * capacity, seconds)
        print(f"for {seconds} s: {offered:.0f} writes a second offered, {served:.0f} served")
        print("most resident memory:", ", ".join(f"{one.process.memory() // MIB} MiB" for one in members))
        print(f"refusals: {sum(values[-1] - values[0] for values in scraper.samples.values()):.0f}", flush=True)
    durations = [duration for holder in holders for duration in holder.durations]
    print(f"{len(durations)} renewals of {len(holders)} leases of {LEASE_SECONDS} s; slowest {max(durations):.2f} s")
    check(offered > 0.95 * FACTOR * capacity > 0, "this program could not offer the load")
    check(terms(members) == before, "there was an election")
    check_memory(members)
    scraper.check_alert()
