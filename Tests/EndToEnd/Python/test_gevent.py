"""Django under gevent, on a real member."""

import os

import launcher
from packages import virtual_environment
from real import Real

PROGRAM = """
import os, sys
path, is_preloaded = sys.argv[1], sys.argv[2] == "True"
if is_preloaded:
    import concord
    client = concord.Client()
    key = client.follow(path)
    key.latest()
    if os.fork():
        sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
from gevent import monkey
monkey.patch_all()
import concord, django.conf, django.db, gevent, logging, time
if not is_preloaded:
    client = concord.Client()
    key = client.follow(path)
logging.basicConfig(level="DEBUG", stream=sys.stdout)
django.conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})

def request():
    with client.lock(path) as lock:
        django.db.connection.cursor().execute("select 1")
        lock.wait_lost(0.01)
        return lock.increment(path)

requests = [gevent.spawn(request) for _ in range(5)]
assert sorted(it.get() for it in requests) == [1, 2, 3, 4, 5]
assert any(node and node.text == "5" for node in key)
threads = set()
ready = concord.Check.local("ready", lambda: threads.add(gevent.get_hub()))
with client.register(path[1:], "127.0.0.1", 1, checks=[ready], drain=0, wait_for_port=False):
    assert any(client.follow_instances(path[1:])) and threads == {gevent.get_hub()}
files_count = len(os.listdir("/proc/self/fd"))
for _ in range(20):
    client.watch(path).next()
with client.lock(path, ttl=2) as lock:
    monkey.get_original("time", "sleep")(2.5)
    lock.check()
assert len(os.listdir("/proc/self/fd")) < files_count + 5
"""


def install():
    return virtual_environment("gevent", "gevent==26.9.0", "django==5.2.20") / "bin/python"


class Gevent(Real):
    def test_queries_work_and_a_busy_greenlet_keeps_its_lock_whether_the_patch_comes_first_or_after_a_fork(self):
        variables = {**os.environ, "CONCORD_ENDPOINTS": f"localhost:{self.admin.port}"}
        words = [install(), "-W", "ignore", "-c", PROGRAM]
        children = [launcher.Process("gevent", [*words, f"{self.path}{it}", it], variables) for it in (False, True)]
        self.assertEqual([(it.wait(), it.err) for it in children], [(0, "")] * 2)
