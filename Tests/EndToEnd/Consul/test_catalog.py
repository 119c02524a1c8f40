"""Consul's API and the native one share one catalog."""
import json
from urllib.parse import quote

from launcher import check, equal
from rules import FIRST, SECOND, THIRD, Caller, Members, add_instance, in_order, instances, revision, ttl_check


def check_a_registration_is_a_permanent_instance(members: Members) -> None:
    fields = {"ID": "one", "Port": 8080, "Tags": ["v2"], "Meta": {"rack": "7"}}
    Caller(members[1]).register("web", **fields)
    found = instances(members[2], "web")
    equal(list(found), [f"one@{FIRST}"], "the native ids")
    equal([found[f"one@{FIRST}"][name] for name in ("lease", "address", "port", "tags", "metadata")],
          ["none", FIRST, 8080, ["v2"], {"rack": "7"}], "the native instance")
    before = revision(members[0])
    Caller(members[2]).register("web", **fields)
    equal(revision(members[0]), before, "the revision after the same registration")
    members[0].call("DELETE", f"/v1/services/web/one@{FIRST}?lease=none")
    equal(Caller(members[1]).health("web"), {}, "the instances after a native removal")
    check("one" not in Caller(members[1]).get("agent/services"), "the node still has the removed service")


def check_a_native_instance_is_on_the_node_of_its_address(members: Members) -> None:
    caller, lease = Caller(members[1]), members[0].lease()
    add_instance(members[0], "db/main", SECOND, 5432, tags=["primary"], metadata={"rack": "7"})
    add_instance(members[0], "db/spare", THIRD, 5432, lease=lease)
    equal(caller.health("db"), {f"db:main@{SECOND}": "passing", f"db:spare@{THIRD}": "passing"}, "the instances")
    [found] = caller.get("catalog/service/db?tag=primary")
    equal([found[name] for name in ("Address", "ServicePort", "ServiceMeta")], [SECOND, 5432, {"rack": "7"}], "main")
    equal(caller.get("catalog/services")["db"], ["primary"], "the tags of the service")
    equal(list(caller.get(f"catalog/node/{SECOND}")["Services"]), ["db:main"], "the services of the node")
    checked = {one["ServiceID"] for one in caller.get("health/state/any") if one["ServiceName"] == "db"}
    equal(checked, {"db:main", "db:spare"}, "the instances that have a check")
    members[0].call("DELETE", f"/v1/leases/{lease}")
    equal(list(caller.health("db")), [f"db:main@{SECOND}"], "the instances after the lease has ended")


def check_statuses_cross_over(members: Members) -> None:
    caller = Caller(members[1])
    caller.register("reported")
    add_instance(members[0], "native/one", SECOND, checks=[{"name": "self", "report": True}])
    for verb, native, consul in [("warn", "warning", "warning"), ("fail", "failing", "critical"),
                                 ("pass", "passing", "passing")]:
        caller.put(f"agent/check/{verb}/service:reported")
        equal(instances(members[2], "reported", "?all")[f"reported@{FIRST}"]["status"], native, f"after {verb}")
        members[2].call("PUT", "/v1/services/native/one/checks/self", {"status": native})
        equal(caller.health("native"), {f"native:one@{SECOND}": consul}, f"a native report of {native}")
        equal(len(caller.get("health/service/native?passing")), int(verb == "pass"), f"?passing with {native}")


def check_maintenance_is_draining(members: Members) -> None:
    caller, name = Caller(members[1]), f"shop@{FIRST}"
    caller.register("shop")
    caller.put("agent/service/maintenance/shop?enable=true&reason=repairs")
    equal(list(instances(members[2], "shop", "?draining")), [name], "the draining instances")
    equal(caller.health("shop"), {name: "critical"}, "the health in maintenance")
    members[2].call("PUT", f"/v1/services/shop/{name}/drain?lease=none", {"draining": False})
    equal(caller.health("shop"), {name: "passing"}, "the health after a native end of draining")
    members[2].call("PUT", f"/v1/services/shop/{name}/drain?lease=none", {"draining": True})
    equal(caller.get("health/service/shop?passing"), [], "the passing instances while draining")
    equal(caller.get("agent/checks")["_service_maintenance:shop"]["Status"], "critical", "the check of maintenance")
    caller.put("agent/service/maintenance/shop?enable=false")
    equal(list(instances(members[2], "shop")), [name], "the listed instances after maintenance")


def check_maintenance_of_a_node_drains_all_its_instances(members: Members) -> None:
    caller = Caller(members[1], THIRD)
    for service in ("left", "right"):
        caller.register(service)
        Caller(members[1], SECOND).register(service)
    for enable, nodes in [("true", [SECOND]), ("false", [SECOND, THIRD])]:
        caller.put(f"agent/maintenance?enable={enable}")
        for service in ("left", "right"):
            expected = [f"{service}@{node}" for node in nodes]
            equal(list(instances(members[2], service)), expected, f"the listed instances after enable={enable}")


def check_port_0_is_left_out_of_the_proxy_formats(members: Members) -> None:
    caller = Caller(members[1])
    caller.register("portless", Port=0, Address="10.0.2.77")
    caller.register("portless", ID="other", Port=81, Address="10.0.2.78")
    equal(sorted(one["ServicePort"] for one in caller.get("catalog/service/portless")), [0, 81], "the ports")
    equal(instances(members[2], "portless")[f"portless@{FIRST}"]["port"], 0, "the native port")
    for kind in ("prometheus", "traefik"):
        document = json.dumps(members[2].get(f"/v1/services?format={kind}"))
        check("10.0.2.78:81" in document and "10.0.2.77" not in document, f"the format {kind} is {document}")


def check_slashes_in_ids_are_escaped(members: Members) -> None:
    caller, ids = Caller(members[1]), ["scope/pg", "scope%2Fpg", "scope@pg"]
    for name in ids:
        caller.register("patroni", ID=name)
    equal(set(caller.health("patroni")), {f"{name}@{FIRST}" for name in ids}, "the instances")
    native = list(instances(members[2], "patroni"))
    check(len(native) == len(ids) and "/" not in "".join(native), f"the native ids are {native}")
    for name in ids:
        caller.put(f"agent/service/deregister/{quote(name)}")
    equal(instances(members[2], "patroni", "?all"), {}, "the instances after their deregistration")


def check_names_and_tags_ignore_case(members: Members) -> None:
    add_instance(members[0], "Billing/one", SECOND, tags=["Blue"])
    Caller(members[1]).register("billing", Tags=["blue"])
    equal(set(Caller(members[2]).health("BILLING?tag=BLUE")), {f"Billing:one@{SECOND}", f"billing@{FIRST}"},
          "the instances")


def check_deregistration_of_a_critical_service_is_remove_after(members: Members) -> None:
    """Consul raises the time to a minute."""
    for given, native in [("1h30m", "90m"), ("1s", "1m")]:
        Caller(members[1]).register("doomed", Check={**ttl_check(), "DeregisterCriticalServiceAfter": given})
        add_instance(members[0], "doomed/model", SECOND, checks=[{"name": "self", "report": True}], remove_after=native)
        found = instances(members[2], "doomed", "?all")
        equal(found[f"doomed@{FIRST}"]["remove_after"], found["model"]["remove_after"], f"remove_after for {given}")


def check_the_members_are_the_service_consul(members: Members) -> None:
    caller = Caller(members[1])
    equal(caller.health("consul"), {f"consul@{member.name}": "passing" for member in members}, "the members")
    check("consul" in caller.get("catalog/services"), "the catalog lacks the service consul")
    equal(caller.get("status/leader"), members[0].peer, "the leader")
    equal(sorted(caller.get("status/peers")), sorted(member.peer for member in members), "the peers")


main = in_order(globals())
