"""What a block means to the generators, tasks and threads that outlive it, against scripted members."""

import asyncio
import contextvars
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import concord
from launcher import PATIENCE
from scripted import TTL, Scripted, problem, suspend

REVOCATION = "DELETE /v1/leases"
TOKEN = '7; lock="/a"'


class Enclosing(Scripted):
    def tokens(self):
        return [it.headers.get("Concord-Fencing-Token") for it in self.requests("PUT")]

    async def generator(self):
        async with self.tasks.lock("/a", ttl=TTL):
            yield

    def test_a_task_that_has_left_a_generator_early_recovers_and_so_do_its_new_tasks(self):
        async def leave():
            async for _ in self.generator():
                break
            await asyncio.to_thread(self.arrived, REVOCATION)
            await asyncio.create_task(self.tasks.put("/b", "1"))
            await self.tasks.put("/b", "1")

        asyncio.run(leave())
        self.assertEqual(self.tokens(), [None, None])

    def test_a_call_survives_the_end_of_a_generator_that_was_left_just_before(self):
        async def leave(call):
            async for _ in self.generator():
                break
            await call()

        self.script("GET /v1/kv", lambda _: self.arrived(REVOCATION) and None)
        asyncio.run(leave(lambda: self.tasks.get("/b")))
        self.script("PUT", lambda _: time.sleep(0.2))
        asyncio.run(leave(lambda: self.tasks.put("/b", "1")))
        self.assertEqual(self.tokens(), [TOKEN])

    def test_a_thread_recovers_when_another_finishes_its_generator(self):
        def generator():
            with self.client.lock("/a", ttl=TTL):
                yield

        def enter():
            next(items := generator())
            self.client.put("/b", "1")
            threads.submit(list, items).result()
            self.client.put("/b", "1")

        with ThreadPoolExecutor(2) as threads:
            threads.submit(enter).result()
        self.assertEqual(self.tokens(), [TOKEN, None])

    def test_a_task_that_outlives_a_loss_reads_but_writes_only_detached_or_under_the_lock(self):
        async def leftover(ended):
            await ended.wait()
            await self.tasks.get("/b")
            with concord.detached():
                await self.tasks.put("/b", "1")
            async with self.tasks.lock("/a", ttl=TTL):
                await self.tasks.put("/b", "1")
            with self.assertRaisesRegex(concord.LeaseLost, "was lost.*concord.detached"):
                await self.tasks.put("/b", "1")
            async with self.tasks.lock("/other", ttl=TTL):
                with self.assertRaises(concord.LeaseLost):
                    await asyncio.create_task(self.tasks.put("/b", "1"))

        async def outlive():
            ended = asyncio.Event()
            with self.assertRaises(concord.LeaseLost):
                async with self.tasks.lock("/a", ttl=TTL):
                    task = asyncio.create_task(leftover(ended))
                    suspend(TTL)
            ended.set()
            await task

        asyncio.run(outlive())
        self.assertEqual(self.tokens(), [None, TOKEN])

    def test_a_leaked_context_fails_nothing_after_a_release(self):
        def request():
            self.client.put("/b", "1")
            with self.client.lock("/a", ttl=TTL):
                return contextvars.copy_context()

        context = contextvars.copy_context()
        for _ in range(5):
            context = context.run(request)
        self.assertEqual(self.tokens(), [None] * 5)
        self.assertEqual(len(context.run(concord._enclosing.enclosing)), 1)

    def test_a_leaked_write_during_the_release_is_refused_if_that_reveals_a_loss(self):
        def release(_):
            writes.append(threads.submit(context.run, self.client.put, "/b", "1"))
            time.sleep(0.2)
            return problem(409, "stale_token")

        writes = []
        self.script(REVOCATION, release)
        with ThreadPoolExecutor() as threads, self.assertRaises(concord.LeaseLost), self.client.lock("/a", ttl=TTL):
            context = contextvars.copy_context()
        self.assertRegex(str(writes[0].exception()), "was lost")
        self.assertEqual(self.tokens(), [])

    def test_a_task_that_was_started_detached_is_free_and_the_block_stays_fenced(self):
        async def free(ended):
            await ended.wait()
            await self.tasks.put("/b", "1")

        async def start():
            ended = asyncio.Event()
            async with self.tasks.lock("/a", ttl=TTL):
                with concord.detached():
                    task = asyncio.create_task(free(ended))
                await self.tasks.put("/b", "1")
            ended.set()
            await task

        asyncio.run(start())
        self.assertEqual(self.tokens(), [TOKEN, None])

    def test_a_cancelled_task_keeps_its_lock_until_its_thread_has_ended(self):
        def work():
            began.set()
            may_end.wait(PATIENCE)
            self.client.put("/b", "1")

        async def hold():
            async with self.tasks.lock("/a", ttl=TTL):
                self.assertEqual(await concord.to_thread(int, "11", base=2), 3)
                await concord.to_thread(work)

        async def cancel():
            task = asyncio.create_task(hold())
            await asyncio.to_thread(began.wait, PATIENCE)
            for _ in range(2):
                task.cancel()
                await asyncio.sleep(0.2)
            early = self.requests(REVOCATION)
            may_end.set()
            await asyncio.wait([task])
            self.assertEqual((early, task.cancelled()), ([], True))

        began, may_end = threading.Event(), threading.Event()
        asyncio.run(cancel())
        self.assertEqual(self.tokens(), [TOKEN])
        self.arrived(REVOCATION)
