"""A lock and a semaphore on one path, and members whose zone files differ."""
import shutil
from pathlib import Path

from cluster import three_members
from launcher import start_all, until, urls
from processes import Job
from support import PATH, WORDS, Case, each


class SharedPath(Case):
    @each(('lock', 'elect', 'semaphore'), ('lock', 'semaphore'))
    def test_the_later_holder_waits(self, first, second):
        earlier, later = Job('earlier'), Job('later')
        holder = self.hold(first, earlier)
        self.assertEqual(self.contend(second, ['true'], '--wait', '0s').wait(), 124)
        waiter = self.contend(second, later.command)
        until(lambda: 'waiting for' in waiter.err, 'the later one waits')
        earlier.finish()
        self.assertEqual(holder.wait(), 0)
        self.assert_starts_alone(later)
        later.finish()
        self.assertEqual(waiter.wait(), 0)

    @each(('lock', 'semaphore'))
    def test_one_inside_the_other_runs(self, outer):
        inner = WORDS['semaphore' if outer == 'lock' else 'lock']
        self.assertEqual(self.contend(outer, ['concord', *inner, '--wait', '0s', '--', 'true']).wait(), 0)

    def test_other_nodes_at_the_path_of_a_lock_are_no_permits(self):
        self.member.call('PUT', f'/v1/kv{PATH}/permit-1?parents')
        self.member.call('PUT', f'/v1/kv{PATH}/worker?lease={self.member.lease("10m")}')
        self.assertEqual(self.contend('lock', ['true'], '--wait', '0s').wait(), 0)


class Zones(Case):
    def setUp(self):
        self.members = three_members()
        self.member = self.members[0]
        shutil.copytree('/usr/share/zoneinfo/Europe', 'zones/Europe')
        Path('zones/Europe/Kyiv').unlink()
        self.member.wrapper = ['env', 'TZDIR=zones']
        start_all(self.members)

    def test_a_member_that_lacks_the_zone_of_a_job_is_passed_over_and_named(self):
        line = ['lock', PATH, '--cron', '@yearly', '--late', '1m', '--skip-code', '0', '--zone']
        self.concord(*line, 'Europe/Kyiv', '--', 'true', via=self.members[1].url)
        reply = self.member.ask('POST', f'/v1/schedules{PATH}', {'cron': '@yearly', 'zone': 'Europe/Kyiv'})
        self.assertEqual(reply.status, 503)
        self.assertIn('at a, the time zone Europe/Kyiv is missing', reply.body['detail'])
        for _ in range(5):
            self.concord(*line, 'Europe/Kyiv', '--', 'true', via=urls(self.members))
        self.assertIn('no time zone', self.concord(*line, 'Europe/Kyv', '--', 'true', code=125).err)
