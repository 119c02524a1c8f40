"""Judges whether the bank has recovered from a fault in time."""
import time

from bank import CANDIDATES, VIEWERS
from customers import visit
from launcher import check
from surroundings import query

BOUND = 10
CALLERS = {"front": ["accounts", "teller"], "teller": ["accounts"]}


class Recovery:
    """Each condition must be seen to hold within the bound. It is not asked again after that."""

    def __init__(self, day, since):
        self.day, self.since = day, since
        self.admin = day.cluster.members[0]
        self.complaints = []
        self.current = set()
        self.behind = list(day.instances)
        self.unreached = {(caller, callee) for caller in day.instances for callee in day.instances
                          if callee.service in CALLERS.get(caller.service, [])}

    def wait(self):
        """Returns the seconds that it has taken."""
        conditions = [self.views, self.listings, self.balancers, self.election, self.deposits]
        while True:
            for instance in self.day.instances:
                check(instance.process.is_running(), f"{instance.name} has exited with {instance.process.returncode}")
            is_late = time.time() > self.since + BOUND
            check(not is_late or not self.complaints, f"not recovered within {BOUND} s: {self.complaints}")
            complaints = {condition: found for condition in conditions if (found := condition())}
            if not complaints:
                seconds = time.time() - self.since
                check(seconds <= BOUND, f"not recovered within {BOUND} s, but after {seconds:.1f} s: {self.complaints}")
                return seconds
            conditions, self.complaints = list(complaints), [it for found in complaints.values() for it in found]
            time.sleep(0.2)

    def views(self):
        rows = query(f"SELECT pid FROM views WHERE at > to_timestamp({self.since}) AND NOT stale "
                     f"AND notice = '{self.day.notice}'")
        self.current.update(int(pid) for [pid] in rows)
        complaints = []
        for instance in list(self.behind):
            pids = instance.viewers
            found = [f"the view of {instance.name} in process {it} is not current"
                     for it in pids if it not in self.current]
            if len(pids) < VIEWERS[instance.service]:
                found.append(f"{instance.name} has only {len(pids)} processes")
            if not found:
                self.behind.remove(instance)
            complaints += found
        return complaints

    def listings(self):
        complaints = []
        for service in "front", "accounts", "teller":
            reply = self.admin.ask("GET", f"/v1/services/{service}")
            listed = {it["port"] for it in reply.body.get("instances", [])}
            running = {it.port for it in self.day.instances if it.service == service}
            if listed != running:
                complaints.append(f"{service} is listed with the ports {sorted(listed)}, not {sorted(running)}")
        return complaints

    def balancers(self):
        for caller, service in {(caller, callee.service) for caller, callee in self.unreached}:
            for _ in range(2):
                answer = visit("GET", f"/{service}/notice", caller.port, seconds=2)
                port = answer.body["port"] if answer.status == 200 else None
                self.unreached -= {(caller, it) for it in self.day.instances if it.port == port}
        return [f"{caller.name} does not reach {callee.name}" for caller, callee in self.unreached]

    def election(self):
        expected = sum(CANDIDATES[it.service] for it in self.day.instances) - 1
        waiting = self.admin.ask("GET", "/v1/locks/bank/election").body.get("waiting")
        if waiting != expected:
            return [f"{waiting} candidates stand by, not {expected}"]
        return [] if self.has_step("leads", "now() - interval '1 s'") else ["nobody leads"]

    def deposits(self):
        return [] if self.has_step("deposited", f"to_timestamp({self.since})") else ["nothing is deposited"]

    @staticmethod
    def has_step(step, after):
        return query(f"SELECT 1 FROM ledger WHERE step = '{step}' AND at > {after} LIMIT 1")
