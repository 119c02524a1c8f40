"""Locks, guards, elections and scheduled jobs, on a real member."""

import asyncio
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from unittest import mock

import concord
import launcher
from launcher import PATIENCE, until
from real import Real, asynchronous, first

FORK = """
import os, sys, concord

def fails(action):
    try:
        action()
    except concord.ConcordError as error:
        return "forked" in str(error)

path = sys.argv[1]
client = concord.Client()
key, watch = client.follow(path), client.watch(path)
client.put(path, "0")
with client.register(path[1:], "127.0.0.1", 1, drain=0, wait_for_port=False), client.lock(path, ttl=60) as lock:
    if not os.fork():
        assert lock.wait_lost() and fails(lock.check) and fails(watch.next)
        assert fails(lambda: client.put(path, "x", fence=lock))
        client.increment(path)
        sys.exit(0)
    assert os.wait()[1] == 0
    assert client.holder(path).token == lock.token and client.instances(path[1:])
    assert client.increment(path) == 2
if not os.fork():
    with client.lock(path):
        client.increment(path)
    sys.exit(0)
assert os.wait()[1] == 0 and client.increment(path) == 4
assert any(node and node.text == "4" for node in key)
"""

FINALIZERS = """
import gc, sys, time, concord
from concord._runtime import runtime

def holding(path):
    with client.lock(path, ttl=600):
        yield

class Owner:
    def __init__(self, path):
        self.cycle, self.client, self.work = self, concord.Client(), holding(path)
        next(self.work)

    def __del__(self):
        try:
            self.client.get("/")
        except RuntimeError:
            self.client.close()

client = concord.Client()
gc.disable()
Owner(sys.argv[1])
runtime().post(gc.collect)
while client.holder(sys.argv[1]):
    time.sleep(0.05)
# This one is finalized when the interpreter has stopped the library's thread.
last = Owner(sys.argv[1])
"""

INHERITING = """
import sys, concord

client, path = concord.Client(), sys.argv[1]
client.guard(path, path + " outer")
client.put(path, "first")
sys.stdin.readline()
try:
    client.put(path, "late")
except concord.Fenced as error:
    print(error.code)
"""


class Locks(Real):
    def test_the_lock_of_a_command_binds_a_client_of_its_cluster_under_any_name_and_no_other(self):
        with self.client.lock(self.path) as lock:
            variables = {"CONCORD_LOCK": self.path, "CONCORD_FENCING_TOKEN": str(lock.token)}
        with mock.patch.dict(os.environ, variables, CONCORD_LOCK_CLUSTER=lock.cluster):
            self.assertRaises(concord.Fenced, concord.Client(f"localhost:{self.admin.port}").put, self.path, "a")
        with mock.patch.dict(os.environ, variables, CONCORD_LOCK_CLUSTER="f" * 32):
            self.assertEqual(concord.Client(f"localhost:{self.admin.port}").increment(self.path), 1)

    def test_a_program_under_the_command_is_fenced(self):
        def under(lock):
            return [launcher.PROGRAMS / "concord", "lock", "--ttl", "10m", lock, "--"]

        inner = f"{self.path}-inner"
        words = [*under(f"{self.path} outer"), *under(inner), sys.executable, "-c", INHERITING, self.path]
        child = launcher.Process("inheriting", words, env=os.environ, stdin=subprocess.PIPE)
        until(lambda: self.client.get(self.path) or not child.is_running(), "the first write")
        self.assertEqual(child.err, "")
        self.admin.call("DELETE", f"/v1/leases/{self.client.holder(inner).lease}")
        child.stdin.close()
        child.wait()
        self.assertEqual((child.out, self.client.get(self.path).text), ("stale_token\n", "first"))

    def test_the_handle_fences_from_any_thread_until_its_block_ends(self):
        with ThreadPoolExecutor() as threads:
            with self.client.lock(self.path, ttl=60) as lock:
                threads.submit(lock.guard, self.path, lock.path).result()
                threads.submit(lock.put, self.path, "1").result()
                threads.submit(lock.transaction, then=[concord.txn.increment(self.path)]).result()
                self.assertEqual(threads.submit(lock.get, self.path).result().text, "2")
            self.assertRaises(concord.LeaseLost, lock.put, f"{self.path}-unguarded", "")
            with self.assertRaises(concord.LeaseLost), self.client.lock(self.path, ttl=600) as lock:
                self.admin.call("DELETE", f"/v1/leases/{lock.id}")
                refusal = threads.submit(lock.put, f"{self.path}-unguarded", "").exception()
        self.assertIsInstance(refusal, concord.Fenced)

    @asynchronous
    async def test_the_handle_of_a_task_fences_in_a_task_that_the_block_has_not_started(self):
        async def write():
            return await (await locks.get()).increment(self.path)

        locks = asyncio.Queue()
        writer = asyncio.create_task(write())
        async with self.tasks.lock(self.path, ttl=60) as lock:
            await lock.guard(self.path, lock.path)
            locks.put_nowait(lock)
            self.assertEqual(await writer, 1)

    def test_threads_that_share_one_lock_object_exclude_each_other(self):
        def work(_):
            with shared as lock:
                inside.append(lock.token)
                time.sleep(0.02)
                self.assertEqual(inside[-1], lock.token)
            return lock.id

        shared, inside = self.client.lock(self.path, ttl=60), []
        with ThreadPoolExecutor(4) as threads:
            leases = list(threads.map(work, range(8)))
        self.assertEqual(inside, sorted(set(inside)))
        until(lambda: not any(map(self.lease_exists, leases)), "all leases are revoked")

    def test_a_wait_ends_in_time_and_leaves_the_queue(self):
        with self.client.lock(self.path, value="me", ttl=60), ThreadPoolExecutor() as threads:
            self.assertEqual(self.client.holder(self.path).text, "me")
            self.assertEqual(self.admin.get(f"/v1/locks{self.path}")["holder"]["process"]["pid"], os.getpid())
            self.assertRaisesRegex(RuntimeError, "for ever", self.client.lock(self.path).__enter__)
            for wait in [0, 0.5]:
                waiter = threads.submit(self.client.lock(self.path, wait=wait).__enter__)
                self.assertIsInstance(waiter.exception(PATIENCE), concord.LockTimeout)
            until(lambda: not self.waiting(), "the queue is empty")

    def test_a_value_arrives_unchanged_whether_or_not_it_fits_into_the_grant(self):
        longest = 4096 - len(f"path=%2F{self.name}&value=")
        for value in [None, b"", bytes(range(256)), b"x" * longest, b"x" * (longest + 1)]:
            with self.client.lock(self.path, value=value, ttl=60):
                self.assertEqual(self.client.holder(self.path).value, value)

    @asynchronous
    async def test_callers_that_are_cancelled_at_any_moment_leave_no_lock(self):
        async def hold():
            async with self.tasks.lock(self.path, ttl=600):
                pass

        for step in range(50):
            task = asyncio.create_task(hold())
            await asyncio.sleep(step / 10_000)
            task.cancel()
            await asyncio.wait([task])
            await asyncio.wait_for(hold(), PATIENCE)

    def test_a_guard_takes_only_the_current_token(self):
        with self.client.lock(self.path, ttl=60) as former, ThreadPoolExecutor() as threads:
            self.client.guard(self.path, self.path)
            concord.Client().put(self.path, "by another client in the block")
            self.assertIsInstance(threads.submit(self.client.put, self.path, "").exception(), concord.Fenced)
            for fence in [former, former.fence, [former, former.fence]]:
                threads.submit(self.client.put, self.path, "by a thread", fence=fence).result()
        self.assertRaises(concord.LeaseLost, self.client.put, self.path, "", fence=former)
        with self.client.lock(self.path, ttl=60):
            self.assertRaisesRegex(concord.Fenced, "stale_token", self.client.delete, self.path, fence=former.fence)
            self.client.unguard(self.path)
        self.client.delete(self.path)

    def test_a_holder_notices_each_way_of_taking_its_lock(self):
        for method, target in [
            ("DELETE", "/v1/locks{path}?lease={lease}"),
            ("DELETE", "/v1/leases/{lease}"),
            ("POST", "/v1/leases/{lease}/evict"),
        ]:
            with (
                self.assertRaisesRegex(concord.LeaseLost, "released|revoked"),
                self.client.lock(self.path, ttl=6) as it,
            ):
                self.admin.call(method, target.format(path=self.path, lease=it.id))
                self.assertTrue(it.wait_lost(PATIENCE))
            until(lambda: not self.client.holder(self.path), "the lock is free")

    def test_the_end_of_the_block_reveals_a_loss_since_the_last_renewal(self):
        with self.assertRaisesRegex(concord.LeaseLost, "released"), self.client.lock(self.path, ttl=600) as lock:
            self.admin.call("DELETE", f"/v1/locks{self.path}?lease={lock.id}")
        with self.assertRaises(concord.LeaseLost), self.client.lease(ttl=600) as lease:
            self.admin.call("DELETE", f"/v1/leases/{lease.id}")

    def test_a_key_under_the_lease_of_a_lock_is_no_loss_and_ends_with_the_lock(self):
        def succeed():
            with self.client.lock(self.path) as successor:
                return self.client.get(self.path, revision=successor.token)

        with ThreadPoolExecutor() as threads:
            with self.client.lock(self.path, ttl=9) as lock:
                found = threads.submit(succeed)
                self.client.put(self.path, "", lease=lock)
                until(self.waiting, "the successor waits")
                until(lambda: lock.remaining < 7, "time passes")
                until(lambda: lock.remaining > 7, "a renewal")
            self.assertIsNone(found.result(PATIENCE))

    def test_a_lease_belongs_to_its_process(self):
        child = launcher.Process(
            "fork", [sys.executable, "-W", "ignore::DeprecationWarning", "-c", FORK, self.path], env=os.environ
        )
        self.assertEqual((child.wait(2 * PATIENCE), child.err), (0, ""))

    def test_a_finalizer_hangs_neither_the_thread_that_renews_nor_the_exit(self):
        child = launcher.Process("finalizers", [sys.executable, "-c", FINALIZERS, self.path], env=os.environ)
        self.assertEqual((child.wait(PATIENCE), child.err), (0, ""))

    def test_a_leader_that_learns_of_its_loss_from_a_write_campaigns_again(self):
        def work(lock):
            terms.append(lock)
            if target := next(targets, None):
                self.admin.call("DELETE", target.format(path=self.path, lease=lock.id))
            return self.client.put(self.path, "")

        terms, targets = [], iter(["/v1/locks{path}?lease={lease}", "/v1/leases/{lease}"])
        self.client.lead(self.path, work, ttl=600)
        self.assertEqual(len(terms), 3)

    @asynchronous
    async def test_a_deposed_leader_is_cancelled_and_leads_again(self):
        async def work(lock):
            terms.append(lock)
            await asyncio.sleep(0 if len(terms) > 1 else PATIENCE)
            return lock.token

        terms = []
        leader = self.tasks.follow_holder(self.path)
        self.assertEqual([await anext(leader), await leader.latest()], [None, None])
        campaign = asyncio.create_task(self.tasks.lead(self.path, work, value="me", ttl=6))
        holder = await anext(leader)
        self.assertEqual(holder.text, "me")
        while not terms:
            await asyncio.sleep(0.01)
        self.admin.call("POST", f"/v1/leases/{holder.lease}/evict")
        self.assertGreater(await campaign, holder.token)


class Schedules(Real):
    # No test meets the end of such a period.
    @staticmethod
    def long_period():
        since_monday = (time.time() - 4 * 86400) % (7 * 86400)
        return {"period": timedelta(days=7), "offset": round(since_monday) - 3600, "ttl": 60}

    def results(self):
        return [run["result"] for run in self.admin.get(f"/v1/schedules{self.path}")["runs"]]

    def test_a_period_has_one_run_among_many_callers(self):
        runs, period = [], self.long_period()
        with ThreadPoolExecutor(4) as threads:
            ran = list(threads.map(lambda _: self.client.run_once(self.path, runs.append, **period), range(4)))
        self.assertEqual((sum(ran), len(runs), self.results()), (1, 1, ["succeeded"]))
        self.assertEqual(runs[0].period_end - runs[0].period_start, timedelta(days=7))
        self.assertAlmostEqual(runs[0].period_start.timestamp(), time.time() - 3600, delta=2 * PATIENCE)

    @asynchronous
    async def test_a_failed_run_is_repeated_only_on_request(self):
        async def fail(_):
            raise KeyError

        async def write(_):
            await self.tasks.put(self.path, "done")

        period = self.long_period()
        with self.assertRaises(KeyError):
            await self.tasks.run_once(self.path, fail, **period)
        ran = [await self.tasks.run_once(self.path, write, retry=retry, **period) for retry in (False, True, True)]
        self.assertEqual((ran, self.results()), ([False, True, False], ["succeeded", "failed"]))

    def test_a_run_waits_for_its_lock(self):
        runs, period = [], self.long_period()
        with ThreadPoolExecutor() as threads, self.client.follow_holder(self.path) as holders:
            with self.client.lock(self.path, ttl=60) as lock:
                self.assertFalse(threads.submit(self.client.run_once, self.path, self.fail, wait=0, **period).result())
                waiter = threads.submit(self.client.run_once, self.path, runs.append, **period)
                until(self.waiting, "the job waits")
            self.assertTrue(waiter.result(PATIENCE))
            self.assertGreater(runs[0].token, lock.token)
            first(holders, lambda holder: holder is None)

    def test_a_wrong_period_or_job_is_named(self):
        async def job(_):
            pass

        self.assertRaisesRegex(concord.ConcordError, "period", self.client.run_once, self.path, print, period="daily")
        # Only the second uses up the period, because nothing but its result shows that it is async.
        for wrong in [job, lambda run: job(run)]:
            with self.assertRaisesRegex(TypeError, "AsyncClient"):
                self.client.run_once(self.path, wrong, period="month", offset=-60)
        self.assertEqual(self.results(), ["failed"])
