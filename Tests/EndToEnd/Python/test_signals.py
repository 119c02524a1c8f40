"""A signal handler can run at any call of the main thread, and may raise, or call the library itself."""

import itertools
import signal
import sys
import threading
import warnings
from pathlib import Path
from unittest import mock

import concord
from launcher import PATIENCE, until
from scripted import TTL, Scripted


class Alarm(BaseException):
    pass


def interrupted(work, handler, step):
    """Calls `handler` at that step of `work`, and returns whether there was one.

    The steps are where CPython looks for signals: at the start of a function, and after a call of C.
    """

    def profile(frame, event, _):
        # No context manager in Python can guard its own first instruction.
        is_step = event == "c_return" or (event == "call" and frame.f_code.co_name != "__exit__")
        if is_step and next(steps) == step:
            reached.append(step)
            handler()

    steps, reached = itertools.count(), []
    sys.setprofile(profile)
    try:
        work()
    except Alarm:
        pass
    finally:
        sys.setprofile(None)
    return bool(reached)


class Signals(Scripted):
    def setUp(self):
        super().setUp()
        self.grants_take_locks = True

    def hold(self):
        with self.client.lock("/a", ttl=TTL) as lock:
            lock.wait_lost(0.001)

    def at_every_step(self, handler):
        self.hold()
        for step in itertools.count():
            if not interrupted(self.hold, handler, step):
                return self.assertGreater(step, 50)

    def test_an_exception_leaves_no_lock_held(self):
        def ring():
            raise Alarm

        def unrevoked():
            granted = {f"/v1/leases/{number:016x}" for number in list(self.grants.values())}
            return granted - {it.path for it in self.requests("DELETE")}

        # Python only prints an exception that interrupts a finalizer.
        with warnings.catch_warnings(), mock.patch("sys.unraisablehook"):
            warnings.filterwarnings("ignore", "coroutine .* was never awaited")
            self.at_every_step(ring)
        self.hold()
        until(lambda: not unrevoked(), "every lease is revoked")

    def test_a_handler_can_call_the_library(self):
        def call():
            with concord.detached():
                self.client.put("/b", "")

        def stuck(*_):
            self.fail("the library's thread waits for the handler")

        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, stuck))
        self.addCleanup(signal.alarm, 0)
        signal.alarm(int(3 * PATIENCE))
        self.at_every_step(call)

    def test_the_threads_of_the_library_leave_signals_to_the_program(self):
        def blocks(thread):
            status = Path(f"/proc/self/task/{thread.native_id}/status").read_text()
            return int(status.partition("SigBlk:")[2].split()[0], 16) >> (signal.SIGTERM - 1) & 1

        self.hold()
        self.assertEqual([blocks(it) for it in threading.enumerate() if it.name in ("concord", "concord-log")], [1, 1])
        self.assertEqual(blocks(threading.current_thread()), 0)
