"""Validates docs/openapi.yaml strictly, generates a Python client from it, and uses that on a secure member."""
import re
from pathlib import Path

from launcher import ENVIRONMENT, ROOT, Member, check, run
from packages import virtual_environment

DOCUMENT = ROOT / "docs/openapi.yaml"
HERE = Path(__file__).resolve().parent


def install():
    return virtual_environment("openapi-client", "openapi-python-client==0.29.1", "openapi-spec-validator==0.9.0",
                               "ruamel.yaml==0.19.1", "PyYAML==6.0.5") / "bin"


def main():
    tools = install()
    ENVIRONMENT["PYTHONPATH"] = "."
    print(run(tools / "python", HERE / "validate.py", DOCUMENT), end="")

    # The generator knows no streams, so it is told to take them for single documents. Any other warning is a failure.
    streams = "content_type_overrides: {application/x-ndjson: application/json}"
    Path("generator.yaml").write_text(f"post_hooks: []\n{streams}\n")
    run(tools / "openapi-python-client", "generate", "--path", DOCUMENT, "--config", "generator.yaml", "--meta", "none",
        "--output-path", "generated", "--fail-on-warning")
    described = len(re.findall(r"(?m)^ +operationId:", DOCUMENT.read_text()))
    generated = len(list(Path("generated/api").glob("*/[a-z]*.py")))
    check(generated == described, f"{generated} of {described} operations were generated")

    member = Member().with_certificate().start().require_tokens()
    print(run(tools / "python", HERE / "use_generated.py", member.url, "pki/ca.crt", "admin.token"), end="")
