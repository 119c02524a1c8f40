"""Bounds the waits and streams of generated requests, and keeps the member usable for the later ones."""

import itertools
import json
import re

import requests
import schemathesis

MEMBER = "http://127.0.0.1:7400"
UNITS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000}
DEFAULT_SETTINGS = requests.get(f"{MEMBER}/v1/cluster/settings").json().get("settings")
CLUSTER = requests.get(f"{MEMBER}/v1/version").headers["Concord-Cluster"]
CALLS = itertools.count()


def shorten(fields, name, limit):
    """Shortens a valid duration. Invalid ones stay, so that their refusal is tested."""
    value = fields.get(name)
    if isinstance(value, list) and len(value) == 1:
        value = value[0]
    part = r"([0-9]+)(ms|s|m|h)"
    milliseconds = sum(int(number) * UNITS[unit] for number, unit in re.findall(part, str(value)))
    if re.fullmatch(f"({part})+", str(value)) and 100 < milliseconds <= limit:
        fields[name] = "100ms"


def use_existing_objects(case):
    """Random leases, fencing tokens and paths would get nearly every request refused before it reaches the state."""
    for name in [name for name in case.headers if name.lower() != "authorization"]:
        del case.headers[name]
    # These take no lease, and once access control is on, this hook would not be granted one.
    if case.operation.path.startswith("/v1/auth/"):
        return
    path = case.path_parameters or {}
    if "path" in path:
        path["path"] = "fixture"
        requests.put(f"{MEMBER}/v1/kv/fixture", data="1")
    places = [(fields, "lease") for fields in (case.query, case.body) if isinstance(fields, dict) and "lease" in fields]
    if case.operation.path.startswith("/v1/leases/{id}"):
        places.append((path, "id"))
    for fields, name in places:
        fields[name] = requests.post(f"{MEMBER}/v1/leases", json={"ttl": "1s"}).json()["lease"]
        if "instance" in path:
            path.update(name="web", instance="one")
            requests.put(f"{MEMBER}/v1/services/web/one", json={"lease": fields[name], "address": "::1", "port": 1})


@schemathesis.hook
def before_call(context, case, kwargs):
    call = next(CALLS)
    if call % 2:
        use_existing_objects(case)
    # A random cluster id gets a request refused before anything else is looked at.
    elif call % 10 and "Concord-Cluster" in case.headers:
        case.headers["Concord-Cluster"] = CLUSTER
    if isinstance(case.body, dict):
        shorten(case.body, "wait", UNITS["h"])
    if isinstance(case.query, dict):
        shorten(case.query, "wait", 5 * UNITS["m"])
        shorten(case.query, "timeout", UNITS["m"])
        # These can wait for a revision that never comes.
        if {"min_revision", "revision", "after", "from"} & case.query.keys():
            case.query.setdefault("timeout", "100ms")


@schemathesis.hook
def after_call(context, case, response):
    if response.status_code >= 300:
        return
    if case.operation.label == "PUT /v1/cluster/settings":
        requests.put(f"{MEMBER}/v1/cluster/settings", json={"settings": DEFAULT_SETTINGS}).raise_for_status()
    if case.operation.label == "POST /v1/cluster/change":
        requests.delete(f"{MEMBER}/v1/cluster/change")


@schemathesis.check
def no_internal_error(context, response, case):
    """Unlike the built-in check, this allows the documented 501, 503, 504 and 507."""
    assert response.status_code != 500, "the member responded with 500"


@schemathesis.deserializer("application/x-ndjson")
def first_document(context, response):
    if not response.content:
        raise NotImplementedError("an idle stream has nothing to validate")
    return json.loads(response.content)


def send_without_stream(adapter, request, send=requests.adapters.HTTPAdapter.send, **options):
    """A stream never ends, so only its first document is checked."""
    response = send(adapter, request, **options)
    if response.headers.get("Content-Type") == "application/x-ndjson" and request.method != "HEAD":
        response.raw.connection.sock.settimeout(0.15)
        try:
            first = next(response.iter_lines(None), b"")
        except requests.ConnectionError:
            first = b""
        response.close()
        response._content, response._content_consumed = first, True
    return response


requests.adapters.HTTPAdapter.send = send_without_stream
