"""Jobs and their processes. All files are in the current directory, which belongs to one test."""
import json
import os
import shlex
import signal
import sys
import time
from pathlib import Path

from launcher import until

HERE = Path(__file__).resolve().parent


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


def watchdog(holder):
    everyone = [status(entry) for entry in os.listdir('/proc') if entry.isdigit()]
    [pid] = [it['Pid'] for it in everyone if (it.get('PPid'), it.get('Name')) == (str(holder.pid), 'concord-guard')]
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
