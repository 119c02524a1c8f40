"""A secured member that restarts alone, before its first snapshot, judges tokens and its age by its whole log."""
import contextlib
from pathlib import Path

from launcher import LOOPBACK, Member, check, form_secure, run, secret_flags, typed, until


def restart_alone(host: str) -> None:
    members = form_secure([Member(name, host, flags=secret_flags()) for name in "abc"])
    members[0].put("/key", "value")
    members[0].concord("token", "create", "gone", "--role", "admin", "--out", "gone.token")
    members[0].concord("token", "revoke", "gone")
    for member in members:
        member.process.kill()
    check("\nlast change   20" in run("concordd", "verify", "--data", "a"), "verify does not date the data")
    alone = members[0].launch()

    def status(token: str) -> int | None:
        headers = {"Authorization": f"Bearer {Path(f'{token}.token').read_text().strip()}"}
        with contextlib.suppress(OSError):
            return alone.ask("GET", "/v1/status", headers=headers).status
        return None

    until(lambda: (status("admin"), status("gone")) == (200, 401), "only the valid token is served", 10)
    said = typed([alone], "doctor").stdout
    check("[no_leader]" in said and "latest change" in said, f"the doctor omits the trouble or the age: {said}")


def on_loopback() -> None:
    restart_alone(LOOPBACK)


def exposed() -> None:
    run("ip", "address", "add", "10.0.0.1/32", "dev", "lo")
    restart_alone("10.0.0.1")


CASES = [on_loopback, exposed]
