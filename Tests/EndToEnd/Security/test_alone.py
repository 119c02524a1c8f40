"""A secured member that restarts alone, before its first snapshot, judges tokens by its whole log."""
import contextlib
from pathlib import Path

from launcher import LOOPBACK, Member, check, form_secure, run, secret_flags, typed, until


def restart_alone(host: str) -> None:
    members = form_secure([Member(name, host, flags=secret_flags()) for name in "abc"])
    members[0].concord("token", "create", "gone", "--role", "admin", "--out", "gone.token")
    members[0].concord("token", "revoke", "gone")
    for member in members:
        member.process.kill()
    alone = members[0].launch()

    def status(token: str) -> int | None:
        headers = {"Authorization": f"Bearer {Path(f'{token}.token').read_text().strip()}"}
        with contextlib.suppress(OSError):
            return alone.ask("GET", "/v1/status", headers=headers).status
        return None

    until(lambda: (status("admin"), status("gone")) == (200, 401), "only the valid token is served", 10)
    check("[no_leader]" in typed([alone], "doctor").stdout, "the doctor does not name the trouble")


def on_loopback() -> None:
    restart_alone(LOOPBACK)


def exposed() -> None:
    run("ip", "address", "add", "10.0.0.1/32", "dev", "lo")
    restart_alone("10.0.0.1")


CASES = [on_loopback, exposed]
