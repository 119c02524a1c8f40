"""The servers of the scripts in this directory: a Concord cluster of three, or Debian's ZooKeeper."""
import argparse
import contextlib
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

LOOPBACK = "127.0.0.1"
ROOT = Path(__file__).resolve().parents[3]
JARS = Path("/usr/share/java")
SMALL_JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]


def check(condition, complaint):
    if not condition:
        raise AssertionError(complaint)


def wait_for(condition, what, seconds=60):
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        check(time.monotonic() < deadline, f"timed out waiting for {what}")
        time.sleep(0.1)
    return result


def http_get(url):
    """Returns the JSON document at a local URL, or None if there is none."""
    with contextlib.suppress(OSError, ValueError):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=10) as response:
            return json.load(response)


def needs(*packages, unless=None):
    """Installs Debian packages, unless the given file shows that they are there."""
    if not (unless and Path(unless).exists()):
        subprocess.run(["bash", ROOT / ".ci/needs", *packages], check=True, stdin=subprocess.DEVNULL)


def virtual_environment(name, *requirements, python=sys.executable):
    """Returns a directory under .build in which the pinned requirements are installed."""
    directory = ROOT / ".build" / name
    stamp = directory / "requirements.txt"
    if not stamp.exists() or stamp.read_text().split() != list(requirements):
        if subprocess.run([python, "-c", "import ensurepip"], capture_output=True).returncode:
            needs("python3-venv")
        subprocess.run([python, "-m", "venv", directory], check=True)
        subprocess.run([directory / "bin/pip", "install", "-q", *requirements], check=True)
        stamp.write_text("\n".join(requirements))
    return directory


def option_parser(description):
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--concordd", type=os.path.abspath, default=ROOT / ".build/release/concordd", metavar="PATH")
    parser.add_argument("--zookeeper", action="store_true", help="use Debian's ZooKeeper in place of Concord")
    parser.add_argument("--keep", action="store_true", help="keep the directory with the logs and the data")
    return parser


class Sandbox:
    """A temporary directory, free ports, and processes that are killed at the end."""

    def __init__(self, options):
        self.options, self.processes, self.ports = options, [], set()

    def __enter__(self):
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
        sys.stdout.reconfigure(line_buffering=True)
        self.directory = Path(tempfile.mkdtemp(prefix="concord-zookeeper-"))
        return self

    def __exit__(self, failure, *_):
        for process in reversed(self.processes):
            self.kill(process)
        if failure and issubclass(failure, Exception):
            for log in sorted(self.directory.glob("*.log")):
                lines = log.read_text(errors="replace").splitlines()[-8:]
                print(f"{log.name} ends in:", *(line[:300] for line in lines), sep="\n  ", file=sys.stderr)
        if self.options.keep:
            print(f"kept {self.directory}")
        else:
            shutil.rmtree(self.directory, ignore_errors=True)

    def port(self):
        """Returns a free port below the range that outgoing connections use."""
        while True:
            port = random.SystemRandom().randrange(10_000, 30_000)
            with contextlib.suppress(OSError), socket.create_server((LOOPBACK, port)):
                if port not in self.ports:
                    self.ports.add(port)
                    return port

    def start(self, name, words, **options):
        """Starts a process group whose output goes to NAME.log."""
        with (self.directory / f"{name}.log").open("a") as log:
            options = dict(stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.directory) | options
            self.processes.append(subprocess.Popen([str(word) for word in words], start_new_session=True, **options))
        return self.processes[-1]

    def kill(self, process):
        if process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def log(self, name):
        return (self.directory / f"{name}.log").read_text(errors="replace")


class Server:
    def __init__(self, sandbox, name, port, words, url=None):
        self.sandbox, self.name, self.port, self.words, self.url = sandbox, name, port, words, url

    def start(self):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("CONCORD_")}
        self.process = self.sandbox.start(self.name, self.words, env=environment)

    def mode(self):
        """Returns leader, follower or standalone, or None if the server is not serving."""
        with contextlib.suppress(OSError), socket.create_connection((LOOPBACK, self.port), 5) as connection:
            connection.sendall(b"srvr")
            for line in connection.makefile():
                if line.startswith("Mode: "):
                    return line.split()[1]


class Ensemble:
    def __init__(self, servers):
        self.servers = servers
        self.hosts = ",".join(f"{LOOPBACK}:{server.port}" for server in servers)
        for server in servers:
            server.start()
        self.wait_until_ready()

    def wait_until_ready(self):
        def is_ready():
            for server in self.servers:
                check(server.process.poll() is None, f"{server.name} exited with {server.process.returncode}")
            modes = {server.mode() for server in self.servers}
            return None not in modes and modes != {"follower"}

        wait_for(is_ready, "the servers to be ready")

    def kill_leader(self):
        leader = wait_for(lambda: next((s for s in self.servers if s.mode() == "leader"), None), "a leader")
        leader.sandbox.kill(leader.process)
        return leader

    def read(self, target):
        """Reads from Concord's tree over HTTP."""
        url = next(server.url for server in self.servers if server.process.poll() is None)
        return wait_for(lambda: http_get(f"{url}/v1/kv{target}"), f"{target} over HTTP", 10)

    def restart(self, server):
        server.start()
        self.wait_until_ready()


def start_concord(sandbox, *flags):
    check(Path(sandbox.options.concordd).exists(), "build the programs first: swift build -c release")
    (sandbox.directory / "secret").write_text(os.urandom(32).hex())
    peers = {name: f"{LOOPBACK}:{sandbox.port()}" for name in "abc"}
    servers = []
    for name, peer in peers.items():
        port, http = sandbox.port(), f"{LOOPBACK}:{sandbox.port()}"
        words = [sandbox.options.concordd, "serve", "--name", name, "--data", f"concord-{name}"]
        words += ["--cluster", ",".join(map("=".join, peers.items())), "--cluster-secret-file", "secret"]
        words += ["--listen", http, "--peer-listen", peer, "--zookeeper-listen", f"{LOOPBACK}:{port}", *flags]
        servers.append(Server(sandbox, f"concord-{name}", port, words, f"http://{http}"))
    return Ensemble(servers)


def start_zookeeper(sandbox, size, name="zookeeper"):
    """Starts ZooKeeper with TTL nodes enabled, and without its sweep of containers and TTL nodes."""
    needs("default-jre-headless", unless=shutil.which("java"))
    needs("libzookeeper-java", unless=JARS / "zookeeper.jar")
    numbers = range(1, size + 1)
    peers = [f"server.{number}={LOOPBACK}:{sandbox.port()}:{sandbox.port()}" for number in numbers if size > 1]
    properties = ["zookeeper.extendedTypesEnabled=true", f"znode.container.checkIntervalMs={2**31 - 1}"]
    properties += ["zookeeper.jmx.log4j.disable=true", "org.slf4j.simpleLogger.defaultLogLevel=warn"]
    servers = []
    for number in numbers:
        port, data = sandbox.port(), sandbox.directory / f"{name}-{number}"
        data.mkdir()
        (data / "myid").write_text(str(number))
        settings = [f"dataDir={data}", f"clientPort={port}", f"clientPortAddress={LOOPBACK}", "forceSync=no"]
        settings += ["tickTime=2000", "initLimit=10", "syncLimit=5", "maxClientCnxns=0", "admin.enableServer=false"]
        (data / "zoo.cfg").write_text("\n".join(settings + peers))
        words = ["java", *SMALL_JVM, "-Xmx512m", "-Dfile.encoding=UTF-8", *(f"-D{line}" for line in properties)]
        words += ["-cp", f"{JARS}/zookeeper.jar:{JARS}/slf4j-simple.jar"]
        words += ["org.apache.zookeeper.server.quorum.QuorumPeerMain", data / "zoo.cfg"]
        servers.append(Server(sandbox, data.name, port, words))
    return Ensemble(servers)


def start_ensemble(sandbox):
    """Starts three members of the service that the options name."""
    return start_zookeeper(sandbox, 3) if sandbox.options.zookeeper else start_concord(sandbox)
