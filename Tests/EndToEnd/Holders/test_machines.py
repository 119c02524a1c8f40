"""What the machine around a command can be like: a slow resolver, a member of its own, a container, a pipeline."""
import os
import socket
import struct
import subprocess
import threading
from pathlib import Path
from signal import SIGINT, SIGPIPE, SIGTERM

from cluster import Member, three_members
from launcher import Process, start_all, until
from processes import Job, status, throughout
from support import EXCLUSIVE, KINDS, PATH, Case, each

# These share equally long prefixes with 127.0.0.1.
HOSTS = ['127.0.0.4', '127.0.0.5', '127.0.0.6']
NAMES = ['a.test', 'b.test', 'c.test']
DEAD, ALIVE = '127.0.0.52', '127.0.0.53'
STREAMS = {
    'watch': ['watch', '/k', '--after', '0'],
    'topic': ['topic', 'follow', 'news', '--from', 'oldest'],
    'service': ['service', 'watch', 'web'],
    'elect': ['elect', PATH, '--follow'],
    'top': ['top', '--json', '-i', '5s'],
}


def own_etc(files):
    """Replaces /etc, in the mounts of this test, with a few of its files and the given ones."""
    subprocess.run('mkdir -p etc/concord && { cp -L /etc/passwd /etc/group /etc/ld.so.cache etc; true; }', shell=True,
                   check=True)
    for name, text in files.items():
        Path('etc', name).write_text(text)
    subprocess.run(['mount', '--bind', 'etc', '/etc'], check=True)


def serve_names(server):
    while True:
        query, client = server.recvfrom(512)
        end = query.index(0, 12) + 5
        is_ipv4 = query[end - 4:end - 2] == b'\0\1'
        address = socket.inet_aton(HOSTS[query[13] - ord('a')])
        answer = struct.pack('>HHHIH', 0xC00C, 1, 1, 0, 4) + address if is_ipv4 else b''
        server.sendto(query[:2] + struct.pack('>5H', 0x8180, 1, is_ipv4, 0, 0) + query[12:end] + answer, client)


class DeadNameServer(Case):
    """Every lookup takes five seconds."""

    def setUp(self):
        self.servers = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(2)]
        for server, host in zip(self.servers, (DEAD, ALIVE)):
            server.bind((host, 53))
        threading.Thread(target=serve_names, args=[self.servers[1]], daemon=True).start()
        own_etc({'resolv.conf': f'nameserver {DEAD}\nnameserver {ALIVE}\n', 'nsswitch.conf': 'hosts: dns\n'})

    def test_commands_work_with_one_name_and_with_three(self):
        members = three_members([(host, 7400) for host in HOSTS])
        for member, name in zip(members, NAMES):
            member.flags += ['--allowed-host', name, '--advertise-client', f'http://{name}:7400']
        self.member = start_all(members)[0]
        self.member.put('/k', 'v')
        everyone = ','.join(f'http://{name}:7400' for name in NAMES)
        readers = [self.spawn('get', '/k', via=via) for via in ('http://a.test:7400', everyone)]
        table = self.spawn('status', via='http://a.test:7400')
        self.assertEqual([(reader.wait(), reader.out) for reader in readers], [(0, 'v')] * 2)
        self.assertEqual((table.wait(), table.out.count(' ready')), (0, 3), table.out)

    def test_a_holder_outlasts_the_restart_of_its_member(self):
        self.member = Member(host=HOSTS[0], flags=['--allowed-host', 'a.test']).start()
        job = Job('work')
        holder = self.hold('lock', job, '--timeout', '30s', via='http://a.test:7400', ttl=9)
        claims = self.claims('lock')
        self.member.stop()
        self.member.start()
        throughout(10, lambda: job.is_running() and self.claims('lock') == claims, 'the job keeps its lock')
        job.finish()
        self.assertEqual(holder.wait(), 0)


class OnAMember(Case):
    """The endpoints come from the configuration of a follower."""

    def setUp(self):
        pass

    def begin(self, members, *lines):
        self.member, self.own, _ = start_all(members)
        lines = [f'CONCORD_NAME={self.own.name}', f'CONCORD_LISTEN={self.own.host}:{self.own.port}', *lines]
        if self.own.tls_directory:
            lines.append(f'CONCORD_TLS_DIR={Path(self.own.tls_directory).resolve()}')
        own_etc({'concord/concord.env': '\n'.join(lines)})
        self.environment = {'CONCORD_ENDPOINTS': ''}

    def check_outlasts(self, kind):
        job = Job('work')
        holder = self.hold(kind, job, environment=self.environment, ttl=6)
        claims = self.claims(kind)
        self.own.stop()
        throughout(7, lambda: job.is_running() and self.claims(kind) == claims, 'the job works under its first lease')
        job.finish()
        self.assertEqual(holder.wait(), 0)
        return job

    @each(KINDS)
    def test_a_holder_outlasts_its_member(self, kind):
        self.begin(three_members())
        job = self.check_outlasts(kind)
        if kind in EXCLUSIVE:
            self.assertIn(self.member.url, job.environment['CONCORD_ENDPOINTS'].split(','))

    def test_a_holder_whose_token_may_not_list_the_members_outlasts_its_member(self):
        members = [member.with_certificate() for member in three_members([(host, 7400) for host in HOSTS])]
        self.begin(members, 'CONCORD_CLUSTER=' + ','.join(f'{member.name}={member.peer}' for member in members))
        self.member.admin_socket = f'{self.member.name}.socket'
        self.member.require_tokens()
        self.member.concord('role', 'set', 'jobs', '--allow', 'locks:write:/,leases:write')
        self.environment['CONCORD_TOKEN'] = self.member.concord('token', 'create', 'job', '--role', 'jobs').strip()
        self.check_outlasts('lock')
        # A command also starts while its member is down, and HOST:PORT means TLS once there is an authority.
        self.concord('lock', PATH, '--', 'true', environment=self.environment)
        self.concord('-e', f'{self.member.host}:7400', 'locks', 'show', PATH, environment=self.environment)

    def test_a_watch_outlasts_its_member(self):
        self.begin(three_members())
        self.member.put('/k', 'one')
        watcher = self.spawn(*STREAMS['watch'], environment=self.environment)
        until(lambda: 'one' in watcher.out, 'the watch has begun')
        connected = ['ss', '-Htnp', 'dst', f'127.0.0.1:{self.member.port}']
        until(lambda: f'pid={watcher.pid},' in subprocess.check_output(connected, text=True), 'it has found the others')
        self.own.stop()
        self.member.put('/k', 'two')
        until(lambda: 'two' in watcher.out, 'the watch goes on')

    def test_endpoints_that_the_user_has_named_are_the_only_ones(self):
        self.begin(three_members())
        command = ['lock', PATH, '--', 'printenv', 'CONCORD_ENDPOINTS']
        self.assertEqual(self.concord(*command, via=self.own.url).out, f'{self.own.url}\n')
        self.assertEqual(self.concord('-e', self.own.url, *command, environment=self.environment).out,
                         f'{self.own.url}\n')


class Streams(Case):
    """Each command prints something at once, and then waits."""

    def setUp(self):
        super().setUp()
        self.member.put('/k', 'v')
        self.concord('topic', 'publish', 'news', 'one')

    def words(self, name):
        return [f'{self.programs}/concord', '-e', f'127.0.0.1:{self.member.port}', *STREAMS[name]]

    def test_every_stream_ends_with_its_reader(self):
        commands = {name: subprocess.Popen(self.words(name), stdout=subprocess.PIPE) for name in STREAMS}
        for name, command in commands.items():
            command.stdout.readline()
            command.stdout.close()
            self.assertEqual(command.wait(timeout=20), -SIGPIPE, name)

    def test_every_stream_obeys_signals_as_the_first_process(self):
        for name, number in zip(STREAMS, (SIGTERM, SIGINT, SIGTERM, SIGTERM, SIGTERM)):
            container = Process(name, ['unshare', '--pid', '--fork', '--mount-proc', *self.words(name)])
            until(lambda container=container: container.out, f'{name} has begun')
            [pid] = [it for it in os.listdir('/proc') if it.isdigit() and status(it).get('PPid') == str(container.pid)]
            os.kill(int(pid), number)
            self.assertEqual(container.wait(), 128 + number, name)
