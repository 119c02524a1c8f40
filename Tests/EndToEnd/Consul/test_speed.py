"""Measures how fast three members answer blocked queries, and how many reads they serve beside three Consul servers.

It takes about a minute, and needs micromamba.
"""
import itertools
import json
import re
import selectors
import statistics
import sys
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from compare_http import Connection
from launcher import LOOPBACK, PATIENCE, Process, check, sandbox
from packages import needs
from reference import start_concord, start_consul_servers
from servers import consul_program

SERVICES = 1_000
QUERIES_PER_SERVICE = 5
P99_MILLISECONDS_MAX = 100
INSTANCES = 10
CONNECTIONS_PER_SERVER = 16
CHANGES_PER_SECOND = 10
RATIO_MIN = 3


def register(connection: Connection, name: str, instance: str) -> None:
    connection.call("PUT", "/v1/agent/service/register", {
        "Name": name, "ID": instance, "Address": "10.0.0.7", "Port": 8080, "Tags": ["primary", "v1"],
        "Check": {"CheckID": instance, "TTL": "1h", "Status": "passing"},
    })


class Query(Connection):
    """A client that follows the health of one service."""

    def __init__(self, port: int, service: str) -> None:
        super().__init__(port)
        self.service = service
        self.send("GET", f"/v1/health/service/{service}")

    def answer(self) -> str:
        """Returns the status of the service's check from the next reply, and blocks again."""
        reply = self.receive()
        check(reply.status == 200, f"a query for {self.service} got {reply.status} {reply.body!r}")
        self.send("GET", f"/v1/health/service/{self.service}?index={reply.headers['x-consul-index']}&wait=5m")
        [instance] = json.loads(reply.body)
        return str(next(entry["Status"] for entry in instance["Checks"] if entry["CheckID"] == self.service))


def wake_up_times(ports: Sequence[int]) -> list[float]:
    """Changes each service once, and returns the milliseconds from sending a change to each of its answers."""
    services = [f"service-{number}" for number in range(SERVICES)]
    writers = itertools.cycle([Connection(port) for port in ports])
    for service in services:
        register(next(writers), service, service)
    selector = selectors.DefaultSelector()
    for service, port in zip(services * QUERIES_PER_SERVICE, itertools.cycle(ports)):
        query = Query(port, service)
        check(query.answer() == "passing", f"{service} does not pass")
        selector.register(query, selectors.EVENT_READ, query)
    check(not selector.select(1), "a query was answered before any change")

    times = []
    for service, writer in zip(services, writers):
        answered: set[Query] = set()
        began = time.perf_counter()
        writer.send("PUT", f"/v1/agent/check/fail/{service}")
        while len(answered) < QUERIES_PER_SERVICE:
            ready = [key.data for key, _ in selector.select(PATIENCE)]
            check(ready, f"only {len(answered)} queries for {service} were answered")
            for query in ready:
                check(query.service == service, f"a change of {service} answered a query for {query.service}")
                check(query not in answered, f"one change of {service} answered a query twice")
                check(query.answer() == "critical", f"an answer for {service} lacks the change")
                times.append((time.perf_counter() - began) * 1000)
                answered.add(query)
        check(writer.receive().status == 200, f"the change of {service} failed")
    check(not selector.select(1), "a query was answered after the last change")
    return times


def reads_per_second(ports: Sequence[int], seconds: int) -> float:
    """Runs one wrk against each server, and adds up their rates."""
    loads = [Process("wrk", ["wrk", "-t1", f"-c{CONNECTIONS_PER_SERVER}", f"-d{seconds}s",
                             f"http://{LOOPBACK}:{port}/v1/health/service/web"]) for port in ports]
    for load in loads:
        check(load.wait(seconds + PATIENCE) == 0 and not re.search("Non-2xx|Socket errors", load.out), load.out)
    return sum(float(re.findall(r"Requests/sec:\s*(\S+)", load.out)[0]) for load in loads)


def change(writer: Connection, seconds: int) -> None:
    began = time.monotonic()
    for number in range(seconds * CHANGES_PER_SECOND):
        time.sleep(max(0, began + number / CHANGES_PER_SECOND - time.monotonic()))
        writer.call("PUT", f"/v1/agent/check/{'pass' if number % 2 else 'warn'}/web-0")
    check(time.monotonic() - began < seconds + 1, "the changes fell behind")


def read_rates(start: Callable[[], list[int]], seconds: int) -> tuple[float, float]:
    """Returns the rates of a new cluster for a steady service and for a changing one."""
    with sandbox():
        ports = start()
        writer = Connection(ports[0])
        for number in range(INSTANCES):
            register(writer, "web", f"web-{number}")
        for port in ports:
            instances = Connection(port).call("GET", "/v1/health/service/web?passing")
            check(len(instances) == INSTANCES, f"port {port} lists {len(instances)} instances")
        steady = reads_per_second(ports, seconds)
        with ThreadPoolExecutor() as pool:
            changes = pool.submit(change, writer, seconds)
            changing = reads_per_second(ports, seconds)
            changes.result()
        return steady, changing


def install() -> None:
    needs("wrk")
    consul_program()


def main(seconds: int = 8) -> None:
    """Each of the four runs of wrk lasts this many seconds."""
    with sandbox():
        times = wake_up_times(start_concord())
    percentiles = statistics.quantiles(times, n=100)
    print(f"{len(times):,} blocked queries over {SERVICES:,} services, each answered only by its own change: "
          f"p50 {percentiles[49]:.1f} ms, p99 {percentiles[98]:.1f} ms")

    concord = read_rates(start_concord, seconds)
    consul = read_rates(start_consul_servers, seconds)
    for case, ours, theirs in zip(("steady", f"{CHANGES_PER_SECOND} changes a second"), concord, consul):
        print(f"reads a second of {INSTANCES} instances, {case}: "
              f"Concord {ours:,.0f}, Consul {theirs:,.0f}, ratio {ours / theirs:.1f}")

    failures = [f"p99 is above {P99_MILLISECONDS_MAX} ms"] if percentiles[98] > P99_MILLISECONDS_MAX else []
    failures += [f"the steady ratio is below {RATIO_MIN}"] if concord[0] < RATIO_MIN * consul[0] else []
    sys.exit(f"failed: {'; '.join(failures)}" if failures else 0)
