"""The settings of gunicorn. Each worker campaigns and runs the job, and `concord service register` lists the server."""

import os
import sys
from typing import Any

if "gevent" in sys.argv and "--preload" in sys.argv:
    # Django must be imported after the patch, or all greenlets share one connection to the database.
    from gevent import monkey  # type: ignore[import-untyped]

    monkey.patch_all()

bind = f"127.0.0.1:{os.environ['PORT']}"
workers = 2
# All servers of a user would share the default path.
control_socket_disable = True


def post_worker_init(worker: Any) -> None:
    # Without --preload, the application must not be imported before gevent has patched the worker.
    from duties import Duties

    worker.duties = Duties()
    worker.duties.report()
    worker.duties.campaign()
    worker.duties.schedule("/bank/jobs/accounts", offset=5)


def worker_exit(server: object, worker: Any) -> None:
    if hasattr(worker, "duties"):
        worker.duties.finish()
