"""The programs of the last release and of this build work together."""
import itertools
import signal
import time

from cluster import Link, Member, three_members
from launcher import PROGRAMS, start_all, until, urls
from packages import released
from processes import Job, throughout
from support import EXCLUSIVE, PATH, TTL, Case, each


def install():
    released()


class Everyday:
    """What works in both directions."""

    def test_put_and_get(self):
        self.concord('put', '/k', 'value')
        self.assertEqual(self.concord('get', '/k').out, 'value')

    @each(EXCLUSIVE)
    def test_a_holder_renews_and_hands_over_to_the_other_release_and_back(self, kind):
        jobs = Job('first'), Job('second'), Job('third')
        holder = self.hold(kind, jobs[0])
        self.queue(kind, jobs[1], programs=released() if self.programs == PROGRAMS else PROGRAMS)
        self.queue(kind, jobs[2])
        throughout(TTL + 1, lambda: jobs[0].is_running() and not jobs[1].starts, 'the first job works alone')
        for job, successor in itertools.pairwise(jobs):
            job.finish()
            self.assert_starts_alone(successor)
        self.assertEqual(holder.wait(), 0)

    def test_a_holder_that_is_cut_off_stops_in_time(self):
        link = Link(self.member)
        holder = self.hold('lock', Job('old', stubborn=True), via=link.url)
        successor = self.successor('lock')
        link.cut()
        self.assert_starts_alone(successor)
        self.assertEqual(holder.wait(), 125)

    def test_the_command_writes_to_a_guarded_path(self):
        self.member.call('PUT', '/v1/guards/invoices', {'lock': PATH})
        self.assertEqual(self.contend('lock', ['concord', 'put', '/invoices', 'paid']).wait(), 0)
        self.assertEqual(self.member.get('/v1/kv/invoices?raw'), b'paid')

    def test_a_service_is_registered_while_it_runs(self):
        job = Job('server')
        holder = self.hold('register', job)
        claims = self.claims('register')
        throughout(TTL + 1, lambda: self.claims('register') == claims, 'the instance is listed')
        self.assertIn('127.0.0.1:8080', self.concord('service', 'list', 'web').out)
        holder.signal(signal.SIGTERM)
        self.assertEqual((holder.wait(), self.claims('register')), (128 + signal.SIGTERM, []))

    def test_a_watch_and_a_topic_resume_after_a_restart(self):
        self.member.put('/k', 'zero')
        watcher = self.spawn('watch', '/k', '--after', '1')
        self.concord('topic', 'publish', 'orders', 'one')
        follower = self.spawn('topic', 'follow', 'orders', '--from', 'oldest', '--raw')
        self.member.put('/k', 'one')
        until(lambda: 'one' in watcher.out and 'one' in follower.out, 'both have the first change')
        self.member.stop()
        self.member.start()
        self.member.put('/k', 'two')
        self.concord('topic', 'publish', 'orders', 'two')
        until(lambda: 'two\n' in watcher.out and 'two\n' in follower.out, 'both have the second change')
        self.assertEqual([line.split()[-1] for line in watcher.out.splitlines()], ['one', 'two'])
        self.assertEqual(follower.out, 'one\ntwo\n')

    @each(('exit', 'SIGTERM', 'SIGKILL'))
    def test_hold_never_ends_early(self, how):
        job = Job('report')
        began = time.monotonic()
        holder = self.hold('lock', job, '--hold', '8s')
        successor = Job('successor')
        self.contend('lock', successor.command)
        if how == 'exit':
            job.finish()
        else:
            holder.signal(signal.Signals[how])
        self.assert_starts_alone(successor)
        self.assertGreaterEqual(successor.started()['time'] - began, 8)

    def test_top_and_lease_show_a_holder_of_the_new_release(self):
        self.hold('lock', Job('work'), programs=PROGRAMS)
        [lease] = self.claims('lock')
        self.assertIn(PATH, self.concord('top', '-n', '1', '-i', '200ms').out)
        self.assertIn(PATH, self.concord('lease', 'show', lease).out)
        self.assertIn(lease, self.concord('lease', 'list').out)


class OldClient(Everyday, Case):
    @property
    def programs(self):
        return released()

    def test_an_eviction_leaves_no_overlap(self):
        holder = self.hold('lock', Job('old', stubborn=True))
        successor = self.successor('lock')
        self.concord('locks', 'evict', PATH, programs=PROGRAMS)
        self.assert_starts_alone(successor)
        self.assertEqual(holder.wait(), 125)


class OldCluster(Everyday, Case):
    def setUp(self):
        self.member = Member(programs=released()).start()

    def test_locks_are_listed_shown_and_released(self):
        lease = self.member.take(PATH)
        self.assertIn(PATH, self.concord('locks', 'list').out)
        self.assertIn(lease, self.concord('locks', 'show', PATH).out)
        self.concord('locks', 'release', PATH)
        self.assertIsNone(self.member.holder(PATH))

    @each(EXCLUSIVE)
    def test_a_release_is_noticed(self, kind):
        job = Job('old')
        holder = self.hold(kind, job)
        self.successor(kind)
        self.take_away(kind)
        job.ended()
        self.assert_reports_loss(kind, holder, 'deleted' if kind == 'semaphore' else 'released')

    def test_a_holder_is_evicted(self):
        holder = self.hold('lock', Job('evicted'))
        self.concord('locks', 'evict', PATH)
        self.assertEqual((holder.wait(), self.claims('lock')), (125, []))


class Upgrade(Case):
    def setUp(self):
        self.members = start_all(three_members(programs=released()))
        self.member = self.members[0]

    @each(EXCLUSIVE, ('old', 'new'))
    def test_a_holder_and_a_waiter_outlast_an_upgrade_member_by_member(self, kind, client):
        options = {'via': urls(self.members), 'programs': released() if client == 'old' else PROGRAMS, 'ttl': 9}
        job, successor = Job('holder'), Job('successor')
        holder = self.hold(kind, job, **options)
        self.queue(kind, successor, **options)
        claims = self.claims(kind)
        for member in self.members:
            member.stop()
            member.programs = PROGRAMS
            member.start()
        self.member.at_highest_level()
        throughout(10, lambda: job.is_running() and self.claims(kind) == claims, 'the claims are unchanged')
        job.finish()
        self.assertEqual(holder.wait(), 0)
        self.assert_starts_alone(successor)
        self.concord('lease', 'evict', claims[1])
        self.assertFalse(successor.is_running())
