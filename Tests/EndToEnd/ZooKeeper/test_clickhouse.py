"""Runs two replicas of Debian's ClickHouse on a cluster of three, and deletes rows from 1,005 partitions.

ClickHouse sends one multi with an operation for each partition. It must succeed without an election.
"""
import contextlib
import urllib.error
import urllib.request
from pathlib import Path

from launcher import LOOPBACK, Process, check, free_port, until
from packages import needs
from servers import mode, start_ensemble

PARTITIONS = 1005
USERS = """<yandex><profiles><default/></profiles><quotas><default/></quotas><users><default><password/>
<networks><ip>127.0.0.1</ip></networks><profile>default</profile><quota>default</quota></default></users></yandex>"""


class Replica:
    def __init__(self, name, ensemble):
        self.name, self.port, home = name, free_port(), Path(name).resolve()
        home.mkdir()
        nodes = "".join(f"<node><host>{LOOPBACK}</host><port>{server.zookeeper_port}</port></node>"
                        for server in ensemble.servers)
        (home / "users.xml").write_text(USERS)
        (home / "config.xml").write_text(f"""<yandex>
            <logger><level>warning</level><console>1</console></logger>
            <listen_host>{LOOPBACK}</listen_host><http_port>{self.port}</http_port><tcp_port>{self.port + 2}</tcp_port>
            <interserver_http_host>{LOOPBACK}</interserver_http_host>
            <interserver_http_port>{self.port + 1}</interserver_http_port>
            <path>{home}/</path><users_config>users.xml</users_config><mark_cache_size>10000000</mark_cache_size>
            <zookeeper>{nodes}</zookeeper></yandex>""")
        self.process = Process(name, ["clickhouse-server", f"--config-file={home}/config.xml"])
        until(self.is_ready, f"ClickHouse {name}", 60)

    def is_ready(self):
        check(self.process.is_running(), f"{self.name} has exited")
        with contextlib.suppress(OSError):
            return self.query("SELECT 1") == "1"

    def query(self, text):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://{LOOPBACK}:{self.port}/", text.encode(), timeout=300) as response:
                return response.read().decode().strip()
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{text}: {error.read().decode()}") from None


def wait_for_rows(replicas, count):
    for replica in replicas:
        until(lambda r=replica: r.query("SELECT count() FROM t") == str(count), f"{count} rows at {replica.name}", 600)


def install():
    needs("clickhouse-server")


def main(original=False):
    ensemble = start_ensemble(original)
    replicas = [Replica(name, ensemble) for name in ["first", "second"]]
    for replica in replicas:
        replica.query("CREATE TABLE t (part UInt64, n UInt64) "
                      f"ENGINE = ReplicatedMergeTree('/t', '{replica.name}') PARTITION BY part ORDER BY n")
    replicas[0].query(f"INSERT INTO t SELECT intDiv(number, 2), number FROM numbers({2 * PARTITIONS})")
    wait_for_rows(replicas, 2 * PARTITIONS)
    modes = [mode(server) for server in ensemble.servers]
    replicas[0].query("ALTER TABLE t DELETE WHERE n % 2 = 1")
    wait_for_rows(replicas, PARTITIONS)
    check(all(replica.query("SELECT sum(n % 2) FROM t") == "0" for replica in replicas), "the wrong rows were deleted")
    check([mode(server) for server in ensemble.servers] == modes, "the leader has changed")
