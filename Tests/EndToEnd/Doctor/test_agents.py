"""The doctor tells of agents that are locked out, or that report faults."""
import signal
from pathlib import Path

from advice import curing
from launcher import PROGRAMS, Process, check, concord, free_port, until, urls
from operated import Cluster


def main() -> None:
    secure = Cluster()
    rights = ["services:admin:/@machines/", "services:write:/web/", "leases:write"]
    secure.add_token("agent", ",".join(rights))
    Path("services").mkdir()
    words = [
        PROGRAMS / "concordd", "agent", "--members", urls(secure.members), "--name", "web", "--ttl", "2s", "--tls-ca",
        "pki/ca.crt", "--token-file", "agent.token", "--listen", f"127.0.0.1:{free_port()}", "--consul-listen", "off",
        "--dns-listen", "off", "--services", "services"]
    agent = Process("agent", words)
    until(lambda: "alive" in secure.type("machines", "list"), "the machine is attached")
    check("The cluster is healthy" in secure.type("doctor"), "a living agent is a finding")
    said = concord("doctor", "--socket", secure.members[0].admin_socket)
    check("No read could be tried at b" in said and "healthy" not in said, said)
    secure.type("token", "revoke", "agent")
    with curing(secure.findings, "machines_silent", "1 of 1 machines", "token"):
        secure.type("doctor", code=1)
        secure.add_token("renewed", ",".join(rights))
        Path("renewed.token").replace("agent.token")
    secure.is_well()
    print("agents that are locked out are named, until they have a token again")
    Path("services/web.json").write_text("{")
    agent.signal(signal.SIGHUP)
    with curing(secure.findings, "agent_faults", "web says: services/web.json, line 1", "reload"):
        Path("services/web.json").unlink()
        agent.signal(signal.SIGHUP)
    print("an agent's refused file is a finding, until it is mended")
    secure.type("token", "rotate", "renewed", "--out", "rotated.token")
    with curing(secure.findings, "old_secret_used", "127.0.0.1", "new secret"):
        Path("rotated.token").replace("agent.token")
    print("an agent that has yet to follow a rotation is a finding")
    Path("services/web.json").write_text('{"service": "web", "port": 1}')
    agent.signal(signal.SIGHUP)
    until(lambda: "web" in secure.type("service", "list"), "the service is registered")
    agent.signal(signal.SIGTERM)
    with curing(secure.findings, "machines_stopped", "The service web has no other"):
        secure.type("doctor", code=1)
        Process("agent", words)
    print("an agent that does not return from a restart is a finding")
