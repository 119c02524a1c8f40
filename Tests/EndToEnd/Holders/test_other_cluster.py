"""Leases, tokens and positions belong to the cluster that issued them."""
import os
import time

from cluster import Link
from launcher import until
from processes import Job, throughout
from support import EXCLUSIVE, LOCKS, LONG_TTL, PATH, SLACK, TTL, Case, each

# A holder outlasts the rebuild with this TTL, so that it meets the new cluster.
REBUILD_TTL = 24
OTHER_CLUSTER = '(other|different|rebuilt|new)[ _]cluster'
GAP = 'no longer kept|compacted|cluster'


class Linked(Case):
    """Clients of the old cluster use a link, which stays cut until the new cluster has reused their numbers."""

    def setUp(self):
        super().setUp()
        self.link = Link(self.member)

    def publish(self, *messages):
        for message in messages:
            self.member.call('POST', '/v1/topics/orders', message)

    def follow(self):
        self.publish('first')
        follower = self.spawn('topic', 'follow', 'orders', '--from', 'oldest', '--raw', via=self.link.url)
        until(lambda: follower.out == 'first\n', 'the follower has the first message')
        return follower


class Rebuilt(Linked):
    def rebuild(self):
        self.link.cut()
        self.member.rebuild()

    def replace_holder(self, kind, ttl):
        """Returns the old `concord`, its job and the job of a new holder, whose lease has the same id."""
        old, new = Job('old'), Job('new')
        holder = self.hold(kind, old, ttl=ttl, via=self.link.url)
        claims = self.claims(kind)
        self.rebuild()
        self.hold(kind, new)
        self.assertEqual(self.claims(kind), claims)
        self.link.heal()
        return holder, old, new

    @each(EXCLUSIVE)
    def test_the_old_holder_stops_and_leaves_the_new_one_alone(self, kind):
        holder, old, new = self.replace_holder(kind, REBUILD_TTL)
        healed = time.monotonic()
        lease = self.claims(kind)[0]
        self.assertLess(old.ended() - healed, REBUILD_TTL / 3 + SLACK)
        self.assert_reports_loss(kind, holder, OTHER_CLUSTER)
        throughout(TTL / 2, lambda: new.is_running() and self.claims(kind)[0] == lease, 'the new holder holds')
        if kind == 'elect':
            new.finish()
            self.assertEqual(old.started(times=2)['environment']['CONCORD_LOCK_CLUSTER'], self.member.cluster_id)

    @each((*EXCLUSIVE, 'register'))
    def test_an_old_holder_that_finishes_does_not_end_the_new_lease(self, kind):
        holder, old, new = self.replace_holder(kind, LONG_TTL)
        lease = self.claims(kind)[0]
        old.finish()
        until(lambda: not holder.is_running() or len(self.claims(kind)) == 2, 'the old holder is done')
        self.assertEqual(self.claims(kind)[:1], [lease])
        self.assertTrue(new.is_running())
        if kind in ('lock', 'semaphore'):
            self.assertEqual(holder.wait(), 125)

    @each(LOCKS)
    def test_an_old_waiter_does_not_share_the_new_holders_lease(self, kind):
        self.member.take(PATH)
        job = Job('waiter')
        waiter = self.queue(kind, job, via=self.link.url)
        lease = self.claims(kind)[1]
        self.rebuild()
        while self.member.put('/filler', '')['revision'] < int(lease, 16) - 1:
            pass
        self.assertEqual(self.member.take(PATH), lease)
        self.link.heal()
        until(lambda: job.starts or not waiter.is_running() or len(self.claims(kind)) == 2, 'the waiter reacts')
        self.assertEqual(job.starts, [])
        self.assertEqual(self.claims(kind)[:1], [lease])

    def test_a_service_registers_again_under_a_lease_of_its_own(self):
        job = Job('server')
        self.hold('register', job, ttl=REBUILD_TTL, via=self.link.url)
        [lease] = self.claims('register')
        self.rebuild()
        self.assertEqual(self.member.take(PATH), lease)
        self.member.put('/filler', '')
        self.link.heal()
        self.assertNotEqual(until(lambda: self.claims('register'), 'the instance is back'), [lease])
        self.assertEqual(self.claims('lock'), [lease])
        self.assertTrue(job.is_running())

    @each(LOCKS)
    def test_writes_under_the_old_lock_are_refused(self, kind):
        _, old, new = self.replace_holder(kind, LONG_TTL)
        self.assertEqual(old.token, new.token)
        self.member.call('PUT', '/v1/guards/invoices', {'lock': PATH})
        self.concord('put', '/invoices', 'new', environment=new.environment)
        for words in ['put', '/invoices', 'old'], ['rm', '/invoices'], ['topic', 'publish', 'orders', 'old']:
            self.assertRegex(self.concord(*words, environment=old.environment, code=1).err, OTHER_CLUSTER)
        self.assertEqual(self.member.get('/v1/kv/invoices?raw'), b'new')

    @each(EXCLUSIVE)
    def test_the_command_learns_the_cluster(self, kind):
        job = Job('work')
        self.hold(kind, job)
        self.assertEqual(job.environment.get('CONCORD_LOCK_CLUSTER'), self.member.cluster_id)

    def watch_across_rebuild(self, *flags):
        self.member.put('/config/old', 'first')
        watcher = self.spawn('watch', '/config', '--scope', 'subtree', *flags, via=self.link.url)
        until(lambda: self.member.put('/config/old', 'seen') and 'seen' in watcher.out, 'the watch runs')
        revision = self.member.get('/v1/status')['revision']
        self.rebuild()
        self.member.put('/config/missed', 'missed')
        while self.member.put('/filler', '')['revision'] <= revision:
            pass
        self.link.heal()
        until(lambda: not watcher.is_running() or (self.member.put('/config/new', 'later') and 'later' in watcher.out),
              'the watch goes on or fails')
        return watcher

    def test_a_watch_warns_and_carries_on(self):
        watcher = self.watch_across_rebuild()
        self.assertTrue(watcher.is_running())
        self.assertRegex(watcher.err, GAP)

    def test_a_watch_after_a_revision_fails(self):
        watcher = self.watch_across_rebuild('--after', '1')
        self.assertNotIn('later', watcher.out)
        self.assertEqual(watcher.wait(), 1)
        self.assertRegex(watcher.err, GAP)

    def test_topic_follow_fails_instead_of_skipping(self):
        follower = self.follow()
        self.rebuild()
        self.publish('skipped', 'later')
        self.link.heal()
        until(lambda: not follower.is_running() or 'later' in follower.out, 'the follower reacts')
        self.assertEqual(follower.out, 'first\n')
        self.assertEqual(follower.wait(), 1)
        self.assertRegex(follower.err, GAP)

    def test_elect_follow_shows_the_leader_of_the_new_cluster(self):
        for _ in range(10):
            self.member.put('/filler', '')
        self.member.call('POST', f'/v1/locks{PATH}', {'lease': self.member.lease(), 'value': 'old'})
        follower = self.spawn('elect', PATH, '--follow', via=self.link.url)
        until(lambda: 'old' in follower.out, 'the old leader is shown')
        self.rebuild()
        self.member.call('POST', f'/v1/locks{PATH}', {'lease': self.member.lease(), 'value': 'new'})
        self.link.heal()
        until(lambda: follower.out.endswith('new\n'), 'the new leader is shown')

    def test_restoring_an_empty_member_raises_the_tokens(self):
        self.member.rebuild()
        self.member.stop()
        os.rename(self.member.name, 'empty')
        self.member.restore('empty', '--raise', '5000')
        job = Job('new')
        self.hold('lock', job)
        self.assertGreater(job.token, 5000)


class Restored(Linked):
    def restore(self):
        self.link.cut()
        self.concord('snapshot', 'save', 'backup')
        self.member.wipe()
        self.member.restore('backup')

    @each(EXCLUSIVE)
    def test_the_old_holder_stops_before_the_next_one_starts(self, kind):
        old = Job('old')
        holder = self.hold(kind, old, via=self.link.url)
        self.restore()
        # An `elect` that has lost campaigns again, so the successor must have its place before the link heals.
        successor = self.successor(kind)
        self.link.heal()
        self.assert_starts_alone(successor)
        self.assert_reports_loss(kind, holder)
        if kind in LOCKS:
            self.assertGreater(successor.token, old.token + 10**12 - 1)

    def test_a_retry_with_an_idempotency_key_returns_the_original_outcome(self):
        request = ('POST', '/v1/topics/orders', 'once', {'Idempotency-Key': 'order-1'})
        first = self.member.ask(*request)
        self.restore()
        retry = self.member.ask(*request)
        self.assertEqual((retry.body, retry.headers['Idempotency-Replayed']), (first.body, 'true'))

    def test_a_write_whose_reply_was_lost_takes_effect_once(self):
        self.link.lose_reply_to(b'POST /v1/topics/orders')
        publisher = self.spawn('topic', 'publish', 'orders', 'once', '--timeout', '50s', via=self.link.url)
        until(lambda: not self.link.whole.is_set(), 'the reply is lost')
        self.restore()
        restored = self.member.get('/v1/status')['revision']
        self.link.heal()
        self.assertEqual((publisher.wait(), publisher.out), (0, '1\n'))
        self.assertEqual(self.member.call('POST', '/v1/topics/orders', 'next')['revision'], restored + 1)

    def test_topic_follow_delivers_the_restored_messages_and_stops_at_the_gap(self):
        follower = self.follow()
        self.link.cut()
        self.link.drop_connections()
        self.publish('second', 'third')
        self.restore()
        self.publish('beyond')
        self.link.heal()
        self.assertEqual((follower.wait(), follower.out), (1, 'first\nsecond\nthird\n'))

    def test_a_watch_warns_and_carries_on(self):
        watcher = self.spawn('watch', '/config', via=self.link.url)
        until(lambda: self.member.put('/config', 'seen') and 'seen' in watcher.out, 'the watch runs')
        self.restore()
        self.link.heal()
        until(lambda: self.member.put('/config', 'later') and 'later' in watcher.out, 'the watch goes on')
        self.assertRegex(watcher.err, GAP)
