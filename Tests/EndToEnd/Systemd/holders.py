"""Holders that take their locks again and again while a cluster fails over, and the judge of their ledger.

    holders.py work        runs them, with the settings of admin.env
    holders.py progress    returns once each of them has had a new grant
    holders.py judge       fails if two grants of a lock have overlapped, or a token has gone back

Each kind has a holder that asks the first site first, and one that knows only the standby.
"""
import os
import subprocess
import sys
import threading
import time
from pathlib import Path

import concord

LEDGER = Path.home() / "ledger"
SITES = {"first": [1, 2, 3, 4], "second": [4]}
KINDS = ["command", "python", "etcdctl"]
# A holder writes its line five times, so that those of an overlap alternate.
JOB = f'for _ in 1 2 3 4 5; do echo "$0 $(printenv "$1")" >>{LEDGER}; sleep 0.05; done'


def hold(kind: str, site: str) -> None:
    urls = ",".join(f"https://10.0.0.{host}:7400" for host in SITES[site])
    if kind == "python":
        return hold_in_python(urls, f"job python-{site}")
    if kind == "command":
        words = ["concord", "-e", urls, "lock", "/job", "--", "sh", "-c", JOB, f"job command-{site}",
                 "CONCORD_FENCING_TOKEN"]
    else:
        password = Path(os.environ["CONCORD_TOKEN_FILE"]).read_text().strip()
        # etcdctl waits for ever if its lease has ended meanwhile.
        words = ["timeout", "15", "etcdctl", "--endpoints", urls, "--cacert", os.environ["CONCORD_CA_FILE"],
                 "--user", f"admin:{password}", "lock", "job", "--", "sh", "-c", JOB, f"etcd etcdctl-{site}",
                 "ETCD_LOCK_REV"]
    while True:
        subprocess.run(words, check=False)
        time.sleep(0.1)


def hold_in_python(urls: str, name: str) -> None:
    client = concord.Client(urls)
    while True:
        try:
            with client.lock("/job") as lock:
                variables = os.environ | {"TOKEN": str(lock.token)}
                subprocess.run(["sh", "-c", JOB, name, "TOKEN"], env=variables, check=True)
        except concord.ConcordError as error:
            print(f"{name}: {error}", flush=True)
        time.sleep(0.1)


def lines() -> list[list[str]]:
    return [line.split() for line in LEDGER.read_text().splitlines()] if LEDGER.exists() else []


def work() -> None:
    for kind in KINDS:
        for site in SITES:
            threading.Thread(target=hold, args=(kind, site)).start()


def progress() -> None:
    known = len(lines())
    while len({holder for _, holder, _ in lines()[known:]}) < len(KINDS) * len(SITES):
        time.sleep(0.2)


def judge() -> None:
    latest: dict[str, tuple[int, str]] = {}
    grants = set()
    for lock, holder, token in lines():
        before = latest.get(lock, (0, ""))
        latest[lock] = (int(token), holder)
        grants.add((lock, token))
        if latest[lock] != before and int(token) <= before[0]:
            raise SystemExit(f"{holder} works with the token {token} after {before[1]} with {before[0]}")
    print(f"{len(grants)} grants, and none overlaps another")


{"work": work, "progress": progress, "judge": judge}[sys.argv[1]]()
