"""--wait, --hold, and waiters whose connections break."""
import contextlib
import os
import threading
import time
from signal import SIGKILL, SIGTERM

from cluster import HAProxy, Link, Member, three_members
from launcher import PATIENCE, start_all, urls
from processes import Job, throughout, watchdog
from support import EXCLUSIVE, PATH, SLACK, TTL, WORDS, Case, each

# Longer than the default of --timeout.
LONG_WAIT = 12
# Milliseconds between the arrival of a grant and the time at which its holder gives it up.
LEADS = (1500, 1000, 500, 100, 30, 10, 0, -200)


class Wait(Case):
    def setUp(self):
        self.member = Member()

    @each(EXCLUSIVE)
    def test_an_explicit_wait_outlasts_a_late_cluster(self, kind):
        job = Job('work')
        waiter = self.contend(kind, job.command, '--wait', '5m')
        throughout(LONG_WAIT, waiter.is_running, 'concord waits')
        self.member.start()
        job.finish()
        self.assertEqual(waiter.wait(), 0)

    @each(EXCLUSIVE)
    def test_a_lease_that_is_granted_late_is_not_lost_at_once(self, kind):
        """The TTL counts from the first attempt, so a grant may arrive with almost no time left."""
        def start(delay):
            link = Link(self.member)
            link.cut()
            words = [f'{PATH}{delay}' if word == PATH else word for word in WORDS[kind]]
            waiter = self.spawn(*words, '--ttl', f'{TTL}s', '--wait', '5m', '--', 'sleep', str(TTL), via=link.url)
            self.assertTrue(link.used.wait(PATIENCE))
            threading.Timer(delay / 1000, link.heal).start()
            return waiter

        self.member.start()
        deadline = TTL * 1000 * 4 // 5
        waiters = {delay: start(delay) for delay in (deadline - lead for lead in LEADS)}
        self.assertEqual({delay: it.err for delay, it in waiters.items() if it.wait() or 'lease' in it.err}, {})

    @each(EXCLUSIVE)
    def test_the_wait_for_an_absent_cluster_ends(self, kind):
        began = time.monotonic()
        waiter = self.contend(kind, ['true'], '--wait', '4s', '--timeout', '1s')
        self.assertIn(waiter.wait(), (124, 125))
        self.assertGreaterEqual(time.monotonic() - began, 4)
        self.assertIn(self.member.url.removeprefix('http://'), waiter.err)

    @each(EXCLUSIVE)
    def test_the_wait_for_a_holder_ends_with_124(self, kind):
        self.member.start()
        self.hold(kind, Job('holder'))
        job = Job('waiter')
        for seconds in 0, 2:
            began = time.monotonic()
            self.assertEqual(self.contend(kind, job.command, '--wait', f'{seconds}s').wait(), 124)
            self.assertGreaterEqual(time.monotonic() - began, seconds)
        self.assertEqual((job.starts, len(self.claims(kind))), ([], 1))

    def test_a_signal_ends_the_wait_for_an_absent_cluster(self):
        waiter = self.contend('lock', ['true'], '--wait', '5m')
        throughout(2, waiter.is_running, 'concord waits')
        waiter.signal(SIGTERM)
        self.assertIn(waiter.wait(), (-SIGTERM, 128 + SIGTERM))


class Holding(Case):
    """The grant falls between `self.before_grant` and the start of the job."""

    def begin(self, hold):
        self.job = Job('report')
        lease = self.member.take(PATH)
        self.holder = self.queue('lock', self.job, '--hold', f'{hold}s', ttl=TTL)
        self.next = self.successor('lock')
        # The time in the queue must not count.
        time.sleep(1)
        self.before_grant = time.monotonic()
        self.member.call('DELETE', f'/v1/leases/{lease}')
        self.job.started()

    def assert_not_early(self, hold):
        self.assert_starts_alone(self.next)
        self.assertGreaterEqual(self.next.started()['time'] - self.before_grant, hold)

    def assert_on_time(self, hold):
        self.assert_not_early(hold)
        self.assertLess(self.next.started()['time'] - self.job.started()['time'], 1.03 * hold + SLACK)


class Hold(Holding):
    @each((0, 5))
    def test_a_short_command_frees_the_lock_at_grant_plus_hold(self, work):
        self.begin(hold=10)
        time.sleep(work)
        self.job.finish()
        self.assertEqual(self.holder.wait(), 0)
        self.assertEqual(self.next.starts, [], 'concord did not exit with its command')
        self.assert_on_time(10)

    def test_a_long_command_frees_the_lock_when_it_ends(self):
        self.begin(hold=5)
        throughout(7, lambda: not self.next.starts, 'the lock is held')
        self.job.finish()
        ended = self.job.ended()
        self.assert_starts_alone(self.next)
        self.assertLess(self.next.started()['time'] - ended, SLACK)

    def test_sigterm_frees_the_lock_at_grant_plus_hold(self):
        self.begin(hold=10)
        time.sleep(4)
        self.holder.signal(SIGTERM)
        self.assertEqual(self.holder.wait(), 128 + SIGTERM)
        self.assert_on_time(10)

    def test_sigkill_never_frees_the_lock_early(self):
        self.begin(hold=8)
        self.holder.signal(SIGKILL)
        self.assert_not_early(8)

    def test_a_crash_of_the_machine_never_frees_the_lock_early(self):
        self.begin(hold=8)
        for pid in self.job.started()['pid'], watchdog(self.holder), self.holder.pid:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, SIGKILL)
        self.assert_not_early(8)

    def test_other_hosts_skip_their_run(self):
        self.concord('lock', '--wait', '0s', '--hold', '10m', PATH, '--', 'true')
        self.concord('lock', '--wait', '0s', '--hold', '10m', PATH, '--', 'true', code=124)


class Place(Case):
    def setUp(self):
        pass

    def line_up(self, kind, via, *flags):
        """Queues a waiter with these endpoints between a holder and another waiter."""
        self.jobs = Job('holder'), Job('waiter'), Job('last')
        self.hold(kind, self.jobs[0], ttl=15)
        self.waiter = self.queue(kind, self.jobs[1], *flags, ttl=15, via=via)
        self.queue(kind, self.jobs[2])
        self.order = self.claims(kind)

    def assert_stays(self, kind, seconds):
        throughout(seconds, lambda: self.waiter.is_running() and self.claims(kind) == self.order,
                   'the waiter has its lease and its place')

    def assert_is_next(self, kind):
        self.jobs[0].finish()
        self.assert_starts_alone(self.jobs[1])
        self.assertEqual(self.claims(kind), self.order[1:])

    @each(EXCLUSIVE)
    def test_a_waiter_outlasts_the_timeouts_of_haproxy(self, kind):
        self.member = Member().start()
        proxy = HAProxy([self.member], timeout=2)
        self.line_up(kind, proxy.url, '--timeout', '4s')
        self.assert_stays(kind, LONG_WAIT)
        self.assertRegex(proxy.process.out, ' s[HD]-- ', 'HAProxy has cut no request short')
        self.assert_is_next(kind)

    @each(EXCLUSIVE)
    def test_a_wait_behind_haproxy_ends_with_124(self, kind):
        self.member = Member().start()
        proxy = HAProxy([self.member], timeout=2)
        self.hold(kind, Job('holder'), ttl=15)
        began = time.monotonic()
        self.assertEqual(self.contend(kind, ['true'], '--wait', '9s', '--timeout', '4s', via=proxy.url).wait(), 124)
        self.assertGreaterEqual(time.monotonic() - began, 9)
        self.assertEqual(len(self.claims(kind)), 1)

    def check_member_stops(self, kind, number, endpoints):
        members = start_all(three_members())
        self.member = members[0]
        self.line_up(kind, endpoints(members[::-1]))
        self.assert_stays(kind, LONG_WAIT)
        members[-1].stop(number)
        self.assert_stays(kind, 3)
        self.assert_is_next(kind)

    @each(EXCLUSIVE, (SIGTERM, SIGKILL))
    def test_a_waiter_behind_haproxy_outlasts_its_member(self, kind, number):
        self.check_member_stops(kind, number, lambda members: HAProxy(members, timeout=600).url)

    @each(('lock',), (SIGTERM, SIGKILL))
    def test_a_waiter_outlasts_its_member(self, kind, number):
        self.check_member_stops(kind, number, urls)

    @each(EXCLUSIVE)
    def test_a_waiter_outlasts_a_restart_of_the_only_member(self, kind):
        self.member = Member().start()
        self.line_up(kind, self.member.url)
        self.assert_stays(kind, LONG_WAIT)
        self.member.stop()
        self.member.start()
        self.assert_stays(kind, 2)
        self.assert_is_next(kind)
