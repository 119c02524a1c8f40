"""Judges the ledger and the customers' answers at the end of the day. Each function returns its complaints."""
import collections
from typing import NamedTuple

from surroundings import query

PERIOD = 20
OFFSETS = {"/bank/jobs/front": 0, "/bank/jobs/accounts": 5, "/bank/jobs/worker": 10, "/bank/jobs/teller": 15}
# A run's result is recorded within this many seconds of its last step, unless a fault prevents that.
RECORDING = 1


class Step(NamedTuple):
    at: float
    pid: int
    lock: str
    token: int
    step: str
    number: int


def read_ledger():
    rows = query("SELECT extract(epoch FROM at), pid, lock, token, step, number FROM ledger ORDER BY at")
    return [Step(*(kind(text) for kind, text in zip(Step.__annotations__.values(), row, strict=True))) for row in rows]


def overlaps(ledger):
    """Under each lock, tokens never fall, and each has one process."""
    latest = {}
    for step in ledger:
        last = latest.setdefault(step.lock, step)
        if step.token < last.token or (step.token == last.token and step.pid != last.pid):
            yield f"an overlap: {step} comes after {last}"
        else:
            latest[step.lock] = step


def lost_updates(ledger, visits, balance):
    """A deposit that has begun and has no last step may or may not count."""
    steps = [it for it in ledger if it.lock == "/bank/account"]
    booked = collections.Counter(it.number for it in steps if it.step == "deposited")
    told = collections.Counter(it.body["balance"] for it in visits if it.status == 200)
    for number in [number for counter in (booked, told) for number, count in counter.items() if count > 1]:
        yield f"a lost update: two deposits have made the balance {number}"
    for number in told.keys() - booked.keys():
        yield f"a customer was told the balance {number}, which the ledger lacks"
    least, most = max(booked, default=0), sum(it.step == "begins" for it in steps)
    if not least <= balance <= most:
        yield f"the balance is {balance}, and not from {least} to {most}"


def periods(job, began, ended):
    """Returns the beginnings of the periods that lie wholly within the day."""
    return [it for it in range(int(began) + 1, int(ended) - PERIOD + 1) if it % PERIOD == OFFSETS[job]]


def lost_runs(ledger, began, ended):
    done = {(it.lock, it.number) for it in ledger if it.step == "done"}
    for job in OFFSETS:
        for period in periods(job, began, ended):
            if (job, period) not in done:
                yield f"a lost run: {job} for the period from {period}"


def repeated_runs(ledger, faults):
    """A job is called again, and skips its work, only if a fault has come between its end and its result's record."""
    def is_excused(end):
        return any(fault.began - RECORDING <= end.at <= fault.ended and (fault.cuts_off or end.pid in fault.killed)
                   for fault in faults)

    ends = {}
    for step in ledger:
        end = ends.get((step.lock, step.number))
        if end and not (step.step == "skips" and is_excused(end)):
            yield f"a repeated run: {step} comes after {end}"
        if step.step in ("done", "skips"):
            ends[step.lock, step.number] = step


def broken_runs(ledger, faults):
    """A deployment lets a run end."""
    finished = {(it.lock, it.token) for it in ledger if it.step in ("done", "skips")}
    last_steps = {(it.lock, it.token): it for it in ledger if it.lock in OFFSETS}
    for run, step in last_steps.items():
        if run not in finished and any(it.is_graceful and it.began <= step.at <= it.ended for it in faults):
            yield f"a deployment has broken off a run after {step}"


def failed_visits(visits, faults):
    """nginx does not repeat a POST that meets a closing connection of the front, and answers with a page of its own."""
    for fault in faults:
        for visit in visits:
            is_within = fault.is_graceful and fault.began <= visit.began and visit.ended <= fault.ended
            if is_within and visit.status not in (200, 202) and (visit.status, fault.about) != (502, "front"):
                yield f"a deployment of {fault.about} has failed a customer: {visit}"
