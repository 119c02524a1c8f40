"""Members notice a dead machine, within their allow-list."""
import socket
import time

from launcher import check, equal
from rules import FIRST, OUTSIDE, SECOND, THIRD, Caller, Members, becomes, in_order, instances, set_address, text

DEFAULT_INTERVAL_SECONDS = 10


def check_only_a_dead_machine_fails_the_implicit_check(members: Members) -> None:
    """FIRST listens, SECOND refuses connections, THIRD is gone, and OUTSIDE may not be probed."""
    reader, nodes = Caller(members[2]), (FIRST, SECOND, THIRD, OUTSIDE)
    # A first result counts at once, whereas a later death takes several intervals to show.
    set_address("del", THIRD)
    with socket.create_server((FIRST, 8000)):
        for node in nodes:
            Caller(members[1]).register("bare", ID=node, Address=node, Port=8000, Check=None)
        found = instances(members[0], "bare", "?all")
        equal([[one["kind"] for one in found[f"{node}@{FIRST}"].get("checks", [])] for node in nodes],
              [["tcp"], ["tcp"], ["tcp"], []], "the kinds of the checks")
        # Every instance has been probed after one interval.
        time.sleep(DEFAULT_INTERVAL_SECONDS + 0.5)
        becomes(lambda: reader.health("bare"),
                {f"{node}@{FIRST}": "critical" if node == THIRD else "passing" for node in nodes}, "the health")
    equal({one["Status"] for one in reader.get("health/state/any") if one["CheckID"] == "serfHealth"}, {"passing"},
          "the statuses of serfHealth")
    for node in nodes:
        Caller(members[1]).put(f"agent/service/deregister/{node}")


def check_other_registrations_get_no_implicit_check(members: Members) -> None:
    caller = Caller(members[1])
    caller.register("others", ID="reported")
    caller.register("others", ID="portless", Port=0, Check=None)
    caller.put("catalog/register", {"Node": "far", "Address": SECOND, "Service": {"Service": "others", "Port": 80}})
    equal({name: [each["kind"] for each in one.get("checks", [])]
           for name, one in instances(members[0], "others").items()},
          {f"reported@{FIRST}": ["report"], f"portless@{FIRST}": [], "others@far": []}, "the kinds of the checks")


def check_an_unreachable_instance_is_critical(members: Members) -> None:
    """A machine that still answers shows that SECOND is dead, and not the members cut off."""
    caller, name = Caller(members[1]), f"lonely@{SECOND}"
    caller.register("witness", Check={"TCP": f"{FIRST}:8001", "Interval": "1s"})
    with socket.create_server((SECOND, 8001)):
        Caller(members[1], SECOND).register("lonely", Check={"TCP": f"{SECOND}:8001", "Interval": "1s"})
        becomes(lambda: caller.health("lonely"), {name: "passing"}, "the health")
        set_address("del", SECOND)
        becomes(lambda: instances(members[0], "lonely", "?all")[name]["status"], "unreachable", "the native status")
    equal(caller.health("lonely"), {name: "critical"}, "the health")
    becomes(lambda: caller.health("lonely?passing"), {}, "the passing instances")


def check_a_check_on_the_unspecified_address_means_the_caller(members: Members) -> None:
    Caller(members[1]).register("wild", Check={"HTTP": "http://0.0.0.0:8001/", "Interval": "1s"})
    found = instances(members[0], "wild", "?all")[f"wild@{FIRST}"]
    equal(found["checks"][0]["target"], f"http://{FIRST}:8001/", "the target")


def check_a_probe_outside_the_allow_list_is_refused(members: Members) -> None:
    for address, target in [(FIRST, OUTSIDE), (OUTSIDE, "localhost")]:
        reply = Caller(members[1], address).ask(
            "PUT", "agent/service/register", {"Name": "far", "Check": {"TCP": f"{target}:8000", "Interval": "1s"}})
        check(reply.status == 400 and "--probe-allow" in text(reply), f"{target}: {reply.status} {text(reply)}")
    equal(instances(members[0], "far", "?all"), {}, "the instances")


main = in_order(globals())
