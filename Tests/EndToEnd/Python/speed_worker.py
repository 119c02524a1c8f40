"""Takes and releases locks, as Support/rounds.py asks. Each caller is a thread, and all share one client.

Usage: speed_worker.py concord|kazoo ENDPOINT
"""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

import concord
from kazoo.client import KazooClient


def repeat(lock, end):
    count = 0
    while not count or time.monotonic() < end:
        with lock:
            count += 1
    return count


def main(library, endpoint):
    if library == "kazoo":
        client = KazooClient(endpoint)
        client.start()
        lock_at = client.Lock
    else:
        lock_at = concord.Client([endpoint]).lock
    for work, callers, seconds in map(str.split, sys.stdin):
        locks = [lock_at(f"/locks/{'shared' if work == 'one-lock' else caller}") for caller in range(int(callers))]
        began, used = time.monotonic(), time.process_time()
        with ThreadPoolExecutor(len(locks)) as threads:
            count = sum(threads.map(repeat, locks, [began + float(seconds)] * len(locks)))
        print(count, time.monotonic() - began, time.process_time() - used, flush=True)


main(*sys.argv[1:])
