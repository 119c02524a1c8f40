"""Who holds a lock is shown everywhere, and the arguments of the command nowhere."""
import json
import os
import pwd
import time
from pathlib import Path

from launcher import until
from processes import Job
from support import HOST, KINDS, LOCKS, LONG_TTL, PATH, Case, each

PROGRAM = 'nightly-report'
SECRET = 'password-in-an-argument'


class Information(Case):
    def begin(self, kind):
        job = Job('work')
        script = Path(PROGRAM).resolve()
        script.write_text(f'#!/bin/sh\nexec {job.line}\n')
        script.chmod(0o755)
        self.before = time.time()
        self.holder = self.hold(kind, job, command=[str(script), SECRET], ttl=LONG_TTL)
        self.after = time.time()
        self.lease = self.claims(kind)[0]
        self.process = {'host': HOST, 'pid': self.holder.pid, 'user': pwd.getpwuid(os.getuid()).pw_name,
                        'program': PROGRAM}

    def assert_names_holder(self, text):
        for part, value in self.process.items():
            self.assertRegex(text, rf'\b{value}\b', part)
        self.assertNotIn(SECRET, text)

    @each(KINDS)
    def test_a_lease_names_its_process(self, kind):
        self.begin(kind)
        self.assertEqual(self.member.get(f'/v1/leases/{self.lease}').get('process'), self.process)
        self.assertEqual([lease.get('process') for lease in self.member.get('/v1/leases')['leases']], [self.process])
        self.assertEqual(json.loads(self.concord('lease', 'show', self.lease, '--json').out)['process'], self.process)
        for words in ['show', self.lease], ['list'], ['list', '--json']:
            self.assert_names_holder(self.concord('lease', *words).out)
        for path in Path(self.member.name).iterdir():
            self.assertFalse(path.is_file() and SECRET.encode() in path.read_bytes(), path)

    @each(LOCKS)
    def test_a_lock_names_its_holder_over_http(self, kind):
        self.begin(kind)
        refusal = self.member.ask('POST', f'/v1/locks{PATH}', {'lease': self.member.lease()}).body
        self.assertEqual(refusal['code'], 'lock_held')
        for document in self.member.get(f'/v1/locks{PATH}'), self.member.get('/v1/locks')['locks'][0], refusal:
            self.assertEqual(document['holder'].get('process'), self.process)
            self.assertTrue(self.before - 1 <= document['holder']['since_ms'] / 1000 <= self.after + 1, document)
            self.assertNotIn(SECRET, json.dumps(document))

    def test_since_is_the_time_of_the_grant_and_outlasts_a_restart(self):
        lease = self.member.take(PATH)
        job = self.successor('lock')
        time.sleep(3)
        before = time.time()
        self.member.call('DELETE', f'/v1/leases/{lease}')
        job.started()
        holder = self.member.holder(PATH)
        self.assertGreaterEqual(holder.get('since_ms', 0) / 1000, before - 1)
        self.member.stop()
        self.assertEqual(self.member.start().holder(PATH), holder)

    @each(LOCKS)
    def test_a_waiter_is_told_who_holds(self, kind):
        self.begin(kind)
        waiter = self.queue(kind, Job('waiter'))
        until(lambda: PROGRAM in waiter.err and waiter.err.endswith('\n'), 'the waiter names the holder')
        self.assert_names_holder(waiter.err)
        self.assertRegex(waiter.err, r'since|for \d')
        self.assertEqual(waiter.out, '')

    @each(LOCKS)
    def test_top_names_the_holder(self, kind):
        self.begin(kind)
        for flags in [], ['--json']:
            self.assert_names_holder(self.concord('top', '-n', '1', '-i', '200ms', *flags).out)

    @each(LOCKS)
    def test_locks_list_and_show_name_the_holder(self, kind):
        self.begin(kind)
        for words in ['list'], ['list', '--json'], ['list', PATH], ['show', PATH]:
            text = self.concord('locks', *words).out
            self.assertIn(PATH, text)
            self.assert_names_holder(text)
        self.assertEqual(json.loads(self.concord('locks', 'show', PATH, '--json').out)['holder'],
                         self.member.holder(PATH))

    def test_locks_list_keeps_to_its_prefix(self):
        for path in '/billing/run', '/billing2', '/payroll':
            self.member.take(path)
        text = self.concord('locks', 'list', '/billing').out
        self.assertEqual([word for word in text.split() if word.startswith('/')], ['/billing/run'])

    def test_locks_release_frees_one_lock_at_once(self):
        lease = self.member.take(PATH)
        self.member.call('POST', '/v1/locks/other', {'lease': lease})
        json.loads(self.concord('locks', 'release', PATH, '--json').out)
        self.assertIsNone(self.member.holder(PATH))
        self.assertEqual(self.member.holder('/other')['lease'], lease)
