"""Real members on free loopback ports, and a second client for them."""
import contextlib
import http.client
import json
import os
import shutil
import socket
import ssl
import subprocess
import tempfile
import time

ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith('CONCORD_')}


def program(name):
    return os.path.join(os.environ['CONCORD_BIN'], name)


def until(condition, describe=lambda: '', seconds=30):
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f'timed out: {describe()}'
        time.sleep(0.1)
    return result


def free_ports(count):
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(('127.0.0.1', 0))).getsockname()[1] for _ in range(count)]


class Cluster:
    """Members named by single letters. A secure cluster requires TLS and tokens."""

    def __init__(self, add_cleanup, names='abc', secure=False):
        self.directory = tempfile.mkdtemp(prefix='concord-console-')
        ports = free_ports(2 * len(names))
        self.ports, self.peer_ports = dict(zip(names, ports)), dict(zip(names, ports[len(names):]))
        self.processes, self.tls, self.token = {}, None, None
        add_cleanup(self.close)
        if secure:
            self.tool('tls', 'init', 'tls', '--member', ','.join(f'{name}=127.0.0.1' for name in names))
            self.tls = ssl.create_default_context(cafile=f'{self.directory}/tls/ca.crt')
        for name in names:
            self.start(name)
        self.wait_until_ready()
        if secure:
            self.token = self.tool('token', 'init', '--socket', f'{self.directory}/a.socket').strip()

    def tool(self, *arguments):
        return subprocess.check_output([program('concord'), *arguments], cwd=self.directory, env=ENVIRONMENT, text=True)

    def url(self, name='a'):
        return f'{"https" if self.tls else "http"}://127.0.0.1:{self.ports[name]}'

    def start(self, name):
        command = [
            program('concordd'), 'serve', '--name', name, '--data', name, '--listen', f'127.0.0.1:{self.ports[name]}',
            '--peer-listen', f'127.0.0.1:{self.peer_ports[name]}',
            '--cluster', ','.join(f'{peer}=127.0.0.1:{port}' for peer, port in self.peer_ports.items()),
            # The browser competes for the processor, which must not cause elections.
            '--heartbeat', '200ms', '--election-timeout', '1s',
        ]
        if self.tls:
            command += ['--tls-dir', f'tls/members/{name}', '--admin-socket', f'{self.directory}/{name}.socket']
        with open(f'{self.directory}/log', 'a') as log:
            self.processes[name] = subprocess.Popen(command, cwd=self.directory, env=ENVIRONMENT, stderr=log)

    def wait_until_ready(self):
        def is_ready(name):
            with contextlib.suppress(OSError):
                status = self.call('GET', '/v1/status', member=name)
                return status['ready'] and status['feature_level'] >= 3

        def log():
            with open(f'{self.directory}/log') as file:
                return file.read()[-2000:]

        until(lambda: all(map(is_ready, self.processes)), log)

    def kill(self, name):
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def heal(self):
        for name in self.ports.keys() - self.processes.keys():
            self.start(name)
        self.wait_until_ready()

    def close(self):
        for name in list(self.processes):
            self.kill(name)
        shutil.rmtree(self.directory)

    def call(self, method, target, body=None, member='a', status=(200, 201), headers=None):
        address = ('127.0.0.1', self.ports[member])
        connection = (http.client.HTTPSConnection(*address, timeout=60, context=self.tls) if self.tls
                      else http.client.HTTPConnection(*address, timeout=60))
        body = json.dumps(body) if isinstance(body, dict) else body
        with contextlib.closing(connection):
            connection.request(method, target, body.encode() if isinstance(body, str) else body,
                               ({'Authorization': f'Bearer {self.token}'} if self.token else {}) | (headers or {}))
            response = connection.getresponse()
            content = response.read()
        assert response.status in status, (method, target, content)
        return json.loads(content) if 'json' in response.getheader('Content-Type', '') else content

    def put(self, path, value):
        return self.call('PUT', f'/v1/kv{path}?parents', value)

    def value(self, path):
        return self.call('GET', f'/v1/kv{path}?raw')

    def lease(self):
        return self.call('POST', '/v1/leases', {'ttl': '10m'})['lease']
