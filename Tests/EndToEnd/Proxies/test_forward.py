"""The optimized command loads libcurl only for `https` without TLS options, which obeys the system's proxy."""
import select
import socket
import socketserver
import threading
import unittest
from pathlib import Path

from launcher import LOOPBACK, PROGRAMS, Member, attempt, form, run, sandbox


class Tunnel(socketserver.StreamRequestHandler):
    """Answers a CONNECT with a tunnel to the one member of the test."""

    def handle(self):
        self.server.requests.append(self.rfile.readline().decode().split()[:2])
        while self.rfile.readline().strip():
            pass
        with socket.create_connection(self.server.target) as member:
            self.wfile.write(b'HTTP/1.1 200 OK\r\n\r\n')
            other = {member: self.connection, self.connection: member}
            while data := (source := select.select(other, [], [])[0][0]).recv(65536):
                other[source].sendall(data)


class ForwardProxyTests(unittest.TestCase):
    def setUp(self):
        self.enterContext(sandbox())
        self.member = form([Member().with_certificate()])[0]
        self.proxy = self.enterContext(socketserver.ThreadingTCPServer((LOOPBACK, 0), Tunnel))
        self.proxy.requests, self.proxy.target = [], (LOOPBACK, self.member.port)
        threading.Thread(target=self.proxy.serve_forever).start()
        self.addCleanup(self.proxy.shutdown)

    def command(self, *words):
        return ['env', 'no_proxy=', 'NO_PROXY=', f'https_proxy=http://{LOOPBACK}:{self.proxy.server_address[1]}',
                PROGRAMS / 'concord', '--endpoints', self.member.url, *words]

    def test_https_goes_through_the_proxy_and_trusts_only_the_systems_authorities(self):
        run(*self.command('put', '/a', 'refused', '--timeout', '1s'), code=4)
        # Only the case's own namespace sees this.
        run('mount', '--bind', 'pki/ca.crt', '/etc/ssl/certs/ca-certificates.crt')
        self.proxy.requests.clear()
        run(*self.command('put', '/a', 'tunnelled', '--create'))
        self.assertEqual(self.proxy.requests[0], ['CONNECT', f'{LOOPBACK}:{self.member.port}'])
        self.assertEqual(self.member.value('/a'), b'tunnelled')
        run(*self.command('snapshot', 'save', 'backup'))
        self.assertTrue(Path('backup').exists())

    def test_other_commands_load_neither_libcurl_nor_swifts_libraries(self):
        result = attempt('env', 'LD_DEBUG=files', *self.command('--ca-file', 'pki/ca.crt', 'put', '/a', 'direct'))
        self.assertEqual((result.returncode, self.proxy.requests), (0, []))
        self.assertIn('libssl', result.stderr)
        for library in ['libcurl', 'libswift', 'libFoundation']:
            self.assertFalse(library in result.stderr, f'{library} is loaded')
