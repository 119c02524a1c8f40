"""Runs the tests side by side, each with its own network, mounts, host name and processes. Started by `run`."""
import argparse
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

HERE = Path(__file__).resolve().parent
SECONDS_PER_TEST = 150
# A test needs the processor mostly when it starts, so the starts are this many seconds apart.
STAGGER = 0.3
STARTING = threading.Lock()
NAMESPACES = ['unshare', '--net', '--uts', '--mount-proc', '--pid', '--kill-child']
# The shell stays as the first process, which reaps orphans. The data is in memory, so a busy disk costs no lease.
PREPARE = 'ip link set lo up && mount -t tmpfs scratch "$HOLDERS_SCRATCH" && "$@"; exit $?'
# The tests leave their processes and sockets to the namespaces.
UNITTEST = [sys.executable, '-BS', '-W', 'ignore::ResourceWarning', '-m', 'unittest']


def flatten(suite):
    for test in suite:
        yield from flatten(test) if isinstance(test, unittest.TestSuite) else [test]


def run(test, scratch):
    """Returns the verdict and the text to show with it."""
    if reason := getattr(test, '__unittest_skip_why__', None):
        return 'skipped', reason
    with STARTING:
        time.sleep(STAGGER)
    began = time.monotonic()
    command = [*NAMESPACES, 'bash', '-c', PREPARE, 'bash', *UNITTEST, test.id()]
    try:
        result = subprocess.run(command, cwd=HERE, env={**os.environ, 'HOLDERS_SCRATCH': scratch}, check=False,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=SECONDS_PER_TEST)
    except subprocess.TimeoutExpired:
        return 'FAILED', f'no result within {SECONDS_PER_TEST} s'
    if result.returncode:
        return 'FAILED', result.stdout.decode(errors='replace')
    return 'ok', f'{time.monotonic() - began:.1f} s'


def main():
    parser = argparse.ArgumentParser(prog='run')
    parser.add_argument('-k', action='append', default=[], metavar='PATTERN', help='as for unittest; may be repeated')
    loader = unittest.TestLoader()
    loader.testNamePatterns = [word if '*' in word else f'*{word}*' for word in parser.parse_args().k] or None
    tests = list(flatten(loader.discover(str(HERE))))
    if loader.errors or not tests:
        sys.exit('\n'.join(loader.errors) or 'holders: no test matches')

    began = time.monotonic()
    verdicts = []
    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor(int(os.environ['TESTS_AT_ONCE'])) as pool:
        # The kernel ends the other processes of a namespace when its first one exits.
        for number in signal.SIGINT, signal.SIGTERM:
            signal.signal(number, lambda number, _: os._exit(128 + number))
        names = {pool.submit(run, test, scratch): test.id() for test in tests}
        for future in as_completed(names):
            verdict, text = future.result()
            verdicts.append(verdict)
            print(f'{verdict} {names[future]}', f'\n{text}' if verdict == 'FAILED' else f'({text})', flush=True)
    counts = ', '.join(f'{verdicts.count(verdict)} {verdict.lower()}' for verdict in ('ok', 'FAILED', 'skipped'))
    print(f'holders: {counts} in {time.monotonic() - began:.0f} s')
    sys.exit('FAILED' in verdicts)


if __name__ == '__main__':
    main()
