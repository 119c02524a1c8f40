"""Registrations and lookups, on a real member."""

import asyncio
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import concord
from launcher import PATIENCE, until
from real import Real, asynchronous, first


class Services(Real):
    def setUp(self):
        super().setUp()
        self.server = self.enterContext(socket.socket())
        self.server.bind(("127.0.0.1", 0))
        self.address = (self.name, *self.server.getsockname())

    def registered(self):
        return self.admin.get(f"/v1/services/{self.name}?all")["instances"]

    def test_an_instance_is_listed_once_its_port_is_open(self):
        details = {"tags": ["v2"], "zone": "a", "weight": 3, "metadata": {"k": "v"}}
        web = self.client.follow_instances(self.name, tag="v2")
        with self.client.register(*self.address, drain=0, **details) as registration:
            self.assertEqual((registration.registered, web.latest()), (False, ()))
            self.server.listen()
            (instance,) = first(web, bool)
            self.assertEqual((instance.id, instance.authority), (registration.id, f"127.0.0.1:{self.address[2]}"))
            self.assertEqual((instance.tags, instance.weight, instance.metadata), ({"v2"}, 3, {"k": "v"}))
            self.assertEqual([self.client.instances(self.name, zone=zone) for zone in "ab"], [(instance,), ()])
        first(web, lambda listed: not listed)

    def test_an_instance_is_unlisted_for_the_drain_period_before_it_is_removed(self):
        self.server.listen()
        with self.client.register(*self.address, drain=2) as registration, ThreadPoolExecutor() as threads:
            until(lambda: registration.registered, "the registration")
            began = time.monotonic()
            drain = threads.submit(registration.drain)
            until(lambda: self.registered()[0]["draining"], "the drain")
            self.assertEqual(self.client.instances(self.name), ())
            drain.result(PATIENCE)
            self.assertGreater(time.monotonic() - began, 2)
        until(lambda: not self.registered(), "the removal")

    def test_a_closed_port_needs_no_drain_period(self):
        self.server.listen()
        with self.client.register(*self.address, drain=3600) as registration:
            until(lambda: registration.registered, "the registration")
            self.server.close()
        until(lambda: not self.registered(), "the removal")

    def test_an_instance_returns_after_its_removal_and_after_the_end_of_its_lease(self):
        with self.client.register(*self.address, id="one", ttl=4, drain=0, wait_for_port=False):
            for target in [f"/v1/services/{self.name}/one?lease=", "/v1/leases/"]:
                self.admin.call("DELETE", target + until(self.registered, "the registration")[0]["lease"])
            until(self.registered, "the last registration")

    @asynchronous
    async def test_a_takeover_cancels_the_former_owner_and_leaves_the_successor(self):
        with self.assertRaises(concord.Conflict):
            async with self.tasks.register(*self.address, id="one", ttl=4, wait_for_port=False):
                until(self.registered, "the registration")
                successor = self.admin.lease()
                body = {"lease": successor, "address": "127.0.0.1", "port": 1}
                self.admin.call("PUT", f"/v1/services/{self.name}/one", body)
                await asyncio.sleep(PATIENCE)
        self.assertEqual([(it["lease"], it["draining"]) for it in self.registered()], [(successor, False)])

    def test_a_local_check_decides_whether_an_instance_is_listed(self):
        def test():
            if verdict:
                raise verdict

        def status():
            return [(it["status"], it["reason"]) for it in self.registered()[0]["checks"]]

        verdict, web = OSError("no database"), self.client.follow_instances(self.name)
        checks = [concord.Check.local("database", test, interval=1, rise=1)]
        with self.client.register(*self.address, checks=checks, ttl=2, drain=0, wait_for_port=False):
            until(self.registered, "the registration")
            self.assertEqual(self.client.instances(self.name), ())
            verdict = concord.CheckWarning("slow")
            until(lambda: status() == [("warning", "slow")], status)
            self.admin.call("DELETE", f"/v1/leases/{self.registered()[0]['lease']}")
            until(lambda: self.registered() and status() == [("warning", "slow")], "the status returns")
            verdict, began = OSError("gone"), time.monotonic()
            until(lambda: status() == [("failing", "OSError: gone")], status)
            self.assertGreater(time.monotonic() - began, 1.9)
            until(lambda: not web.latest(), "it is unlisted")
        until(lambda: all(it.name != "concord-check" for it in threading.enumerate()), "the thread ends")

    @asynchronous
    async def test_an_async_check_runs_in_the_loop_of_the_program_and_fails_if_it_hangs(self):
        async def test():
            loops.append(asyncio.get_running_loop())
            await asyncio.sleep(PATIENCE * (len(loops) > 1))

        loops, web = [], self.tasks.follow_instances(self.name)
        checks = [concord.Check.local("loop", test, interval=1, timeout=0.5, fall=1)]
        async with self.tasks.register(*self.address, checks=checks, drain=0, wait_for_port=False):
            while not await anext(web):
                pass
            self.assertEqual((await anext(web), set(loops)), ((), {asyncio.get_running_loop()}))

    def test_a_missing_right_is_raised(self):
        client = concord.Client(token_file=self.limited_token("leases:write"))
        with self.assertRaises(concord.AccessDenied), client.register(*self.address, wait_for_port=False) as it:
            until(it.check, "the refusal")
