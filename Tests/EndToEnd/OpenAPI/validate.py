"""Validates an OpenAPI document more strictly than its users' tools do. Usage: validate.py FILE"""

import re
import sys
from pathlib import Path

import yaml
from jsonschema import Draft202012Validator
from openapi_spec_validator import OpenAPIV31SpecValidator
from ruamel.yaml import YAML

ROOT = Path(__file__).resolve().parents[3]
KEYWORDS = {*Draft202012Validator.VALIDATORS, "description", "required", "readOnly", "contentEncoding"}
# Only agents send this.
OTHER_HEADERS = {"concord-machine"}


def objects(item, place=""):
    """Yields every mapping at any depth, apart from those in examples."""
    if isinstance(item, dict):
        yield place, item
    children = item.items() if isinstance(item, dict) else enumerate(item) if isinstance(item, list) else []
    for name, child in children:
        if name not in ("example", "examples"):
            yield from objects(child, f"{place}/{name}")


def schema_faults(api):
    for place, item in objects(api):
        is_schema = re.search(r"/(schema|items|(schemas|properties)/[^/]+|(one|any|all)Of/\d+)$", place)
        if is_schema and not place.endswith("/properties"):
            # An unquoted comma in a description makes a key of what follows it.
            yield from (f"{place}: unknown keyword {name!r}" for name in item.keys() - KEYWORDS - {"default"})
            if "default" in item:
                yield f"{place}: generated clients would send this default with every request; describe it instead"


def example_faults(api):
    for place, item in objects(api):
        if "schema" in item and not place.endswith("x-ndjson"):
            examples = [example["value"] for example in item.get("examples", {}).values()]
            validator = Draft202012Validator({**item["schema"], "components": api["components"]})
            for example in examples + ([item["example"]] if "example" in item else []):
                yield from (f"{place}: example: {error.message}" for error in validator.iter_errors(example))


def header_faults(api):
    declared = {item["name"].lower() for _, item in objects(api) if item.get("in") == "header"}
    source = "".join(path.read_text() for path in (ROOT / "Sources/Protocols/ConcordEndpoints").rglob("*.swift"))
    read = set(re.findall(r'"((?:concord|if|idempotency)-[a-z-]+)"', source))
    yield from (f"the header {name} is read or declared, but not both" for name in (read ^ declared) - OTHER_HEADERS)
    for path, item in api["paths"].items():
        for method, operation in item.items():
            parameters = operation.get("parameters", []) if method != "parameters" else []
            names = {parameter.get("name") or parameter["$ref"].split("/")[-1] for parameter in parameters}
            if "timeout" in names and not ("cluster" in names and "409" in operation["responses"]):
                yield f"{method} {path} needs the parameter Concord-Cluster and the response 409"


def faults(text):
    # Unlike PyYAML, this reader refuses a repeated key.
    api = YAML(typ="safe", pure=True).load(text)
    if api != yaml.safe_load(text):
        yield "YAML 1.1 and YAML 1.2 read different values; quote the words and numbers that are meant as text"
    yield from (error.message for error in OpenAPIV31SpecValidator(api).iter_errors())
    yield from schema_faults(api)
    yield from example_faults(api)
    yield from header_faults(api)


if found := sorted(set(faults(Path(sys.argv[1]).read_text()))):
    sys.exit("\n".join(found))
print("openapi: the document is valid")
