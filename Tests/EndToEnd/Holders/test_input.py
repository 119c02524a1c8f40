"""The headers Concord-Cluster and Concord-Process and the parameters of an eviction, with good and bad values."""
import os
import shutil
from urllib.parse import urlencode

from cluster import three_members
from launcher import until
from processes import Job
from support import PATH, Case

FOREIGN = '0123456789abcdef' * 2


class Refusing(Case):
    def assert_refused(self, status, code, *request):
        revision = self.member.get('/v1/locks')['revision']
        reply = self.member.ask(*request)
        self.assertEqual(reply.status, status, request)
        self.assertEqual((reply.body['code'], reply.body['retryable']), (code, False), request)
        self.assertEqual(self.member.get('/v1/locks')['revision'], revision, request)
        return reply


class ClusterHeader(Refusing):
    def requests(self):
        lease = self.member.take(PATH)
        self.member.put('/k', 'value')
        self.member.call('POST', '/v1/topics/orders', 'message')
        return [('GET', '/v1/kv/k', None), ('GET', '/v1/kv/k?consistency=local', None), ('PUT', '/v1/kv/k', 'new'),
                ('GET', '/v1/watch?path=/k', None), ('GET', '/v1/topics/orders', None), ('POST', '/v1/txn', {}),
                ('GET', f'/v1/locks{PATH}?watch', None), ('POST', '/v1/locks/other', {'lease': lease}),
                ('POST', '/v1/leases', {'ttl': '10m'}), ('POST', f'/v1/leases/{lease}/keepalive', None),
                ('POST', '/v1/leases/keepalive', {'leases': [lease]}), ('POST', f'/v1/leases/{lease}/evict', None),
                ('DELETE', f'/v1/locks{PATH}?lease={lease}', None), ('DELETE', f'/v1/leases/{lease}', None)]

    def test_every_reply_names_the_cluster(self):
        cluster = self.member.cluster_id
        others = [('GET', target) for target in ('/v1/kv/missing', '/v1/missing', '/v1/status', '/v1/snapshot')]
        for request in [*self.requests(), *others, ('POST', '/v1/leases', 'no JSON')]:
            self.assertEqual(self.member.ask(*request).headers['Concord-Cluster'], cluster, request)

    def test_a_member_without_a_cluster_names_none(self):
        member = three_members([('127.0.0.1', port) for port in (7410, 7420, 7430)])[1].launch()
        until(lambda: '"listening"' in member.process.err, 'the member listens')
        self.assertIsNone(member.ask('GET', '/v1/status').headers['Concord-Cluster'])

    def test_the_own_id_is_accepted(self):
        for request in self.requests():
            self.member.call(*request, {'Concord-Cluster': self.member.cluster_id})

    def test_another_id_is_refused_without_effect(self):
        for request in self.requests():
            reply = self.assert_refused(409, 'other_cluster', *request, {'Concord-Cluster': FOREIGN})
            self.assertEqual(reply.headers['Concord-Cluster'], self.member.cluster_id)

    def test_a_malformed_id_is_refused_without_effect(self):
        own = self.member.cluster_id
        for value in '', 'cluster', own[1:], own + '0', 'g' + own[1:], '+' + own[1:], f'"{own}"', b'\xff' * 32:
            reply = self.assert_refused(400, 'invalid_request', 'PUT', '/v1/kv/k', '', {'Concord-Cluster': value})
            self.assertIn('Concord-Cluster', reply.body['detail'])

    def test_a_malformed_id_in_the_environment_stops_a_write(self):
        job = Job('work')
        self.hold('lock', job)
        put = self.spawn('put', '/k', 'value', environment={**job.environment, 'CONCORD_LOCK_CLUSTER': 'cluster'})
        self.assertIn(put.wait(), (1, 2))
        self.assertRegex(put.err, 'CONCORD_LOCK_CLUSTER|Concord-Cluster')
        self.assertEqual(self.member.ask('GET', '/v1/kv/k').status, 404)


class ProcessHeader(Refusing):
    def echo(self, header):
        lease = self.member.lease(headers={'Concord-Process': header})
        process = self.member.get(f'/v1/leases/{lease}').get('process') or {}
        return {part: value for part, value in process.items() if value is not None}

    def test_its_parts_come_back_decoded(self):
        process = {'host': 'höst.example', 'pid': 4194304, 'user': 'a&b=c', 'program': 'night "job" 100%+'}
        self.assertEqual(self.echo(urlencode(process)), process)

    def test_each_part_is_optional(self):
        for process in {'host': 'one'}, {'pid': 7}, {'user': 'ann'}, {'program': 'job'}:
            self.assertEqual(self.echo(urlencode(process)), process)

    def test_bad_values_are_refused_without_effect(self):
        for value in 'pid=seven', 'pid=-1', 'pid=1.5', 'pid=' + '9' * 30, 'host=%zz', 'program=' + 'p' * 1017:
            request = ('POST', '/v1/leases', {'ttl': '10m'}, {'Concord-Process': value})
            self.assertIn('Concord-Process', self.assert_refused(400, 'invalid_request', *request).body['detail'])

    def test_control_characters_reach_no_terminal(self):
        header = urlencode({'host': 'one\x1b[2J', 'user': 'ann\x07', 'program': 'job\rdone\x9b'})
        reply = self.member.ask('POST', '/v1/leases', {'ttl': '10m'}, {'Concord-Process': header})
        if reply.status != 201:
            self.assertEqual(reply.status, 400)
            return
        lease = reply.body['lease']
        self.member.call('POST', f'/v1/locks{PATH}', {'lease': lease})
        commands = [self.concord(*words) for words in (
            ['locks', 'list'], ['locks', 'show', PATH], ['lease', 'list'], ['lease', 'show', lease],
            ['top', '-n', '1', '-i', '200ms'])]
        for process in *commands, self.concord('lock', '--wait', '2s', PATH, '--', 'true', code=124):
            self.assertNotRegex(b''.join(path.read_bytes() for path in process.paths).decode(), '[\x1b\x07\r\x9b]')

    def test_a_program_with_an_odd_name_still_gets_its_lock(self):
        for name in 'a b&pid=x%', 'tab\there', 'é' * 127:
            os.symlink(shutil.which('sh'), name)
            self.assertEqual(self.contend('lock', [f'./{name}', '-c', 'exit 7']).wait(), 7, ascii(name))


class Parameters(Refusing):
    def test_a_bad_eviction_is_refused_without_effect(self):
        lease = self.member.take(PATH)
        for query in 'ttl=soon', 'ttl=-1s', 'ttl=', 'ttl=5', 'ttl=' + '9' * 30 + 's', 'tll=5s':
            self.assert_refused(400, 'invalid_request', 'POST', f'/v1/leases/{lease}/evict?{query}')
        self.assert_refused(400, 'invalid_request', 'POST', f'/v1/leases/{lease}/evict', None,
                            {'Concord-Fencing-Token': 'mine'})
        self.assertEqual(self.member.ask('GET', f'/v1/leases/{lease}/evict').status, 405)
        self.member.call('POST', f'/v1/leases/{lease}/keepalive')

    def test_an_eviction_needs_a_live_lease(self):
        lease = self.member.lease()
        self.member.call('DELETE', f'/v1/leases/{lease}')
        self.assert_refused(410, 'lease_expired', 'POST', f'/v1/leases/{lease}/evict')
        self.assert_refused(404, 'lease_not_found', 'POST', '/v1/leases/0000000000001000/evict')
        self.assert_refused(400, 'invalid_request', 'POST', '/v1/leases/mine/evict')

    def test_bad_command_lines_name_the_mistake(self):
        for words, mistake in [(['locks', 'show'], 'PATH'), (['locks', 'release'], 'PATH'),
                               (['locks', 'evict'], 'PATH'), (['lease', 'evict'], 'LEASE')]:
            self.assertIn(mistake, self.concord(*words, code=2).err)
        self.assertIn('invalid_path', self.concord('locks', 'evict', '/a//b', code=1).err)
        self.assertIn('hexadecimal', self.concord('lease', 'evict', 'mine', code=1).err)
        waiter = self.contend('elect', ['true'], '--wait', 'soon')
        self.assertIn(waiter.wait(), (2, 125))
        self.assertIn('soon', waiter.err)

    def test_a_free_lock_is_neither_released_nor_evicted(self):
        for verb in 'release', 'evict':
            self.assertIn(PATH, self.concord('locks', verb, PATH, code=1).err)
