"""Carries out the doctor's advice. Tests/RepositoryTests/DoctorTests.swift looks for each finding's id in a call."""
import contextlib
import json
import re
import shlex
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from launcher import PATIENCE, Member, check, typed, until

# It returns the findings, or None if no member answers.
Doctor = Callable[[], Any]
# A member that has just started has looked at itself by then.
RELAPSE_SECONDS = 2


def doctor_of(members: Sequence[Member]) -> Doctor:
    """Follows changes of the list, and of its members' TLS and tokens."""
    def findings() -> Any:
        return json.loads(typed(members, "--json", "doctor").stdout or "{}").get("findings")

    return findings


@contextlib.contextmanager
def curing(doctor: Doctor, name: str, *words: str, seconds: float = PATIENCE) -> Iterator[str]:
    """Waits for a finding with these words, and yields its advice. After the block, it must go and stay away."""
    def advice() -> str | None:
        return next((one["advice"] for one in doctor() or [] if one["id"] == name
                     and all(word in f"{one['text']} {one['advice']}" for word in words)), None)

    def is_gone() -> bool:
        findings = doctor()
        return findings is not None and all(one["id"] != name for one in findings)

    yield until(advice, lambda: f"{name} with {words}, but the doctor says: {doctor()}", seconds)
    until(is_gone, lambda: f"the end of {name}: {doctor()}", seconds)
    time.sleep(RELAPSE_SECONDS)
    check(is_gone(), f"{name} has come back")
    print(f"{name}: found and cured")


def command(advice: str, start: str) -> list[str]:
    """Returns the arguments of the command in the advice that begins with `concord START`."""
    found = re.search(f"'concord ({start}[^']*)'", advice)
    assert found, f"no 'concord {start}' in: {advice}"
    return shlex.split(found[1])
