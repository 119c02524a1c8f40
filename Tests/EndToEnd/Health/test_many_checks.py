"""10,000 healthy checks cost no log entry and 10 % of a core; then half of them time out at once.

Checks and members have their default timing, so this needs the release build and an idle machine.
"""
import collections
import contextlib
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from consumers import nginx_configuration
from launcher import Member, Process, ask, check, equal, leader, start_all, until
from packages import needs
from support import ALLOW_LOOPBACK, AS_NOBODY, Service, becomes, bound, founders, status

INTERVAL, TIMEOUT = 10, 2
CHECKS_MAX = 10_000
PER_SERVICE = 100
MEASURED_INTERVALS = 3
CORE_SHARE_MAX = 0.10
# Even instances are served on the first port. Odd ones are on the second, whose server is frozen.
PORTS = [8000, 8001]


def install() -> None:
    needs("nginx")


def address(number: int) -> str:
    return f"127.1.{number // PER_SERVICE}.{number % PER_SERVICE + 1}"


def backend(port: int) -> Process:
    """One nginx process, which answers at every address and logs the address."""
    configuration = nginx_configuration(f"nginx-{port}", f"""
        log_format address $server_addr;
        access_log {Path.cwd()}/{port}.log address;
        server {{ listen {port} backlog=1024; return 200; }}""", "master_process off;")
    process = Process("nginx", [*AS_NOBODY, "nginx", "-e", "stderr", "-c", configuration])
    until(configuration.with_name("pid").exists, "nginx listens")
    return process


def register(member: Member, numbers: range, expected: int = 201) -> None:
    with contextlib.closing(member.connect()) as connection:
        for number in numbers:
            host, port = address(number), PORTS[number % 2]
            reply = ask(connection, "PUT", f"/v1/services/s{number // PER_SERVICE}/{host}", {
                "lease": "none", "address": host, "port": port,
                "checks": [{"name": "ready", "http": f"http://{host}:{port}/"}]})
            equal(reply.status, expected, f"registration {number}, {reply.body}")


def probed() -> collections.Counter[str]:
    return collections.Counter(line for port in PORTS for line in Path(f"{port}.log").read_text().split())


def main(checks: int = 10_000) -> None:
    count = checks
    check(count >= 100 and not count % 100, "--checks must be a multiple of 100")
    members = start_all(founders(*ALLOW_LOOPBACK))
    backends = [backend(port) for port in PORTS]
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda start: register(members[0], range(start, count, 16)), range(16)))
    if count == CHECKS_MAX:
        register(members[0], range(count, count + 1), expected=429)

    def listed() -> int:
        time.sleep(0.4)
        return sum(service["instances"] for service in members[1].get("/v1/services")["services"])

    becomes(listed, count, "the number of listed instances", 3 * INTERVAL)
    time.sleep(INTERVAL)
    first = leader(members)
    term, entries, probes = status(first, "term"), status(first, "last_index"), probed()
    began, used = time.monotonic(), first.process.processor_seconds()
    time.sleep(MEASURED_INTERVALS * INTERVAL)
    share = (first.process.processor_seconds() - used) / (time.monotonic() - began)
    probes = probed() - probes
    entries = status(first, "last_index") - entries
    print(f"{count} healthy checks, {probes.total()} probes in {MEASURED_INTERVALS * INTERVAL} s: "
          f"{entries} log entries, {share:.1%} of a core at the leader")
    equal(entries, 0, "the number of log entries")
    equal([address(number) for number in range(count) if abs(probes[address(number)] - MEASURED_INTERVALS) > 1][:10],
          [], "the instances that were not probed once per interval")
    check(probes.total() >= 0.98 * count * MEASURED_INTERVALS, "the probes fall behind")

    before = status(first, "revision")
    backends[1].signal(signal.SIGSTOP)
    limit = bound(INTERVAL, TIMEOUT)
    seconds = becomes(listed, count // 2, "the number of listed instances", limit)
    print(f"{count // 2} began to time out, and all were out after {seconds:.1f} s, with a bound of {limit:.0f} s, "
          f"in {status(first, 'revision') - before} revisions")
    for start in range(0, count, PER_SERVICE):
        service = Service(members[1], f"s{start // PER_SERVICE}")
        healthy = sorted(address(number) for number in range(start, start + PER_SERVICE, 2))
        equal(service.listed(), healthy, f"the list of {service.name}")
        changes = service.member.get(f"{service.target}?changes&limit={2 * PER_SERVICE}")["changes"]
        equal([one for one in changes if one["revision"] > before and one["instance"] in healthy], [],
              "the changes of healthy instances")
    backends[1].signal(signal.SIGCONT)
    print(f"all were back {becomes(listed, count, 'the number of listed instances', limit):.1f} s after SIGCONT")
    equal([status(member, "term") for member in members], [term] * 3, "the terms")
    print("there was no election")
    check(share <= CORE_SHARE_MAX, f"the leader used {share:.1%} of a core")
