"""Jobs by calendar, on a real member."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from time import monotonic, sleep
from unittest import mock
from zoneinfo import ZoneInfo

import concord
from launcher import PATIENCE, until
from real import Real, asynchronous

ZONE = "Asia/Kolkata"


def daily(ago):
    """Returns a calendar whose latest occurrence was so many minutes ago, and its time."""
    time = (datetime.now(UTC) - timedelta(minutes=ago)).astimezone(ZoneInfo(ZONE)).replace(second=0, microsecond=0)
    return {"cron": f"{time.minute} {time.hour} * * *", "zone": ZONE}, time


class Calendars(Real):
    def test_an_occurrence_runs_once_unless_it_is_too_long_ago(self):
        runs, (calendar, time) = [], daily(ago=90)
        ran = [self.client.run_once(self.path, runs.append, late=late, **calendar) for late in (None, 7200, 7200)]
        self.assertEqual(ran, [False, True, False])
        self.assertEqual((runs[0].occurrence, runs[0].period_start), (f"{time:%Y-%m-%dT%H:%M}", time))

    def test_a_zone_may_be_an_object(self):
        runs, (calendar, time) = [], daily(ago=5)
        self.client.run_once(self.path, runs.append, cron=calendar["cron"], zone=ZoneInfo(ZONE))
        self.assertEqual([run.period_start for run in runs], [time])

    def test_one_of_two_loops_runs_the_occurrence_and_both_end_with_their_client(self):
        def job(run):
            runs.append(run)
            has_run.set()

        runs, has_run = [], threading.Event()
        with ThreadPoolExecutor() as threads, self.client:
            loops = [threads.submit(self.client.run_each, self.path, job, **daily(ago=5)[0]) for _ in range(2)]
            self.assertTrue(has_run.wait(PATIENCE))
            until(lambda: self.admin.get(f"/v1/schedules{self.path}")["state"] == "ok", "the result")
        self.assertEqual(([loop.result() for loop in loops], len(runs)), ([None, None], 1))

    def test_a_stop_lets_the_run_succeed_and_ends_the_wait_for_a_time_or_a_lock(self):
        stop, calendar = threading.Event(), daily(ago=5)[0]
        self.client.run_each(self.path, lambda _: stop.set(), stop=stop, **calendar)
        self.assertEqual(self.admin.get(f"/v1/schedules{self.path}")["state"], "ok")
        with ThreadPoolExecutor() as threads, self.client.lock(f"{self.path}-held", ttl=60):
            stop.clear()
            paths = [self.path, f"{self.path}-held"]
            loops = [threads.submit(self.client.run_each, path, self.fail, stop=stop, **calendar) for path in paths]
            until(lambda: self.admin.get(f"/v1/locks{paths[1]}")["waiting"], "the loop waits for the lock")
            stop.set()
            self.assertEqual([loop.result(PATIENCE) for loop in loops], [None, None])
            until(lambda: not self.admin.get(f"/v1/locks{paths[1]}")["waiting"], "the loop has left the queue")

    @asynchronous
    async def test_a_stop_lets_the_run_of_a_task_succeed(self):
        async def job(_):
            stop.set()

        stop = asyncio.Event()
        await self.tasks.run_each(self.path, job, stop=stop, **daily(ago=5)[0])
        self.assertEqual(self.admin.get(f"/v1/schedules{self.path}")["state"], "ok")

    def test_a_failed_run_is_tried_again_with_growing_pauses(self):
        def job(_):
            times.append(monotonic())
            if len(times) < 3:
                raise ConnectionError
            stop.set()

        times, stop = [], self.stop_in_time()
        self.client.run_each(self.path, job, retry=True, stop=stop, **daily(ago=5)[0])
        runs = self.admin.get(f"/v1/schedules{self.path}")["runs"]
        self.assertEqual([run["result"] for run in runs], ["succeeded", "failed", "failed"])
        self.assertGreater(times[1] - times[0], 0.5)
        self.assertGreater(times[2] - times[1], 1)

    def test_two_loops_run_every_period_once(self):
        def job(run):
            starts.append(run.period_start)
            if len(starts) == 3:
                stop.set()

        starts, stop = [], self.stop_in_time()
        with ThreadPoolExecutor() as threads:
            for loop in [threads.submit(self.client.run_each, self.path, job, every=1, stop=stop) for _ in range(2)]:
                loop.result()
        self.assertEqual((len(starts), starts), (3, sorted(set(starts))))

    def revisions_while_waiting(self, **times):
        runs, stop = [], self.stop_in_time()
        with mock.patch("concord._limits.CALENDAR_PAUSE_MAX", 0.1), ThreadPoolExecutor() as threads:
            loop = threads.submit(self.client.run_each, self.path, runs.append, stop=stop, **times)
            until(lambda: loop.done() or (runs and not self.lease_exists(runs[0].id)), "the run ends")
            before = self.client.put(self.path, "").revision
            sleep(1)
            after = self.client.put(self.path, "").revision
            stop.set()
            loop.result()
        return after - before - 1

    def test_waiting_for_an_occurrence_takes_no_revision(self):
        self.assertEqual(self.revisions_while_waiting(**daily(ago=5)[0]), 0)

    def test_waiting_for_a_period_takes_no_revision(self):
        self.assertEqual(self.revisions_while_waiting(every="31d"), 0)

    def test_a_wrong_calendar_ends_the_loop(self):
        for calendar, word in [({"cron": "61 * * * *"}, "minute"), ({"cron": "@daily", "zone": "Mars/Base"}, "zone")]:
            self.assertRaisesRegex(concord.ConcordError, word, self.client.run_each, self.path, self.fail, **calendar)
