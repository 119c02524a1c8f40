"""A job that records its start and its signals in NAME.job, and works until SIGUSR1.

Usage: job.py NAME HOLDER prompt|stubborn

A prompt job also exits on a signal to stop, and a stubborn one ignores it. Each job keeps a file lock on HOLDER.working
for as long as it lives, so a job that starts learns from the kernel which other holders still work.
"""
import fcntl
import json
import os
import signal
import sys
import time

SIGNALS = {signal.SIGTERM, signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGUSR1}


def record(name, **event):
    with open(f'{name}.job', 'a') as file:
        file.write(json.dumps({'time': time.monotonic(), **event}) + '\n')


def is_locked(path):
    with open(path) as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


def main(name, holder, manner, *_):
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    with open(f'{holder}.working', 'a') as working:
        fcntl.flock(working, fcntl.LOCK_SH)
        others = [path for path in os.listdir() if path.endswith('.working') and path != working.name]
        beside = [path.removesuffix('.working') for path in others if is_locked(path)]
        environment = {key: value for key, value in os.environ.items() if key.startswith('CONCORD_')}
        record(name, pid=os.getpid(), beside=beside, environment=environment)
        while (number := signal.sigwait(SIGNALS)) != signal.SIGUSR1:
            record(name, signal=number)
            if manner == 'prompt':
                sys.exit(128 + number)


if __name__ == '__main__':
    main(*sys.argv[1:])
