"""What a job from cron needs: a time limit, an exit code for a skipped run, and a hold that keeps its time."""
import time

from cluster import three_members
from launcher import start_all, until, urls
from processes import Job
from support import EXCLUSIVE, PATH, SLACK, TTL, Case, each


class Limits(Case):
    @each(EXCLUSIVE)
    def test_a_job_that_hangs_is_stopped_before_its_successor_starts(self, kind):
        job = Job('hanging', stubborn=True)
        began = time.monotonic()
        holder = self.hold(kind, job, '--max-time', '4s')
        successor = Job('successor')
        self.contend(kind, successor.command)
        self.assertEqual(holder.wait(), 123)
        self.assertIn('still running after 4s', holder.err)
        self.assert_starts_alone(successor)
        self.assertGreaterEqual(successor.started()['time'] - began, 4)
        self.assertEqual(len(job.starts), 1)

    @each(EXCLUSIVE)
    def test_only_a_skipped_run_has_the_chosen_code(self, kind):
        flags = ['--wait', '0s', '--skip-code', '0', '--max-time', '1m']
        self.assertEqual(self.contend(kind, ['sh', '-c', 'exit 124'], *flags).wait(), 124)
        self.hold(kind, Job('holder'))
        self.assertEqual(self.contend(kind, ['false'], *flags).wait(), 0)
        self.member.stop()
        self.assertEqual(self.contend(kind, ['true'], *flags, '--timeout', '1s').wait(), 125)

    def test_an_eviction_stops_a_job_at_the_pace_of_its_ttl_and_leaves_its_hold(self):
        job = Job('work', stubborn=True)
        holder = self.hold('lock', job, '--hold', '10m')
        began = time.monotonic()
        eviction = self.spawn('locks', 'evict', PATH)
        self.assertLess(job.ended() - began, TTL + SLACK)
        self.assertEqual(holder.wait(), 125)
        until(lambda: 'concord lease end' in eviction.err, 'the eviction says what it waits for')
        self.assertEqual(len(self.claims('lock')), 1)


class Names(Case):
    def test_two_jobs_with_names_share_a_lock_and_each_gets_its_run(self):
        first, second = Job('frequent'), Job('nightly')
        holder = self.hold('lock', first, '--once-per', '1h', '--offset', self.begun(3600), '--name', 'frequent')
        line = ['--once-per', '1d', '--offset', self.begun(86400), '--name', 'nightly']
        waiter = self.queue('lock', second, *line)
        first.finish()
        self.assertEqual(holder.wait(), 0)
        self.assert_starts_alone(second)
        second.finish()
        self.assertEqual(waiter.wait(), 0)
        self.assertEqual(self.contend('lock', ['true'], *line).wait(), 124)

    @staticmethod
    def begun(period):
        """An offset by which the period has begun a minute ago."""
        return f'{(int(time.time()) - 60) % period}s'


class Elections(Case):
    def setUp(self):
        self.members = start_all(three_members())
        self.member = self.members[0]

    def test_a_hold_ends_on_time_although_the_leader_moves(self):
        began = time.monotonic()
        self.concord('lock', '--wait', '0s', '--hold', '15s', PATH, '--', 'true')
        granted = time.monotonic()
        successor = self.successor('lock')
        time.sleep(max(0, granted + 12 - time.monotonic()))
        self.concord('leader', 'move', via=urls(self.members))
        self.assertGreaterEqual(successor.started()['time'] - began, 15)
        self.assertLess(successor.started()['time'] - granted, 1.03 * 16 + SLACK)
