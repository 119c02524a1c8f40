"""Shutdown, metrics and the log of slow requests."""
import signal
import socket
import time

from clients import HTTP, Client, Port, Result
from launcher import Member, check, until
from support import CLAIMS, PATIENT, await_metric, claim, create, metrics, new_member, paused, start_three


def begin_write(member: Member, client: Client) -> None:
    """Returns once the member works on the write, which cannot finish while the other members are paused."""
    client.socket.sendall(client.write("/node", b"in flight"))
    await_metric(member, 'concord_queue_length{queue="writes"}', 1)


@claim
def a_stopping_member_answers_what_is_in_flight(port: Port) -> None:
    def is_refusing() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((member.host, port.port(member))) != 0

    *others, member = start_three(*PATIENT)
    create(member, ["/node"])
    idle, busy = port(member).open(), port(member).open()
    idle.expect(idle.read("/node"))
    with paused(others):
        begin_write(member, busy)
        began = time.monotonic()
        member.process.signal(signal.SIGTERM)
        until(is_refusing, "the port stops accepting", 5)
    answer = busy.receive()
    check(answer.result is Result.OK, f"the write in flight got {answer}")
    check(busy.receive().result is idle.receive().result is Result.CLOSED, "a connection is still open")
    check(member.process.wait() == 0, f"the member exited with {member.process.returncode}")
    check(time.monotonic() - began < 5, f"the member exited after {time.monotonic() - began:.1f} s")
    check(others[0].value("/node") == b"in flight", "the write was lost")


@claim
def connections_are_counted_by_port(port: Port) -> None:
    member, series = new_member().start(), f'concord_port_connections{{port="{port.name}"}}'
    scrapers = int(port is HTTP)
    clients = [port(member).open() for _ in range(3)]
    await_metric(member, series, scrapers + 3, scrapers + 3)
    for client in clients:
        client.socket.close()
    await_metric(member, series, scrapers, scrapers)
    # The limit is lower where few open files are allowed.
    await_metric(member, f'concord_port_connections_limit{{port="{port.name}"}}', 1000, 10_000)


@claim
def responses_are_counted_and_timed(port: Port) -> None:
    member = new_member().start()
    create(member, ["/node"])
    client = port(member).open()
    for path, result in [("/node", Result.OK)] * 3 + [("/missing", Result.MISSING)] * 2:
        client.expect(client.read(path), result)
    for series, count in (port.names.found_series, 3), (port.names.missing_series, 2), (port.names.duration_series, 5):
        await_metric(member, series, count, count)


@claim
def slow_requests_are_logged_and_counted(port: Port) -> None:
    member, *others = start_three(*PATIENT, "--slow-request", "500ms")
    create(member, ["/node"])
    reader, writer = port(member).open(), port(member).open()
    before = metrics(member)["concord_slow_requests_total"]
    with paused(others):
        reader.socket.sendall(reader.read("/node"))
        begin_write(member, writer)
        time.sleep(0.8)
    check(reader.receive().result is writer.receive().result is Result.OK, "a slow request failed")
    await_metric(member, "concord_slow_requests_total", before + 2, before + 2)
    path, methods = f"{port.names.path_prefix}/node", {port.names.read, port.names.write}
    until(lambda: {event["method"] for event in member.events("slow_request", path=path)} == methods,
          lambda: f"{methods} are among {member.events('slow_request')}", 8)


CASES = CLAIMS[__name__]
