"""The base class of the tests, and the four commands that hold something."""
import functools
import itertools
import os
import resource
import signal
import socket
import unittest

from cluster import Member
from launcher import PROGRAMS, Process, run, until
from processes import Job

# A holder survives a stall of 7/15 of this, and its jobs must be killed within the last eighth.
TTL = 4
# No renewal of such a lease falls within a test.
LONG_TTL = 600
# What an upper bound allows for a busy machine.
SLACK = 3
HOST = 'worker-seven'
PATH = '/x'
SERVICE_PORT = 8080

WORDS = {
    'lock': ['lock', PATH],
    'elect': ['elect', PATH],
    'semaphore': ['semaphore', '--limit', '1', PATH],
    'register': ['service', 'register', 'web', '--port', str(SERVICE_PORT), '--address', '127.0.0.1', '--drain', '0s'],
}
LOCKS = ('lock', 'elect')
EXCLUSIVE = (*LOCKS, 'semaphore')
KINDS = (*EXCLUSIVE, 'register')


def each(*axes):
    """Makes a test for each combination of the arguments."""
    def mark(method):
        method.cases = list(itertools.product(*axes))
        return method
    return mark


class Case(unittest.TestCase):
    """Nothing is cleaned up: the test's processes, ports and files go with its namespaces."""

    programs = PROGRAMS

    def __init_subclass__(cls):
        super().__init_subclass__()
        for name in dir(cls):
            method = getattr(cls, name)
            for case in getattr(method, 'cases', ()):
                suffix = '_'.join(getattr(value, 'name', str(value)) for value in case)
                setattr(cls, f'{name}__{suffix}', functools.partialmethod(method, *case))
                setattr(cls, name, None)

    def run(self, result=None):
        assert os.getppid() == 1, 'start these tests with Tests/EndToEnd/run'
        # The data is in memory, so a busy disk costs no lease.
        os.mkdir('memory')
        run('mount', '-t', 'tmpfs', 'scratch', 'memory')
        os.chdir('memory')
        socket.sethostname(HOST)
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        # A shell that starts `run` in the background makes all descendants ignore these.
        for number in signal.SIGINT, signal.SIGQUIT:
            signal.signal(number, signal.SIG_DFL)
        with socket.create_server(('127.0.0.1', SERVICE_PORT)):
            return super().run(result)

    def setUp(self):
        self.member = Member().start()

    def spawn(self, *words, via=None, environment=None, programs=None, **options):
        """Starts `concord`, by default with `self.member` as its endpoint."""
        programs = programs or self.programs
        environment = {'PATH': f'{programs}:{os.environ["PATH"]}', 'CONCORD_ENDPOINTS': via or self.member.url,
                       **(environment or {})}
        return Process(words[0], [f'{programs}/concord', *words], environment, **options)

    def concord(self, *words, code=0, **options):
        process = self.spawn(*words, **options)
        self.assertEqual(process.wait(), code, f'concord {" ".join(words)}: {process.err}')
        return process

    def contend(self, kind, command, *flags, ttl=TTL, **options):
        return self.spawn(*WORDS[kind], '--ttl', f'{ttl}s', *flags, '--', *command, **options)

    def hold(self, kind, work, *flags, command=None, **options):
        """Returns a `concord` that holds, and whose job or family works."""
        process = self.contend(kind, command or work.command, *flags, **options)
        work.started()
        until(lambda: self.claims(kind), f'{kind} holds')
        return process

    def queue(self, kind, job, *flags, ttl=LONG_TTL, **options):
        """Returns a `concord` that waits behind all present claims."""
        before = set(self.claims(kind))
        process = self.contend(kind, job.command, *flags, ttl=ttl, **options)
        until(lambda: set(self.claims(kind)) - before, f'{job.name} waits')
        return process

    def successor(self, kind):
        """Returns the job of a new waiter."""
        job = Job('successor')
        self.queue(kind, job)
        return job

    def permits(self):
        return self.member.ask('GET', f'/v1/kv{PATH}?children').body.get('nodes', [])

    def claims(self, kind):
        """Returns the leases of the holder and the waiters, in order."""
        if kind == 'register':
            active, draining = (self.member.get(f'/v1/services/web{query}')['instances'] for query in ('', '?draining'))
            return [instance['lease'] for instance in active or draining]
        if kind == 'semaphore':
            return [node['lease'] for node in self.permits()]
        lock = self.member.get(f'/v1/locks{PATH}')
        return [lock['holder']['lease'], *lock['queue']] if lock['holder'] else []

    def take_away(self, kind):
        """Removes what the holder holds, and leaves its lease alone."""
        lease = self.claims(kind)[0]
        if kind == 'register':
            self.member.call('DELETE', f'/v1/services/web/127.0.0.1:{SERVICE_PORT}?lease={lease}')
        elif kind == 'semaphore':
            self.member.call('DELETE', f'/v1/kv{self.permits()[0]["path"]}')
        else:
            self.member.call('DELETE', f'/v1/locks{PATH}?lease={lease}')

    def assert_starts_alone(self, job):
        self.assertEqual(job.started()['beside'], [], f'{job.name} started while another holder worked')

    def assert_reports_loss(self, kind, process, cause='lost|no longer'):
        """`elect` campaigns again, and the others exit with 125."""
        if kind == 'elect':
            until(lambda: 'campaigning again' in process.err, 'elect reports the loss')
            self.assertTrue(process.is_running())
        else:
            self.assertEqual(process.wait(), 125)
        self.assertRegex(process.err, cause)
