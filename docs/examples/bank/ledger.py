"""The bank's statements for PostgreSQL, which the variables PGHOST, PGUSER and so on name."""

import os

import concord

# These stand for two seconds of work, in steps that are much shorter than a fifth of the TTL.
AUDIT = ["begins", *["works"] * 7, "done"]


def entry(lock: concord.Lock, step: str, number: int = 0) -> tuple[str, list[int | str]]:
    statement = "INSERT INTO ledger (pid, lock, token, step, number) VALUES (%s, %s, %s, %s, %s)"
    return statement, [os.getpid(), lock.path, lock.token, step, number]


def is_done(run: concord.Run) -> tuple[str, list[int | str]]:
    return "SELECT is_done(%s, %s)", [run.path, period(run)]


def period(run: concord.Run) -> int:
    return int(run.period_start.timestamp())


def view(notice: str, stale: bool) -> tuple[str, list[int | str]]:
    return "CALL report(%s, %s, %s)", [os.getpid(), notice, stale]
