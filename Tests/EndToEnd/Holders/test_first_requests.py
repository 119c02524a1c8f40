"""A new or restarted member makes its first requests wait, and the guide's commands are safe to copy."""
import re
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Member, three_members
from launcher import PATIENCE, ROOT, Process, start_all
from support import PATH, Case

ROUNDS = 5
PATIENT = f'timeout={PATIENCE - 5}s'
GRANT = ('POST', f'/v1/leases?{PATIENT}', {'ttl': '10m'})
WRITES = [
    GRANT,
    ('POST', f'/v1/topics/orders?{PATIENT}', 'message'),
    ('PUT', f'/v1/kv/passing?ttl=10m&{PATIENT}', 'value'),
    ('POST', f'/v1/txn?{PATIENT}', {}),
]
GUARD = ('PUT', f'/v1/guards/invoices?{PATIENT}', {'lock': '/billing'})


def first_requests(member, requests, meanwhile=lambda: None, retry=()):
    """Starts the member, sends all requests as soon as its port is open, and returns the refusals."""
    deadline = time.monotonic() + PATIENCE

    def send(request):
        while time.monotonic() < deadline:
            try:
                reply = member.ask(*request)
            except ConnectionRefusedError:
                time.sleep(0.001)
                continue
            if reply.body.get('code') not in retry:
                return reply
            time.sleep(0.02)
        raise AssertionError(f'{member.name} does not serve')

    with ThreadPoolExecutor(len(requests)) as pool:
        replies = pool.map(send, requests)
        member.launch()
        meanwhile()
        return [(request[1], reply.status, reply.body) for request, reply in zip(requests, replies)
                if reply.status not in (200, 201)]


class FirstRequests(Case):
    def setUp(self):
        pass

    def check_restarts(self, member):
        lease = member.lease()
        requests = [*WRITES, ('POST', f'/v1/leases/{lease}/keepalive?{PATIENT}'),
                    ('POST', f'/v1/leases/keepalive?{PATIENT}', {'leases': [lease]}),
                    ('POST', f'/v1/locks{PATH}?{PATIENT}', {'lease': lease}),
                    ('PUT', f'/v1/services/web/one?{PATIENT}', {'lease': lease, 'address': '127.0.0.1', 'port': 80})]
        for index in range(ROUNDS):
            member.stop(signal.SIGKILL if index % 2 else signal.SIGTERM)
            self.assertEqual(first_requests(member, requests), [])

    def test_a_new_member_answers_them(self):
        member = Member()
        for request in *WRITES, GUARD, *[GRANT] * ROUNDS:
            self.assertEqual(first_requests(member, [request]), [])
            member.wipe()

    def test_a_new_cluster_of_three_answers_them(self):
        first, *others = three_members()

        def start_the_others():
            time.sleep(1)
            for member in others:
                member.launch()

        for _ in range(3):
            self.assertEqual(first_requests(first, WRITES, start_the_others), [])
            for member in first, *others:
                member.wipe()

    def test_a_restarted_single_member_answers_them(self):
        self.check_restarts(Member().start())

    def test_a_restarted_follower_answers_them(self):
        self.check_restarts(start_all(three_members())[-1])

    def test_a_joining_member_answers_them(self):
        joining = Member('d', port=7430, flags=['--join', Member().start().url])
        # Until it has joined, it refers every write to another member.
        self.assertEqual(first_requests(joining, WRITES, retry=['recovering']), [])

    def test_a_member_without_a_cluster_does_not_blame_the_feature_level(self):
        [(_, status, _)] = first_requests(three_members()[0], [('POST', '/v1/leases?timeout=1s', {'ttl': '10s'})])
        self.assertEqual(status, 503)

    def test_no_page_polls_the_feature_level(self):
        pages = [ROOT / 'README.md', *(ROOT / 'docs').rglob('*.md')]
        loop = re.compile(r'until curl.*/v1/version.*feature_level')
        self.assertEqual([page.name for page in pages if loop.search(page.read_text())], [])


class Guide(Case):
    def setUp(self):
        self.member = start_all(three_members())[0]

    def take(self):
        """Runs the block as a reader would paste it, and returns `$token`."""
        page = 'docs/reference/lock-holders.md'
        block = subprocess.check_output(['bash', '.ci/block', page, 'take'], cwd=ROOT, text=True)
        Process('take', ['bash', '-c', f'trap \'printf %s "$token" >token\' EXIT\n{block}']).wait()
        return Path('token').read_text()

    def test_the_block_take_gives_the_winner_its_token(self):
        # The lease is the first revision of the cluster, and the grant is the second.
        self.assertEqual(self.take(), '2')

    def test_the_block_take_gives_the_loser_no_token(self):
        lease = self.member.take('/billing')
        self.assertEqual(self.take(), '')
        self.assertEqual(self.member.holder('/billing')['lease'], lease)
