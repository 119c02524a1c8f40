"""The faults of the day. Each begins before its `yield`, and has ended when it returns."""
import os
import signal
import time
from dataclasses import dataclass, field
from pathlib import Path

from launcher import concord, leader
from surroundings import query, replace_file

# Most faults outlast the TTL of 5 s. None leaves a job less than half of its period of 20 s.
DURATIONS = [1, 3, 6, 7, 8]


@dataclass
class Fault:
    """What the test knows of a fault. The times are in seconds since 1970, like those of the ledger."""

    kind: str
    seconds: int
    about: str = ""
    began: float = field(default_factory=time.time)
    ended: float = 0
    # The processes that were killed, the instances whose processes may be new, and the member that cannot answer.
    killed: list = field(default_factory=list)
    renewed: list = field(default_factory=list)
    absent: object = None
    # Whether leases can run out, so that a run's result may not be recorded.
    cuts_off: bool = False
    # Whether customers must not notice it.
    is_graceful: bool = False

    def wait(self):
        time.sleep(max(self.began + self.seconds - time.time(), 0))


def at_work(day, instances):
    """Returns an instance, most often one that leads or runs a job, and its process that does so."""
    rows = query("SELECT pid FROM ledger WHERE at > now() - interval '0.5 s' AND step IN ('leads', 'works')")
    busy = [(it, int(pid)) for it in instances for [pid] in rows if int(pid) in it.pids]
    chance, other, position = day.random.random(), day.random.choice(instances), day.random.random()
    return busy[int(position * len(busy))] if busy and chance < 0.75 else (other, None)


def any_member(day):
    return day.random.choice([leader(day.cluster.members), *day.cluster.members])


def kill(day, fault):
    victim, _ = at_work(day, day.instances)
    fault.about, fault.killed, fault.renewed = victim.name, victim.pids, [victim]
    fault.began = time.time()
    victim.kill()
    yield
    fault.seconds //= 2
    fault.wait()
    victim.launch().started()


def stop(day, fault):
    victim, _ = at_work(day, day.instances)
    fault.about, fault.renewed = victim.name, [victim]
    victim.ask_to_stop()
    yield
    victim.stopped()
    victim.launch().started()


def member_kill(day, fault):
    member = any_member(day)
    fault.about, fault.absent, fault.cuts_off = f"{member.name}, leads: {member.leads()}", member, True
    member.process.kill()
    yield
    fault.wait()
    member.start()


def frozen_member(day, fault):
    member = any_member(day)
    fault.about, fault.absent, fault.cuts_off = f"{member.name}, leads: {member.leads()}", member, True
    member.process.signal(signal.SIGSTOP)
    yield
    fault.wait()
    member.process.signal(signal.SIGCONT)


def late_token(day, fault):
    services = sorted({it.service for it in day.instances})
    chosen = day.random.sample(services, day.random.choice([2, 4]))
    fault.about, fault.cuts_off = ", ".join(chosen), True
    for service in chosen:
        concord("token", "rotate", service, "--overlap", "0s", "--out", f"{service}.next")
    yield
    fault.wait()
    for service in chosen:
        replace_file(f"{service}.token", Path(f"{service}.next").read_text())


def certificates(day, fault):
    """The clients get the new authority late."""
    fault.cuts_off = True
    day.cluster.replace_authority()
    yield
    fault.wait()
    day.cluster.trust_authority()


def proxy_errors(day, fault):
    status = day.random.choice([200, 401, 403, 404, 429, 500, 502, 503, 504])
    failing = day.random.sample(day.cluster.members, day.random.choice([1, 3, 3]))
    fault.about, fault.cuts_off = f"{status} for {len(failing)} of the members", True
    day.cluster.start_proxy(status, failing)
    yield
    fault.wait()
    day.cluster.start_proxy()


def forks(day, fault):
    """Has gunicorn replace its workers, or kills one of them. Celery replaces its children all day."""
    victim, busy = at_work(day, [it for it in day.instances if it.service == "accounts"])
    former = victim.viewers
    fault.renewed = [victim]
    fault.began = time.time()
    if day.random.random() < 0.5:
        fault.about = f"SIGHUP to {victim.name}"
        os.kill(victim.master, signal.SIGHUP)
    else:
        fault.about = f"SIGKILL to a worker of {victim.name}"
        former = fault.killed = [busy or former[0]]
        os.kill(former[0], signal.SIGKILL)
    yield
    victim.ended(former)
    victim.started()


def deployment(day, fault):
    """Replaces both instances of a program, one after the other."""
    first, _ = at_work(day, day.instances)
    [second] = [it for it in day.instances if it.service == first.service and it is not first]
    fault.about, fault.renewed, fault.is_graceful = first.service, [first, second], True
    first.stop()
    first.launch().started()
    yield
    day.listed(first)
    second.stop()
    second.launch().started()


KINDS = {it.__name__.replace("_", "-"): it
         for it in [kill, stop, member_kill, frozen_member, late_token, certificates, proxy_errors, forks, deployment]}
# No program starts while it would be refused, since that counts as a mistake, and fails at once.
PAIRS = ["frozen-member+deployment", "member-kill+forks", "late-token+stop", "proxy-errors+stop"]
DRAWN = [*(kind for kind in KINDS if kind != "stop"), *PAIRS]
