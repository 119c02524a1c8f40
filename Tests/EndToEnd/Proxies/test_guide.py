"""All of Concord through the guide's configurations, and through a bare proxy_pass."""
import json
import signal
import subprocess
from pathlib import Path

import proxies
from browser import FLAGS, BrowserTest, chromium
from launcher import LOOPBACK, PROGRAMS, Member, Process, cluster, concord, free_port, run, sandbox, start_all, until

CURL = ['curl', '--silent', '--show-error', '--noproxy', '*', '--cacert', 'pki/ca.crt', '--compressed']


class ThroughProxy:
    @classmethod
    def setUpClass(cls):
        chromium()
        cls.enterClassContext(sandbox())
        port = free_port()
        cls.url = f'https://{LOOPBACK}:{port}/concord'
        members = cluster([Member(name, flags=[*FLAGS, '--allowed-origin', cls.url]) for name in 'abc'])
        cls.members, cls.member = dict(zip('abc', members)), members[0]
        start_all(members)
        proxies.certify()
        cls.start_proxy(port, members)
        cls.tool = ['--endpoints', cls.url, '--ca-file', 'pki/ca.crt']

    def concord(self, *words, code=0):
        return concord(*self.tool, *words, code=code)

    def start(self, *words):
        process = Process('client', words)
        self.addCleanup(process.kill)
        return process

    def watch(self, path):
        return self.start(PROGRAMS / 'concord', *self.tool, 'watch', path, '--after', 0)

    def test_the_api_keeps_paths_and_values(self):
        for path in ['/plain', '/a b', '/100%', '/what?', '/a%2Fb', '/ü+#']:
            self.concord('put', path, f'value of {path}')
            self.assertEqual(self.concord('get', path).rstrip('\n'), f'value of {path}')
        self.assertLessEqual({'/100%', '/a%2Fb'}, {n['path'] for n in self.member.get('/v1/kv?children')['nodes']})
        self.assertIn('not', self.concord('get', '/missing', code=1))

    def test_every_stream_delivers_at_once(self):
        lease = self.member.lease()
        self.member.call('POST', '/v1/topics/news', 'first')
        streams = {
            '/v1/watch?path=/watched&initial': ('synced', 'changed'),
            '/v1/topics/news?follow&from=oldest': ('first', 'second'),
            '/v1/locks/streamed?watch': ('holder', lease),
            '/v1/services/web?watch': ('instances', '10.1.2.3'),
        }
        readers = [(self.start(*CURL, '--no-buffer', self.url + target), texts) for target, texts in streams.items()]
        readers.append((self.watch('/watched'), ('', 'changed')))
        for step in [0, 1]:
            for reader, texts in readers:
                until(lambda r=reader, text=texts[step]: text in r.out, lambda r=reader: r.out + r.err, seconds=8)
            if step == 0:
                self.member.put('/watched', 'changed')
                self.member.call('POST', '/v1/topics/news', 'second')
                self.member.call('POST', '/v1/locks/streamed', {'lease': lease})
                self.member.call('PUT', '/v1/services/web/one', {'lease': lease, 'address': '10.1.2.3', 'port': 80})
        for reader, _ in readers[:-1]:
            for line in reader.out.splitlines():
                json.loads(line)

    def test_a_backup_arrives_whole(self):
        self.member.put('/large', bytes(range(256)) * 4000)
        self.concord('snapshot', 'save', 'tool.snapshot')
        run(*CURL, '--fail', '--output', 'curl.snapshot', f'{self.url}/v1/snapshot')
        for file in ['tool.snapshot', 'curl.snapshot']:
            concord('snapshot', 'inspect', file)
            self.assertGreater(Path(file).stat().st_size, 1_000_000)

    def test_a_lock_is_handed_over_and_fences_the_writes_of_its_command(self):
        self.concord('guard', '/fenced', '--lock', '/job')
        lock = [PROGRAMS / 'concord', *self.tool, 'lock', '/job', '--']
        first = self.start(*lock, 'sh', '-c', 'echo held; until [ -e done ]; do sleep 0.05; done')
        until(lambda: 'held' in first.out, lambda: first.err)
        second = self.start(*lock, 'concord', 'put', '/fenced', 'second')
        until(lambda: self.member.get('/v1/locks/job')['queue'], lambda: second.err)
        self.concord('put', '/fenced', 'nobody', code=1)
        Path('done').touch()
        self.assertEqual((first.wait(), second.wait()), (0, 0), second.err)
        self.assertEqual(self.member.value('/fenced'), b'second')

    def edit(self, value):
        self.click('Edit')
        self.fill('textarea', value)
        self.submit('Save')

    def test_the_console_reads_watches_and_writes(self):
        self.member.put('/app/mode', 'slow')
        self.browser.get(f'{self.url}#/tree/app/mode')
        self.see('Live', 'slow')
        self.assertNotIn('did not load', self.text())
        self.member.put('/app/mode', 'medium')
        self.see('medium')
        self.edit('fast')
        self.assertEqual(self.member.value('/app/mode'), b'fast')


class ThroughBalancer(ThroughProxy):
    def test_the_console_a_holder_and_a_watch_move_to_another_member(self):
        self.addCleanup(self.heal)
        self.member.put('/moving', 'before')
        holder = self.start(PROGRAMS / 'concord', *self.tool, 'lock', '/kept', '--ttl', '6s', '--',
                            'sh', '-c', 'echo held; until [ -e moved ]; do sleep 0.05; done')
        watch = self.watch('/moving')
        self.browser.get(f'{self.url}/#/tree/moving')
        self.see('Live', 'before')
        until(lambda: 'held' in holder.out and 'before' in watch.out, lambda: holder.err + watch.err)
        serving = self.text('#connection')[0]
        self.members[serving].stop(signal.SIGKILL)
        self.concord('put', '/moving', 'after')
        self.see('after')
        until(lambda: self.text('#connection')[0] != serving and 'Live' in self.text('#connection'), self.text)
        until(lambda: 'after' in watch.out, lambda: watch.err)
        self.edit('edited')
        with self.assertRaises(subprocess.TimeoutExpired, msg='the holder outlives a TTL'):
            holder.wait(6)
        Path('moved').touch()
        self.assertEqual(holder.wait(), 0, holder.err)


class NginxTests(ThroughBalancer, BrowserTest):
    @staticmethod
    def start_proxy(port, members):
        proxies.nginx(port, proxies.from_guide('nginx', port, members))


class HAProxyTests(ThroughBalancer, BrowserTest):
    @staticmethod
    def start_proxy(port, members):
        proxies.haproxy(port, proxies.from_guide('haproxy', port, members))


class BareNginxTests(ThroughProxy, BrowserTest):
    """With its defaults, nginx speaks HTTP/1.0 and replaces Host."""

    @classmethod
    def start_proxy(cls, port, members):
        cls.other = free_port()
        proxies.nginx(port, f'''server {{
            listen {LOOPBACK}:{port} ssl; listen {LOOPBACK}:{cls.other} ssl;
            ssl_certificate {Path.cwd()}/example.crt; ssl_certificate_key {Path.cwd()}/example.key;
            location /concord/ {{ proxy_pass {members[0].url}/; }}
            location /kept/ {{ proxy_pass {members[0].url}; }}
            location / {{ return 404; }}
        }}''')

    def test_a_console_whose_origin_is_not_allowed_says_so(self):
        self.browser.get(f'https://{LOOPBACK}:{self.other}/concord/')
        self.see('did not load', '--allowed-origin')

    def test_a_wrong_prefix_is_not_taken_for_a_missing_node(self):
        for prefix, cause in [('/kept', "must remove '/kept'"), ('/other', 'check its path prefix')]:
            url = self.url.replace('/concord', prefix)
            self.assertIn(cause, concord('--endpoints', url, '--ca-file', 'pki/ca.crt', 'get', '/x', code=1))

    def test_a_tag_that_compression_has_weakened_is_explained(self):
        revision = self.member.put('/tagged', 'old')['revision']
        url = f'{self.url}/v1/kv/tagged'
        tag = run(*CURL, '--output', '/dev/null', '--write-out', '%header{etag}', url)
        self.assertEqual(tag, f'W/"{revision}"')
        problem = json.loads(run(*CURL, '--request', 'PUT', '--header', f'If-Match: {tag}', '--data', 'new', url))
        self.assertEqual(problem['status'], 412)
        self.assertIn(f'send If-Match: "{revision}"', problem['detail'])

    def test_a_backup_that_is_cut_short_fails_and_a_failed_read_is_no_doubtful_write(self):
        self.addCleanup(self.heal)
        for number in range(48):
            self.member.put(f'/ballast/{number}', bytes(1_000_000))
        curl = [word for word in CURL if word != '--compressed']
        download = self.start(*curl, '--fail', '--limit-rate', '10M', '--output', 'cut', f'{self.url}/v1/snapshot')
        until(lambda: Path('cut').exists() and Path('cut').stat().st_size, 'the download begins')
        self.member.stop(signal.SIGKILL)
        self.assertNotEqual(download.wait(), 0, f'curl has taken {Path("cut").stat().st_size} bytes for a backup')
        read = self.concord('get', '/x', '--timeout', '500ms', code=4)
        self.assertIn('a proxy reaches no member', read)
        self.assertNotIn('may have', read)
        self.assertIn('may have', self.concord('put', '/x', 'y', '--timeout', '500ms', code=4))
        self.heal()
        self.member.call('DELETE', '/v1/kv/ballast?recursive')
