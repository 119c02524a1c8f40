"""What a call tries again, and what it says about a write's outcome."""

import asyncio
import json
import random
import socket
import threading
from unittest import mock

import concord
from launcher import PATIENCE, until
from scripted import BROKEN, SILENT, Answer, Scripted, lines, problem, suspend


class Retries(Scripted):
    def ids(self):
        return [it.headers.get("Concord-Client") for it in self.seen]

    def failure(self, *answers):
        """Returns the error of a write whose time ends after these answers."""
        self.script("PUT", *answers[:-1], then=lambda _: suspend(31) or answers[-1])
        with self.assertRaises(concord.ConcordError) as caught:
            self.client.put("/a", "1")
        return caught.exception

    def test_a_write_keeps_its_id_from_member_to_member(self):
        self.script("PUT", BROKEN, problem(503, "no_leader"), Answer(b"<html>", 502), Answer(b"<html>"))
        self.assertEqual(self.client.put("/a", "1").revision, 9)
        self.assertEqual([it.member for it in self.seen], [0, 1, 2, 0, 1])
        self.client.put("/a", "2")
        client = self.ids()[0][:32]
        self.assertEqual(self.ids(), [f"{client}; seq=1; done=0"] * 5 + [f"{client}; seq=2; done=1"])
        self.assertEqual(self.seen[-1].port, self.seen[-2].port)

    def test_the_outcome_is_unknown_only_if_an_attempt_may_have_taken_effect(self):
        for answers, kind, is_unknown in [
            ([problem(503, "no_leader")], concord.Unavailable, False),
            ([BROKEN, problem(503, "no_leader")], concord.Unavailable, True),
            ([problem(504, "timeout", outcome="unknown")], concord.Unavailable, True),
            ([Answer(b"<html>", 502)], concord.Unavailable, True),
            ([problem(403, "forbidden")], concord.AccessDenied, False),
            ([BROKEN, problem(403, "forbidden")], concord.AccessDenied, True),
            ([BROKEN, problem(412, "revision_mismatch")], concord.RevisionMismatch, False),
            ([problem(507, "no_space", retryable=True)], concord.ConcordError, False),
            ([Answer(b"", 307, {"Location": "/elsewhere"})], concord.ConcordError, False),
        ]:
            with self.subTest(answers):
                error = self.failure(*answers)
                self.assertEqual((type(error), error.outcome_unknown), (kind, is_unknown))

    def test_a_frozen_member_is_passed_over(self):
        self.script("PUT", then=lambda seen: SILENT if seen.member == 0 else None)
        self.client.put("/a", "1")
        self.client.put("/a", "2")
        self.assertEqual([it.member for it in self.seen].count(0), 1)

    def test_a_frozen_member_is_not_asked_first_again_after_a_deadline_of_the_caller(self):
        async def write():
            with self.assertRaises(TimeoutError):
                await asyncio.wait_for(self.tasks.put("/a", "1"), 0.3)
            await self.tasks.put("/a", "2")

        self.script("PUT", then=lambda seen: SILENT if seen.member == 0 else None)
        asyncio.run(write())
        self.assertEqual([it.member for it in self.seen if it.body == b"2"], [1])

    def test_a_forgotten_id_is_replaced_unless_the_write_may_have_happened(self):
        self.client.put("/a", "1")
        self.script("PUT", problem(410, "client_expired"))
        self.client.put("/a", "2")
        self.assertNotEqual(self.ids()[2][:32], self.ids()[1][:32])
        self.assertIn("seq=1", self.ids()[2])
        self.assertTrue(self.failure(BROKEN, problem(410, "client_expired")).outcome_unknown)

    def test_an_id_is_not_continued_unless_the_cluster_knows_it(self):
        self.failure(problem(400, "invalid_request"))
        self.script("PUT")
        self.client.put("/a", "1")
        suspend(301)
        self.client.put("/a", "2")
        self.assertEqual(len({it[:32] for it in self.ids()}), 3)

    def test_only_a_release_goes_without_an_id_when_the_table_of_ids_is_full(self):
        full = problem(429, "overloaded", detail="the table of clients and idempotency keys is full; send it again")
        self.script("DELETE", then=lambda seen: full if "Concord-Client" in seen.headers else None)
        self.script("PUT", full, problem(429, "overloaded", retryable=False))
        self.assertRaises(concord.ConcordError, self.client.put, "/a", "1")
        self.assertTrue(all(self.ids()))
        with self.client.lease():
            pass
        self.assertNotIn("Concord-Client", self.requests("DELETE /v1/leases")[-1].headers)

    def test_many_calls_at_once_share_few_connections(self):
        async def write():
            await asyncio.gather(*(self.tasks.put("/a", "1") for _ in range(300)))

        with mock.patch("concord._limits.PATIENCE_MAX", PATIENCE):
            asyncio.run(write())
        self.assertEqual(len(set(self.ids())), 300)
        self.assertLessEqual(len({it.port for it in self.seen}), 64)

    def test_an_outage_is_logged_once_with_its_end(self):
        self.script("GET", lambda _: suspend(3) or BROKEN, *[problem(503, "no_leader")] * 8)
        with self.assertLogs("concord", "INFO") as logs:
            self.client.get("/a")
            until(lambda: logs.records and logs.records[-1].levelname == "INFO", "the end is logged")
        self.assertEqual([record.levelname for record in logs.records], ["WARNING", "INFO"])

    def test_a_closed_client_refuses_calls(self):
        self.client.close()
        self.assertRaisesRegex(concord.ConcordError, "closed", self.client.get, "/a")


class Names(Scripted):
    def test_each_address_of_a_name_is_tried_and_kept_while_the_name_server_hangs(self):
        port = int(self.endpoints[0].split(":")[1])
        # This address refuses connections.
        self.enterContext(socket.socket()).bind(("127.0.0.2", port))
        found = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (host, 0)) for host in ("127.0.0.1", "127.0.0.2")]
        client = concord.Client(f"members.test:{port}")
        self.script("GET", BROKEN, then=Answer({"holder": None}, headers={"Connection": "close"}))
        with mock.patch("socket.getaddrinfo", return_value=found):
            self.assertIsNone(client.holder("/a"))
        hang = threading.Event()
        self.addCleanup(hang.set)
        with mock.patch("socket.getaddrinfo", side_effect=lambda *_, **__: hang.wait() and found):
            self.assertIsNone(client.holder("/a"))
        self.assertEqual(self.seen[-1].headers["Host"], f"members.test:{port}")

    def test_known_addresses_serve_when_no_thread_can_start_as_at_exit(self):
        def start(thread):
            if thread.name == "concord-lookup":
                raise RuntimeError("can't create new thread at interpreter shutdown")
            real_start(thread)

        real_start = threading.Thread.start
        client = concord.Client(self.endpoints[0].replace("127.0.0.1", "members.test"))
        self.script("GET", then=Answer({"holder": None}, headers={"Connection": "close"}))
        with mock.patch("socket.getaddrinfo", return_value=[(socket.AF_INET, 0, 0, "", ("127.0.0.1", 0))]):
            client.holder("/a")
            with mock.patch("threading.Thread.start", start):
                self.assertIsNone(client.holder("/a"))


class Framing(Scripted):
    NODE = json.dumps({"path": "/a", "value": "x", "revision": 1, "create_revision": 1, "version": 1}).encode()

    def test_every_framing_of_a_proxy_is_understood(self):
        chunks = b"".join(b"1;x=y\r\n%c\r\n" % byte for byte in self.NODE) + b"0\r\nTrailer: 1\r\n\r\n"
        for response in [
            b"HTTP/1.0 200 OK\r\n\r\n" + self.NODE,
            b"HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 200\r\ntransfer-encoding: Chunked\r\nconnection: close\r\n\r\n"
            + chunks,
        ]:
            self.script("GET", response)
            self.assertEqual(self.client.get("/a").text, "x")

    def test_a_damaged_response_gives_a_result_or_an_error_of_the_library(self):
        def sized(status, body):
            return b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)

        def damaged(data):
            start = generator.randrange(len(data))
            pieces = [b"", b"null", b"[]", b"{}", b"-1", b"1e999", b'"', b"\xff", b"\r\n", b"[" * 5000, b"9" * 5000]
            return data[:start] + generator.choice(pieces) + data[start + generator.choice([0, 1, 1, 3, 20]) :]

        generator = random.Random(1)
        refusal = json.dumps(problem(409, "conflict", retry_after_ms=1).body).encode()
        outcomes = set()
        for _ in range(300):
            status, body = generator.choice([(200, self.NODE), (409, refusal)])
            choices = [damaged(sized(status, body)), sized(status, damaged(body)), damaged(lines(body) + b"0\r\n\r\n")]
            self.script("GET", generator.choice(choices))
            try:
                outcomes.add(type(self.client.get("/a")))
            except concord.ConcordError as error:
                outcomes.add(type(error))
        self.assertEqual(outcomes, {concord.Node, concord.Conflict, concord.ConcordError})
