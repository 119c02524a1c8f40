"""Bad checks and hostile targets get a clear error or a failed check, and change nothing else."""
import contextlib
import functools
import json
import socket
import time
from collections.abc import Sequence
from pathlib import Path

from launcher import LOOPBACK, Member, ask, check, equal, start_all, until
from support import (
    ALLOW_LOOPBACK,
    CALM,
    Backend,
    Document,
    Handler,
    Service,
    Watch,
    becomes,
    founders,
    name_host,
    permanent,
    revision,
    status,
)

# All three belong to this part's loopback interface. Members may probe the first, and one port of the last.
INSIDE, OUTSIDE, ONE_PORT = "127.0.0.2", "127.0.0.3", "127.0.0.4"
ALLOWED = f"{LOOPBACK}/32,{INSIDE}/32,{ONE_PORT}/32:8000"
MARK = "said-by-the-target"
SECRET = "known-to-the-check"


class Endless(Backend):
    """Sends `start`, and then `piece` until the prober hangs up."""

    def __init__(self, port: int, start: str, piece: str, pause: float = 0) -> None:
        self.start, self.piece, self.pause = start.encode(), piece.encode(), pause
        # The bytes and the seconds of each answer.
        self.ends: list[tuple[int, float]] = []
        super().__init__(INSIDE, port)

    def answer(self, request: Handler) -> None:
        request.connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 16384)
        sent, began = 0, time.monotonic()
        try:
            request.wfile.write(self.start)
            while True:
                sent += request.wfile.write(self.piece)
                time.sleep(self.pause)
        finally:
            self.ends.append((sent, time.monotonic() - began))


def main() -> None:
    members = founders(*CALM, "--probe-allow", ALLOWED)
    for member in members:
        member.flags += ["--log-level", "debug", "--audit-log", f"{member.name}.audit"]
    members = start_all(members)
    web, bystander = Service(members[1]), Backend(INSIDE)
    web.register("bystander", bystander.registration())
    becomes(web.listed, ["bystander"], "the list")
    watch, term = Watch(web), status(members[0], "term")
    traps = [Backend(OUTSIDE), Backend(ONE_PORT, 8001)]

    refused_at_registration(web, bystander)
    refused_when_probed(members)
    endless_answers(Service(members[1], "endless"))
    traps.append(redirect(Service(members[1], "moved")))
    secrets(members)
    connected_to_itself(Member("e", port=7440).start(*ALLOW_LOOPBACK))
    without_flag = Member("d", port=7430).start()
    refuse(Service(without_flag), bystander.registration(), "--probe-allow")
    restart_without_flag(without_flag)

    equal([trap.callers for trap in traps], [[], [], []], "the callers of forbidden addresses")
    equal(watch.lists(), [["bystander"]], "the lists of another service")
    equal([status(member, "term") for member in members], [term] * 3, "the terms")
    # Without a lease, the error names the permanent registration.
    refuse(web, {"address": INSIDE, "port": 8000}, "none")


def refuse(service: Service, registration: Document, word: str) -> None:
    """Tries both a new instance and the replacement of one."""
    before = revision(service.member)
    for instance in ("new", "bystander"):
        reply = service.member.ask("PUT", f"{service.target}/{instance}", registration)
        check(reply.status == 400 and word in reply.body["detail"] and SECRET not in str(reply.body),
              f"{registration} should get 400 with '{word}', and got {reply.status} {reply.body}")
    equal(revision(service.member), before, "the revision after a refusal")


def restart_without_flag(member: Member) -> None:
    member.stop()
    service = Service(member.start(*ALLOW_LOOPBACK))
    service.register("one", permanent(INSIDE, 8000, {"tcp": f"{INSIDE}:8000"}))
    until(lambda: member.events("check_changed", status="passing"), "the first result is logged")
    equal(member.events("probes_not_allowed"), [], "the warnings with an allow-list")
    member.stop()
    member.start()
    until(lambda: member.events("probes_not_allowed", checks=1), "the missing allow-list is logged")
    equal(member.events("check_changed", status="passing"), [], "the replayed changes in the log")


def refused_at_registration(web: Service, good: Backend) -> None:
    http = {"http": good.url}
    cases: list[tuple[list[Document], str]] = [
        ([{"tcp": f"{OUTSIDE}:8000"}], "--probe-allow"),
        ([{"http": f"http://{OUTSIDE}:8000/?key={SECRET}"}], "--probe-allow"),
        ([{"grpc": f"{OUTSIDE}:8000"}], "--probe-allow"),
        ([{"tcp": f"[::ffff:{OUTSIDE}]:8000"}], "--probe-allow"),
        ([{"tcp": "[::1]:8000"}], "--probe-allow"),
        ([{"tcp": f"{ONE_PORT}:8001"}], "--probe-allow"),
        ([http, {"tcp": f"{OUTSIDE}:8000"}], "--probe-allow"),
        ([{**http, "interval": "999ms"}], "interval"),
        ([{**http, "interval": "0s"}], "interval"),
        ([{**http, "interval": "1000h"}], "interval"),
        ([{**http, "timeout": "0s"}], "timeout"),
        ([{**http, "fall": 0}], "fall"),
        ([{**http, "rise": 17}], "rise"),
        ([{**http, "method": "GET /"}], "method"),
        ([{**http, "headers": {"X-Key": f"{SECRET}\r\nX-Other: 1"}}], "header"),
        ([{**http, "tcp": good.authority}], "exclude each other"),
        ([{"http": f"ftp://{good.authority}/"}], "http"),
        ([{**http, "name": "twice"}] * 2, "name"),
        ([http] * 9, "8"),
    ]
    for checks, word in cases:
        refuse(web, permanent(INSIDE, 8000, *checks), word)
    eight = Service(web.member, "eight")
    eight.register("one", permanent(INSIDE, 8000, *[http] * 8))
    becomes(eight.listed, ["one"], "the list of an instance with eight checks")
    print(f"{len(cases)} bad registrations got 400 and took no revision; eight checks are accepted")


def refused_when_probed(members: Sequence[Member]) -> None:
    name_host("inside.test", INSIDE)
    name_host("outside.test", OUTSIDE)
    name_host("mapped.test", f"::ffff:{OUTSIDE}")
    names = Service(members[1], "names")
    # The resolver reads the last two as OUTSIDE.
    targets = [f"{host}:8000" for host in ("outside.test", "mapped.test", "2130706435", "127.3")]
    targets += [f"{host}:{port}" for host in (LOOPBACK, "localhost") for member in members
                for port in (member.port, member.peer_port)]
    accepted = []
    for target in targets:
        # The check starts as passing, so only a result can unlist it.
        reply = names.member.ask("PUT", f"{names.target}/{target}",
                                 permanent(INSIDE, 8000, {"tcp": target, "status": "passing"}))
        check(reply.status in (201, 400), f"{target}: {reply.status} {reply.body}")
        accepted += [target] * (reply.status == 201)
    names.register("inside", permanent(INSIDE, 8000, {"http": "http://inside.test:8000/"}))
    names.register("unknown", permanent(INSIDE, 8000, {"tcp": "unknown.test:8000", "status": "passing"}))
    becomes(names.listed, ["inside"], "the list of checks by name and of members' ports")
    equal(names.statuses()["unknown"], "unreachable", "the status of a name that does not resolve")
    reason = names.reason("outside.test:8000")
    check("allow" in reason, f"the reason does not name the allow-list: {reason}")
    print(f"of {len(targets)} forbidden names and members' ports, {len(accepted)} failed their check and the others "
          f"got 400: {reason}")


def endless_answers(service: Service) -> None:
    ok = "HTTP/1.1 200 OK\r\n"
    targets = {
        "body": Endless(8010, ok + "\r\n", MARK * 100),
        "drip": Endless(8011, "HTTP/1.1 200 ", "x", pause=0.05),
        "headers": Endless(8012, ok, f"X-More: {MARK}\r\n" * 100),
        "interim": Endless(8013, "", "HTTP/1.1 100 Continue\r\n\r\n" * 100),
        "line": Endless(8014, "", MARK * 100),
    }
    # The status decides, so a body is never awaited. Each check starts with the opposite of its result.
    expected = {name: "passing" if name == "body" else "failing" for name in targets}
    for name, target in targets.items():
        initial = "failing" if name == "body" else "passing"
        service.register(name, permanent(INSIDE, target.port, {"http": target.url, "status": initial}))
    becomes(service.statuses, expected, "the statuses of endless answers")
    until(lambda: all(len(target.ends) >= 3 for target in targets.values()), "three probes have hung up on each")
    for name, target in targets.items():
        # The sockets' buffers take more than the 16 KiB that a probe reads.
        check(all(sent < 1 << 20 and seconds < 3 for sent, seconds in target.ends), f"'{name}' sent {target.ends}")
    check(MARK not in str(service.instances("?all")), "a reason has the target's bytes")
    print("endless answers are cut off: " + "; ".join(service.reason(name) for name in targets if name != "body"))


def redirect(service: Service) -> Backend:
    """Returns the backend that the redirect names, which the allow-list would permit."""
    moved, destination = Backend(INSIDE, 8020, status=302), Backend(INSIDE, 8021)
    name_host("other.example", INSIDE)
    moved.headers["Location"] = destination.url.replace(INSIDE, "other.example")
    service.register("one", moved.registration())
    becomes(service.statuses, {"one": "warning"}, "the status of a redirect to another host")
    return destination


def secrets(members: Sequence[Member]) -> None:
    service, backend = Service(members[1], "secret"), Backend(INSIDE, 8030)
    probe = {"http": f"{backend.url}?key={SECRET}", "headers": {"Authorization": f"Bearer {SECRET}"}, "method": "HEAD"}
    shown = [service.register("one", permanent(INSIDE, 8030, probe))]
    watch = Watch(service)
    becomes(service.statuses, {"one": "passing"}, "the status")
    request = backend.requests[0]
    equal((request.command, request.path, request.headers["Authorization"], request.headers["Host"]),
          ("HEAD", f"/health?key={SECRET}", f"Bearer {SECRET}", backend.authority), "the probe")
    equal((request.headers.get("Content-Length", "0"), request.headers["Transfer-Encoding"]), ("0", None), "its body")
    targets = [service.target + query for query in ("", "?all", "?changes")]
    targets += ["/v1/services", "/v1/services?format=prometheus", "/v1/services?format=traefik", "/metrics"]
    for is_closed in (False, True):
        if is_closed:
            backend.close()
            becomes(service.statuses, {"one": "failing"}, "the status of a closed port")
        shown += [member.get(target) for member in members for target in targets]
        shown += [members[1].concord("service", "list", "secret", "--all", *flags) for flags in ([], ["--json"])]
    shown += [watch.process.out]
    shown += [text for member in members for text in (member.process.err, Path(f"{member.name}.audit").read_text())]
    equal([text for text in shown if SECRET in json.dumps(text, default=str)], [], "what shows the header or the query")
    print(f"a check's header and query reach the target, and none of {len(shown)} replies and logs")


def connected_to_itself(member: Member) -> None:
    """With the port of a local target that is down, a probe reaches its own socket. That says nothing of the target."""
    ports = Path("/proc/sys/net/ipv4/ip_local_port_range")
    usual = ports.read_text()
    for kind, port, target in ("http", 20000, f"http://{LOOPBACK}:20000/"), ("tcp", 20001, f"{LOOPBACK}:20001"):
        registration = permanent(LOOPBACK, port, {kind: target, "status": "warning"})
        with contextlib.closing(member.connect()) as connection:
            connection.connect()
            ports.write_text(f"{port} {port}")
            equal(ask(connection, "PUT", f"/v1/services/{kind}/one", registration).status, 201, "the registration")
            time.sleep(3)
            changes = member.events("check_changed", service=kind)
            ports.write_text(usual)
        equal(changes, [], "the results of a probe that was connected to itself")
        until(functools.partial(member.events, "check_changed", service=kind, reason="the connection was refused"),
              "the closed port is found")
    print("a probe that is connected to itself has no result")
