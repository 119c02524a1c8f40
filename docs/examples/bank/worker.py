"""Celery with its default pool. The children deposit, and the parent that forks them campaigns and runs a job."""

import celery
import concord
import duties
import psycopg
from celery import signals

# CELERY_BROKER_URL names the broker.
app = celery.Celery("bank")
background = duties.Duties()


@app.task(throws=(concord.ConcordError,))
def deposit() -> int:
    with psycopg.connect(autocommit=True) as database:
        return duties.deposit(database.execute)


@signals.worker_process_init.connect
def start_child(**_: object) -> None:
    duties.Duties().report()


@signals.worker_ready.connect
def start_parent(**_: object) -> None:
    background.report()
    background.campaign()
    background.schedule("/bank/jobs/worker", offset=10)


@signals.worker_shutdown.connect
def finish_parent(**_: object) -> None:
    background.finish()
