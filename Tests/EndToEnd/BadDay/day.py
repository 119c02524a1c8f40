"""Leads the bank through its faults, and has it judged."""
import random
import time

import audit
from bank import open_bank
from customers import ROUTES, Customers
from launcher import Process, check, until
from recovery import BOUND, Recovery
from surroundings import Cluster, start_broker, start_database
from troubles import DURATIONS, KINDS, Fault

# A thread or task of the example has died of an exception.
DEATHS = ["Exception in thread", "Exception in ASGI", "Exception in 'lifespan'", "SynchronousOnlyOperation",
          "Error handling request", "raised unexpected", "panic"]


class Day:
    def __init__(self, seed):
        self.random = random.Random(seed)
        start_database()
        start_broker()
        self.cluster = Cluster()
        self.instances = open_bank(self.cluster, self.random)
        self.began = time.time()
        self.customers = Customers()
        self.faults = []
        self.notice = "open"
        self.slowest = Recovery(self, self.began).wait()

    def draw(self, kinds, count):
        """Every kind comes once before any comes again."""
        drawn = []
        while len(drawn) < count:
            drawn += self.random.sample(kinds, len(kinds))
        return drawn[:count]

    def suffer(self, kinds, seconds=0):
        """The faults of a pair such as "late-token+stop" begin in that order, and also end in it."""
        time.sleep(self.random.uniform(1, 3))
        lasting = {it: self.lasting_processes(it) for it in self.instances}
        under_way = []
        for kind in kinds.split("+"):
            fault = Fault(kind, seconds or self.random.choice(DURATIONS))
            self.faults.append(fault)
            under_way.append((fault, steps := KINDS[kind](self, fault)))
            next(steps)
            fault.is_graceful = fault.is_graceful and kind == kinds
            print(f"{fault.began:.0f}: {kind} {fault.about}")
        self.publish(f"notice {len(self.faults)}")
        for fault, steps in under_way:
            next(steps, None)
            fault.ended = time.time()
        recovery = Recovery(self, fault.ended)
        seconds = recovery.wait()
        self.slowest = max(self.slowest, seconds)
        print(f"    lasted {fault.ended - under_way[0][0].began:.1f} s; recovered in {seconds:.1f} s",
              *(f"(last: {it})" for it in recovery.complaints[:1]))
        for instance, pids in lasting.items():
            is_renewed = any(instance in fault.renewed for fault, _ in under_way)
            check(is_renewed or self.lasting_processes(instance) == pids, f"a process of {instance.name} was restarted")

    @staticmethod
    def lasting_processes(instance):
        return {instance.master} if instance.service == "worker" else set(instance.viewers)

    def publish(self, notice):
        absent = [fault.absent for fault in self.faults if not fault.ended]
        member = next(it for it in self.cluster.members if it not in absent)
        until(lambda: member.ask("PUT", "/v1/kv/bank/config/notice?timeout=1s", notice).status == 200, "a new notice")
        self.notice = notice

    def listed(self, instance):
        def is_listed():
            found = self.cluster.members[0].get(f"/v1/services/{instance.service}")["instances"]
            return instance.port in [it["port"] for it in found]

        until(lambda: instance.service == "worker" or is_listed(), f"{instance.name} is listed", BOUND)

    def close(self, seconds_min):
        """The periods in which the last fault fell are judged too."""
        time.sleep(max(self.began + seconds_min - time.time(), audit.PERIOD if self.faults else 0))
        self.publish("closed")
        Recovery(self, time.time()).wait()
        ended = time.time()
        visits = self.customers.leave()
        for instance in self.instances:
            instance.ask_to_stop()
        for instance in self.instances:
            instance.stopped()
        ledger = audit.read_ledger()
        balance = int(self.cluster.members[0].value("/bank/balance"))
        served = {it.route for it in visits if it.status in (200, 202)}
        findings = [
            audit.overlaps(ledger), audit.lost_updates(ledger, visits, balance),
            audit.lost_runs(ledger, self.began, ended), audit.repeated_runs(ledger, self.faults),
            audit.broken_runs(ledger, self.faults), audit.failed_visits(visits, self.faults),
            [f"a program has failed: {it}" for it in visits if it.status == 500],
            [f"no customer was served at {route}" for route in ROUTES if route not in served],
            [f"{it.paths[1].name} has {text!r}" for it in Process.started for text in DEATHS
             if not it.name.startswith("member") and text in it.err],
        ]
        complaints = [complaint for found in findings for complaint in list(found)[:3]]
        check(not complaints, "\n".join(complaints))
        runs_count = sum(len(audit.periods(job, self.began, ended)) for job in audit.OFFSETS)
        terms_count = len({it.token for it in ledger if it.step == "leads"})
        print(f"{len(self.faults)} faults in {ended - self.began:.0f} s, recovery within {self.slowest:.1f} s; "
              f"{balance} deposits, {terms_count} terms, {runs_count} periods, "
              f"{sum(it.step == 'skips' for it in ledger)} calls that found their period done")
