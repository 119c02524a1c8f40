"""Runs the programs of docs/examples/bank from a copy in the current directory, as its README says."""
import contextlib
import os
import shutil
import signal
import socket
import time
from pathlib import Path

import proxies
from launcher import ENVIRONMENT, LOOPBACK, ROOT, Process, check, concord, free_port, run, until
from surroundings import query

EXAMPLE = "docs/examples/bank"
PYTHON = ROOT / ".build/bad-day/bin"
DOOR_PORT, FRONT_PORTS = 8443, (8001, 8002)
# How many processes of each instance have views at least, and how many campaign. Celery takes seconds to replace a
# child, so one of its two may be missing.
VIEWERS = {"front": 1, "teller": 1, "accounts": 2, "worker": 2}
CANDIDATES = {"front": 1, "teller": 1, "accounts": 2, "worker": 1}
# An import of Django or Celery is slow on a busy machine. The bound on recovery counts from its end.
START_MAX = 90


def copy_sources():
    for folder in EXAMPLE, "Sources/Client/go", "Sources/Client/python/src":
        shutil.copytree(ROOT / folder, folder)


def children(pid):
    found = []
    for file in Path(f"/proc/{pid}/task").glob("*/children"):
        with contextlib.suppress(OSError):
            found += map(int, file.read_text().split())
    return [it for it in found if is_alive(it)]


def is_alive(pid):
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    return False


def family(pid):
    return [pid, *(it for child in children(pid) for it in family(child))]


class Instance:
    """One program with its children. It keeps its place in the bank through restarts."""

    def __init__(self, service, number, cluster, random):
        self.service, self.number, self.cluster, self.random = service, number, cluster, random
        self.name = f"{service}-{number}"

    def launch(self):
        # nginx knows the ports of the front, whereas the balancers must learn the others.
        self.port = FRONT_PORTS[self.number] if self.service == "front" else free_port()
        endpoints = self.cluster.endpoints(is_proxied=self.random.random() < 0.75)
        self.random.shuffle(endpoints)
        variables = {"PORT": str(self.port), "CONCORD_ENDPOINTS": ",".join(endpoints),
                     "CONCORD_CA_FILE": os.path.abspath("clients-ca.crt"),
                     "CONCORD_TOKEN_FILE": os.path.abspath(f"{self.service}.token"),
                     "PYTHONPATH": os.path.abspath("Sources/Client/python/src"), "PYTHONDONTWRITEBYTECODE": ""}
        self.process = Process(self.name, self.command(), ENVIRONMENT | variables, cwd=EXAMPLE)
        return self

    def command(self):
        if self.service == "front":
            return [PYTHON / "python", "front.py"]
        if self.service == "teller":
            return ["teller/teller"]
        if self.service == "worker":
            return [PYTHON / "celery", "--app", "worker", "worker", "--concurrency", 2, "--max-tasks-per-child", 10,
                    "--hostname", self.name, "--without-mingle", "--without-gossip"]
        manner = ["--worker-class", "gevent"] if self.number else ["--threads", 4]
        manner += self.random.choice([[], ["--preload"]])
        return ["concord", "service", "register", "accounts", "--address", LOOPBACK, "--ttl", "5s", "--drain", "2s",
                "--check-http", "/notice", "--check-interval", "1s", "--",
                PYTHON / "gunicorn", "--config", "gunicorn_hooks.py", *manner, "accounts"]

    def started(self):
        def has_started():
            check(self.process.is_running(), f"{self.name} has exited with {self.process.returncode} at its start")
            reporting = {int(pid) for [pid] in query("SELECT pid FROM views")}
            has_views = len(reporting.intersection(self.pids)) >= VIEWERS[self.service]
            return (has_views and (self.service == "worker" or self.is_listening())) or time.sleep(0.25)

        until(has_started, f"{self.name} starts", START_MAX)

    def ended(self, pids):
        until(lambda: not set(pids) & set(self.pids), f"the former workers of {self.name} end")

    def is_listening(self):
        with contextlib.suppress(OSError), socket.create_connection((LOOPBACK, self.port)):
            return True
        return False

    @property
    def pids(self):
        return family(self.process.pid)

    @property
    def viewers(self):
        """Before gunicorn's workers come the command `concord` and gunicorn's master."""
        return children(self.master) if self.service == "accounts" else self.pids

    @property
    def master(self):
        """The process that forks."""
        if self.service != "accounts":
            return self.process.pid
        return next((pid for pid in self.pids if is_python(pid)), self.process.pid)

    def kill(self):
        for pid in self.pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.process.wait()

    def stop(self):
        self.ask_to_stop()
        self.stopped()

    def ask_to_stop(self):
        self.process.signal(signal.SIGTERM)

    def stopped(self):
        check(self.process.wait() == 0, f"{self.name} has exited with {self.process.returncode} after SIGTERM")


def is_python(pid):
    with contextlib.suppress(OSError):
        return "python" in os.readlink(f"/proc/{pid}/exe")
    return False


def open_bank(cluster, random):
    """Returns two instances of each program, once all have started."""
    run("env", "--chdir", f"{EXAMPLE}/teller", "CGO_ENABLED=0", "go", "build", "-trimpath", "-buildvcs=false")
    run(f"{EXAMPLE}/setup.sh")
    concord("tls", "init", "door", "--member", f"bank={LOOPBACK}")
    door = Path(EXAMPLE, "nginx.conf").read_text().replace("/etc/ssl/bank", os.path.abspath("door/members/bank/server"))
    proxies.nginx(DOOR_PORT, door)
    instances = [Instance(service, number, cluster, random).launch() for service in VIEWERS for number in range(2)]
    for instance in instances:
        instance.started()
    return instances
