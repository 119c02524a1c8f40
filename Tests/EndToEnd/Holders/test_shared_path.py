"""Locks, semaphores and named jobs on one path, other URLs of a cluster, and members whose zone files differ."""
import shutil
import signal
from pathlib import Path
from types import SimpleNamespace

from cluster import Member, three_members
from launcher import start_all, until, urls
from processes import Job
from support import LONG_TTL, PATH, WORDS, Case, each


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

    @each(('lock', 'semaphore'))
    def test_one_inside_the_other_passes_a_third_that_waits(self, outer):
        other = 'semaphore' if outer == 'lock' else 'lock'
        script = 'touch began; until test -e go; do sleep 0.1; done; exec "$@"'
        holder = self.contend(outer, ['sh', '-c', script, '-', 'concord', *WORDS[other], '--', 'true'])
        until(Path('began').exists, 'the outer command runs')
        third = self.contend(other, ['true'])
        until(lambda: 'waiting for' in third.err, 'the third waits')
        Path('go').touch()
        self.assertEqual((holder.wait(), third.wait()), (0, 0))

    @each(('lock', 'semaphore'))
    def test_neither_needs_a_right_to_the_other(self, first):
        def admin(*words):
            return self.concord(*words, '--socket', 'a.socket').out.strip()

        self.member.token = admin('token', 'init')
        variables = {}
        for kind, scope in ('lock', 'locks'), ('semaphore', 'kv'):
            admin('role', 'set', kind, '--allow', f'{scope}:write:{PATH}/,leases:write')
            variables[kind] = {'CONCORD_TOKEN': admin('token', 'create', kind, '--role', kind)}
        self.hold(first, Job('earlier'), environment=variables.pop(first))
        [(second, environment)] = variables.items()
        self.assertEqual(self.contend(second, ['true'], '--wait', '0s', environment=environment).wait(), 124)

    def test_a_named_job_gives_way_to_a_semaphore_before_its_run(self):
        line = ['--once-per', '31d', '--name', 'report']
        other = Job('other')
        holder = self.hold('semaphore', other)
        self.assertEqual(self.contend('lock', ['true'], *line, '--wait', '2s').wait(), 124)
        other.finish()
        self.assertEqual(holder.wait(), 0)
        self.assertEqual(self.contend('lock', ['true'], *line).wait(), 0)

    def test_a_named_job_that_has_lost_its_own_lock_lets_the_shared_one_go(self):
        line = ['--once-per', '31d', '--name', 'report']
        other = Job('other')
        self.hold('lock', other)
        first = self.queue('lock', SimpleNamespace(name='first', command=['true']), *line)
        self.concord('locks', 'release', f'{PATH}/report')
        second = self.queue('lock', SimpleNamespace(name='second', command=['true']), *line)
        other.finish()
        self.assertEqual(sorted([first.wait(), second.wait()]), [0, 124])

    def test_a_lock_by_another_url_passes_the_outer_lock_on(self):
        inner = ['concord', 'lock', '/inner', '--endpoints', 'http://localhost:7400', '--', 'printenv', 'CONCORD_LOCK']
        self.assertEqual(self.concord('lock', PATH, '--', *inner).out.strip(), f'/inner {PATH}')

    @each(('--cron @yearly --late 366d', '--once-per 31d'))
    def test_a_named_job_that_waits_for_the_shared_lock_keeps_its_run(self, schedule):
        line = [*schedule.split(), '--name', 'report']
        other = Job('other')
        holder = self.hold('lock', other)
        self.assertEqual(self.contend('lock', ['true'], *line, '--wait', '0s').wait(), 124)
        waiter = self.queue('lock', Job('interrupted'), *line)
        waiter.signal(signal.SIGTERM)
        waiter.wait()
        other.finish()
        self.assertEqual(holder.wait(), 0)
        self.assertEqual(self.contend('lock', ['true'], *line).wait(), 0)
        self.hold('lock', Job('next'))
        self.assertEqual(self.contend('lock', ['true'], *line).wait(), 124)

    def test_a_write_by_another_url_carries_the_token_only_to_the_cluster_of_the_lock(self):
        job = Job('work')
        self.hold('lock', job, ttl=LONG_TTL)
        foreign = Member('b', port=7410).start()

        def put(url):
            return self.spawn('put', '/k', 'v', '--endpoints', url, environment=job.environment)

        self.assertEqual(put('http://localhost:7400').wait(), 0)
        self.take_away('lock')
        self.assertEqual(put(foreign.url).wait(), 0)
        stale = put('http://localhost:7400')
        self.assertNotEqual(stale.wait(), 0)
        self.assertIn('stale_token', stale.err)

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
