"""Three real members, of which some are frozen or dead."""

import contextlib
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import concord
from launcher import PATIENCE, until
from real import Real, first


@contextlib.contextmanager
def frozen(*members):
    for member in members:
        member.process.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for member in members:
            member.process.signal(signal.SIGCONT)


class Faults(Real):
    members_count = 3

    def test_a_lock_a_waiter_and_a_watch_outlive_their_frozen_member(self):
        def wait():
            with client.lock(self.path, ttl=20):
                return client.increment(self.path)

        members = sorted(self.members, key=lambda member: member.ready().get("/v1/status")["role"] == "leader")
        client = self.enterContext(concord.Client([member.url for member in members]))
        key = client.follow(self.path)
        key.latest()
        with ThreadPoolExecutor() as threads, contextlib.ExitStack() as fault:
            with client.lock(self.path, ttl=20) as lock:
                waiter = threads.submit(wait)
                until(self.waiting, "the waiter")
                fault.enter_context(frozen(members[0]))
                until(lambda: lock.remaining < 14, "time passes")
                until(lambda: lock.remaining > 14, "a renewal")
                client.increment(self.path)
            self.assertEqual(waiter.result(PATIENCE), 2)
            first(key, lambda node: node and node.text == "2")

    def test_a_holder_is_told_when_all_members_freeze_and_a_registration_returns(self):
        with self.client.register(self.name, "127.0.0.1", 1, ttl=5, drain=0, wait_for_port=False) as registration:
            loss = self.assertRaisesRegex(concord.LeaseLost, "not renewed in time")
            with loss, self.client.lock(self.path, ttl=5) as lock, frozen(*self.members):
                self.assertTrue(lock.wait_lost(5))
                until(lambda: not registration.registered, "the registration lapses")
            until(lambda: registration.registered, "the registration returns")

    def test_each_write_counts_once_and_is_watched_once_while_the_leader_dies(self):
        def count():
            sums = []
            while time.monotonic() < end:
                sums.append(self.client.increment(self.path))
            return sums

        leader = until(
            lambda: [it for it in self.members if it.ready().get("/v1/status")["role"] == "leader"], "a leader"
        )
        watch = self.client.watch(self.path)
        watch.next(PATIENCE)
        end = time.monotonic() + PATIENCE
        with ThreadPoolExecutor() as threads:
            counters = [threads.submit(count) for _ in range(3)]
            until(lambda: self.client.get(self.path), "the first write")
            leader[0].stop(signal.SIGKILL)
            leader[0].start()
            end = 0
            sums = sorted(number for counter in counters for number in counter.result())
        self.assertEqual(sums, list(range(1, int(self.client.get(self.path).text) + 1)))
        self.assertEqual([int(watch.next(PATIENCE).changes[0].node.text) for _ in sums], sums)
