"""An application tests a lost lock and a daily job with the fixture."""

import asyncio
import queue
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

import concord
import pytest

# This time is twelve hours away.
DAILY = f"0 {(datetime.now(UTC).hour + 12) % 24} * * *"
WORKER = """
import sys, concord

concord.Client().run_each("/report", lambda run: run.increment("/reports"), cron=sys.argv[1])
"""


def test_a_holder_knows_of_a_lost_lock_at_once(concord_cluster):
    with concord.Client() as client:
        with pytest.raises(concord.LeaseLost), client.lock("/billing", ttl=600) as lock:
            concord_cluster.lose_lock("/billing")
            was_lost = lock.lost
        assert was_lost and client.holder("/billing") is None
    with pytest.raises(concord.NotFound):
        concord_cluster.lose_lock("/billing")


def test_a_lost_lock_cancels_its_task(concord_cluster):
    async def bill():
        async with concord.AsyncClient() as client, client.lock("/billing", ttl=600):
            concord_cluster.lose_lock("/billing")
            await asyncio.sleep(1)
            pytest.fail("the task goes on")

    with pytest.raises(concord.LeaseLost):
        asyncio.run(bill())


@pytest.mark.parametrize("times", [{"cron": DAILY}, {"every": "1d"}])
def test_a_daily_job_runs_once_whenever_it_is_made_due(concord_cluster, times):
    runs, stop = queue.Queue(), threading.Event()
    with concord.Client() as client, ThreadPoolExecutor() as threads:
        loops = [threads.submit(client.run_each, "/report", runs.put, stop=stop, **times) for _ in range(2)]
        try:
            if "every" in times:
                runs.get(timeout=30)
            for _ in range(2):
                with pytest.raises(queue.Empty):
                    runs.get(timeout=0.6)
                concord_cluster.make_due("/report")
                assert runs.get(timeout=1).path == "/report"
        finally:
            stop.set()
    assert [loop.result() for loop in loops] == [None, None]


def test_a_daily_job_of_a_child_process_runs_whenever_it_is_made_due(concord_cluster):
    with concord_cluster.client.follow("/reports") as reports:
        assert reports.next(30) is None
        worker = subprocess.Popen([sys.executable, "-c", WORKER, DAILY])
        try:
            # The first wait includes the start of the process.
            for count, seconds in [("1", 30), ("2", 1), ("3", 1)]:
                concord_cluster.make_due("/report")
                assert reports.next(seconds).text == count
        finally:
            worker.kill()
            worker.wait()
