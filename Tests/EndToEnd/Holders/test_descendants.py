"""Whatever a command starts ends before the next holder begins, unless it may leave daemons."""
import os
import time
from pathlib import Path
from signal import SIGCONT, SIGHUP, SIGINT, SIGKILL, SIGQUIT, SIGSTOP, SIGTERM

from cluster import Link
from launcher import until
from processes import Family, Job, throughout, watchdog
from support import EXCLUSIVE, KINDS, LONG_TTL, TTL, Case, each


class Loss(Case):
    @each(EXCLUSIVE)
    def test_a_job_under_timeout_ends_when_its_holder_is_cut_off(self, kind):
        job = Job('old')
        link = Link(self.member)
        holder = self.hold(kind, job, command=['sh', '-c', f'timeout 600 {job.line}; echo done'], via=link.url)
        successor = self.successor(kind)
        link.cut()
        self.assert_starts_alone(successor)
        self.assert_reports_loss(kind, holder)

    @each(EXCLUSIVE)
    def test_every_descendant_ends_before_the_lease_of_a_holder_that_is_cut_off(self, kind):
        family = Family()
        link = Link(self.member)
        holder = self.hold(kind, family, via=link.url)
        successor = self.successor(kind)
        link.cut()
        self.assert_starts_alone(successor)
        self.assert_reports_loss(kind, holder)

    @each(EXCLUSIVE)
    def test_every_descendant_gets_sigterm_and_then_sigkill(self, kind):
        family = Family()
        # The grace period of 1.5 s lets each job record its signal.
        holder = self.hold(kind, family, ttl=15)
        self.successor(kind)
        self.member.call('DELETE', f'/v1/leases/{self.claims(kind)[0]}')
        self.assert_reports_loss(kind, holder)
        self.assertEqual(family.without(SIGTERM), [])
        until(lambda: not family.running(), 'all jobs end')

    def test_a_script_that_keeps_forking_does_not_outrun_its_end(self):
        job = Job('old', stubborn=True)
        link = Link(self.member)
        # Each short-lived process holds the job's file lock, and leaves a successor in a new session.
        Path('hop').write_text('sleep 0.05; setsid sh hop &')
        script = f'trap "" TERM; exec 9>>old.working; flock -s 9; sh hop; exec {job.line}'
        self.hold('lock', job, command=['sh', '-c', script], via=link.url)
        successor = self.successor('lock')
        link.cut()
        self.assert_starts_alone(successor)

    @each(('cut_off', 'frozen'))
    def test_every_descendant_ends_before_a_lock_with_hold_passes_on(self, fault):
        link = Link(self.member)
        holder = self.hold('lock', Family(), '--hold', '7s', via=link.url)
        successor = self.successor('lock')
        if fault == 'frozen':
            holder.signal(SIGSTOP)
        else:
            link.cut()
        self.assert_starts_alone(successor)

    def test_a_job_that_is_stopping_is_killed_when_its_holder_is_cut_off(self):
        family = Family()
        link = Link(self.member)
        holder = self.hold('lock', family, via=link.url)
        successor = self.successor('lock')
        holder.signal(SIGTERM)
        until(lambda: family.jobs[0].signals, 'the signal arrives')
        link.cut()
        self.assert_starts_alone(successor)


class Stopping(Case):
    def check_waits_for(self, kind, holder, jobs, successor):
        """The claim outlasts its TTL while one job is left, and ends with that job."""
        claims = self.claims(kind)
        for job in jobs[:-1]:
            job.finish()
        throughout(TTL + 1, lambda: holder.is_running() and jobs[-1].is_running() and self.claims(kind) == claims,
                   'concord, its last job and its claim are there')
        jobs[-1].finish()
        holder.wait()
        self.assertNotIn(claims[0], self.claims(kind))
        if successor:
            self.assert_starts_alone(successor)

    def begin(self, kind, work, command=None):
        holder = self.hold(kind, work, command=command)
        return holder, self.successor(kind) if kind in EXCLUSIVE else None

    @each(KINDS, (SIGTERM, SIGINT, SIGQUIT))
    def test_a_signal_reaches_every_descendant_and_concord_waits_for_them(self, kind, number):
        family = Family()
        holder, successor = self.begin(kind, family)
        holder.signal(number)
        until(lambda: not family.without(number) or not holder.is_running(), 'every job has the signal')
        self.assertEqual(family.without(number), [])
        self.check_waits_for(kind, holder, family.jobs, successor)

    @each(KINDS)
    def test_a_shell_that_dies_before_its_slow_child_frees_nothing(self, kind):
        job = Job('slow', stubborn=True)
        holder, successor = self.begin(kind, job, ['sh', '-c', f'{job.line}; echo done'])
        holder.signal(SIGTERM)
        until(lambda: job.signals, 'the job has the signal')
        self.check_waits_for(kind, holder, [job], successor)
        self.assertEqual(job.signals, [SIGTERM])
        self.assertEqual(holder.wait(), 128 + SIGTERM)

    def test_a_shell_that_traps_the_signal_and_exits_frees_nothing(self):
        job = Job('slow', stubborn=True)
        holder, successor = self.begin('lock', job, ['sh', '-c', f'trap "exit 3" TERM; {job.line} & wait'])
        holder.signal(SIGTERM)
        until(lambda: job.signals, 'the job has the signal')
        self.check_waits_for('lock', holder, [job], successor)
        self.assertEqual(holder.wait(), 3)

    @each(KINDS)
    def test_the_descendants_of_a_killed_command_get_sigterm_and_are_waited_for(self, kind):
        command = Job('command', holder='slow')
        job = Job('slow', stubborn=True)
        holder, successor = self.begin(kind, job, ['sh', '-c', f'setsid {job.line} & exec {command.line}'])
        os.kill(command.started()['pid'], SIGKILL)
        until(lambda: job.signals or not holder.is_running(), 'the job has a signal')
        self.assertEqual(job.signals, [SIGTERM])
        self.check_waits_for(kind, holder, [job], successor)
        self.assertEqual(holder.wait(), 128 + SIGKILL)

    @each(KINDS)
    def test_the_job_of_a_nested_lock_gets_the_signal_once(self, kind):
        job = Job('inner', stubborn=True)
        holder, successor = self.begin(kind, job, ['concord', 'lock', '/inner', '--', *job.command])
        holder.signal(SIGTERM)
        until(lambda: job.signals, 'the job has the signal')
        self.check_waits_for(kind, holder, [job], successor)
        self.assertEqual(job.signals, [SIGTERM])
        self.assertIsNone(self.member.holder('/inner'))

    def test_the_job_of_a_nested_lock_ends_with_the_outer_lock(self):
        job = Job('inner', stubborn=True)
        link = Link(self.member)
        inner = ['concord', 'lock', '-e', self.member.url, '--ttl', f'{LONG_TTL}s', '/inner', '--', *job.command]
        self.hold('lock', job, command=inner, via=link.url)
        successor = self.successor('lock')
        link.cut()
        self.assert_starts_alone(successor)

    @each(EXCLUSIVE)
    def test_a_command_that_fails_frees_nothing_while_its_children_work(self, kind):
        job = Job('step')
        holder, successor = self.begin(kind, job, ['sh', '-ec', f'{job.line} & false; wait'])
        self.check_waits_for(kind, holder, [job], successor)
        self.assertEqual((holder.wait(), job.signals), (1, []))

    def test_a_hangup_ends_the_children_of_a_command_that_has_exited(self):
        job, command = Job('step', holder='command'), Job('command')
        holder = self.hold('lock', command, command=['sh', '-c', f'{job.line} & exec {command.line}'], ttl=LONG_TTL)
        job.started()
        command.finish()
        throughout(1, holder.is_running, 'concord waits')
        holder.signal(SIGHUP)
        self.assertEqual((holder.wait(), job.signals), (0, [SIGTERM]))

    @each(KINDS)
    def test_with_a_flag_a_command_that_exits_releases_at_once_and_leaves_its_daemons(self, kind):
        daemons = [Job('grouped'), Job('detached')]
        command = Job('command')
        script = f'{daemons[0].line} & (setsid {daemons[1].line} &); exec {command.line}'
        # A registration keeps nobody out, so it always ends with its command.
        flags = ['--leave-daemons'] if kind in EXCLUSIVE else []
        holder = self.hold(kind, command, *flags, command=['sh', '-c', script], ttl=LONG_TTL)
        for daemon in daemons:
            daemon.started()
        command.finish()
        self.assertEqual(holder.wait(), 0)
        self.assertEqual(self.claims(kind), [])
        throughout(2, lambda: all(daemon.is_running() for daemon in daemons), 'the daemons run')


class Supervisors(Case):
    def check_ends(self, kind, fault):
        family = Family()
        holder = self.hold(kind, family)
        successor = self.successor(kind) if kind in EXCLUSIVE else None
        fault(holder)
        if successor:
            self.assert_starts_alone(successor)
        else:
            until(lambda: not self.claims(kind), 'the instance is gone')
        self.assertEqual(family.running(), [])
        return holder

    @each(KINDS)
    def test_every_descendant_ends_when_concord_is_killed(self, kind):
        self.check_ends(kind, lambda holder: holder.signal(SIGKILL))

    def test_every_descendant_ends_when_the_group_of_concord_is_killed(self):
        self.check_ends('lock', lambda holder: os.killpg(holder.pid, SIGKILL))

    @each(EXCLUSIVE)
    def test_every_descendant_ends_when_concord_is_frozen(self, kind):
        holder = self.check_ends(kind, lambda holder: holder.signal(SIGSTOP))
        holder.signal(SIGCONT)
        self.assert_reports_loss(kind, holder)

    @each(KINDS)
    def test_every_descendant_ends_when_the_watchdog_is_killed(self, kind):
        self.check_ends(kind, lambda holder: os.kill(watchdog(holder), SIGKILL))

    def test_a_short_freeze_of_concord_ends_nothing(self):
        job = Job('work')
        holder = self.hold('lock', job, ttl=15)
        holder.signal(SIGSTOP)
        time.sleep(2)
        holder.signal(SIGCONT)
        job.finish()
        self.assertEqual(holder.wait(), 0)
        self.assertEqual(job.signals, [])
