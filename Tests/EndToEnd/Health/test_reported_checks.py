"""Reported checks with a TTL, `remove_after`, permanent instances, and the tool's commands for them."""
import json
import signal
import time
from collections.abc import Sequence
from pathlib import Path

from launcher import Member, Process, check, concord, equal, leader, start_all, until, urls
from support import (
    ALLOW_LOOPBACK,
    CALM,
    Backend,
    Service,
    becomes,
    bound,
    founders,
    permanent,
    revision,
    status,
    stays,
)

HOST = "127.0.0.2"
TTL = 3
REMOVE_AFTER = 6


def main() -> None:
    members = start_all(founders(*CALM, *ALLOW_LOOPBACK))
    registering_again(members, Service(members[1], "steady"))
    reporting(Service(members[1], "backup"))
    removal(Service(members[1], "removed"))
    tool(members)
    tool_details(members[1])
    outage(members)


def registering_again(members: Sequence[Member], service: Service) -> None:
    member, backend = service.member, Backend(HOST)
    service.register("one", backend.registration())
    becomes(service.listed, ["one"], "the list")
    before = revision(member)
    service.register("one", backend.registration())
    equal(revision(member), before, "the revision after an identical registration")
    equal(service.register("one", backend.registration(zone="a"))["status"], "passing", "an unchanged check")

    first = leader(members)
    entries, probes = status(first, "last_index"), len(backend.requests)
    time.sleep(4)
    equal(status(first, "last_index"), entries, "the last log index under steady health")
    check(3 <= len(backend.requests) - probes <= 5, f"{len(backend.requests) - probes} probes in four intervals")

    leased = {"lease": member.lease(), "address": HOST, "port": 8000}
    service.register("leased", leased)
    for method, path, body, expected in [
        ("PUT", "one", leased, 409), ("PUT", "leased", backend.registration(), 409),
        ("DELETE", "leased?lease=none", None, 409), ("DELETE", f"one?lease={leased['lease']}", None, 409),
        ("PUT", "one/checks/check0", {"status": "failing"}, 409),
        ("PUT", "one/checks/other", {"status": "failing"}, 404),
    ]:
        equal(member.ask(method, f"{service.target}/{path}", body).status, expected, f"{method} {path}")
    equal(service.listed(), ["leased", "one"], "the list after the refusals")
    print("registering again keeps the status, steady health writes nothing, and a lease cannot replace 'none'")


def reporting(service: Service) -> None:
    def report(word: str, reason: str = "") -> float:
        sent = time.monotonic()
        service.member.call("PUT", f"{service.target}/one/checks/check0", {"status": word, "reason": reason})
        return sent

    service.register("one", permanent(HOST, 8000, {"report": True, "ttl": f"{TTL}s"}))
    equal(service.listed(), [], "the list before the first report")
    for word, listed in [("passing", ["one"]), ("failing", []), ("warning", ["one"])]:
        report(word, f"it is {word}")
        equal((service.listed(), service.reason("one")), (listed, f"it is {word}"), f"the list after '{word}'")
    before = revision(service.member)
    for number in range(4 * TTL):
        time.sleep(0.5)
        last = report("warning", f"report {number}")
        if number == TTL:
            service.member.call("POST", "/v1/cluster/leader")
    equal(revision(service.member), before, "the revision after repeated reports and a change of leader")
    equal(len(service.member.get("/v1/leases")["leases"]), 1, "the number of visible leases")

    for _ in range(2):
        seconds = becomes(service.statuses, {"one": "failing"}, "the status after silence", TTL + 2, last)
        check(seconds >= TTL, f"a TTL of {TTL} s ended after {seconds:.1f} s")
        last = report("passing")
        equal(service.listed(), ["one"], "the list after the next report")
    print(f"a check with a TTL of {TTL} s fails {seconds:.1f} s after its last report, and the next one revives it")


def removal(service: Service) -> None:
    backends = {"gone": Backend(HOST, 8001), "recovers": Backend(HOST, 8002), "stays": Backend(HOST, 8003)}
    for name, backend in backends.items():
        fields = {} if name == "stays" else {"remove_after": f"{REMOVE_AFTER}s"}
        service.register(name, backend.registration(**fields))
    becomes(service.listed, list(backends), "the list")
    for backend in backends.values():
        backend.status = 500
    # The check began to fail after the last request that found it passing was sent.
    sick = asked = last_passing = time.monotonic()
    while service.statuses()["gone"] == "passing":
        check(asked - sick < bound(), "the check does not fail")
        time.sleep(0.05)
        last_passing = asked
        asked = time.monotonic()
    becomes(lambda: service.statuses()["recovers"], "failing", "the status", bound())
    backends["recovers"].status = 200
    left = {"recovers": "passing", "stays": "failing"}
    seconds = becomes(lambda: "gone" in service.statuses(), False, "whether it exists", REMOVE_AFTER + 3, last_passing)
    check(seconds >= REMOVE_AFTER, f"it was removed after {seconds:.1f} s")
    stays(service.statuses, left, "the instances that recovered or have no remove_after", 3)
    changes = [(one["change"], one.get("status")) for one in service.member.get(f"{service.target}?changes")["changes"]
               if one["instance"] == "gone"]
    equal([change for change, _ in changes], ["removed", "status", "status", "registered"], "its changes")
    equal([word for _, word in changes[1:3]], ["failing", "passing"], "its statuses")
    print(f"with remove_after {REMOVE_AFTER} s, an instance is removed {seconds:.1f} s after it began to fail")


def tool(members: Sequence[Member]) -> None:
    member, backend = members[1], Backend(HOST, 8004)
    service, healthy = Service(member, "tool"), Path("healthy")
    common = ["tool", "--address", HOST, "--port", 8004, "--check-interval", "1s"]
    register = ["concord", "--endpoints", urls(members), "service", "register", *common, "--drain", "1s"]
    healthy.touch()
    member.concord("service", "add", *common, "--id", "added", "--check-http", backend.url)
    wrappers = [Process("register", [*register, "--id", "command", "--check-command", f"test -e {healthy}"]),
                Process("register", [*register, "--id", "http", "--check-http", backend.url])]
    everyone = ["added", "command", "http"]
    becomes(service.listed, everyone, "the list")
    backend.status = 503
    healthy.unlink()
    becomes(service.statuses, dict.fromkeys(everyone, "failing"), "the statuses", bound(timeout=2))
    table = member.concord("service", "list", "tool", "--all")
    check(table.count("failing") >= 3 and "503" in table, f"'list --all' lacks a status or a reason:\n{table}")
    backend.status = 200
    healthy.touch()
    becomes(service.listed, everyone, "the list")
    for wrapper in wrappers:
        wrapper.signal(signal.SIGTERM)
    becomes(lambda: list(service.statuses()), ["added"], "the instances after SIGTERM", 10)
    for words, listed in [(["drain"], []), (["drain", "--undo"], ["added"]), (["remove"], [])]:
        member.concord("service", *words, "tool", "added")
        equal(service.listed(), listed, f"the list after {words}")
    equal(service.statuses(), {}, "the instances after 'remove'")
    print("'service register' and 'service add' follow their checks; 'drain' and 'remove' work")


def tool_details(member: Member) -> None:
    command = ["--endpoints", member.url, "service"]
    add = ["add", "tagged", "--address", HOST, "--port", "8000"]
    for words, code, message in [
        ([*add, "--check-tcp", "http://a:1"], 2, "no scheme other than tcp://"),
        ([*add, "--check-http", "http://a:0/"], 2, "PORT is from"),
        ([*add, "--check-tcp", "[::1]:8000"], 1, "--probe-allow"),
        ([*add, "--check-command", "true"], 2, "'concord service register' does"),
        (["deregister"], 2, "use 'remove'"), (["undrain"], 2, "--undo"),
    ]:
        said = concord(*command, *words, code=code)
        check(message in said, f"{words} said: {said}")
    concord(*command, *add, "--id", "both", "--tag", "b,a", "--weight", 3, "--meta", "k=v")
    for name, tag in [("comma", "a,b"), ("one", "a")]:
        Service(member, "tagged").register(name, permanent(HOST, 8000, tags=[tag]))
    for flags, expected in [("--tag a", ["both", "one"]), ("--tag a,b", ["both", "comma"]),
                            ("--all --tag a --tag b", ["both"])]:
        found = json.loads(concord(*command, "list", "tagged", "--json", *flags.split()))["instances"]
        equal([one["id"] for one in found], expected, f"the list with {flags}")
    watch = Process("watch", ["concord", *command, "watch", "tagged", "--json"])
    until(lambda: "\n" in watch.out, "the watch has its first list")
    equal(json.loads(watch.out)[0], {"id": "both", "address": HOST, "port": 8000, "weight": 3, "tags": ["a", "b"],
                                     "metadata": {"k": "v"}}, "an instance of 'watch --json'")
    print("mistakes get their exit code and advice, 'list' filters by several tags, and 'watch' shows them")


def outage(members: Sequence[Member]) -> None:
    wrapper = Process("register", ["concord", "--endpoints", urls(members), "service", "register", "outage",
                                   "--address", HOST, "--port", 8000, "--ttl", "2s", "--check-command", "true"])
    becomes(Service(members[1], "outage").listed, [f"{HOST}:8000"], "the list")
    for number, words in [(signal.SIGSTOP, "will keep trying"), (signal.SIGCONT, "is registered")]:
        for member in members:
            member.process.signal(number)
        becomes(lambda words=words: words in wrapper.err, True, f"whether 'register' says '{words}'")
    print("'service register' tells of an outage and its end: " + " / ".join(wrapper.err.splitlines()[1:]))
