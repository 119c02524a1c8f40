"""etcd's clients through the guide's HAProxy configuration for gRPC."""
import re
import unittest
from pathlib import Path

import proxies
from launcher import LOOPBACK, Member, cluster, free_port, run, sandbox, start_all


class GRPCTests(unittest.TestCase):
    def through_proxy(self, has_tls):
        self.enterContext(sandbox())
        proxies.certify()
        Path('concord-ca.crt').write_bytes(Path('pki/ca.crt').read_bytes())
        members = [Member(name, flags=['--etcd']) for name in 'abc']
        members = cluster([member.with_certificate() for member in members] if has_tls else members)
        start_all(members)
        port = free_port()
        text = proxies.from_guide('grpc', port, members)
        if not has_tls:
            text = re.sub('default-server ssl .*', '', text)
            text = re.sub(r'(?m)^ +server .*', r'\g<0> proto h2 check-proto h1', text)
        proxy = proxies.haproxy(port, text)
        etcdctl = ['env', 'ETCDCTL_API=3', 'etcdctl', '--cacert=pki/ca.crt', f'--endpoints=https://{LOOPBACK}:{port}']
        self.assertEqual(run(*etcdctl, 'put', 'a', 'b').split(), ['OK'])
        self.assertEqual(run(*etcdctl, 'get', 'a').split(), ['a', 'b'])
        # The lock keeps its lease alive on a stream, and lasts for several rounds of health checks.
        run(*etcdctl, 'lock', 'l', 'sleep', '2')
        self.assertNotIn('is DOWN', proxy.err)

    def test_members_with_tls(self):
        self.through_proxy(has_tls=True)

    def test_members_without_tls(self):
        self.through_proxy(has_tls=False)
