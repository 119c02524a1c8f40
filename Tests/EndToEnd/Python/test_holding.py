"""The rules of docs/reference/lock-holders.md, against scripted members."""

import asyncio
import contextlib
import gc
import logging
import os
import signal
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from unittest import mock
from urllib.parse import parse_qs

import concord
from launcher import PATIENCE, until
from scripted import BROKEN, CLUSTER, SILENT, TTL, Answer, Scripted, problem, renewed, suspend

GRANT, RENEWAL, CLAIM = "POST /v1/leases", "POST /v1/leases/keepalive", "POST /v1/locks"
REVOCATION = "DELETE /v1/leases"
HELD = problem(409, "lock_held", holder={"lease": "f" * 16, "token": 3})
STALE = problem(409, "stale_token")


class Holding(Scripted):
    @contextlib.contextmanager
    def losing(self, cause):
        with self.assertRaisesRegex(concord.LeaseLost, cause), self.client.lock("/a", ttl=TTL) as lock:
            yield lock

    def renew(self, lock):
        suspend(0.34 * TTL)
        until(lambda: lock.remaining > 0.7 * TTL, "a renewal")


class Time(Holding):
    def test_the_ttl_counts_from_before_the_first_attempt_of_the_grant(self):
        self.script(GRANT, lambda _: suspend(20) or BROKEN)
        with self.client.lease(ttl=TTL) as lease:
            self.assertLess(lease.remaining, TTL - 20)

    def test_the_ttl_counts_from_before_a_renewal_whose_answer_is_late(self):
        answer = self.hold_back(RENEWAL)
        with self.client.lock("/a", ttl=TTL) as lock:
            suspend(0.34 * TTL)
            self.arrived(RENEWAL)
            suspend(0.2 * TTL)
            answer.set()
            until(lambda: lock.remaining > 0.5 * TTL, "the renewal")
            self.assertLess(lock.remaining, 0.8 * TTL)

    def test_a_grant_that_took_most_of_the_ttl_is_replaced(self):
        self.script(GRANT, lambda _: suspend(11) or None)
        with self.client.lease(ttl=20) as lease:
            self.assertEqual(int(lease.id, 16), list(self.grants.values())[1])

    def test_a_slow_cluster_is_not_flooded_even_if_the_ttl_is_short(self):
        self.script(GRANT, then=SILENT)
        with concord.Client(self.endpoints, timeout=3) as client:
            self.assertRaises(concord.Unavailable, client.lock("/a", ttl=1).__enter__)
        self.assertLessEqual(len([it for it in self.seen if "Concord-Lock" in it.headers]), 3)
        # The others look for the lease, under the same id, and are as far apart.
        self.assertLessEqual(len([it for it in self.seen if "Concord-Lock" not in it.headers]), 3)

    def test_after_a_suspension_the_first_check_and_the_first_call_fail(self):
        for step in [lambda lock: lock.check(), lambda _: self.client.put("/a", "1"), lambda _: self.client.get("/a")]:
            with self.losing("not renewed in time") as lock:
                suspend(0.8 * TTL)
                step(lock)
                self.fail("the step passed")
        self.assertEqual(self.requests("PUT") + self.requests("GET"), [])

    def test_a_check_can_ask_for_more_than_the_margin(self):
        with self.client.lock("/a", ttl=TTL) as lock:
            lock.check(TTL / 2)
            self.assertRaises(concord.LeaseLost, lock.check, TTL)
            self.assertFalse(lock.wait_lost(0.01))

    def test_a_waiting_thread_is_told_while_the_renewal_hangs_and_a_late_answer_revives_nothing(self):
        answer = self.hold_back(RENEWAL)
        with self.losing("not renewed in time") as lock, ThreadPoolExecutor() as threads:
            waiter = threads.submit(lock.wait_lost)
            suspend(0.34 * TTL)
            self.arrived(RENEWAL)
            suspend(0.46 * TTL)
            self.assertTrue(waiter.result(PATIENCE))
            answer.set()
            time.sleep(0.1)
            self.assertEqual((lock.lost, lock.remaining), (True, 0))

    def test_a_write_whose_answer_comes_after_the_loss_has_an_unknown_outcome(self):
        for answer in [None, SILENT]:
            self.script("PUT", lambda _, answer=answer: suspend(TTL) or answer)
            with self.assertRaises(concord.LeaseLost) as caught, self.client.lock("/a", ttl=TTL):
                self.client.put("/a", "1")
            self.assertTrue(caught.exception.outcome_unknown)

    def test_a_blocked_log_handler_delays_no_renewal(self):
        logger, handler, unblock = logging.getLogger("concord"), logging.Handler(), threading.Event()
        handler.emit = lambda _: unblock.wait()
        logger.addHandler(handler)
        logger.setLevel("DEBUG")
        self.addCleanup(lambda: (logger.removeHandler(handler), logger.setLevel(0), unblock.set()))
        self.script(RENEWAL, BROKEN)
        with self.client.lock("/a", ttl=TTL) as lock:
            self.renew(lock)


class Renewals(Holding):
    def test_failures_and_silence_lead_to_the_next_member(self):
        pages = [Answer(b"<html>", status) for status in (200, 403, 502)]
        self.script(RENEWAL, BROKEN, problem(500, "internal"), *pages, Answer({"leases": []}), SILENT)
        with self.client.lock("/a", ttl=TTL) as lock:
            self.renew(lock)
        self.assertEqual([it.member for it in self.requests(RENEWAL)][:8], [0, 1, 2, 0, 1, 2, 0, 1])

    def test_a_lease_outlasts_a_refused_token_until_its_cutoff(self):
        for answer, cause in [
            (problem(401, "unauthenticated"), "unauthenticated"),
            (problem(403, "forbidden"), "forbidden"),
            (lambda seen: renewed(seen, code="forbidden"), "may not renew"),
        ]:
            with self.subTest(cause), self.losing(f"not renewed in time.*{cause}") as lock:
                self.script(RENEWAL, answer)
                suspend(0.34 * TTL)
                until(lambda: lock.check() or lock.remaining > 0.7 * TTL, "a renewal")
                self.script(RENEWAL, then=answer)
                count = len(self.requests(RENEWAL))
                suspend(lock.remaining - 0.2 * TTL - 2)
                self.assertFalse(lock.wait_lost(0.5))
                self.assertTrue(lock.wait_lost(PATIENCE))
                self.assertLess(len(self.requests(RENEWAL)) - count, 40)

    def test_any_other_refusal_is_a_loss(self):
        for answer, cause in [
            (lambda seen: renewed(seen, code="lease_expired"), "lease_expired"),
            (problem(409, "other_cluster"), "other_cluster"),
        ]:
            self.script(RENEWAL, answer)
            with self.losing(cause) as lock:
                suspend(0.34 * TTL)
                self.assertTrue(lock.wait_lost(PATIENCE))

    def test_a_changed_lease_counts_as_renewed_only_once_its_lock_is_confirmed(self):
        self.script("GET", *(Answer({"holder": {"lease": "x", "token": token}}) for token in (7, 12)))
        self.script(RENEWAL, *(lambda seen, it=it: renewed(seen, revision=it) for it in (8, 8, 12)))
        with self.losing("somebody else has released") as lock:
            self.renew(lock)
            self.renew(lock)
            self.assertEqual(len(self.requests("GET")), 1)
            suspend(0.34 * TTL)
            self.assertTrue(lock.wait_lost(PATIENCE))

    def test_leases_come_to_share_one_request_and_one_connection(self):
        with contextlib.ExitStack() as stack:
            leases = []
            for _ in range(20):
                leases.append(stack.enter_context(self.client.lease(ttl=TTL)))
                suspend(2)
            for _ in range(4):
                self.seen.clear()
                suspend(0.34 * TTL)
                until(lambda: min(it.remaining for it in leases) > 0.7 * TTL, "all renewals")
            port = self.requests(RENEWAL)[0].port
            self.client.get("/a")
            self.renew(leases[0])
            self.assertEqual([(len(it.body["leases"]), it.port) for it in self.requests(RENEWAL)], [(20, port)] * 2)

    def test_an_ended_lease_is_forgotten_at_once_and_the_next_is_renewed(self):
        with self.client.lease(ttl=TTL) as lease:
            kept = weakref.ref(lease._tenure)
        del lease
        until(lambda: gc.collect() >= 0 and not kept(), "the lease is freed", 5)
        time.sleep(0.5)
        with self.client.lock("/a", ttl=TTL) as lock:
            self.renew(lock)

    def test_the_name_service_for_users_is_not_asked_on_the_thread_that_renews(self):
        with (
            mock.patch("getpass.getuser", lambda: threading.current_thread().name),
            concord.Client(self.endpoints) as it,
            it.lease(),
        ):
            pass
        self.assertEqual(parse_qs(self.seen[0].headers["Concord-Process"])["user"], ["MainThread"])

    def test_every_request_under_a_lease_names_its_cluster(self):
        with self.client.lock("/a b", ttl=TTL) as lock:
            self.renew(lock)
            self.client.put("/a", "1")
        self.assertEqual([it.headers.get("Concord-Cluster") for it in self.seen], [None] + [CLUSTER] * 4)
        self.assertEqual(self.requests("PUT")[0].headers["Concord-Fencing-Token"], '7; lock="/a%20b"')
        self.assertEqual(parse_qs(self.seen[0].headers["Concord-Process"])["pid"], [str(os.getpid())])


class Acquiring(Holding):
    def test_a_waiter_asks_again_under_the_same_lease_and_takes_only_a_grant(self):
        other = Answer({"lease": "f" * 16, "token": 3})
        self.script(CLAIM, HELD, problem(504, "timeout"), BROKEN, Answer(b"", 504), other, problem(409, "lock_timeout"))
        with self.client.lock("/a", ttl=TTL) as lock:
            self.assertEqual(lock.token, 7)
        self.assertEqual([it.body["lease"] for it in self.requests(CLAIM)], [lock.id] * 7)

    def test_a_renewal_reveals_a_grant_that_a_frozen_member_keeps_back(self):
        self.script(CLAIM, HELD, lambda _: suspend(7) or SILENT)
        self.script(RENEWAL, then=lambda seen: renewed(seen, revision=7))
        began = time.monotonic()
        with self.client.lock("/a", ttl=20):
            self.assertLess(time.monotonic() - began, 19)

    def test_a_grant_that_arrives_after_the_loss_is_not_used(self):
        self.script(CLAIM, HELD, lambda _: suspend(TTL) or None)
        with self.client.lock("/a", ttl=TTL) as lock:
            former = self.requests(CLAIM)[0].body["lease"]
            self.assertNotEqual(lock.id, former)
            self.assertIn(former, self.arrived(REVOCATION)[0].path)

    def test_an_outage_does_not_look_like_a_held_lock(self):
        self.script(CLAIM, HELD, then=lambda _: suspend(4) or problem(503, "no_leader"))
        self.assertRaises(concord.Unavailable, self.client.lock("/a", ttl=TTL, wait=3).__enter__)
        self.arrived(REVOCATION)

    def test_only_a_cluster_that_has_never_answered_ends_an_unlimited_wait(self):
        def outage(_):
            suspend(TTL)
            return BROKEN

        def grant(seen):
            # The grants without a lock only clean up after the others.
            return outage(seen) if "Concord-Lock" in seen.headers and next(outages, False) else None

        outages = iter([True, False, True, True])
        self.script(GRANT, then=grant)
        self.script(CLAIM, outage)
        self.assertRaises(concord.Unavailable, self.client.lock("/a", ttl=TTL).__enter__)
        with self.client.lock("/a", ttl=TTL) as lock:
            lock.check()

    def test_a_keyboard_interrupt_ends_the_wait_and_the_lease(self):
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        main = threading.get_ident()
        self.script(CLAIM, HELD, lambda _: time.sleep(0.1) or signal.pthread_kill(main, signal.SIGINT) or SILENT)
        self.assertRaises(KeyboardInterrupt, self.client.lock("/a", ttl=TTL).__enter__)
        self.arrived(REVOCATION)


class Finishing(Holding):
    def test_nothing_is_given_up_before_the_block_ends_even_after_a_loss(self):
        with self.losing("closed") as lock:
            self.client.close()
            self.assertTrue(lock.lost)
            time.sleep(0.1)
            self.assertEqual(self.requests("DELETE"), [])
        self.arrived(REVOCATION)

    def test_the_release_reveals_a_lock_that_was_taken_away_even_after_a_lost_answer(self):
        self.script(REVOCATION, BROKEN, STALE)
        with self.losing("somebody else has released"):
            pass
        sent = self.arrived(REVOCATION, 3)
        self.assertEqual([it.headers.get("Concord-Fencing-Token") for it in sent], ['7; lock="/a"'] * 2 + [None])
        self.assertEqual([it.headers["Concord-Client"] == sent[0].headers["Concord-Client"] for it in sent], [1, 1, 0])

    def test_the_release_reveals_a_rebuilt_cluster_even_after_a_lost_answer(self):
        self.script(REVOCATION, BROKEN, problem(409, "other_cluster"))
        with self.losing("other_cluster"):
            pass

    def test_a_release_under_a_new_id_or_none_does_not_take_its_own_success_for_a_loss(self):
        full = problem(429, "overloaded", detail="the table of clients and idempotency keys is full")
        for answers in [(full, BROKEN, STALE), (lambda _: suspend(31) or BROKEN, STALE)]:
            self.seen.clear()
            self.script(REVOCATION, *answers)
            with self.client.lock("/a", ttl=TTL):
                pass
            self.arrived(REVOCATION, len(answers) + 1)

    def test_an_unanswered_release_is_no_error(self):
        self.script(REVOCATION, then=SILENT)
        with self.client.lock("/a", ttl=TTL):
            pass
        self.arrived(REVOCATION)

    def test_a_release_in_an_outage_is_logged_and_outlasts_the_timeout_of_a_call(self):
        self.script(REVOCATION, *[lambda _: suspend(31) or BROKEN] * 2, then=SILENT)
        with self.assertLogs("concord", "WARNING") as logs:
            with self.client.lock("/a", ttl=TTL):
                pass
            self.arrived(REVOCATION, 4)
            until(lambda: "cannot release the lock /a" in "".join(logs.output), "the warning")

    def test_a_repeated_revocation_is_not_taken_for_a_loss(self):
        self.script(REVOCATION, BROKEN, problem(410, "lease_expired"))
        with self.client.lock("/a", ttl=TTL):
            pass
        self.assertEqual(len({it.headers["Concord-Client"] for it in self.arrived(REVOCATION, 2)}), 1)

    def test_a_loss_has_the_error_of_the_block_as_its_cause_but_hides_no_exit(self):
        with self.assertRaises(concord.LeaseLost) as caught, self.client.lock("/a", ttl=TTL):
            suspend(TTL)
            raise KeyError
        self.assertIsInstance(caught.exception.__cause__, KeyError)
        with self.assertRaises(SystemExit), self.client.lock("/a", ttl=TTL):
            suspend(TTL)
            raise SystemExit

    def test_a_leader_campaigns_again_only_after_its_own_loss(self):
        def work(lock):
            terms.append(lock.id)
            if len(terms) == 1:
                suspend(TTL)
            return len(terms)

        def fail(_):
            raise concord.LeaseLost("lease_expired", "of another lease")

        terms = []
        self.assertEqual(self.client.lead("/a", work, ttl=TTL), 2)
        self.assertRaisesRegex(concord.LeaseLost, "another", self.client.lead, "/a", fail, ttl=TTL)
        self.script(REVOCATION, then=STALE)
        self.assertRaises(concord.LeaseLost, self.client.lead, "/a", work, ttl=TTL)
        self.assertEqual(len(set(terms)), 3)

    def test_a_run_that_may_have_started_is_not_asked_for_under_another_lease(self):
        self.script("POST /v1/schedules", lambda _: suspend(TTL) or BROKEN, then=SILENT)
        with self.assertRaises(concord.Unavailable) as caught:
            self.client.run_once("/a", self.fail, period="1h", ttl=TTL)
        self.assertTrue(caught.exception.outcome_unknown)
        self.assertEqual(len(self.grants), 1)


class Tasks(Holding):
    def test_a_loss_cancels_the_task_and_the_lock_is_kept_while_it_cleans_up(self):
        async def hold():
            with self.assertRaises(concord.LeaseLost):
                async with self.tasks.lock("/outer", ttl=TTL), self.tasks.lock("/inner", ttl=10 * TTL):
                    suspend(0.8 * TTL)
                    try:
                        await asyncio.sleep(PATIENCE)
                        self.fail("the task was not cancelled")
                    finally:
                        await asyncio.sleep(0.1)
                        self.assertEqual(self.requests("DELETE"), [])
            self.assertEqual(asyncio.current_task().cancelling(), 0)

        asyncio.run(hold())
        self.arrived(REVOCATION, 2)

    def test_a_cancellation_by_the_program_stays_one_even_together_with_a_loss(self):
        async def hold(pause):
            async with self.tasks.lock("/a", ttl=TTL):
                suspend(pause)
                asyncio.current_task().cancel()
                await asyncio.sleep(PATIENCE)

        for count, pause in enumerate([0, TTL], 1):
            self.assertRaises(asyncio.CancelledError, asyncio.run, hold(pause))
            self.arrived(REVOCATION, count)

    def test_a_blocked_loop_delays_no_renewal_and_its_first_check_after_a_loss_fails(self):
        async def hold():
            with self.assertRaises(concord.LeaseLost):
                async with self.tasks.lock("/a", ttl=TTL) as lock:
                    for _ in range(3):
                        self.renew(lock)
                    lock.check()
                    suspend(TTL)
                    self.assertRaises(concord.LeaseLost, lock.check)
            await asyncio.sleep(0.3)

        asyncio.run(hold())

    def test_a_task_that_is_cancelled_in_the_moment_of_its_grant_leaves_no_lock(self):
        async def cancel():
            task = asyncio.create_task(self.tasks.lock("/a", ttl=TTL).__aenter__())
            await asyncio.sleep(0)
            self.arrived(CLAIM)
            time.sleep(0.2)  # noqa: ASYNC251 - The grant must arrive before the loop runs again.
            task.cancel()
            await asyncio.wait([task])

        asyncio.run(cancel())
        self.arrived(REVOCATION)
