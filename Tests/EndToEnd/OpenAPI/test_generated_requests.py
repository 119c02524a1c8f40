"""Sends generated requests for every operation. Fails on a 500, a crash, or a reply that the document lacks."""
from pathlib import Path

from launcher import ROOT, Member, check, shown
from packages import virtual_environment

CHECKS = ["status_code", "content_type", "response_headers", "response_schema"]


def install() -> Path:
    return virtual_environment("schemathesis", "schemathesis==4.32.5") / "bin/schemathesis"


def main(*words: str, examples: int = 200) -> None:
    """Sends this many examples for each operation. Words go to Schemathesis."""
    member = Member()
    member.start("--admin-socket", member.admin_socket)
    checks = ",".join(["no_internal_error", *(f"{name}_conformance" for name in CHECKS)])
    generate = ["env", f"PYTHONPATH={Path(__file__).parent}", "SCHEMATHESIS_HOOKS=hooks", f"HOME={Path.cwd()}",
                "LANG=C.UTF-8", install(), "run", ROOT / "docs/openapi.yaml", "--url", member.url,
                "--max-examples", examples, "--checks", checks, "--phases", "examples,coverage,fuzzing",
                "--suppress-health-check", "all", "--request-timeout", 20, "--continue-on-failure", *words]
    check(shown(*generate), "the API differs from its description")
    # Tokens and roles can be changed only once access control is on.
    token = member.require_tokens().token
    check(shown(*generate, "--include-path-regex", "^/v1/auth/", "--header", f"Authorization: Bearer {token}"),
          "the API of tokens and roles differs from its description")
    check(member.is_ready(), "the member is no longer ready")
