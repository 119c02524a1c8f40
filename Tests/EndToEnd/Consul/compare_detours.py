"""Requests that clear the way for one whose effect would show an allowed difference."""
from collections.abc import Iterator
from typing import Any

from compare_catalog import node_audits
from compare_requests import CHECKS, KEYS, SERVICES, SESSIONS, Request, State, escaped


class Detours:
    def __init__(self, state: State) -> None:
        self.state = state
        self.last_registration = b""

    def before(self, request: Request) -> Iterator[Request]:
        body = request.folded
        if request.method != "PUT" or not isinstance(body, dict):
            return
        if request.route in ("agent/service/register", "agent/check/register"):
            if "replace-existing-checks" in request.query:
                yield from self.end_maintenance(str(body.get("id") or body.get("name")))
            if request.content != self.last_registration:
                yield from self.remove_agent_checks(request.route, body)
            self.last_registration = request.content
        elif request.route == "catalog/register" and isinstance(body.get("service"), dict):
            yield from self.remove_catalog_checks(str(body["node"]), body["service"])
        elif request.route == "catalog/deregister" and not body.get("serviceid") and not body.get("checkid"):
            for session in self.state[SESSIONS]:
                if session["Node"].lower() == str(body["node"]).lower():
                    yield Request("PUT", "session/destroy/", session["ID"], audits=[SESSIONS, KEYS])

    def end_maintenance(self, service: str) -> Iterator[Request]:
        if f"_service_maintenance:{service}" in self.state[CHECKS]:
            yield Request("PUT", "agent/service/maintenance/", escaped(service), "enable=false", audits=[CHECKS])

    def remove_agent_checks(self, route: str, body: dict[str, Any]) -> Iterator[Request]:
        """Removes the checks that would be defined anew, or whose service would get another name or other tags."""
        subject = str(body.get("id") or body.get("name"))
        defined, renamed = [subject], None
        if route == "agent/service/register":
            given = [body.get("check"), *(body["checks"] if isinstance(body.get("checks"), list) else [])]
            checks = [check for check in given if isinstance(check, dict) and any(check.values())]
            defined = [check.get("checkid") or f"service:{subject}{f':{number}' if len(checks) > 1 else ''}"
                       for number, check in enumerate(checks, 1)]
            renamed = subject if is_renamed(self.state[SERVICES].get(subject), body["name"], body.get("tags")) else None
        for name, check in self.state[CHECKS].items():
            if check["ServiceID"] == renamed and check["Type"] == "maintenance":
                yield from self.end_maintenance(subject)
            elif check["ServiceID"] == renamed or name in defined:
                yield Request("PUT", "agent/check/deregister/", escaped(name), audits=[CHECKS])

    def remove_catalog_checks(self, node: str, service: dict[str, Any]) -> Iterator[Request]:
        """Removes the checks of a service that would get another name or other tags."""
        services, checks = (self.state.get(audit) for audit in node_audits(node))
        subject = service.get("id") or service["service"]
        if services and is_renamed(services["Services"].get(subject), service["service"], service.get("tags")):
            for check in checks or []:
                if check["ServiceID"] == subject:
                    body = {"Node": check["Node"], "CheckID": check["CheckID"]}
                    yield Request("PUT", "catalog/deregister", body=body, audits=node_audits(node))


def is_renamed(old: dict[str, Any] | None, name: object, tags: object) -> bool:
    return old is not None and (old["Service"], old["Tags"]) != (name, tags or [])
