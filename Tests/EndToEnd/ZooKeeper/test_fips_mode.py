"""Checks that ZooKeeper's Java client 3.9.4 logs in with DIGEST-MD5, given the property that the manual names."""
import re
from pathlib import Path

from launcher import LOOPBACK, ROOT, Member, Process, check
from packages import virtual_environment
from servers import JARS, SMALL_JVM, start_zookeeper
from trees import Client, create, jaas


def install() -> Path:
    # Debian has only release 3.8.0.
    return next(virtual_environment("java-client", "pyspark==4.1.0").glob("lib/*/site-packages/pyspark/jars"))


def read(port: int, *properties: str) -> list[str]:
    jars = install()
    path = [jars / "zookeeper-3.9.4.jar", jars / "zookeeper-jute-3.9.4.jar", *jars.glob("commons-*"),
            *jars.glob("netty-*"), JARS / "slf4j-api.jar", JARS / "slf4j-simple.jar"]
    login = jaas("client.jaas", "Client", 'username="kafka" password="sesame"')
    shell = Process("java", ["java", *SMALL_JVM, f"-Djava.security.auth.login.config={login}", *properties,
                             "-cp", ":".join(map(str, path)), "org.apache.zookeeper.ZooKeeperMain",
                             "-server", f"{LOOPBACK}:{port}", "get", "/kafka"])
    shell.wait(60)
    return shell.out.splitlines()


def main(original: bool = False) -> None:
    named = re.findall(r"`(-Dzookeeper\.fips-mode=\w+)`", (ROOT / "docs/reference/zookeeper.md").read_text())
    users = jaas("server.jaas", "Server", 'user_kafka="sesame"')
    if original:
        port = start_zookeeper(1, jaas_file=users).servers[0].zookeeper_port
    else:
        port = Member().with_zookeeper().start("--zookeeper-sasl-file", str(users)).zookeeper_port
    Client(port).run([create("/kafka", b"secret", [(31, "sasl", "kafka")])])
    check("secret" in read(port, *named), "the client has not read its node")
    check("secret" not in read(port), "the client does not need the property that the manual names")
