"""The DNS port also serves the domain `consul`."""
from launcher import LOOPBACK, Member, equal
from rules import FIRST, SECOND, THIRD, Caller, Members, add_instance, in_order, none_of, resolve, start, ttl_check

ELSEWHERE = "10.0.2.9"
NXDOMAIN = 3


def start_members() -> Members:
    members = start("--consul-datacenter", "east")
    Caller(members[0], FIRST).register("web", Port=81, Tags=["v1.2", "Blue"])
    Caller(members[0], SECOND).register("web", Port=82, Address=ELSEWHERE, Check=ttl_check("warning"))
    Caller(members[0], THIRD).register("web", Port=83, Tags=["Blue"], Check=ttl_check("critical"))
    Caller(members[0], FIRST).register("portless", Port=0)
    Caller(members[0]).put("catalog/register", {"Node": "printer.lan", "Address": THIRD,
                                                "Service": {"Service": "ipp", "Port": 631}})
    add_instance(members[0], "native/one", SECOND, 84, tags=["green"])
    return members


def endpoints(member: Member, name: str) -> list[str]:
    """Follows the SRV records to their addresses."""
    records = [record.split() for record in resolve(member, name, "SRV").records]
    return [f"{','.join(resolve(member, target).records)}:{port}" for port, target in records]


def check_addresses(members: Members) -> None:
    both = [FIRST, ELSEWHERE]
    names = {"web.service.consul": both, "web.service.east.consul": both, "WEB.Service.EAST.Consul": both,
             "blue.web.service.consul": [FIRST], "v1.2.web.service.east.consul": [FIRST], "web.concord": both,
             "portless.service.consul": [FIRST], "green.native.service.consul": [SECOND], "ipp.service.consul": [THIRD],
             f"{FIRST}.node.consul": [FIRST], "Printer.lan.node.east.consul": [THIRD], "a.node.consul": [LOOPBACK],
             "0a000209.addr.consul": [ELSEWHERE], "0a000209.addr.east.consul": [ELSEWHERE],
             "consul.service.consul": [LOOPBACK]}
    none_of([f"{name}: expected {expected}, found {found}" for name, expected in names.items()
             if (found := resolve(members[1], name)) != (0, expected)])


def check_srv_records(members: Members) -> None:
    both = [f"{FIRST}:81", f"{ELSEWHERE}:82"]
    names = {"web.service.consul": both, "_web._tcp.service.consul": both, "_web._tcp.service.east.consul": both,
             "_web._blue.service.consul": both[:1], "v1.2.web.service.consul": both[:1], "_web._tcp.concord": both,
             "native.service.consul": [f"{SECOND}:84"], "ipp.service.consul": [f"{THIRD}:631"],
             "portless.service.consul": [], "_portless._tcp.concord": []}
    none_of([f"{name}: expected {expected}, found {found}" for name, expected in names.items()
             if (found := endpoints(members[1], name)) != expected])


def check_names_without_an_answer(members: Members) -> None:
    missing = ["none.service.consul", "red.web.service.consul", "none.node.consul", "web.consul"]
    none_of([f"{name}: {found}" for name in missing if (found := resolve(members[1], name)) != (NXDOMAIN, [])])
    unsupported = ["web.service.dc1.consul", "web.query.consul", "web.connect.consul"]
    none_of([f"{name}: {found}" for name in unsupported if (found := resolve(members[1], name)).code == 0])


def check_answers_follow_health_and_maintenance(members: Members) -> None:
    Caller(members[0], THIRD).put("agent/check/pass/service:web")
    Caller(members[0], FIRST).put("agent/service/maintenance/web?enable=true")
    equal(resolve(members[2], "web.service.consul").records, [THIRD, ELSEWHERE], "the addresses")


main = in_order(globals())
