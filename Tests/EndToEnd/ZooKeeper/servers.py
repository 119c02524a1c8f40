"""The servers of the parts: a Concord cluster of three, or Debian's ZooKeeper."""
import contextlib
import json
import socket
import urllib.request
from pathlib import Path

from launcher import LOOPBACK, Member, Process, check, cluster, free_port, until

JARS = Path("/usr/share/java")
SMALL_JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]


def http_get(url):
    """Returns the JSON document at a local URL, or None if there is none."""
    with contextlib.suppress(OSError, ValueError):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=10) as response:
            return json.load(response)


class ZooKeeperServer:
    """Has the part of a `Member` that an ensemble uses."""

    def __init__(self, name, port, words):
        self.name, self.zookeeper_port, self.words = name, port, words

    def launch(self):
        self.process = Process(self.name, self.words)


def mode(server):
    """Returns leader, follower or standalone, or None if the server is not serving."""
    with contextlib.suppress(OSError), socket.create_connection((LOOPBACK, server.zookeeper_port), 5) as connection:
        connection.sendall(b"srvr")
        for line in connection.makefile():
            if line.startswith("Mode: "):
                return line.split()[1]


class Ensemble:
    def __init__(self, servers):
        self.servers = servers
        self.hosts = ",".join(f"{LOOPBACK}:{server.zookeeper_port}" for server in servers)
        self.start(*servers)

    def start(self, *servers):
        def is_ready():
            for server in self.servers:
                check(server.process.is_running(), f"{server.name} exited with {server.process.returncode}")
            modes = {mode(server) for server in self.servers}
            return None not in modes and modes != {"follower"}

        for server in servers:
            server.launch()
        until(is_ready, "the servers are ready", 60)

    def kill_leader(self):
        leader = until(lambda: next((s for s in self.servers if mode(s) == "leader"), None), "a leader", 60)
        leader.process.kill()
        return leader

    def read(self, target):
        """Reads from Concord's tree over HTTP."""
        url = next(server.url for server in self.servers if server.process.is_running())
        return until(lambda: http_get(f"{url}/v1/kv{target}"), f"{target} over HTTP", 10)


def start_concord(*flags):
    return Ensemble(cluster([Member(name, flags=flags).with_zookeeper() for name in "abc"]))


def start_zookeeper(size, name="zookeeper", jaas_file=None, properties=(), heap="512m", is_measured=False):
    """Starts ZooKeeper with TTL nodes enabled, and without its sweep of containers and TTL nodes.

    One that is measured syncs its log and has Java's usual compilers, as in production.
    """
    numbers = range(1, size + 1)
    peers = [f"server.{number}={LOOPBACK}:{free_port()}:{free_port()}" for number in numbers if size > 1]
    properties = [*properties, "zookeeper.extendedTypesEnabled=true", f"znode.container.checkIntervalMs={2**31 - 1}"]
    properties += ["zookeeper.jmx.log4j.disable=true", "org.slf4j.simpleLogger.defaultLogLevel=warn"]
    properties += [f"java.security.auth.login.config={jaas_file}"] if jaas_file else []
    servers = []
    for number in numbers:
        port, data = free_port(), Path.cwd() / f"{name}-{number}"
        data.mkdir()
        (data / "myid").write_text(str(number))
        settings = [f"dataDir={data}", f"clientPort={port}", f"clientPortAddress={LOOPBACK}"]
        settings += [] if is_measured else ["forceSync=no"]
        settings += ["tickTime=2000", "initLimit=10", "syncLimit=5", "maxClientCnxns=0", "admin.enableServer=false"]
        settings += ["authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"] if jaas_file else []
        (data / "zoo.cfg").write_text("\n".join(settings + peers))
        words = ["java", *([] if is_measured else SMALL_JVM), f"-Xmx{heap}", "-Dfile.encoding=UTF-8"]
        words += [f"-D{line}" for line in properties]
        words += ["-cp", f"{JARS}/zookeeper.jar:{JARS}/slf4j-simple.jar"]
        words += ["org.apache.zookeeper.server.quorum.QuorumPeerMain", data / "zoo.cfg"]
        servers.append(ZooKeeperServer(data.name, port, words))
    return Ensemble(servers)


def start_ensemble(original):
    """Starts three members of Concord, or with --original those of ZooKeeper."""
    return start_zookeeper(3) if original else start_concord()
