"""Keys, transactions, watches and access, on a real member."""

import asyncio
import os
import pickle
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import concord
import launcher
from concord import txn
from launcher import PATIENCE, until
from real import Real, asynchronous, first


class Keys(Real):
    def test_any_name_and_any_value_come_back(self):
        values = {"a b+c%2F?#&é": b"\xff\0", "empty": b"", "none": None, "large": os.urandom(1_000_000)}
        for name, value in values.items():
            written = self.client.put(f"{self.path}/{name}", value, parents=True)
            node = self.client.get(written.path)
            self.assertEqual((node.path, node.value, node.revision), (f"{self.path}/{name}", value, written.revision))
            self.assertEqual(self.client.follow(written.path).latest(), node)
        self.assertIsNone(self.client.get(f"{self.path}/missing"))
        self.assertIn(self.path, [node.path for node in self.client.children("/")])

    def test_conditions_raise_errors_of_their_own(self):
        created = self.client.create(self.path, "é")
        self.assertRaises(concord.AlreadyExists, self.client.create, self.path, "")
        changed = self.client.put(self.path, "b", if_revision=created.revision)
        self.assertRaises(concord.RevisionMismatch, self.client.put, self.path, "c", if_revision=created.revision)
        self.assertRaises(concord.RevisionMismatch, self.client.delete, self.path, if_revision=created.revision)
        self.assertRaises(concord.NotFound, self.client.put, f"{self.path}/a/b", "")
        self.assertEqual(self.client.get(self.path, revision=created.revision).text, "é")
        self.assertEqual(self.client.get(self.path, local=True).version, 2)
        self.assertRaisesRegex(concord.ConcordError, "too_large", self.client.put, self.path, bytes(5_000_000))
        self.assertGreater(self.client.delete(self.path).revision, changed.revision)
        self.assertRaises(concord.NotFound, self.client.delete, self.path)

    def test_a_listing_has_all_of_its_pages(self):
        self.client.put(self.path, None)
        for _ in range(2):
            self.client.transaction(then=[txn.create(self.path, "x", sequential="n") for _ in range(600)])
        last = self.client.create(self.path, "x", sequential="z")
        self.client.put(f"{last.path}/below", "")
        nodes = self.client.children(self.path)
        self.assertEqual((len(nodes), nodes[-1].path, nodes[-1].text), (1201, last.path, "x"))
        self.assertEqual(len(self.client.children(self.path, recursive=True)), 1202)
        self.assertRaises(concord.Conflict, self.client.delete, self.path)
        self.client.delete(self.path, recursive=True)

    def test_threads_and_tasks_lose_no_increment(self):
        async def count():
            return await asyncio.gather(*(self.tasks.increment(self.path) for _ in range(20)))

        with ThreadPoolExecutor(4) as threads:
            sums = threads.map(self.client.increment, [self.path] * 20)
            self.assertEqual(sorted([*asyncio.run(count()), *sums]), list(range(1, 41)))

    def test_a_transaction_runs_one_branch(self):
        stock, sold = f"{self.path}/stock", f"{self.path}/sold"
        revision = self.client.put(stock, "1", parents=True).revision
        when = [txn.value(stock, "=", "1"), txn.exists(stock), txn.missing(sold), txn.value(sold, "=", None)]
        when += [txn.revision(stock, "=", revision), txn.version(stock, "<", 2)]
        then = [txn.delete(stock), txn.increment(sold, 5), txn.put(stock, b"\xff", ttl=3600), txn.get(stock)]
        result = self.client.transaction(when=when, then=then)
        self.assertEqual((bool(result), result.results[1].number, result.results[3].node.value), (True, 5, b"\xff"))
        result = self.client.transaction(when=when, then=then, otherwise=[txn.get(f"{self.path}/missing")])
        self.assertEqual((bool(result), result.results[0].node), (False, None))
        self.assertRaises(concord.AlreadyExists, self.client.transaction, then=[txn.create(sold, "")])

    def test_keys_end_with_their_lease_or_their_ttl(self):
        with self.client.lease(ttl=timedelta(minutes=1)) as lease:
            self.client.put(f"{self.path}/a", "", lease=lease, parents=True)
            self.client.transaction(then=[txn.put(f"{self.path}/b", "", lease=lease)])
            self.assertEqual([node.lease for node in self.client.children(self.path)], [lease.id] * 2)
        self.assertRaises(concord.LeaseLost, self.client.put, f"{self.path}/a", "", lease=lease)
        self.client.put(f"{self.path}/c", "", ttl=0.1)
        until(lambda: not self.client.children(self.path), "the keys are gone")

    @asynchronous
    async def test_a_watch_delivers_the_state_and_then_each_revision(self):
        before = await self.tasks.put(self.path, "0")
        async with self.tasks.watch(self.path, scope="subtree") as watch:
            self.assertEqual([node.text for node in (await anext(watch)).nodes], ["0"])
            # A revision of this size comes in parts.
            await self.tasks.transaction(then=[txn.put(f"{self.path}/{it}", "x" * 700_000) for it in "ab"])
            await self.tasks.delete(f"{self.path}/a")
            updates = [await anext(watch), await anext(watch)]
        self.assertEqual([[it.kind for it in update.changes] for update in updates], [["put", "put"], ["delete"]])
        self.assertEqual(updates[0].changes[1].node, await self.tasks.get(f"{self.path}/b"))
        self.assertEqual(await anext(self.tasks.watch(self.path, scope="children", after=before.revision)), updates[0])

    def test_a_followed_key_is_none_while_it_is_missing(self):
        with self.client.follow(self.path) as key:
            self.assertIsNone(key.next(PATIENCE))
            self.client.put(self.path, "a")
            self.assertEqual(key.next(PATIENCE).text, "a")
            self.client.delete(self.path)
            self.assertIsNone(key.next(PATIENCE))


class Access(Real):
    def test_a_lock_and_a_watch_outlive_the_rotation_of_their_token(self):
        file = self.limited_token(f"kv:write:{self.path}/,locks:write:{self.path}/,leases:write")
        client = self.enterContext(concord.Client(token_file=file))
        self.assertRaises(concord.AccessDenied, client.put, "/other", "")
        key = client.follow(self.path)
        with client.lock(self.path, ttl=60):
            # The second rotation ends the first secret.
            for out in [file, f"{file}.newest"]:
                launcher.concord("token", "rotate", self.name, "--force", "--out", out)
            client.put(self.path, "rotated")
        first(key, lambda node: node and node.text == "rotated")
        launcher.concord("token", "revoke", self.name)
        until(lambda: key.stale, "the view is stale")
        self.assertRaises(concord.AccessDenied, client.follow(self.path).latest)

    def test_a_client_certificate_stands_for_a_token_and_can_be_replaced(self):
        for name in [self.name, "stranger"]:
            launcher.concord("tls", "client", "pki", name)
        launcher.concord("token", "create", self.name, "--role", "admin", "--certificate", self.name)
        self.addCleanup(os.environ.update, CONCORD_TOKEN_FILE=os.environ.pop("CONCORD_TOKEN_FILE"))
        client = concord.Client(cert_file="pki/clients/stranger/client.crt", key_file="pki/clients/stranger/client.key")
        self.assertRaises(concord.AccessDenied, client.follow(self.path).latest)
        for name in ["client.crt", "client.key"]:
            shutil.copyfile(f"pki/clients/{self.name}/{name}", f"pki/clients/stranger/{name}")
        client.put(self.path, "known")

    def test_a_member_of_another_authority_is_not_trusted(self):
        launcher.concord("tls", "init", self.name)
        with self.assertRaisesRegex(concord.Unavailable, "CERTIFICATE_VERIFY_FAILED") as caught:
            concord.Client(ca_file=f"{self.name}/ca.crt", timeout=3).put(self.path, "")
        self.assertFalse(caught.exception.outcome_unknown)

    def test_an_issuing_authority_is_trusted_without_its_root(self):
        def issue(name, *options):
            key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key"]
            launcher.run("openssl", "req", "-x509", *key, "-subj", f"/CN={name}", "-out", f"{name}.crt", *options)

        issue("root")
        issue("issuing", "-CA", "root.crt", "-CAkey", "root.key")
        issue("leaf", "-CA", "issuing.crt", "-CAkey", "issuing.key", "-addext", "subjectAltName=IP:127.0.0.1")
        flags = ["--tls-cert", "leaf.crt", "--tls-key", "leaf.key"]
        member = launcher.Member(self.name, flags=flags, programs=self.admin.programs).launch()
        self.addCleanup(member.process.kill)
        client = concord.Client(f"https://127.0.0.1:{member.port}", ca_file="issuing.crt", timeout=10)
        self.assertIsNone(client.get(self.path))

    def test_a_client_can_be_passed_to_a_new_process(self):
        self.client.put(self.path, "1")
        program = "import pickle, sys; pickle.load(sys.stdin.buffer).increment(sys.argv[1])"
        variables = {"PYTHONPATH": os.environ["PYTHONPATH"]}
        words = [sys.executable, "-B", "-c", program, self.path]
        subprocess.run(words, input=pickle.dumps(self.client), env=variables, check=True)
        self.assertEqual(self.client.get(self.path).text, "2")

    def test_a_member_is_reached_by_its_name(self):
        self.assertIsNone(concord.Client(f"localhost:{self.admin.port}").get(self.path))
