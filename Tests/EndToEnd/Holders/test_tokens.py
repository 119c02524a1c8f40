"""Holders with access tokens."""
import os
import threading
from pathlib import Path

from launcher import until
from processes import Job, throughout
from support import KINDS, LONG_TTL, TTL, Case, each

# A token file is read again every 10 s.
PAST_A_REREAD = 10 + TTL + 1


class Tokens(Case):
    def setUp(self):
        super().setUp()
        self.member.token = self.admin('token', 'init')
        self.token = self.admin('token', 'create', 'worker', '--role', 'admin')

    def admin(self, *words):
        return self.concord(*words, '--socket', f'{self.member.name}.socket').out.strip()

    def pipe(self, sort):
        """Returns the flags and options for a file that yields the token once."""
        if sort == 'named':
            os.mkfifo('token')
            threading.Thread(target=Path('token').write_text, args=[self.token], daemon=True).start()
            return ['--token-file', 'token'], {}
        # This is what a shell makes of <(…).
        reader, writer = os.pipe()
        os.write(writer, self.token.encode())
        os.close(writer)
        return ['--token-file', f'/dev/fd/{reader}'], {'pass_fds': [reader]}

    def check_keeps(self, kind, job, holder, seconds):
        claims = self.claims(kind)
        throughout(seconds, lambda: job.is_running() and self.claims(kind) == claims,
                   'the job works under its first lease')
        job.finish()
        self.assertEqual(holder.wait(), 0)

    @each(KINDS)
    def test_a_holder_reads_a_pipe_only_once(self, kind):
        job = Job('work')
        flags, options = self.pipe('named')
        self.check_keeps(kind, job, self.hold(kind, job, *flags, **options), PAST_A_REREAD)

    @each(('lock', 'semaphore'), ('named', 'anonymous'))
    def test_the_command_can_write_with_a_token_from_a_pipe(self, kind, sort):
        flags, options = self.pipe(sort)
        script = 'concord put /k first && concord put /k second'
        self.assertEqual(self.contend(kind, ['sh', '-c', script], *flags, **options).wait(), 0)
        self.assertEqual(self.member.get('/v1/kv/k?raw'), b'second')

    def test_a_refused_token_from_a_pipe_is_reported(self):
        self.admin('token', 'revoke', 'worker')
        flags, _ = self.pipe('named')
        self.assertIn('unauthenticated', self.concord('get', '/k', *flags, code=1).err)

    def test_a_regular_file_is_read_again(self):
        Path('token').write_text(self.token)
        job = Job('work')
        holder = self.hold('lock', job, '--token-file', 'token')
        self.admin('token', 'rotate', 'worker', '--overlap', '3s', '--out', 'token')
        self.check_keeps('lock', job, holder, 3 + TTL + 1)

    @each(KINDS)
    def test_a_revoked_token_is_named(self, kind):
        job = Job('work')
        holder = self.hold(kind, job, environment={'CONCORD_TOKEN': self.token})
        self.admin('token', 'revoke', 'worker')
        until(lambda: 'unauthenticated' in holder.err or not holder.is_running(), 'concord reacts')
        self.assertIn('unauthenticated', holder.err)
        self.assertNotIn(self.token, holder.err)
        if kind != 'register':
            until(lambda: not job.is_running(), 'the job ends')
        if kind not in ('register', 'elect'):
            self.assertEqual(holder.wait(), 125)

    @each(('register', 'elect'))
    def test_what_has_worked_outlasts_a_token_that_comes_late(self, kind):
        Path('token').write_text(self.token)
        holder = self.hold(kind, Job('work'), '--token-file', 'token')
        self.admin('token', 'rotate', 'worker', '--overlap', '0s', '--out', 'next')
        until(lambda: not self.claims(kind), 'the lease ends')
        self.assertTrue(holder.is_running(), holder.err)
        Path('next').replace('token')
        until(lambda: self.claims(kind), 'concord holds again')

    @each(('lock', 'semaphore'), ('held', 'taken'))
    def test_a_release_outlasts_a_token_that_comes_late(self, kind, fate):
        Path('token').write_text(self.token)
        job = Job('work')
        holder = self.hold(kind, job, '--token-file', 'token', ttl=LONG_TTL)
        if fate == 'taken':
            self.take_away(kind)
        self.admin('token', 'rotate', 'worker', '--overlap', '0s', '--out', 'next')
        job.finish()
        throughout(1, holder.is_running, 'concord tries to release')
        Path('next').replace('token')
        self.assertEqual(holder.wait(), 125 if fate == 'taken' else 0)
        self.assertEqual(self.claims(kind), [])

    @each(('', '--once-per 31d', '--once-per 31d --name report'))
    def test_a_waiter_outlasts_a_token_that_comes_late(self, flags):
        Path('token').write_text(self.token)
        lease, job = self.member.take('/x'), Job('work')
        waiter = self.queue('lock', job, '--token-file', 'token', *flags.split())
        self.admin('token', 'rotate', 'worker', '--overlap', '0s', '--out', 'next')
        self.member.call('DELETE', f'/v1/leases/{lease}')
        throughout(1, waiter.is_running, 'concord waits')
        Path('next').replace('token')
        job.started()
        job.finish()
        self.assertEqual(waiter.wait(), 0)

    @each(('semaphore', 'lock', 'lock --once-per 31d --name report'))
    def test_a_caller_that_gives_way_outlasts_a_token_that_comes_late(self, line):
        Path('token').write_text(self.token)
        kind, *flags = line.split()
        earlier = Job('earlier')
        self.hold('semaphore' if kind == 'lock' else 'lock', earlier,
                  environment={'CONCORD_TOKEN': self.member.token})
        revision = self.member.get('/v1/status')['revision']
        waiter = self.contend(kind, ['true'], '--token-file', 'token', *flags, ttl=LONG_TTL)
        until(lambda: self.member.get('/v1/status')['revision'] >= revision + 3, 'the later one has asked')
        self.admin('token', 'rotate', 'worker', '--overlap', '0s', '--out', 'next')
        throughout(2.5, waiter.is_running, 'concord waits')
        Path('next').replace('token')
        earlier.finish()
        self.assertEqual(waiter.wait(), 0)

    def test_a_token_without_rights_cannot_evict(self):
        lease = self.member.take('/x')
        self.admin('role', 'set', 'other', '--allow', 'leases:write,locks:read:/')
        environment = {'CONCORD_TOKEN': self.admin('token', 'create', 'other', '--role', 'other')}
        for words in ['locks', 'evict', '/x'], ['locks', 'release', '/x'], ['lease', 'evict', lease]:
            self.assertIn('forbidden', self.concord(*words, environment=environment, code=1).err)
        self.member.call('POST', f'/v1/leases/{lease}/keepalive')
        self.assertEqual(self.claims('lock'), [lease])
