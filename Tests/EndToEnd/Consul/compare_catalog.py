"""Random requests for the catalog, health, and the agent's services and checks."""
from collections.abc import Iterator
from typing import Any

from compare_filters import SELECTORS, expression
from compare_requests import CHECKS, KEYS, SERVICES, SESSIONS, Dice, Request, State, escaped, present, query
from launcher import LOOPBACK

NODES = ["db-1", "web.example"]
NAMES = ["web", "web", "db", "Web", "api.v2"]
IDS = ["web", "web-2", "db", "main/db:5432", "x@y"]
CHECK_IDS = ["alive", "disk", "load/5m", "service:web"]
TAGS = ["primary", "Primary", "v1.2", "urlprefix-/a b"]
STATUSES = {"pass": "passing", "warn": "warning", "fail": "critical"}
# This service keeps the caller's node in Concord's catalog.
ANCHOR = "anchor"
AGENT_AUDITS = [SERVICES, CHECKS]


class Catalog:
    def __init__(self, dice: Dice, state: State) -> None:
        self.dice, self.state = dice, state
        self.last_registration: Request | None = None
        self.weights = {self.register_service: 4, self.deregister_service: 1.2, self.register_check: 1.5,
                        self.deregister_check: 0.8, self.update_check: 4, self.maintain_service: 1.2,
                        self.read_agent: 4, self.register: 4, self.deregister: 1.5, self.read_service: 12,
                        self.read_catalog: 9, self.read_cluster: 0.5}

    def known(self, audit: str, others: list[str]) -> str:
        """Usually returns the id of one of the agent's services or checks."""
        ids = [name for name in self.state[audit] if name != ANCHOR and not name.startswith("_")]
        return self.dice.mostly(ids, [*others, "unknown"], 0.15)

    def subject(self, audit: str, others: list[str]) -> str:
        return escaped(self.dice.mostly([self.known(audit, others)], [""], 0.02))

    def meta(self) -> dict[str, str] | None:
        usual: list[dict[str, str] | None] = [None, None, {}, {"env": "prod"}, {"env": "test", "zone": ""}]
        return self.dice.mostly(usual, [{"bad key": "x"}, {"consul-x": "x"}, {"env": "x" * 513}], 0.03)

    def service(self) -> dict[str, Any]:
        dice = self.dice
        weights = dice.mostly([{"Passing": 3, "Warning": 1}, {"Passing": 10, "Warning": 0}],
                              [{"Passing": 0, "Warning": 1}, {"Passing": 70_000, "Warning": 1}], 0.15)
        return present(
            ID=dice.maybe(0.9, *IDS), Tags=dice.maybe(0.8, dice.sample(TAGS, dice.randrange(4))), Meta=self.meta(),
            Address=dice.mostly([None, "", "10.0.0.7", "fd00::7", "host.example"], ["0.0.0.0", "::"], 0.02),
            Port=dice.maybe(0.85, 0, 80, 80, 5432, 65_535), Weights=dice.maybe(0.15, weights),
        )

    def name(self, service: dict[str, Any]) -> str:
        """A name that serves as the id is in lower case."""
        name = self.dice.mostly(NAMES, [""], 0.02)
        return name if "ID" in service else name.lower()

    def ttl_check(self) -> dict[str, Any]:
        dice = self.dice
        return present(
            TTL=dice.mostly(["10m", "10m", "600.0s", "1h"], ["soon", "10"], 0.03), Notes=dice.maybe(0.2, "a note"),
            Status=dice.mostly([None, *STATUSES.values()], ["fine"], 0.02),
            DeregisterCriticalServiceAfter=dice.maybe(0.1, "90m"),
        )

    def register_service(self) -> Request:
        dice = self.dice
        if self.last_registration and dice.chance(0.15):
            return self.last_registration
        body = self.service()
        body["Name"] = self.name(body)
        # The allow-list cannot rule out a name, so the members would add a check of its port.
        if body.get("Address") == "host.example":
            body["Port"] = 0
        if (old := self.state[SERVICES].get(body.get("ID"))) and dice.chance(0.6):
            body |= {"Name": old["Service"], "Tags": old["Tags"]}
        checks = [self.ttl_check() | present(CheckID=dice.maybe(0.3, check), Name=dice.maybe(0.3, "is alive"))
                  for check in dice.sample(CHECK_IDS[:3], dice.choice([0, 1, 1, 1, 2]))]
        if checks and dice.chance(0.02):
            checks[0] = dice.choice([{"TCP": f"{LOOPBACK}:1"}, {"Name": "no kind"}])
        body |= {"Check": checks[0]} if len(checks) == 1 and dice.chance(0.7) else present(Checks=checks or None)
        parameters = query(**{"replace-existing-checks": dice.maybe(0.25, "", "true", "false")})
        self.last_registration = Request("PUT", "agent/service/register", "", parameters, body, AGENT_AUDITS)
        return self.last_registration

    def deregister_service(self) -> Request:
        return Request("PUT", "agent/service/deregister/", self.subject(SERVICES, IDS), audits=AGENT_AUDITS)

    def register_check(self) -> Request:
        body = self.ttl_check() | present(ID=self.dice.maybe(0.8, *CHECK_IDS), ServiceID=self.known(SERVICES, IDS),
                                          Name=self.dice.mostly(["alive", "is alive"], [""]))
        return Request("PUT", "agent/check/register", body=body, audits=[CHECKS])

    def deregister_check(self) -> Request:
        return Request("PUT", "agent/check/deregister/", self.subject(CHECKS, CHECK_IDS), audits=[CHECKS])

    def update_check(self) -> Request:
        """The output changes only together with the status."""
        check = self.dice.mostly([self.known(CHECKS, CHECK_IDS)], [""], 0.02)
        verb, status = self.dice.choice(list(STATUSES.items()))
        current = self.state[CHECKS].get(check, {})
        output = current["Output"] if current.get("Status") == status else self.dice.choice(["", "fine", "é & <ü>"])
        if self.dice.chance(0.6):
            return Request("PUT", f"agent/check/{verb}/", escaped(check), query(note=output or None), audits=[CHECKS])
        body = {"Status": self.dice.mostly([status], ["", "fine", "Passing"]), "Output": output}
        return Request("PUT", "agent/check/update/", escaped(check), body=body, audits=[CHECKS])

    def maintain_service(self) -> Request:
        parameters = query(enable=self.dice.mostly(["true", "false", "false", "1", "0"], [None, "", "yes"], 0.1),
                           reason=self.dice.maybe(0.5, "an upgrade"))
        return Request("PUT", "agent/service/maintenance/", self.subject(SERVICES, IDS), parameters, audits=[CHECKS])

    def maintain_node(self) -> Iterator[Request]:
        """Yields one whole maintenance of the node, during which only the passing instances are read."""
        for check in self.state[CHECKS].values():
            if check["CheckID"].startswith("_service_maintenance:"):
                yield Request("PUT", "agent/service/maintenance/", escaped(check["ServiceID"]), "enable=false",
                              audits=[CHECKS])
        yield Request("PUT", "agent/maintenance", query=self.dice.choice(["", "enable=yes"]), audits=[CHECKS])
        yield Request("PUT", "agent/maintenance", query=query(enable="true", reason=self.dice.maybe(0.5, "a reboot")))
        for name in ("web", "db", ANCHOR):
            yield Request("GET", "health/service/", name, "passing")
        yield Request("PUT", "agent/maintenance", query="enable=false", audits=AGENT_AUDITS)

    def read_agent(self) -> Request:
        route = self.dice.choice(["agent/services", "agent/checks", "agent/service/"])
        if route == "agent/service/":
            return Request("GET", route, self.subject(SERVICES, IDS))
        return Request("GET", route, query=query(filter=self.filter(route)))

    def node(self) -> str:
        return self.dice.mostly(NODES, ["", NODES[0].upper()])

    def register(self) -> Request:
        dice = self.dice
        node = self.node().lower()
        body = present(
            Node=node, Address=dice.mostly(["10.1.0.1", "10.1.0.1", "10.1.0.2", "node.example"], [""], 0.03),
            ID=dice.maybe(0.01, "malformed"), Datacenter=dice.mostly([None, "dc1"], ["elsewhere"], 0.02),
            NodeMeta=dice.maybe(0.3, {"rack": "1"}, {"rack": "2", "env": "prod"}), SkipNodeUpdate=dice.maybe(0.1, True),
            TaggedAddresses=dice.maybe(0.1, {"wan": "10.2.0.1"}),
        )
        service_id = dice.choice(IDS)
        if dice.chance(0.75):
            service = body["Service"] = self.service() | present(EnableTagOverride=dice.maybe(0.05, True))
            service["Service"] = self.name(service)
            service_id = service.get("ID") or service["Service"] or service_id
        checks = [self.catalog_check(check, service_id) for check in dice.sample(CHECK_IDS, dice.choice([0, 0, 1, 2]))]
        body |= {"Check": checks[0]} if len(checks) == 1 else present(Checks=checks or None)
        return Request("PUT", "catalog/register", body=body, audits=node_audits(node))

    def catalog_check(self, check: str, service: str) -> dict[str, Any]:
        status = self.dice.maybe(0.9, "passing", *STATUSES.values())
        return present(CheckID=self.dice.maybe(0.9, check), Name=check, Status=status, ServiceID=service,
                       Notes=self.dice.maybe(0.2, "a note"), Node=self.dice.maybe(0.02, "another"))

    def deregister(self) -> Request:
        node = self.dice.mostly([self.node()], ["nowhere"])
        part = self.dice.mostly([{"ServiceID": self.dice.choice(IDS)}, {"CheckID": self.dice.choice(CHECK_IDS)}],
                                [{}], 0.15)
        return Request("PUT", "catalog/deregister", body={"Node": node, **part},
                       audits=[*node_audits(node), SESSIONS, KEYS])

    def filter(self, route: str) -> str | None:
        return expression(self.dice, route) if route in SELECTORS and self.dice.chance(0.3) else None

    def read(self, route: str, subject: str, **parameters: object) -> Request:
        parameters["node-meta"] = self.dice.maybe(0.05, "rack:1", "env:prod", "rack", ["rack:2", "env:prod"])
        return Request("GET", route, escaped(subject), query(filter=self.filter(route), **parameters))

    def read_service(self) -> Request:
        dice = self.dice
        route = dice.choice(["health/service/", "health/service/", "catalog/service/", "health/checks/"])
        tags = dice.sample([*TAGS, "PRIMARY", "unknown"], dice.choice([0, 0, 0, 1, 1, 2]))
        passing = dice.maybe(0.4, dice.mostly(["", "1", "true", "false"], ["yes"]))
        return self.read(route, dice.mostly(NAMES, ["", "unknown", "DB", "we"], 0.1), tag=tags, passing=passing)

    def read_catalog(self) -> Request:
        node = self.dice.mostly([LOOPBACK, self.node()], ["nowhere"])
        state = self.dice.mostly(["any", *STATUSES.values()], ["", "unknown", "fine"])
        return self.read(*self.dice.choice([("catalog/services", ""), ("catalog/nodes", ""), ("catalog/node/", node),
                                            ("health/node/", node), ("health/state/", state)]))

    def read_cluster(self) -> Request:
        return Request("GET", self.dice.choice(["agent/self", "agent/members", "status/leader", "status/peers",
                                                "catalog/datacenters", "unknown"]))


def node_audits(node: str) -> list[str]:
    return [f"/v1/{route}/{node.lower() or NODES[0]}" for route in ("catalog/node", "health/node")]
