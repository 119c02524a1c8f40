"""Each address of a host name is an endpoint."""
import socket
import subprocess
from pathlib import Path
from signal import SIGSTOP

from cluster import Member, three_members
from launcher import start_all, until
from processes import Job, throughout
from support import KINDS, Case, each

NAME = 'concord.test'
URL = f'http://{NAME}:7400'
# These share equally long prefixes with 127.0.0.1, so the resolver keeps their order (RFC 6724, rule 9).
HOSTS = ['127.0.0.4', '127.0.0.5', '127.0.0.6', '127.0.0.7']
FLAGS = ['--allowed-host', NAME]


class OneName(Case):
    def setUp(self):
        # A follower comes first, so that freezing it causes no election.
        self.members = start_all(three_members([(host, 7400) for host in HOSTS[:3]], flags=FLAGS))[::-1]
        self.member = self.members[-1]

    def name(self, members):
        hosts = [member.address[0] for member in members]
        files = {'hosts': ''.join(f'{host} {NAME}\n' for host in hosts), 'host.conf': 'multi on\n'}
        for name, text in files.items():
            Path(name).write_text(text)
            if Path('/etc', name).exists():
                subprocess.run(['mount', '--bind', name, f'/etc/{name}'], check=True)
        self.assertEqual([entry[4][0] for entry in socket.getaddrinfo(NAME, 7400, type=socket.SOCK_STREAM)], hosts)

    def test_commands_pass_a_frozen_first_address(self):
        self.name(self.members)
        self.member.put('/k', 'old')
        self.members[0].process.signal(SIGSTOP)
        self.assertEqual(self.concord('get', '/k', via=URL).out, 'old')
        self.concord('put', '/k', 'new', via=URL)
        self.assertEqual(self.member.get('/v1/kv/k?raw'), b'new')

    @each(KINDS)
    def test_a_holder_outlasts_a_frozen_first_address(self, kind):
        self.name(self.members)
        job = Job('work')
        holder = self.hold(kind, job, via=URL, ttl=6)
        claims = self.claims(kind)
        self.members[0].process.signal(SIGSTOP)
        throughout(8, lambda: job.is_running() and self.claims(kind) == claims, 'the job works under its first lease')
        job.finish()
        self.assertEqual(holder.wait(), 0)

    def join(self, order):
        joining = Member('d', HOSTS[3], flags=[*FLAGS, '--join', URL])
        self.name(order(joining))
        joining.launch()
        until(lambda: '"event":"joined"' in joining.process.err, 'the member has joined')
        self.assertEqual(joining.cluster_id, self.member.cluster_id)

    def test_join_passes_a_frozen_first_address(self):
        self.members[0].process.signal(SIGSTOP)
        self.join(lambda _: self.members)

    def test_join_passes_its_own_address(self):
        self.join(lambda joining: [joining, *self.members])
