"""A holder stops when an operator takes away what it holds, and an eviction leaves no overlap."""
import json
import signal
import time

from cluster import Link
from launcher import until
from processes import Family, Job, throughout
from support import EXCLUSIVE, LOCKS, LONG_TTL, PATH, SERVICE_PORT, SLACK, TTL, Case, each

# One renewal interval and the grace period.
NOTICE = TTL / 3 + TTL / 10


class TakenAway(Case):
    def check_stops(self, kind, action, cause):
        job = Job('old', stubborn=True)
        holder = self.hold(kind, job)
        successor = self.successor(kind)
        action()
        taken = time.monotonic()
        self.assertLess(job.ended() - taken, NOTICE + SLACK)
        self.assert_reports_loss(kind, holder, cause)
        successor.started()
        self.assertTrue(successor.is_running())
        self.assertEqual(len(job.starts), 1)

    @each(EXCLUSIVE)
    def test_a_release_or_delete_stops_the_job(self, kind):
        self.check_stops(kind, lambda: self.take_away(kind), 'deleted' if kind == 'semaphore' else 'released')

    @each(EXCLUSIVE)
    def test_a_revoked_lease_stops_the_job(self, kind):
        self.check_stops(kind, lambda: self.concord('lease', 'end', self.claims(kind)[0]), 'revoked')

    @each(LOCKS)
    def test_locks_release_stops_the_job(self, kind):
        self.check_stops(kind, lambda: self.concord('locks', 'release', PATH), 'released')

    def test_deleting_the_whole_semaphore_stops_the_job(self):
        job = Job('old')
        holder = self.hold('semaphore', job)
        self.concord('rm', '-r', PATH)
        self.assert_reports_loss('semaphore', holder, 'deleted')
        self.assertEqual(job.signals, [signal.SIGTERM])

    @each(('lock', 'semaphore'))
    def test_a_loss_that_shows_only_at_the_end_is_no_success(self, kind):
        job = Job('old')
        holder = self.hold(kind, job, ttl=LONG_TTL)
        successor = self.successor(kind)
        self.take_away(kind)
        successor.started()
        claims = self.claims(kind)
        job.finish()
        self.assertEqual(holder.wait(), 125)
        self.assertEqual(self.claims(kind), claims)

    def test_a_deposed_leader_leads_again_in_its_turn_with_a_higher_token(self):
        job = Job('old')
        self.hold('elect', job)
        successor = self.successor('elect')
        self.take_away('elect')
        job.ended()
        until(lambda: len(self.claims('elect')) == 2, 'the old leader campaigns again')
        successor.finish()
        again = job.started(times=2)
        self.assertEqual(again['beside'], [])
        self.assertGreater(int(again['environment']['CONCORD_FENCING_TOKEN']), successor.token)

    @each(EXCLUSIVE)
    def test_waiters_that_come_and_go_are_no_loss(self, kind):
        job = Job('old')
        holder = self.hold(kind, job)
        waiter = self.queue(kind, Job('waiter'))
        waiter.signal(signal.SIGTERM)
        until(lambda: len(self.claims(kind)) == 1, 'the waiter has left')
        throughout(TTL, job.is_running, 'the job works')
        job.finish()
        self.assertEqual(holder.wait(), 0)

    def test_a_job_may_use_its_holders_lease(self):
        job = Job('old')
        holder = self.hold('lock', job)
        self.member.call('PUT', f'/v1/kv/progress?lease={self.claims("lock")[0]}', 'half')
        throughout(TTL, job.is_running, 'the job works')
        job.finish()
        self.assertEqual(holder.wait(), 0)


class Registration(Case):
    @each(('deregister', 'revoke', 'evict'))
    def test_a_service_is_registered_again(self, how):
        job = Job('server')
        self.hold('register', job)
        [lease] = self.claims('register')
        if how == 'deregister':
            self.take_away('register')
        else:
            self.concord('lease', 'end' if how == 'revoke' else 'evict', lease)
            self.assertNotIn(lease, self.claims('register'))
        until(lambda: self.claims('register'), 'the instance is back')
        self.assertTrue(job.is_running())

    def test_a_replaced_instance_stops_every_descendant(self):
        family = Family()
        old = self.hold('register', family)
        lease = self.member.lease()
        instance = {'lease': lease, 'address': '127.0.0.1', 'port': SERVICE_PORT}
        self.member.call('PUT', f'/v1/services/web/127.0.0.1:{SERVICE_PORT}', instance)
        until(lambda: not family.without(signal.SIGTERM) or not old.is_running(), 'every job has the signal')
        self.assertEqual(family.without(signal.SIGTERM), [])
        for job in family.jobs:
            job.finish()
        self.assertEqual(old.wait(), 125)
        self.assertEqual(self.claims('register'), [lease])


class Eviction(Case):
    def check_no_overlap(self, kind, noun, reachable):
        family = Family()
        link = Link(self.member)
        holder = self.hold(kind, family, via=link.url, ttl=8)
        successor = self.successor(kind)
        lease = self.claims(kind)[0]
        if not reachable:
            link.cut()
        self.concord(noun, 'evict', PATH if noun == 'locks' else lease)
        self.assertEqual(family.running(), [])
        self.assertNotIn(lease, self.claims(kind))
        self.assert_starts_alone(successor)
        self.assert_reports_loss(kind, holder)

    @each(LOCKS, ('reachable', 'unreachable'))
    def test_locks_evict_leaves_no_overlap(self, kind, state):
        self.check_no_overlap(kind, 'locks', state == 'reachable')

    @each(('lock', 'semaphore'), ('reachable', 'unreachable'))
    def test_lease_evict_leaves_no_overlap(self, kind, state):
        self.check_no_overlap(kind, 'lease', state == 'reachable')

    def test_an_evicted_holder_hands_over_without_waiting_for_its_ttl(self):
        job = Job('old')
        self.hold('lock', job, ttl=18)
        successor = self.successor('lock')
        json.loads(self.concord('locks', 'evict', PATH, '--json').out)
        self.assert_starts_alone(successor)
        self.assertLess(successor.started()['time'] - job.events('signal')[0]['time'], SLACK)

    def test_a_lock_with_hold_is_evicted_without_overlap(self):
        holder = self.hold('lock', Family(), '--hold', '10s')
        successor = self.successor('lock')
        json.loads(self.concord('lease', 'evict', self.claims('lock')[0], '--json').out)
        self.assert_starts_alone(successor)
        self.assertEqual(holder.wait(), 125)

    def test_an_evicted_lease_keeps_its_lock_until_it_is_revoked(self):
        lease = self.member.take(PATH)
        successor = self.successor('lock')
        for _ in range(2):
            self.member.call('POST', f'/v1/leases/{lease}/evict')
        renewal = self.member.ask('POST', f'/v1/leases/{lease}/keepalive')
        self.assertEqual((renewal.status, renewal.body['code']), (410, 'lease_expired'))
        self.assertIs(self.member.get(f'/v1/leases/{lease}')['ending'], True)
        self.assertIs(self.member.holder(PATH)['ending'], True)
        self.assertEqual(self.claims('lock')[0], lease)
        self.member.call('DELETE', f'/v1/leases/{lease}')
        successor.started()

    def test_an_eviction_outlasts_a_restart(self):
        lease = self.member.take(PATH)
        self.member.call('POST', f'/v1/leases/{lease}/evict')
        self.member.stop(signal.SIGKILL)
        self.member.start()
        self.assertEqual(self.member.ask('POST', f'/v1/leases/{lease}/keepalive').status, 410)
        self.assertEqual(self.claims('lock'), [lease])

    def test_the_ttl_of_an_eviction_shortens_the_lease(self):
        lease = self.member.take(PATH)
        began = time.monotonic()
        self.member.call('POST', f'/v1/leases/{lease}/evict?ttl=2s')
        until(lambda: not self.claims('lock'), 'the lock is free')
        self.assertGreaterEqual(time.monotonic() - began, 2)

    def test_the_ttl_of_an_eviction_never_extends_the_lease(self):
        began = time.monotonic()
        lease = self.member.take(PATH, ttl=f'{TTL}s')
        self.member.call('POST', f'/v1/leases/{lease}/evict?ttl=10m')
        until(lambda: not self.claims('lock'), 'the lock is free')
        self.assertGreaterEqual(time.monotonic() - began, TTL)

    def test_a_fencing_token_makes_an_eviction_conditional(self):
        lease = self.member.take(PATH)
        token = self.member.holder(PATH)['token']

        def evict(token):
            return self.member.ask('POST', f'/v1/leases/{lease}/evict',
                                   headers={'Concord-Fencing-Token': f'{token}; lock="{PATH}"'})

        refusal = evict(token - 1)
        self.assertEqual((refusal.status, refusal.body['code']), (409, 'stale_token'))
        self.member.call('POST', f'/v1/leases/{lease}/keepalive')
        self.assertEqual(evict(token).status, 200)
        self.assertIs(self.member.holder(PATH)['ending'], True)
