"""Certificates as other authorities issue them, and settings that cannot have the effect that was meant."""
import contextlib
import re
import signal
import ssl
import time
import unittest
from pathlib import Path

from launcher import LOOPBACK, Member, ask, concord, run, sandbox, until

SERVER = ['extendedKeyUsage=serverAuth,clientAuth', f'subjectAltName=IP:{LOOPBACK},DNS:a.example.test']


def issue(file, name, issuer=None, days=365, extensions=None, made='+0d', key=None):
    """Writes FILE.crt and FILE.key, and returns the certificate. Without extensions, it is an authority's."""
    if key:
        Path(f'{file}.key').write_bytes(Path(f'{key}.key').read_bytes())
    else:
        run('openssl', 'genpkey', '-algorithm', 'EC', '-pkeyopt', 'ec_paramgen_curve:P-256', '-out', f'{file}.key')
    extensions = extensions or ['basicConstraints=critical,CA:TRUE', 'keyUsage=critical,keyCertSign']
    run('faketime', '-f', made, 'openssl', 'req', '-x509', '-config', '/dev/null', '-subj', f'/CN={name}',
        '-days', days, '-key', f'{file}.key', '-out', f'{file}.crt',
        *(['-CA', f'{issuer}.crt', '-CAkey', f'{issuer}.key'] if issuer else []),
        *[word for extension in extensions for word in ('-addext', extension)])
    return Path(f'{file}.crt').read_text()


class CertificateTests(unittest.TestCase):
    def setUp(self):
        self.enterContext(sandbox())
        issue('root', 'Root')
        self.middle = issue('middle', 'Middle', 'root')
        self.expired = issue('expired', 'Middle', 'root', days=1, made='-10d', key='middle')
        self.own = issue('a', 'a', 'middle', extensions=SERVER)
        self.member = Member(flags=['--tls-cert', 'chain.crt', '--tls-key', 'a.key'])

    def start(self, chain, *flags):
        Path('chain.crt').write_text(chain)
        self.member.start(*flags)

    def get(self, target, host=LOOPBACK):
        with contextlib.closing(self.member.connect(ssl.create_default_context(cafile='root.crt'))) as connection:
            return ask(connection, 'GET', target, headers={'Host': host})

    def renew(self, chain):
        """Returns the reason for a refusal, or nothing."""
        def seen():
            return [*self.member.events('tls_reload_failed')], len(self.member.events('tls_reloaded'))
        before = seen()
        Path('chain.crt').write_text(chain)
        self.member.process.signal(signal.SIGHUP)
        until(lambda: seen() != before, 'a reload')
        return seen()[0][-1]['reason'] if seen()[0] != before[0] else ''

    def test_files_that_clients_could_not_use_never_replace_working_ones(self):
        self.start(self.own + self.middle)
        early = issue('early', 'Middle', 'root', made='+10d', key='middle')
        clients_only = issue('client', 'a', 'middle', extensions=['extendedKeyUsage=clientAuth', SERVER[1]], key='a')
        for chain, cause in [
            (self.own + self.expired, "'Middle' has expired"), (self.own + early, "'Middle' is not valid yet"),
            (self.own, "'Middle' is missing"), (self.own + issue('other', 'Middle', 'root'), 'has issued'),
            (clients_only + self.middle, 'serverAuth'),
        ]:
            self.assertIn(cause, self.renew(chain))
            self.assertEqual(self.get('/readyz').status, 200)
        self.assertEqual(self.renew(self.own + self.expired + self.middle), '')
        self.assertEqual(self.get('/readyz').status, 200)
        self.assertEqual(self.member.events('certificate_unusable'), [])

    def test_a_key_that_clients_cannot_negotiate_never_replaces_a_working_one(self):
        self.start(self.own + self.middle)
        curve = ['EC', '-pkeyopt']
        for kind, is_usable in [
            ([*curve, 'ec_paramgen_curve:secp256k1'], False), ([*curve, 'ec_paramgen_curve:brainpoolP256r1'], False),
            ([*curve, 'ec_paramgen_curve:P-256', '-pkeyopt', 'ec_param_enc:explicit'], False), (['ED448'], False),
            ([*curve, 'ec_paramgen_curve:P-384'], True), (['ED25519'], True), (['RSA'], True),
        ]:
            run('openssl', 'genpkey', '-algorithm', *kind, '-out', 'new.key')
            refusal = self.renew(issue('a', 'a', 'middle', extensions=SERVER, key='new') + self.middle)
            self.assertEqual('its key is not' in refusal, not is_usable, f'{kind}: {refusal}')
            self.assertEqual(self.get('/readyz').status, 200)

    def test_a_member_that_starts_with_such_files_says_so_and_takes_better_ones(self):
        self.start(self.own + self.expired)
        until(lambda: self.member.events('certificate_unusable', reason="the certificate 'Middle' has expired"), 'it')
        self.assertEqual(self.renew(self.own + self.middle), '')
        self.assertEqual(self.get('/readyz').status, 200)

    def test_the_expiry_is_the_earliest_on_the_path_that_verifies(self):
        Path('peers.crt').write_text(issue('ending', 'Ending', days=2) + issue('newer', 'Newer'))
        issue('peer', 'a', 'ending', extensions=SERVER)
        self.start(self.own + self.expired + self.middle,
                   '--peer-tls-cert', 'peer.crt', '--peer-tls-key', 'peer.key', '--peer-tls-ca', 'peers.crt')
        found = re.findall(r'expiry_timestamp_seconds\{port="(\w+)"\} (\d+)', self.get('/metrics').body.decode())
        days = {port: round((int(at) - time.time()) / 86400) for port, at in found}
        self.assertEqual(days, {'client': 365, 'peer': 2})

    def test_the_names_of_the_current_certificate_are_allowed_as_host(self):
        self.start(self.own + self.middle, '--allowed-host', 'B.example.test:7400,*')
        hosts = ['a.example.test.', 'b.example.test.', 'c.example.test']
        self.assertEqual([self.get('/v1/status', host).status for host in hosts], [200, 200, 403])
        renamed = issue('renamed', 'a', 'middle', extensions=[SERVER[1].replace(':a.', ':c.')], key='a')
        self.assertEqual(self.renew(renamed + self.middle), '')
        self.assertEqual([self.get('/v1/status', host).status for host in hosts], [403, 200, 200])
        self.assertEqual([event['host'] for event in self.member.logged('allowed_host_ignored')], ['*'])

    def test_an_authority_may_be_a_trusted_certificate_block(self):
        self.start(self.own + self.middle)
        run('openssl', 'x509', '-in', 'root.crt', '-addtrust', 'serverAuth', '-out', 'trusted.crt')
        self.assertIn('BEGIN TRUSTED CERTIFICATE', Path('trusted.crt').read_text())
        concord('--endpoints', f'https://{LOOPBACK}:{self.member.port}', '--ca-file', 'trusted.crt', 'status')


class EnvironmentTests(unittest.TestCase):
    def setUp(self):
        self.enterContext(sandbox())

    def test_an_unknown_variable_is_named_with_the_nearest_one_but_without_its_value(self):
        member = Member()
        member.wrapper = [
            'env', 'CONCORD_TLS_DIRECTORY=/x', 'concord_log_level=debug', 'CONCORD_CLUSTER_SECERT=hidden',
            'CONCORD_PORT=tcp://10.0.0.1:7400', 'CONCORD_PORT_7400_TCP_ADDR=10.0.0.1', 'CONCORD_SERVICE_HOST=10.0.0.1',
            'CONCORD_PEERS_SERVICE_PORT=7401', 'CONCORD_ENDPOINTS=http://127.0.0.1:1', 'CONCORD_BACKUP_KEEP=3']
        member.start().logged('ready')
        self.assertEqual({event['name']: event['advice'].split()[-1] for event in member.events('unknown_variable')}, {
            'CONCORD_TLS_DIRECTORY': 'CONCORD_TLS_DIR', 'concord_log_level': 'CONCORD_LOG_LEVEL',
            'CONCORD_CLUSTER_SECERT': 'CONCORD_CLUSTER_SECRET'})
        self.assertNotIn('hidden', member.process.err)

    def test_a_preloaded_library_does_not_hide_the_arguments(self):
        library = next(Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'))
        # If the arguments were lost, these variables would keep the member on ports of this test.
        member, fallback = Member(), Member()
        member.wrapper = ['env', f'LD_PRELOAD={library}', f'CONCORD_LISTEN={LOOPBACK}:{fallback.port}',
                          f'CONCORD_PEER_LISTEN={fallback.peer}']
        member.start()
        self.assertFalse(Path('concord-data').exists())
        self.assertIn('Usage', run('env', f'LD_PRELOAD={library}', 'concord', '--help'))
