"""What has once worked outlasts refusals and forks, on a real member."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import concord
import launcher
from launcher import PATIENCE, until
from real import Real, first

FORK = """
import os, sys, concord

path, client = sys.argv[1], concord.Client()
client.put(path, "0")
key, tree = client.follow(path), client.cache(path)
assert key.latest().text == tree.latest()[path].text == "0"
for generation in "12":
    if os.fork():
        sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
    client.put(path, generation)
    assert key.latest().text == tree.latest()[path].text == generation
client.put(path, "last")
assert any(node.text == "last" for node in key) and not key.stale
"""


class Lasting(Real):
    def connections_count(self):
        rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
        return sum(row[2].endswith(f":{self.admin.port:04X}") and row[3] == "01" for row in rows)

    def test_a_waiter_outlasts_a_token_that_comes_late(self):
        def take():
            with client.lock(self.path, ttl=600) as lock:
                return lock.token

        file = self.limited_token("locks:write:/,leases:write")
        client = self.enterContext(concord.Client(token_file=file))
        threads = self.enterContext(ThreadPoolExecutor())
        with self.client.lock(self.path) as earlier:
            waiter = threads.submit(take)
            until(self.waiting, "the second waits")
            launcher.concord("token", "rotate", self.name, "--overlap", "0s", "--out", f"{file}.new")
        self.assertRaises(TimeoutError, waiter.result, 1)
        Path(f"{file}.new").replace(file)
        self.assertGreater(waiter.result(PATIENCE), earlier.token)

    def test_a_view_a_registration_an_election_and_a_job_outlast_a_token_that_comes_late(self):
        def work(lock):
            while not stop.wait(0.05):
                lock.put(f"{self.path}/term", str(lock.token))

        file = self.limited_token(f"kv:write:{self.path}/,locks:write:/,services:write:/,leases:write")
        client = self.enterContext(concord.Client(token_file=file))
        client.put(self.path, "before")
        key, term = client.follow(self.path), self.client.follow(f"{self.path}/term")
        runs, stop = [], self.stop_in_time()
        threads = self.enterContext(ThreadPoolExecutor())
        self.addCleanup(stop.set)
        instance = client.register(self.name, "127.0.0.1", 1, ttl=2, drain=0, wait_for_port=False)
        registration = self.enterContext(instance)
        loops = [threads.submit(client.lead, self.path, work, ttl=ttl, stop=stop) for ttl in (2, 4)]
        loops.append(threads.submit(client.run_each, f"{self.path}/job", runs.append, every=1, stop=stop))
        until(lambda: runs and self.waiting() and term.latest() and not key.stale, "all work")
        with self.assertLogs("concord", "WARNING") as logs:
            launcher.concord("token", "rotate", self.name, "--overlap", "0s", "--out", f"{file}.new")
            self.client.put(self.path, "after")
            until(lambda: not self.client.instances(self.name), "the instance is unlisted")
            subjects = ["the watch", "the registration", "the campaign", "the job"]
            until(lambda: all(it in "".join(logs.output) for it in subjects), lambda: logs.output)
        self.assertEqual((key.latest().text, key.stale), ("before", True))
        runs.clear()
        former = term.latest().text
        os.replace(f"{file}.new", file)
        first(term, lambda node: node and node.text != former)
        until(lambda: runs and registration.registered and self.waiting() and not key.stale, "all work again")
        self.assertEqual((key.latest().text, [it.done() for it in loops]), ("after", [False] * 3))

    def test_a_missing_right_ends_a_new_election_or_job_at_once(self):
        client = concord.Client(token_file=self.limited_token(f"leases:write,locks:write:{self.path}/"))
        self.assertRaises(concord.AccessDenied, client.lead, "/other", self.fail)
        self.assertRaises(concord.AccessDenied, client.run_each, "/other", self.fail, cron="@daily")
        self.assertRaises(concord.AccessDenied, client.lead, self.path, lambda lock: lock.put(self.path, ""))

    def test_a_standby_can_be_stopped(self):
        stop = self.stop_in_time()
        with ThreadPoolExecutor() as threads, self.client.lock(self.path, ttl=60):
            standby = threads.submit(self.client.lead, self.path, self.fail, ttl=600, stop=stop)
            until(lambda: standby.done() or self.waiting(), "the standby waits")
            stop.set()
            self.assertIsNone(standby.result(PATIENCE))
            until(lambda: not self.waiting(), "it has left the queue")

    def test_views_follow_on_in_forked_children(self):
        words = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", FORK, self.path]
        child = launcher.Process("fork", words, env=os.environ)
        self.assertEqual((child.wait(), child.err), (0, ""))

    def test_followed_keys_share_a_connection_and_a_refused_one_harms_no_other(self):
        paths = [f"{self.path}/{number}" for number in range(100)]
        client = self.enterContext(concord.Client(token_file=self.limited_token(f"kv:read:{self.path}/")))
        self.client.put(self.path, None)
        before = self.connections_count()
        keys = [client.follow(path) for path in paths[:90]]
        for path in paths[90:]:
            keys.append(client.follow(path))
            keys[-1].latest()
        until(lambda: self.connections_count() <= before + 1, "one connection", 10)
        refused, late = client.follow("/other"), client.follow(self.path)
        self.assertRaises(concord.AccessDenied, refused.latest)
        self.assertEqual(late.latest().path, self.path)
        keys.pop(0).close()
        self.client.transaction(then=[concord.txn.put(path, path) for path in paths])
        self.assertEqual([first(key, bool).text for key in keys], paths[1:])
        launcher.concord("role", "set", self.name, "--allow", f"kv:read:{paths[1]}/")
        until(lambda: all(key.stale for key in keys[1:]), "the others are stale")
        self.client.put(paths[1], "allowed")
        first(keys[0], lambda node: node.text == "allowed")

    def test_a_cache_shows_whole_revisions_and_has_a_limit(self):
        a, b = f"{self.path}/a", f"{self.path}/b/c"
        tree = self.client.cache(self.path, bytes_max=1000)
        self.assertEqual(tree.next(PATIENCE), {})
        written = self.client.transaction(then=[concord.txn.put(it, "1", parents=True) for it in (b, a)])
        former = tree.next(PATIENCE)
        self.assertEqual((list(former), former.revision), ([self.path, a, f"{self.path}/b", b], written.revision))
        self.client.delete(f"{self.path}/b", recursive=True)
        self.assertEqual(tree.next(PATIENCE).children(self.path), [self.client.get(a)])
        self.assertEqual(former[b].text, "1")
        self.client.put(a, bytes(1000))
        self.assertRaisesRegex(concord.ConcordError, "too_large", tree.next, PATIENCE)
        self.assertRaisesRegex(concord.ConcordError, "too_large", self.client.cache(self.path, bytes_max=1000).latest)
