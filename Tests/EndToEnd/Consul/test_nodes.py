"""A node is the caller's address, and `localhost` in a check stands for it."""
import socket

from launcher import LOOPBACK, equal, secret_flags
from rules import FIRST, SECOND, THIRD, Caller, Members, becomes, in_order, instances, set_address, start

HOSTS = ["10.0.1.1", "10.0.1.2", "10.0.1.3"]


def start_members() -> Members:
    for host in HOSTS:
        set_address("add", host)
    return start(*secret_flags(), "--allow-unauthenticated", hosts=HOSTS)


def check_a_node_exists_before_its_first_service(members: Members) -> None:
    caller = Caller(members[0], THIRD)
    equal(caller.get(f"catalog/node/{THIRD}")["Services"], {}, "the services of the caller's node")
    equal(caller.get("agent/host")["Host"]["hostname"], THIRD, "the name of the host")


def check_an_agent_sums_up_the_health_of_its_services(members: Members) -> None:
    caller, targets = Caller(members[0], THIRD), ["agent/health/service/id/sum", "agent/health/service/name/sum"]
    caller.register("sum")
    for verb, code, status in [("pass", 200, "passing"), ("warn", 429, "warning"), ("fail", 503, "critical")]:
        caller.put(f"agent/check/{verb}/service:sum")
        by_id, by_name = (caller.ask("GET", target) for target in targets)
        equal((by_id.status, by_name.status, by_name.body), (code, code, [by_id.body]), f"the replies when {status}")
        equal(by_id.body["AggregatedStatus"], status, "the status")
        equal(caller.ask("GET", f"{targets[0]}?format=text").body, status.encode(), "the text")
    caller.put("agent/service/deregister/sum")
    equal([caller.ask("GET", target).status for target in targets], [404, 404], "the replies without the service")


def check_two_machines_can_use_one_id(members: Members) -> None:
    Caller(members[0], FIRST).register("web", Port=81)
    Caller(members[0], SECOND).register("web", Port=82)
    for member in members:
        for address, port in [(FIRST, 81), (SECOND, 82)]:
            caller = Caller(member, address)
            equal({name: one["Port"] for name, one in caller.get("agent/services").items()}, {"web": port}, address)
            equal(caller.get("agent/self")["Config"]["NodeName"], address, "the name of the node")
        equal(Caller(member, THIRD).get("agent/services"), {}, "the services of another machine")
    Caller(members[1], FIRST).put("agent/check/fail/service:web")
    equal(Caller(members[2]).health("web"), {f"web@{FIRST}": "critical", f"web@{SECOND}": "passing"}, "the health")
    Caller(members[2], THIRD).ask("PUT", "agent/service/deregister/web")
    Caller(members[2], FIRST).put("agent/service/deregister/web")
    equal(list(instances(members[0], "web", "?all")), [f"web@{SECOND}"], "the remaining instances")


def check_a_loopback_caller_is_on_the_node_of_the_member(members: Members) -> None:
    for member in members:
        Caller(member, LOOPBACK).register("local")
    equal({name: one["address"] for name, one in instances(members[0], "local").items()},
          {f"local@{host}": host for host in HOSTS}, "the addresses")
    equal(list(Caller(members[0], members[1].host).get("agent/services")), ["local"], "the services by another way")


def check_a_session_is_on_the_node_of_its_caller(members: Members) -> None:
    session = Caller(members[0], SECOND).session()
    reader = Caller(members[1])
    equal([(one["ID"], one["Node"]) for one in reader.get(f"session/node/{SECOND}")], [(session, SECOND)], "sessions")
    equal(reader.get(f"session/node/{FIRST}"), [], "the sessions of another node")


def check_the_catalog_names_its_nodes(members: Members) -> None:
    caller = Caller(members[1])
    caller.put("catalog/register", {"Node": "printer", "Address": THIRD})
    equal(caller.get("catalog/node/printer")["Node"]["Address"], THIRD, "a node without services")
    caller.put("catalog/register", {"Node": "printer", "Address": THIRD, "Service": {"Service": "ipp", "Port": 631}})
    equal({name: one["address"] for name, one in instances(members[2], "ipp").items()}, {"ipp@printer": THIRD}, "ipp")
    caller.put("catalog/deregister", {"Node": "printer"})
    equal(instances(members[2], "ipp", "?all"), {}, "the instances of a deregistered node")
    equal(caller.get("catalog/node/printer"), None, "the deregistered node")


def check_localhost_in_a_check_is_the_node(members: Members) -> None:
    checks = [{"TCP": "localhost:8000"}, {"TCP": "127.0.0.1:8000"}, {"HTTP": "http://localhost:8001/health"},
              {"HTTP": "http://[127.0.0.1]:8001/health"}, {"GRPC": "localhost:8001"}]
    for address, node in [(SECOND, SECOND), (LOOPBACK, members[1].host)]:
        Caller(members[1], address).register("probed", Check=None, Checks=[{**one, "Interval": "1s"} for one in checks])
        targets = [one["target"] for one in instances(members[2], "probed", "?all")[f"probed@{node}"]["checks"]]
        equal([f"{node}:800" in target for target in targets], [True] * len(checks), f"the node in {targets}")

    for address in (FIRST, SECOND, LOOPBACK):
        Caller(members[1], address).register("port", Check={"TCP": "localhost:8002", "Interval": "1s"})
    with socket.create_server((SECOND, 8002)), socket.create_server((members[1].host, 8002)):
        expected = {f"port@{FIRST}": "critical", f"port@{SECOND}": "passing", f"port@{members[1].host}": "passing"}
        becomes(lambda: Caller(members[2]).health("port"), expected, "the health")


main = in_order(globals())
