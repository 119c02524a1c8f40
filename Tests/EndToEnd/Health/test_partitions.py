"""The leader alone, and then all members, lose their way to the instances.

Each member has a network namespace of its own. The part's namespace routes between them and holds the backends.
"""
import contextlib
import time
from collections.abc import Iterator, Sequence

from faults import member_in_namespace
from launcher import Member, check, cluster, equal, leader, run, start_all
from support import (
    CALM,
    Backend,
    Service,
    Watch,
    becomes,
    bound,
    dig,
    permanent,
    revision,
    status,
    stays,
)

BACKENDS = "10.2.0.0/24"
ONE, TWO, SICK = "10.2.0.1", "10.2.0.2", "10.2.0.3"


def new_member(name: str, number: int) -> Member:
    member = member_in_namespace(Member, name, number, *CALM, "--probe-allow", BACKENDS, "--allow-unauthenticated")
    member.flags += ["--dns-listen", f"{member.host}:8600"]
    return member


@contextlib.contextmanager
def cut(members: Sequence[Member], network: str, is_silent: bool) -> Iterator[None]:
    """Either the backends' packets vanish, or the members have no route to them."""
    def change(verb: str) -> None:
        for member in members:
            if is_silent:
                run("ip", "rule", verb, "from", network, "to", member.host, "blackhole")
            else:
                run("ip", "-n", member.name, "route", verb, "unreachable", network)

    change("add")
    for member in members:
        # curl exits with 28 after a timeout, and with 7 if it cannot connect.
        run(*member.wrapper, "curl", "-m", "0.3", f"http://{ONE}:8000/", code=28 if is_silent else 7)
    yield
    change("del")


def main() -> None:
    members = start_all(cluster([new_member(name, number) for number, name in enumerate("abc")]))
    web = Service(members[1])
    backends = {}
    for address in (ONE, TWO, SICK):
        run("ip", "address", "add", address, "dev", "lo")
        backends[address] = Backend(address)
        web.register(address, backends[address].registration())
    # In a partition, an unreachable instance must outlive its `remove_after`.
    port = Service(members[1], "port")
    port.register(ONE, permanent(ONE, 8000, {"tcp": f"{ONE}:8000", "status": "passing"}, remove_after="3s"))
    becomes(web.listed, [ONE, TWO, SICK], "the list")
    time.sleep(2)

    for is_silent in (True, False):
        leader_alone(members, web, backends[ONE], is_silent)

    backends[SICK].status = 503
    becomes(web.listed, [ONE, TWO], "the list with a sick instance", bound())
    watch, port_watch = Watch(web), Watch(port)
    for is_silent in (True, False):
        with cut(members, BACKENDS, is_silent):
            all_members(web)
        becomes(web.statuses, {ONE: "passing", TWO: "passing", SICK: "failing"}, "the statuses after the partition")
        check(not any("panic" in one for one in web.instances().values()), "the panic outlasts the partition")
    check(all(watch.lists()), f"a watch saw an empty list: {watch.lists()}")
    check(not any(SICK in one for one in watch.lists()), f"a watch saw the sick instance: {watch.lists()}")
    check(all(one == [ONE] for one in port_watch.lists()), f"a service of one instance had {port_watch.lists()}")
    print("all members lost their way to all instances: the list was never empty, and never had the sick instance")

    becomes(port.statuses, {ONE: "passing"}, "the status of the TCP check")
    with cut(members, ONE, is_silent=True):
        becomes(web.listed, [TWO], "the list with one instance that no member reaches", bound())
        becomes(port.statuses, {}, "an instance with remove_after that no member reaches", 2 * bound())
    print("one machine that no member reaches is unlisted, and removed, while they reach another")


def leader_alone(members: Sequence[Member], web: Service, backend: Backend, is_silent: bool) -> None:
    first = leader(members)
    before = revision(first), status(first, "term")
    with cut([first], ONE, is_silent):
        backend.callers.clear()
        stays(web.listed, [ONE, TWO, SICK], "the list", bound() + 2)
        equal(set(backend.callers), {member.host for member in members if member != first}, "the members that probed")
    equal((revision(first), status(first, "term")), before, "the revision and the term")
    print(f"the leader alone lost its {'packets' if is_silent else 'route'}: the followers probed; nothing changed")


def all_members(web: Service) -> None:
    becomes(web.statuses, {ONE: "unreachable", TWO: "unreachable", SICK: "failing"}, "the statuses", bound())

    def panicking() -> dict[str, object]:
        return {name: instance.get("panic") for name, instance in web.instances().items()}

    equal(panicking(), {ONE: True, TWO: True}, "the list in panic")
    equal(dig("web.concord", server=web.member.host), [ONE, TWO], "the addresses in DNS")
    for form in ("prometheus", "traefik"):
        text = str(web.member.get(f"/v1/services?format={form}"))
        equal([address in text for address in (ONE, TWO, SICK)], [True, True, False], f"the addresses for {form}")
    web.member.call("POST", "/v1/cluster/leader")
    stays(panicking, {ONE: True, TWO: True}, "the list in panic, under a new leader", bound())
    equal(web.statuses()[SICK], "failing", "the status of the sick instance")
