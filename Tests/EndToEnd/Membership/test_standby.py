"""An agent that has followed a restore to the standby stays there when the old cluster returns, even from a drill."""
import contextlib
import shutil
import time
from typing import Any

from launcher import PROGRAMS, Member, Process, equal, run, start_all, until, urls
from operated import Cluster
from test_roles import joiner


def main() -> None:
    cluster = Cluster()
    standby = joiner(cluster, "d", "--observer").start()
    standby.put("/site", "old")
    agent = Member("agent")
    agent.token = standby.token
    agent.process = Process("agent", [
        PROGRAMS / "concordd", "agent", "--members", urls(cluster.members), "--name", "web", "--id", "web",
        "--address", agent.host, "--listen", f"{agent.host}:{agent.port}", "--tls-ca", "pki/ca.crt",
        "--token-file", "admin.token", "--consul-listen", "off", "--dns-listen", "off"])
    agent.ready()

    def site() -> Any:
        with contextlib.suppress(OSError):
            return agent.ask("GET", "/v1/kv/site?raw").body

    for member in cluster.members:
        member.process.kill()
    standby.stop()
    shutil.move("d", "d.old")
    run(PROGRAMS / "concordd", "restore", "--drill", "--from", "d.old", "--data", "d", "--name", "d",
        "--advertise-peer", standby.peer)
    standby.flags = []
    standby.start().put("/site", "new")
    until(lambda: site() == b"new", "the agent follows")
    start_all(cluster.members)
    # The agent tries its first member again within this time.
    time.sleep(32)
    equal(site(), b"new", "the site that the agent reads")
