"""How watches resume, and registrations recover, against scripted members."""

import asyncio
import gc
import threading
import time
from unittest import mock

import concord
from launcher import PATIENCE, until
from scripted import BROKEN, CLUSTER, SILENT, TTL, Answer, Scripted, flush_logs, lines, problem, suspend

WATCH = "GET /v1/watch"


def initial(path):
    return {"type": "initial", "node": {"path": path, "value": "", "revision": 1, "create_revision": 1, "version": 1}}


def mark(kind, revision, **fields):
    return {"type": kind, "revision": revision, **fields}


def events(revision, path, **fields):
    event = {"type": "put", "path": path, "value": "", "create_revision": 1, "version": 1, "cause": "client"}
    return mark("events", revision, events=[event], **fields)


def summary(update):
    parts = update.nodes if isinstance(update, concord.Snapshot) else update.changes
    return type(update).__name__, update.revision, [it.path for it in parts]


class Watches(Scripted):
    def test_pages_with_the_status_200_are_logged_as_one_outage(self):
        page = b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\n<html>"
        self.script(WATCH, lambda _: suspend(3) or page, *[page] * 8, lines(mark("synced", 5)), then=SILENT)
        with self.assertLogs("concord", "INFO") as logs, self.client.watch("/", scope="subtree") as watch:
            watch.next(PATIENCE)
            flush_logs()
        self.assertEqual([it.levelname for it in logs.records], ["WARNING", "INFO"])

    def test_a_watch_resumes_after_the_last_whole_revision(self):
        self.script(
            WATCH,
            lines(initial("/gone")),
            lines(initial("/a"), mark("synced", 5), events(6, "/b", part=1, last=False), b'{"type":"eve'),
            lines(events(6, "/b", part=1, last=False), events(6, "/c", part=2, last=True), mark("progress", 9)),
            lines({"type": "future"}, {"type": "no_leader"}, events(99, "/unread")),
            lines(events(10, "/d"), mark("end", 10, reason="stopping")),
            then=SILENT,
        )
        with self.client.watch("/", scope="subtree") as watch:
            found = [summary(watch.next(PATIENCE)) for _ in range(3)]
            requests = self.arrived(WATCH, 6)
        self.assertEqual(found, [("Snapshot", 5, ["/a"]), ("Changes", 6, ["/b", "/c"]), ("Changes", 10, ["/d"])])
        self.assertEqual([it.query.get("after") for it in requests][:6], [None, None, "5", "9", "9", "10"])
        self.assertEqual(requests[2].headers["Concord-Cluster"], CLUSTER)

    def test_a_gap_gives_a_snapshot_or_with_after_an_error(self):
        ends = [lines(mark("end", 5, reason=reason)) for reason in ("compacted", "diverged")]
        for gap in [*ends, problem(409, "other_cluster"), problem(410, "compacted")]:
            self.script(WATCH, lines(mark("synced", 5)), gap, lines(mark("synced", 2)), then=SILENT)
            watch = self.client.watch("/a")
            self.assertEqual([summary(next(watch))[:2] for _ in range(2)], [("Snapshot", 5), ("Snapshot", 2)])
            watch.close()
            self.script(WATCH, gap)
            self.assertRaises(concord.Compacted, next, self.client.watch("/a", after=3))

    def test_a_view_outlasts_the_page_of_a_proxy_but_not_at_its_start(self):
        page = Answer(b"<html>", 404)
        self.script(WATCH, lines(initial("/a"), mark("synced", 5)), then=page)
        with self.assertLogs("concord", "WARNING") as logs, self.client.follow("/a") as key:
            self.arrived(WATCH, 4)
            self.assertEqual((key.latest().path, key.stale), ("/a", True))
            self.assertRaisesRegex(concord.ConcordError, "http_404", self.client.watch("/b").next, PATIENCE)
        self.assertEqual(["/a" in it and "http_404" in it for it in logs.output], [True])

    def test_a_silent_member_is_left(self):
        self.script(WATCH, SILENT, then=lines(mark("synced", 5)))
        with mock.patch("concord._limits.PROGRESS", 0.3), self.client.follow("/a") as key:
            self.assertIsNone(key.next(PATIENCE))

    def test_a_slow_reader_stops_the_stream_and_loses_nothing(self):
        self.script(WATCH, lines(*(events(it, "/a") for it in range(1, 500))), then=SILENT)
        with self.client.watch("/a", after=0) as watch:
            self.arrived(WATCH)
            time.sleep(0.3)
            self.assertEqual(len(self.seen), 1)
            self.assertEqual([watch.next(PATIENCE).revision for _ in range(1, 500)], list(range(1, 500)))

    def test_waits_that_time_out_lose_nothing(self):
        async def read():
            found = []
            async with self.tasks.watch("/a", after=0) as watch:
                while len(found) < 30:
                    try:
                        async with asyncio.timeout(0.001):
                            found.append((await anext(watch)).revision)
                    except TimeoutError:
                        pass
            return found

        self.script(WATCH, *(lines(events(it, "/a")) for it in range(1, 31)), then=SILENT)
        self.assertEqual(asyncio.run(asyncio.wait_for(read(), PATIENCE)), list(range(1, 31)))

    def test_a_view_waits_out_an_outage_at_its_start_and_keeps_its_state_in_a_later_one(self):
        self.script("GET", then=problem(503, "no_leader"))
        with concord.Client(self.endpoints, timeout=0.1) as client:
            leader = client.follow_holder("/a")
            self.assertRaises(concord.Unavailable, leader.latest)
            suspend(3600)
            state = {"holder": {"lease": "1", "token": 3, "value": "x"}}
            self.script("GET", lines(state, state), lines(state), then=BROKEN)
            self.assertEqual(leader.next(PATIENCE).text, "x")
            self.assertRaises(TimeoutError, leader.next, 0.3)
            self.assertEqual(leader.latest().token, 3)

    def test_closing_the_stream_or_the_client_ends_the_iteration(self):
        self.script(WATCH, then=SILENT)
        for closing in [lambda watch: watch.close, lambda _: self.client.close]:
            watch = self.client.watch("/a")
            threading.Timer(0.1, closing(watch)).start()
            self.assertEqual(list(watch), [])

    def test_a_dropped_stream_stops(self):
        self.script(WATCH, then=lines(mark("synced", 5)))
        for _ in self.client.watch("/a"):
            break
        gc.collect()
        until(lambda: not self.client._core.session().closers, "the stream stops")

    def test_a_loss_ends_the_wait_of_a_thread_that_watches_under_a_lock(self):
        self.script(WATCH, lambda _: suspend(TTL) or SILENT)
        with self.assertRaises(concord.LeaseLost), self.client.lock("/a", ttl=TTL):
            self.client.watch("/a").next(PATIENCE)


class Registrations(Scripted):
    def register(self):
        return self.client.register("web", "127.0.0.1", 1, id="one", ttl=TTL, drain=0, wait_for_port=False)

    def test_a_lapsed_registration_is_made_again_without_a_gap(self):
        self.script("GET", then=Answer({"instances": []}))
        with self.register():
            suspend(TTL)
            self.assertEqual(len({it.body["lease"] for it in self.arrived("PUT", 2)}), 2)
            self.assertEqual(self.requests("DELETE"), [])

    def test_a_lapsed_registration_does_not_displace_its_successor(self):
        self.script("GET", then=Answer({"instances": [{"id": "one", "lease": "0000000000000002"}]}))
        with self.assertRaisesRegex(concord.Conflict, "another process"), self.register():
            suspend(TTL)
            self.arrived("DELETE")
        self.assertEqual(len(self.requests("PUT")), 1)

    def test_a_registration_outlasts_an_outage_at_its_start(self):
        self.script("POST /v1/leases", *[lambda _: suspend(31) or BROKEN] * 2)
        with self.register() as registration:
            until(lambda: registration.registered, "the registration")

    def test_a_drain_that_overtakes_the_registration_revokes_its_lease(self):
        self.script("PUT", then=lambda seen: problem(404, "not_found") if seen.path.endswith("drain") else SILENT)
        with mock.patch("concord._limits.PATIENCE_MAX", 0.5), self.register() as registration:
            lease = self.arrived("PUT")[0].body["lease"]
            registration.drain()
            self.assertIn(lease, self.arrived("DELETE")[0].path)
