"""Without agents: addresses that vanish, redirects, names with a silent address, and DNS without a quorum."""
import signal
import time
from collections.abc import Sequence

from launcher import Member, check, equal, run, start_all
from support import (
    CALM,
    Backend,
    Handler,
    Service,
    becomes,
    bound,
    dig,
    founders,
    name_host,
    permanent,
    stays,
)


def backend(address: str) -> Backend:
    run("ip", "address", "add", address, "dev", "lo")
    return Backend(address)


def main() -> None:
    members = founders(*CALM, "--probe-allow", "10.2.0.0/24:8000,fd00::/64")
    members[2].flags += ["--dns-stale", "0s"]
    first, *_others = start_all(members)
    Service(first, "witness").register("one", backend("10.2.0.9").registration())
    vanishing(first)
    redirects(first)
    silent_address(first)
    names(first)
    without_quorum(members)


def vanishing(member: Member) -> None:
    web, only, brief = Service(member), Service(member, "only"), Service(member, "brief")
    dying, sibling = backend("10.2.0.1"), backend("10.2.0.2")
    web.register("dying", dying.registration())
    web.register("sibling", sibling.registration())
    only.register("dying", dying.registration())
    brief.register("dying", dying.registration(remove_after="2s"))
    becomes(lambda: web.listed() + only.listed() + brief.listed(), ["dying", "sibling", "dying", "dying"], "the lists")
    run("ip", "address", "del", f"{dying.address}/32", "dev", "lo")
    becomes(lambda: web.listed() + only.listed(), ["sibling"], "the lists without a machine", bound() + 3)
    becomes(brief.statuses, {}, "an instance with remove_after", bound())
    member.call("DELETE", "/v1/services/web/sibling?lease=none")
    stays(web.listed, [], "the list without the sibling", 2)
    equal(web.statuses(), {"dying": "unreachable"}, "the status")
    print("an instance whose address has vanished is unlisted or removed, and does not return")


LOCATIONS = {"/health": "/health/", "/relative/a": "b", "/relative/b": "//10.2.0.3:8000/well", "/loop": "/loop",
             "/away": "http://10.2.0.9:8000/", "/port": "http://10.2.0.3:8001/"}


class Redirecting(Backend):
    def answer(self, request: Handler) -> None:
        location = LOCATIONS.get(request.path)
        request.send_response(302 if location else 200 if request.path == "/well" else 503)
        if location:
            request.send_header("location", location)
        request.end_headers()


def redirects(member: Member) -> None:
    run("ip", "address", "add", "10.2.0.3", "dev", "lo")
    server, forbidden, moved = Redirecting("10.2.0.3"), Backend("10.2.0.3", 8001), Service(member, "moved")
    expected = {"away": "warning", "health": "failing", "loop": "failing", "port": "failing", "relative": "passing"}
    for name in expected:
        path = "relative/a" if name == "relative" else name
        moved.register(name, permanent(server.address, 8000, {"http": f"http://{server.authority}/{path}"}))
    becomes(lambda: [moved.reason(name) == "not probed yet" for name in expected], [False] * 5, "the first results")
    equal(moved.statuses(), expected, "the statuses")
    equal(moved.reason("health"), "HTTP status 503", "the reason")
    equal(forbidden.callers, [], "the callers of a port outside the allow-list")
    print("redirects on the same host are followed under the allow-list, and no other passes in silence")


def silent_address(member: Member) -> None:
    for command in ["link add void type veth peer name nothing", "link set void up", "link set nothing up",
                    "address add fd00::1/64 dev void nodad", "neighbour add fd00::2 lladdr 02:00:00:00:00:01 dev void"]:
        run("ip", *command.split())
    with open("gai.conf", "w") as preferences:
        preferences.write("precedence ::ffff:0:0/96 1\nprecedence ::/0 40\n")
    name_host("both.example", "fd00::2")
    name_host("both.example", "10.2.0.9")
    with open("host.conf", "w") as settings:
        settings.write("multi on\n")
    for name in ("gai.conf", "host.conf"):
        run("mount", "--bind", name, f"/etc/{name}")
    equal(run("getent", "ahosts", "both.example").split()[0], "fd00::2", "the first address of the name")
    both = Service(member, "both")
    both.register("one", permanent("both.example", 8000, {"http": "http://both.example:8000/"}))
    becomes(both.statuses, {"one": "passing"}, "a name whose first address is silent", bound())
    print("a name with a silent IPv6 address passes by its IPv4 address")


def names(member: Member) -> None:
    equal(dig("both.concord"), ["both.example."], "the address of an instance with a host name")
    for port in range(1, 6):
        Service(member, "many").register(str(port), permanent("10.2.0.9", port))
    orders = {run("dig", "-p", 8600, "@127.0.0.1", "+short", "+qid=7", "many.concord", "SRV") for _ in range(8)}
    check(len(orders) > 1 and len({tuple(sorted(one.splitlines())) for one in orders}) == 1, f"SRV: {orders}")
    print("a host name is a CNAME, and SRV records are shuffled")


def without_quorum(members: Sequence[Member]) -> None:
    def answer(name: str, port: int) -> str:
        return run("dig", "-p", port, "@127.0.0.1", "+tries=1", name)

    for survivor, port in [(members[0], 8600), (members[2], 8620)]:
        others = [member for member in members if member != survivor]
        for member in others:
            member.process.signal(signal.SIGSTOP)
        time.sleep(5)
        known = answer("witness.concord", port)
        check("10.2.0.9" in known and "EDE: 3" in known if port == 8600 else "SERVFAIL" in known, known)
        for name in ("unknown.concord", "0a020001.witness.concord"):
            check("SERVFAIL" in answer(name, port), f"{name} is said not to exist")
        for member in others:
            member.process.signal(signal.SIGCONT)
        for member in members:
            member.ready()
    print("without a quorum, DNS has the last known lists and no NXDOMAIN; with a bound of 0, it fails")
