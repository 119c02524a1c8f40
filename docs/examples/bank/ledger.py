"""The bank's statements for PostgreSQL, which the variables PGHOST, PGUSER and so on name."""

import os

import concord


def entry(lock: concord.Lock, step: str, number: int = 0) -> tuple[str, list[int | str]]:
    statement = "INSERT INTO ledger (pid, lock, token, step, number) VALUES (%s, %s, %s, %s, %s)"
    return statement, [os.getpid(), lock.path, lock.token, step, number]


def view(notice: str, stale: bool) -> tuple[str, list[int | str]]:
    return "CALL report(%s, %s, %s)", [os.getpid(), notice, stale]
