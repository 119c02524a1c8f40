"""Runs a PostgreSQL primary and a replica under Patroni, which uses a Concord cluster of three as its ZooKeeper.

First only Concord's leader is killed, which must cause no failover. Then the primary is killed together with Concord's
leader. The replica must be promoted, have all replicated rows and take writes, and the old primary must rejoin.
"""
import contextlib
import json
import os
import pwd
import shutil
import signal
import subprocess
import time
from pathlib import Path

from launcher import LOOPBACK, Member, Process, check, free_port, until
from packages import needs, virtual_environment
from servers import http_get, start_ensemble

REQUIREMENTS = ["patroni==4.1.0", "kazoo==2.10.0", "psycopg2-binary==2.9.10"]
# PostgreSQL refuses to run as root, and another user may be unable to run the Python that runs this script.
PYTHON = "/usr/bin/python3"
SESSION_SECONDS = 20


class Database:
    """One Patroni and its PostgreSQL."""

    def __init__(self, ensemble, name):
        self.name, self.process = name, None
        self.port, self.api = free_port(), f"{LOOPBACK}:{free_port()}"
        self.programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
        self.home = Path.cwd() / name
        self.home.mkdir()
        self.identity = {}
        if os.getuid() == 0:
            user = pwd.getpwnam("postgres")
            self.identity = dict(user=user.pw_uid, group=user.pw_gid, extra_groups=[])
            os.chown(self.home, user.pw_uid, user.pw_gid)
        address = f"{LOOPBACK}:{self.port}"
        timing = dict(ttl=SESSION_SECONDS, loop_wait=2, retry_timeout=8)
        postgresql = dict(
            listen=address, connect_address=address, data_dir=f"{self.home}/data", bin_dir=str(self.programs),
            pgpass=f"{self.home}/pgpass", use_pg_rewind=True,
            authentication=dict(superuser=dict(username="postgres"), replication=dict(username="replicator")),
            pg_hba=[f"host {database} all {LOOPBACK}/32 trust" for database in ["all", "replication"]],
            parameters=dict(unix_socket_directories=str(self.home), shared_buffers="16MB"),
        )
        configuration = dict(
            scope="trial", name=name, zookeeper=dict(hosts=ensemble.hosts.split(",")), watchdog=dict(mode="off"),
            restapi=dict(listen=self.api, connect_address=self.api), postgresql=postgresql,
            bootstrap=dict(dcs=timing, initdb=["data-checksums", "no-sync"]),
        )
        (self.home / "patroni.yml").write_text(json.dumps(configuration))

    def start(self):
        environment = dict(PATH="/usr/bin:/bin", HOME=str(self.home), LANG="C.UTF-8")
        environment["PYTHONPATH"] = os.path.abspath("packages")
        words = [PYTHON, "-m", "patroni", "patroni.yml"]
        self.process = Process(self.name, words, cwd=self.home, env=environment, **self.identity)

    def kill(self, postgres_signal):
        """Patroni starts PostgreSQL in a process group of its own, so it is found by its pid file."""
        if self.process and self.process.returncode is None:
            self.process.kill()
            pid_file = self.home / "data/postmaster.pid"
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                os.kill(int(pid_file.read_text().split()[0]), postgres_signal)
                if postgres_signal != signal.SIGKILL:
                    until(lambda: not pid_file.exists(), "PostgreSQL to stop", 60)

    def status(self):
        return http_get(f"http://{self.api}/patroni") or {}

    def sql(self, statement):
        """Returns the output of the statement, or None if it fails."""
        words = [self.programs / "psql", "-XAt", "-h", LOOPBACK, "-p", str(self.port), "-U", "postgres"]
        result = subprocess.run([*words, "-c", statement], capture_output=True, text=True, timeout=30, env={})
        return result.stdout.strip() if result.returncode == 0 else None

    def insert(self, first, last):
        return self.sql(f"insert into numbers select generate_series({first}, {last})")

    def wait_for_rows(self, count):
        totals = f"{count}|{count * (count + 1) // 2}"
        until(lambda: self.sql("select count(*), sum(n) from numbers") == totals, f"the rows on {self.name}", 120)

    def wait_for_role(self, role):
        wanted = dict(role=role, state="running").items()
        until(lambda: wanted <= self.status().items(), f"{self.name} to be the {role}", 120)


def check_leader_node(ensemble, database):
    if isinstance(ensemble.servers[0], Member):
        node = ensemble.read("/service/trial/leader")
        check(node["value"] == database.name, f"the leader's node is {node}")
        return node


def kill_only_the_leader(ensemble, primary, replica):
    """Watches for longer than a session lasts, since a lost session shows only then."""
    node = check_leader_node(ensemble, primary)
    started = primary.sql("select pg_postmaster_start_time()")
    leader, deadline, rows = ensemble.kill_leader(), time.monotonic() + SESSION_SECONDS + 10, 1000
    while time.monotonic() < deadline:
        rows += 1
        check(primary.insert(rows, rows), "the primary refused a write")
        check(replica.sql("select pg_is_in_recovery()") == "t", "the replica was promoted")
        time.sleep(0.5)
    check(primary.sql("select pg_postmaster_start_time()") == started, "the primary was restarted")
    check(primary.status()["timeline"] == 1 and not primary.status().get("cluster_unlocked"), "the lock was lost")
    if node:
        current = check_leader_node(ensemble, primary)
        check(current["create_revision"] == node["create_revision"], "the leader's node was created anew")
    print(f"killed {leader.name}: no failover, and all {rows - 1000} writes succeeded")
    ensemble.start(leader)
    return rows


def trial(ensemble, first, second):
    first.start()
    first.wait_for_role("primary")
    second.start()
    second.wait_for_role("replica")
    check(first.sql("create table numbers (n bigint primary key)") and first.insert(1, 1000), "the first write failed")
    rows = kill_only_the_leader(ensemble, first, second)
    second.wait_for_rows(rows)

    first.kill(signal.SIGKILL)
    leader, began = ensemble.kill_leader(), time.monotonic()
    second.wait_for_role("primary")
    until(lambda: second.insert(rows + 1, 2000), "a write to the new primary", 60)
    print(f"killed the primary and {leader.name}: the replica took writes after {time.monotonic() - began:.0f} s")
    second.wait_for_rows(2000)
    check_leader_node(ensemble, second)

    first.start()
    first.wait_for_role("replica")
    first.wait_for_rows(2000)
    print("the new primary has all rows, and the old one rejoined as its replica")


def install():
    needs("postgresql", "python3-venv")
    return virtual_environment("patroni", *REQUIREMENTS, python=PYTHON)


def main(original=False):
    os.umask(0o022)
    with contextlib.ExitStack() as stack:
        # The user postgres may be unable to read the repository.
        Path.cwd().chmod(0o755)
        shutil.copytree(next(install().glob("lib/*/site-packages")), Path("packages"))
        ensemble = start_ensemble(original)
        databases = [Database(ensemble, name) for name in ["first", "second"]]
        for database in databases:
            stack.callback(database.kill, signal.SIGQUIT)
        trial(ensemble, *databases)
