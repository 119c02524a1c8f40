"""The grant that takes a lock with its lease, against scripted members."""

import asyncio
import gc
import os
import signal
import sys
import threading
import time
import warnings
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock
from urllib.parse import parse_qs

import concord
from launcher import PATIENCE, Process, until
from scripted import BROKEN, SILENT, TTL, Answer, Scripted, problem, suspend

GRANT, CLAIM, REVOCATION = "POST /v1/leases", "POST /v1/locks", "DELETE /v1/leases"
HELD = Answer({"lease": "a", "revision": 1, "lock_held": True}, 201)

# The process that asks for the lock ends at SIGUSR1.
ENDING = """
import multiprocessing.util, signal, sys, threading, concord

way, start_method, *endpoints = sys.argv[1:]
client = concord.Client(endpoints)
client.get("/a")

def lead():
    client.lead("/a", print, ttl=200)

def signalled():
    signal.signal(signal.SIGUSR1, lambda *_: sys.exit(0))
    lead()

def beside_daemon():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    threading.Thread(target=lead, daemon=True).start()
    signal.sigwait([signal.SIGUSR1])

def only_in_last_thread():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    threading.Thread(target=lambda: threading.main_thread().join() or beside_daemon()).start()

def in_last_thread():
    client.get("/a")
    only_in_last_thread()

if __name__ == "__main__" and start_method:
    child = multiprocessing.get_context(start_method).Process(target=globals()[way])
    child.start()
    child.join()
    sys.exit(child.exitcode)
elif __name__ == "__main__":
    globals()[way]()
"""


class Grants(Scripted):
    def setUp(self):
        super().setUp()
        self.grants_take_locks = True

    def lost(self, answer):
        """The grant takes effect, and the client gets this instead of its answer."""
        return lambda seen: self.usual(seen) and answer

    def leave_grants_unanswered(self):
        self.script(GRANT, then=lambda seen: self.lost(SILENT)(seen) if "Concord-Lock" in seen.headers else None)

    def assert_orphan_is_revoked(self):
        first = self.requests(GRANT)[0]
        lease = until(lambda: self.grants.get(first.headers["Concord-Client"]), "the grant")
        self.arrived(f"{REVOCATION}/{lease:016x}")
        self.assertEqual(len(self.grants), 1)
        self.assertIn("Concord-Lock", first.headers)
        self.assertIn(first.body, [it.body for it in self.requests(GRANT) if "Concord-Lock" not in it.headers])

    def test_a_waiter_counts_each_spell_of_refusals_by_itself(self):
        spell = [problem(401, "unauthenticated")] * 8
        self.script(GRANT, HELD)
        self.script(CLAIM, *spell, problem(409, "lock_timeout"), *spell)
        with mock.patch("concord._limits.REFUSED_CLAIM_PAUSE", 0.01), self.client.lock("/a", ttl=TTL):
            self.assertGreaterEqual(len(self.requests(CLAIM)), 18)

    def test_a_free_lock_and_its_release_take_two_requests(self):
        with self.client.lock("/a b", ttl=TTL, value=b"a +&\xff") as lock:
            self.assertEqual(lock.token, 7)
        # A busy machine may bring about a second attempt at either.
        grant, release = {it.headers.get("Concord-Client"): it for it in self.seen}.values()
        self.assertEqual(grant.headers["Concord-Lock"], "path=%2Fa%20b&value=a%20%2B%26%FF")
        self.assertEqual(f"{release.method} {release.path}", f"{REVOCATION}/{lock.id}")
        self.assertEqual(release.headers["Concord-Fencing-Token"], '7; lock="/a%20b"')

    def test_the_header_keeps_an_empty_value_and_is_left_out_if_too_long(self):
        for value, header in [
            (None, "path=%2Fa"),
            ("", "path=%2Fa&value="),
            ("x" * 4080, "path=%2Fa&value=" + "x" * 4080),
            ("x" * 4081, None),
        ]:
            with self.client.lock("/a", ttl=TTL, value=value):
                self.assertEqual(self.requests(GRANT)[-1].headers.get("Concord-Lock"), header)

    def test_a_replayed_grant_is_followed_by_a_request_for_the_lock(self):
        self.script(GRANT, self.lost(BROKEN))
        with self.client.lock("/a", ttl=TTL) as lock:
            self.assertEqual((self.requests(CLAIM)[0].body["lease"], len(self.grants)), (lock.id, 1))

    def test_a_lock_that_the_grant_has_found_held_is_waited_for_at_once_or_not_at_all(self):
        self.script(GRANT, then=HELD)
        self.assertRaises(concord.LockTimeout, self.client.lock("/a", ttl=TTL, wait=0).__enter__)
        self.arrived(REVOCATION)
        with self.client.lock("/a", ttl=TTL):
            self.assertEqual([it.body["wait"] for it in self.requests(CLAIM)], ["60000ms"])

    def test_a_cancelled_grant_leaves_no_lock(self):
        async def cancel():
            task = asyncio.create_task(self.tasks.lock("/a", ttl=TTL).__aenter__())
            await asyncio.to_thread(self.arrived, GRANT)
            task.cancel()
            await asyncio.wait([task])

        self.leave_grants_unanswered()
        asyncio.run(cancel())
        self.assert_orphan_is_revoked()

    def test_a_grant_that_times_out_leaves_no_lock(self):
        self.script(GRANT, lambda seen: suspend(31) or self.lost(BROKEN)(seen), BROKEN, problem(401, "unauthenticated"))
        with self.assertRaises(concord.Unavailable) as caught, self.client.lock("/a", ttl=TTL, wait=5):
            pass
        self.assertFalse(caught.exception.outcome_unknown)
        self.assert_orphan_is_revoked()

    def test_a_refusal_after_a_lost_answer_leaves_no_lock_and_its_id_is_not_used_again(self):
        self.client.put("/b", "")
        self.script(GRANT, self.lost(BROKEN), problem(403, "forbidden"))
        self.assertRaises(concord.AccessDenied, self.client.lock("/a", ttl=TTL).__enter__)
        self.client.put("/b", "")
        self.assert_orphan_is_revoked()
        self.assertEqual(len({it.headers["Concord-Client"][:32] for it in self.requests("PUT")}), 2)

    def test_a_plain_refusal_is_not_looked_into(self):
        self.script(GRANT, then=problem(403, "forbidden"))
        self.assertRaises(concord.AccessDenied, self.client.lock("/a", ttl=TTL).__enter__)
        self.client.close()
        self.assertEqual([it for it in self.seen if "Concord-Lock" not in it.headers], [])

    def test_a_grant_that_comes_too_late_to_be_used_is_revoked(self):
        self.script(GRANT, lambda _: suspend(11) or None)
        with self.client.lock("/a", ttl=20) as lock:
            slow, used = self.grants.values()
            self.assertEqual(int(lock.id, 16), used)
            self.arrived(f"{REVOCATION}/{slow:016x}")

    def test_a_page_of_a_proxy_in_place_of_the_answer_leaves_no_lock(self):
        self.script(GRANT, self.lost(Answer(b"<html>", 403)))
        with self.assertRaisesRegex(concord.ConcordError, "http_403") as caught, self.client.lock("/a", ttl=TTL):
            pass
        self.assertFalse(caught.exception.outcome_unknown)
        self.assert_orphan_is_revoked()

    def test_close_ends_a_grant_in_flight_and_waits_for_its_revocation(self):
        self.leave_grants_unanswered()
        with ThreadPoolExecutor() as threads:
            contender = threads.submit(self.client.lock("/a", ttl=TTL).__enter__)
            self.arrived(GRANT)
            began = time.monotonic()
            self.client.close()
            # On a busy machine, `close` may have given up.
            self.assertTrue(self.requests(REVOCATION) or time.monotonic() - began >= 2)
            self.assertRaisesRegex(concord.ConcordError, "closed", contender.result)
        self.assert_orphan_is_revoked()

    def end_process(self, way, start_method, *, during):
        Path("ending.py").write_text(ENDING)
        child = Process(way, [sys.executable, "ending.py", way, start_method, *self.endpoints], env=os.environ)
        self.arrived(during)
        os.kill(int(parse_qs(self.requests(GRANT)[0].headers["Concord-Process"])["pid"][0]), signal.SIGUSR1)
        self.assertEqual((child.wait(PATIENCE), child.err), (0, ""))

    def assert_ending_leaves_no_lock(self, way, start_method=""):
        self.leave_grants_unanswered()
        self.end_process(way, start_method, during=GRANT)
        self.assert_orphan_is_revoked()

    def test_a_process_that_exits_during_its_grant_leaves_no_lock(self):
        self.assert_ending_leaves_no_lock("signalled")

    def test_a_process_that_ends_during_the_grant_of_a_daemon_thread_leaves_no_lock(self):
        self.assert_ending_leaves_no_lock("beside_daemon")

    def test_a_forked_child_of_multiprocessing_leaves_no_lock(self):
        self.assert_ending_leaves_no_lock("signalled", "fork")

    def test_a_child_of_a_fork_server_that_has_used_the_client_during_its_import_leaves_no_lock(self):
        self.assert_ending_leaves_no_lock("signalled", "forkserver")

    def test_a_child_of_multiprocessing_cleans_up_after_its_last_thread(self):
        self.assert_ending_leaves_no_lock("in_last_thread", "fork")

    def test_a_child_of_multiprocessing_cleans_up_if_only_its_last_thread_uses_the_client(self):
        self.assert_ending_leaves_no_lock("only_in_last_thread", "fork")

    def test_a_daemon_thread_leaves_the_queue_when_its_process_ends(self):
        self.script(GRANT, then=HELD)
        self.script(CLAIM, then=SILENT)
        self.end_process("beside_daemon", "", during=CLAIM)
        self.arrived(REVOCATION)
        self.assertEqual(len({it.headers["Concord-Client"] for it in self.requests(GRANT)}), 1)

    def test_a_lock_that_is_cancelled_before_its_first_step_causes_no_warning(self):
        async def cancel():
            task = asyncio.create_task(self.tasks.lock("/a", ttl=TTL).__aenter__())
            await asyncio.sleep(0)
            task.cancel()
            await asyncio.wait([task])

        busy, cancelled = threading.Event(), threading.Event()
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always", RuntimeWarning)
            concord._runtime.runtime().post(lambda: busy.set() or cancelled.wait(PATIENCE))
            busy.wait(PATIENCE)
            asyncio.run(cancel())
            cancelled.set()
            self.client.get("/a")
            gc.collect()
        self.assertEqual([str(it.message) for it in caught if it.category is RuntimeWarning], [])

    def test_unanswered_grants_do_not_pile_up(self):
        def ids(*, with_lock):
            asked = self.requests(GRANT)
            return {it.headers["Concord-Client"] for it in asked if ("Concord-Lock" in it.headers) == with_lock}

        async def cancel():
            for count in range(1, 18):
                task = asyncio.create_task(self.tasks.lock("/a", ttl=TTL).__aenter__())
                await asyncio.to_thread(until, lambda n=count: len(ids(with_lock=True) | ids(with_lock=False)) == n, "")
                task.cancel()
                await asyncio.to_thread(until, lambda n=count: len(ids(with_lock=False)) == n, "a plain grant")

        self.script(GRANT, then=SILENT)
        asyncio.run(cancel())
        self.assertEqual(len(ids(with_lock=True)), 16)
