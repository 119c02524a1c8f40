"""Large JSON replies are compressed for clients that ask, in Concord's API and in Consul's."""
import gzip
import http.client
import os
import unittest

from launcher import LOOPBACK, Member, form, free_port, sandbox

LISTINGS = [("concord", "/v1/kv/app?children&values"), ("consul", "/v1/kv/app?recurse")]


class CompressionTests(unittest.TestCase):
    def setUp(self):
        self.enterContext(sandbox())
        consul = free_port()
        member = form([Member(flags=["--consul-listen", f"{LOOPBACK}:{consul}"])])[0].at_highest_level()
        self.connections = {"concord": member.connect(), "consul": http.client.HTTPConnection(LOOPBACK, consul)}
        for connection in self.connections.values():
            self.addCleanup(connection.close)
        member.put("/app", "")

    def ask(self, api, method, target, body=None, accepted="identity"):
        self.connections[api].request(method, target, body, {"Accept-Encoding": accepted})
        response = self.connections[api].getresponse()
        body = response.read()
        self.assertLess(response.status, 300, body)
        return response.getheader("Content-Encoding"), body

    def fill(self, value):
        for api in self.connections:
            for number in range(40):
                self.ask(api, "PUT", f"/v1/kv/app/{number}", value())

    def test_a_listing_is_compressed_only_for_those_who_ask(self):
        self.fill(lambda: b"some text " * 200)
        for api, target in LISTINGS:
            _, plain = self.ask(api, "GET", target)
            for accepted in "gzip", "deflate, GZip;q=0.5, br":
                coding, body = self.ask(api, "GET", target, accepted=accepted)
                self.assertEqual((coding, gzip.decompress(body)), ("gzip", plain))
                self.assertLess(len(body), len(plain) / 10)
            for accepted in "identity", "gzip;q=0", "gzip; q=0.0, br", "x-gzipped":
                self.assertEqual(self.ask(api, "GET", target, accepted=accepted), (None, plain))
        self.assertEqual(self.ask("concord", "HEAD", LISTINGS[0][1], accepted="gzip"), (None, b""))

    def test_what_is_small_raw_or_random_is_sent_as_it_is(self):
        self.fill(lambda: os.urandom(2000))
        for api, target in LISTINGS:
            self.ask(api, "PUT", "/v1/kv/large", b"a" * 100_000)
            for read in target, "/v1/kv/app/1", "/v1/kv/large?raw":
                self.assertEqual(self.ask(api, "GET", read, accepted="gzip"), self.ask(api, "GET", read))
