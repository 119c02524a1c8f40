"""When a scheduled job asks and starts, against scripted members."""

import asyncio
import contextlib
import sys
import threading
import time
from unittest import mock

import concord
from launcher import PATIENCE, until
from scripted import BROKEN, TTL, Answer, Scripted, problem, suspend

START, RESULT = "POST /v1/schedules", "PATCH /v1/schedules"


def answer(outcome, start=0, **fields):
    times = {"time_ms": 0, "period_start_ms": start, "period_end_ms": start + 3_600_000}
    return Answer({"outcome": outcome, "token": 7, "occurrence": f"at {start}", **times, **fields})


class Timetables(Scripted):
    def loop(self, job, *answers, **options):
        """Returns the requests with a lease, which get these answers. A look without one finds a run due."""

        def respond(seen):
            if not left:
                stop.set()
                return answer("skipped", wait_ms=1)
            if "lease" not in seen.body:
                return answer("blocked")
            return it(seen) if callable(it := left.pop(0)) else it

        left, stop = list(answers), threading.Event()
        self.script(START, then=respond)
        self.client.run_each("/a", job, cron="@daily", stop=stop, **options)
        return [it for it in self.requests(START) if "lease" in it.body][: len(answers)]

    def results(self):
        return [it.body["succeeded"] for it in self.requests(RESULT)]

    def test_a_period_and_a_calendar_exclude_each_other(self):
        for options in [{}, {"period": 1, "cron": "@daily"}, {"period": 1, "zone": "UTC"}, {"cron": "", "offset": 1}]:
            self.assertRaisesRegex(ValueError, "either", self.client.run_once, "/a", self.fail, **options)

    def test_an_early_call_waits_for_its_occurrence_without_a_lease_but_for_no_later_one(self):
        self.script(START, answer("early", 300, wait_ms=300), answer("early", 900, wait_ms=1))
        began = time.monotonic()
        self.assertFalse(self.client.run_once("/a", self.fail, cron="@daily", wait=0))
        self.assertGreater(time.monotonic() - began, 0.3)
        self.assertEqual([it.method for it in self.seen], ["POST", "POST", "DELETE"] * 2)

    def test_a_run_that_is_granted_before_its_period_waits_for_it(self):
        self.script(START, answer("started", 300))
        began = time.monotonic()
        self.client.run_once("/a", lambda _: self.assertGreater(time.monotonic() - began, 0.3), period="1h", ttl=TTL)
        self.assertEqual(self.results(), [True])

    def test_only_a_calendar_waits_for_an_absent_cluster_unasked(self):
        self.script("POST /v1/leases", *[lambda _: suspend(31) or BROKEN] * 4)
        self.script(START, answer("skipped", wait_ms=1))
        self.assertRaises(concord.Unavailable, self.client.run_once, "/a", self.fail, period="1h")
        self.assertFalse(self.client.run_once("/a", self.fail, cron="@daily"))

    def test_a_cancelled_run_has_failed_even_if_it_returns(self):
        async def job(_):
            asyncio.current_task().cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(PATIENCE)

        self.script(START, answer("blocked"), answer("started"), problem(403, "forbidden"))
        with self.assertRaises(asyncio.CancelledError):
            asyncio.run(self.tasks.run_each("/a", job, cron="@daily"))
        self.assertEqual(self.results(), [False])

    def test_the_loop_outlives_failures_and_tries_each_occurrence_once(self):
        def job(run):
            if run.occurrence == "at -3":
                raise KeyError
            if run.occurrence == "at -2":
                suspend(TTL)

        skipped, conflict = answer("skipped", wait_ms=1, conflict=True), problem(409, "conflict")
        runs = [answer("started", start) for start in (-3, -2, -1)]
        with self.assertLogs("concord") as logs:
            starts = self.loop(job, runs[0], skipped, conflict, *runs[1:], problem(403, "forbidden"), skipped)
            until(lambda: "two different schedules" in "".join(logs.output), "the warning")
        self.assertEqual([it.body.get("after_ms") for it in starts], [None, -3, -3, -3, -2, -1, -1])
        self.assertEqual(self.results(), [False, True])
        self.assertRegex("".join(logs.output), "(?s)KeyError.*two different schedules")

    def test_the_loop_outlasts_trouble_at_its_start(self):
        self.script(START, problem(409, "conflict"), *[problem(507, "no_space")] * 2, problem(403, "forbidden"))
        self.assertRaises(concord.AccessDenied, self.client.run_each, "/a", self.fail, cron="@daily")

    def test_a_loop_that_has_only_stood_by_outlasts_a_refusal(self):
        self.script("POST /v1/locks", problem(401, "unauthenticated"))
        self.loop(lambda _: None, answer("blocked", wait_ms=60_000), answer("started"))
        self.assertEqual(self.results(), [True])

    def test_a_start_whose_answer_is_lost_is_pursued_through_a_refusal(self):
        for refusal in problem(401, "unauthenticated"), Answer(b"<html>", 403):
            self.seen.clear()
            self.script(START, BROKEN, refusal, answer("started"))
            self.assertTrue(self.client.run_once("/a", lambda _: None, period="1h", ttl=TTL))
            self.assertEqual(len({it.body["lease"] for it in self.requests(START)}), 1)

    def test_a_failed_run_is_not_tried_again_once_it_is_too_late(self):
        starts = self.loop(lambda _: 1 / 0, answer("started", -61_000), answer("started"), retry=True, late=60)
        self.assertEqual([it.body.get("after_ms") for it in starts], [None, -61_000])

    def test_a_result_is_recorded_after_a_refusal(self):
        self.script(START, answer("started"))
        self.script(RESULT, problem(401, "unauthenticated"), Answer(b"<html>", 404))
        self.assertTrue(self.client.run_once("/a", lambda _: None, period="1h", ttl=TTL))
        self.assertEqual(self.results(), [True] * 3)

    def test_without_room_for_a_lease_only_a_run_that_is_due_is_an_error(self):
        self.script("POST /v1/leases", then=problem(507, "no_space"))
        self.script(START, answer("skipped", wait_ms=1, passed_over="2030-03-04T05:00"), answer("blocked"))
        with self.assertLogs("concord") as logs:
            self.assertFalse(self.client.run_once("/a", self.fail, cron="@daily"))
            until(lambda: "passes over 2030-03-04T05:00" in "".join(logs.output), "the warning")
        with self.assertRaises(concord.ConcordError) as raised:
            self.client.run_once("/a", self.fail, cron="@daily")
        self.assertEqual((raised.exception.code, self.requests(START)[0].body.get("lease")), ("no_space", None))

    def test_a_call_that_waits_for_its_time_asks_again_meanwhile(self):
        self.script(START, answer("early", wait_ms=500_000), answer("started"))
        with mock.patch("concord._limits.CALENDAR_NEAR_PAUSE", 0):
            call = self.tasks.run_once("/a", lambda _: None, cron="@daily")
            self.assertTrue(asyncio.run(asyncio.wait_for(call, PATIENCE)))

    def test_a_member_without_the_zone_is_passed_over_and_the_loop_outlasts_all_lacking_it(self):
        lacking = problem(503, "recovering")
        late = [lambda _: suspend(601) or lacking]
        starts = self.loop(lambda _: None, *[lacking] * 3, *late, answer("started"), zone="Europe/London", ttl=86_400)
        self.assertEqual({it.member for it in starts[:3]}, {0, 1, 2})
        self.assertEqual(self.results(), [True])

    def test_an_exit_is_a_success_only_with_the_code_zero(self):
        async def job(code):
            with self.assertRaises(SystemExit):
                await self.tasks.run_once("/a", lambda _: sys.exit(code), period="1h", ttl=TTL)

        self.script(START, then=answer("started"))
        for code in [0, None, 1, "failed"]:
            with self.assertRaises(SystemExit):
                self.client.run_once("/a", lambda _, code=code: sys.exit(code), period="1h", ttl=TTL)
            asyncio.run(job(code))
        self.assertEqual(self.results(), [True] * 4 + [False] * 4)

    def test_a_function_that_cannot_do_the_work_uses_up_no_period(self):
        async def coroutine(_):
            pass

        def generator(_):
            yield

        self.script("POST", then=problem(403, "forbidden"))
        for method, options in [("lead", {}), ("run_once", {"period": "1h"}), ("run_each", {"cron": "@daily"})]:
            self.assertRaisesRegex(TypeError, "AsyncClient", getattr(self.client, method), "/a", coroutine, **options)
            for wrong in [None, generator, lambda: None]:
                self.assertRaises(TypeError, getattr(self.client, method), "/a", wrong, **options)
                self.assertRaises(TypeError, asyncio.run, getattr(self.tasks, method)("/a", wrong, **options))
        self.assertEqual(self.seen, [])

    def test_a_plain_function_that_has_run_under_asyncio_is_a_success(self):
        self.script(START, answer("started"))
        self.assertTrue(asyncio.run(self.tasks.run_once("/a", lambda _: None, period="1h", ttl=TTL)))
        self.assertEqual(self.results(), [True])

    def test_a_long_wait_ends_when_the_wall_clock_jumps(self):
        def jump(_):
            self.enterContext(mock.patch("time.time", side_effect=lambda: 10 * time.monotonic()))
            return answer("skipped", wait_ms=86_400_000)

        stop = threading.Event()
        self.script(START, jump, then=lambda _: stop.set() or answer("skipped", wait_ms=1))
        asyncio.run(asyncio.wait_for(self.tasks.run_each("/a", self.fail, cron="@daily", stop=stop), PATIENCE))
        self.assertTrue(stop.is_set())
