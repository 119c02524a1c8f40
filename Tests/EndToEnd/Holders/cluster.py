"""Members and proxies on fixed ports, in the private network of one test."""
import contextlib
import shutil
import signal
import socket
import threading
from pathlib import Path

import launcher
from launcher import LOOPBACK, PROGRAMS, Process, cluster, run, until

# Other tests compete for the processor, which must not cause elections.
TIMING = ['--heartbeat', '100ms', '--election-timeout', '1s']


def accepts(address):
    with contextlib.suppress(ConnectionError), socket.create_connection(address):
        return True
    return False


class Member(launcher.Member):
    def __init__(self, name='a', host=LOOPBACK, port=7400, flags=(), programs=PROGRAMS):
        super().__init__(name, host, port, ['--admin-socket', f'{name}.socket', *TIMING, *flags], programs)

    def wipe(self):
        self.stop(signal.SIGKILL)
        shutil.rmtree(self.name)

    def rebuild(self):
        self.wipe()
        self.start()

    def restore(self, source, *flags):
        run(f'{self.programs}/concordd', 'restore', '--take-over', '--lease-wait', '0s',
            '--from', source, '--data', self.name, '--name', self.name, *flags)
        self.start()

    def take(self, path, ttl='10m', headers=None):
        """Takes a lock under a new lease that nobody renews, and returns the lease."""
        lease = self.lease(ttl, headers)
        self.call('POST', f'/v1/locks{path}', {'lease': lease})
        return lease

    def holder(self, path):
        return self.get(f'/v1/locks{path}')['holder']

    @property
    def cluster_id(self):
        return self.get('/v1/status')['cluster_id']


def three_members(addresses=(('127.0.0.1', 7400), ('127.0.0.1', 7410), ('127.0.0.1', 7420)), **options):
    """Returns the members of one cluster, not yet started."""
    return cluster([Member(name, *address, **options) for name, address in zip('abc', addresses)])


class HAProxy:
    """Sends every request to the first member that is ready, and answers 504 after `timeout` seconds."""

    url = 'http://127.0.0.1:7480'

    def __init__(self, members, timeout):
        Path('haproxy.cfg').write_text('\n'.join([
            'global', 'maxconn 100', 'nbthread 1', 'log stdout format raw local0',
            'listen concord', 'bind 127.0.0.1:7480', 'mode http', 'log global', 'option httplog', 'balance first',
            'timeout connect 5s', 'timeout client 10m', f'timeout server {timeout}s', 'timeout check 5s',
            'option httpchk GET /readyz', 'default-server check inter 500ms fall 2 rise 1 maxconn 100',
            *(f'server {member.name} {member.url.removeprefix("http://")}' for member in members), '']))
        self.process = Process('haproxy', ['haproxy', '-db', '-f', 'haproxy.cfg'])
        until(lambda: accepts(('127.0.0.1', 7480)), 'HAProxy listens')


class Link:
    """A TCP relay to one member. While it is cut, bytes wait as they do in a network partition."""

    def __init__(self, member):
        self.target = member.address
        self.listener = socket.create_server(('127.0.0.1', 0))
        self.url = f'http://127.0.0.1:{self.listener.getsockname()[1]}'
        self.whole = threading.Event()
        self.whole.set()
        self.last_words = None
        self.servers = []
        self.used = threading.Event()
        threading.Thread(target=self.accept, daemon=True).start()

    def cut(self):
        self.whole.clear()

    def heal(self):
        self.whole.set()

    def drop_connections(self):
        """Keeps what the member sends from now on from arriving after `heal`."""
        for server in self.servers:
            with contextlib.suppress(OSError):
                server.shutdown(socket.SHUT_RDWR)

    def lose_reply_to(self, words):
        """Delivers the next request that contains `words`, drops its reply, and cuts the link."""
        self.last_words = words

    def accept(self):
        while True:
            threading.Thread(target=self.serve, args=[self.listener.accept()[0]], daemon=True).start()

    def serve(self, client):
        self.used.set()
        self.whole.wait()
        with client, contextlib.suppress(OSError), socket.create_connection(self.target) as server:
            self.servers.append(server)
            doomed = threading.Event()
            threading.Thread(target=self.pump, args=[client, server, doomed, True], daemon=True).start()
            self.pump(server, client, doomed, False)

    def pump(self, source, sink, doomed, carries_requests):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                self.whole.wait()
                if carries_requests and self.last_words and self.last_words in data:
                    self.last_words = None
                    doomed.set()
                if not carries_requests and doomed.is_set():
                    self.cut()
                    break
                sink.sendall(data)
        self.whole.wait()
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
