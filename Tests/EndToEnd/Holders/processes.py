"""Processes, jobs and waiting. All files are in the current directory, which belongs to one test."""
import json
import os
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
# Only a failing test waits this long.
PATIENCE = 30


def until(condition, what):
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, f'timed out waiting until {what}'
        time.sleep(0.05)
    return result


def throughout(seconds, condition, what):
    """Requires `condition` to stay true for that long."""
    began = time.monotonic()
    while True:
        elapsed = time.monotonic() - began
        assert condition(), f'after {elapsed:.1f} s it is no longer true that {what}'
        if elapsed >= seconds:
            return
        time.sleep(0.25)


def status(pid):
    """Returns the fields of /proc/PID/status, or none if the process is gone."""
    try:
        lines = Path(f'/proc/{pid}/status').read_text().splitlines()
    except (FileNotFoundError, ProcessLookupError):
        return {}
    return {key: value.strip() for key, _, value in (line.partition(':') for line in lines)}


class Process:
    """A program in its own session, whose output goes to files."""

    count = 0

    def __init__(self, name, command, environment=None, **options):
        Process.count += 1
        self.name = name
        self.paths = [Path(f'{Process.count:03}-{name}.{stream}') for stream in ('out', 'err')]
        with self.paths[0].open('w') as out, self.paths[1].open('w') as err:
            self.popen = subprocess.Popen(command, env={'PATH': os.environ['PATH'], **(environment or {})},
                                          stdout=out, stderr=err, start_new_session=True, **options)
        self.pid = self.popen.pid

    @property
    def out(self):
        return self.paths[0].read_text()

    @property
    def err(self):
        return self.paths[1].read_text()

    def is_running(self):
        return self.popen.poll() is None

    def signal(self, number):
        assert self.is_running(), f'{self.name} has exited with {self.popen.returncode}'
        self.popen.send_signal(number)

    def wait(self):
        until(lambda: not self.is_running(), f'{self.name} exits')
        return self.popen.returncode

    def watchdog(self):
        everyone = [status(entry) for entry in os.listdir('/proc') if entry.isdigit()]
        [pid] = [it['Pid'] for it in everyone if (it.get('PPid'), it.get('Name')) == (str(self.pid), 'concord-guard')]
        return int(pid)


class Job:
    """The command line and the records of one job.py. Jobs of the same holder may work at once."""

    def __init__(self, name, holder=None, stubborn=False):
        self.name = name
        manner = 'stubborn' if stubborn else 'prompt'
        self.command = [sys.executable, '-IS', str(HERE / 'job.py'), name, holder or name, manner]
        self.line = shlex.join(self.command)

    def events(self, key):
        path = Path(f'{self.name}.job')
        lines = path.read_text().split('\n')[:-1] if path.exists() else []
        return [event for event in map(json.loads, lines) if key in event]

    @property
    def starts(self):
        return self.events('pid')

    @property
    def signals(self):
        return [event['signal'] for event in self.events('signal')]

    @property
    def environment(self):
        return self.starts[0]['environment']

    @property
    def token(self):
        return int(self.environment['CONCORD_FENCING_TOKEN'])

    def started(self, times=1):
        until(lambda: len(self.starts) >= times, f'the job {self.name} starts')
        return self.starts[times - 1]

    def is_running(self):
        """Speaks of the first start only, because `concord elect` may start a job again."""
        return bool(self.starts) and status(self.starts[0]['pid']).get('State', 'Z')[0] not in 'ZX'

    def ended(self):
        """Waits for the end, and returns a time just after it."""
        until(lambda: not self.is_running(), f'the job {self.name} ends')
        return time.monotonic()

    def finish(self):
        os.kill(self.started()['pid'], signal.SIGUSR1)


class Family:
    """A script whose stubborn jobs leave its process group, its session and its ancestry."""

    def __init__(self):
        shapes = {'child': '{} &', 'piped': '{} | cat &', 'timeout': 'timeout 600 {} &', 'session': 'setsid {} &',
                  'orphan': '({} &);', 'daemon': '(setsid {} &);'}
        self.jobs = [Job(name, holder='family', stubborn=True) for name in shapes]
        lines = [shape.format(job.line) for shape, job in zip(shapes.values(), self.jobs)]
        self.command = ['sh', '-c', ' '.join([*lines, 'wait'])]

    def started(self):
        for job in self.jobs:
            job.started()

    def running(self):
        return [job.name for job in self.jobs if job.is_running()]

    def without(self, number):
        """Names the jobs that have not received this signal."""
        return [job.name for job in self.jobs if number not in job.signals]
