"""Checks the ZooKeeper port with TLS and tokens: certificates, rights, the audit log, a slow reader, and a stop."""
import json
import socket
import time
from pathlib import Path

from launcher import LOOPBACK, Member, Process, check, concord, trusting, until
from servers import JARS, SMALL_JVM
from wire import CLOSED, OPEN, Connection, Request, Session


def session(member, name):
    return Session(member.zookeeper_port, context=trusting(identity=f"pki/clients/{name}/client"))


def is_refused(member, context):
    return Connection(LOOPBACK, member.zookeeper_port, context).handshake(0, 30_000, 0, bytes(16)) == CLOSED


def strangers(member):
    with socket.create_connection((LOOPBACK, member.zookeeper_port)) as plain:
        plain.sendall(b"ruok")
        plain.shutdown(socket.SHUT_WR)
        check(plain.recv(9) == b"imok", "ruok was not answered in plaintext")
    check(is_refused(member, None), "a plaintext client got a session")
    check(is_refused(member, trusting()), "an anonymous client got a session")
    for reason in ["this port requires TLS", "a session needs the right leases:write"]:
        until(lambda: reason in member.process.err, f"the log to say: {reason}")


def rights(member):
    member.concord("put", "/app", "")
    concord("tls", "client", "pki", "app")
    member.concord("role", "set", "app", "--allow", "kv:write:/app/,leases:write")
    member.concord("token", "create", "app", "--role", "app", "--certificate", "app")
    client, token = session(member, "app"), member.token
    check(client.result("create", "/app/secret", b"s", [(31, "digest", "x:y")], 0) == "ok", "a right was ignored")
    for path in ["/app/secret", "/"]:
        check(client.result("getData", path, False) == "NoAuth", f"{path} was readable")
    check(client.result("create", "/other", b"", OPEN, 0) == "NoAuth", "a write passed without its right")
    check(client.result("auth", 0, "digest", f"root:{token}") == "ok", "a token was refused")
    check(client.result("getData", "/app/secret", False) == "ok", "an admin did not pass the ACL")
    until(lambda: "/other" in Path("audit").read_text(), "the audit log")
    lines = [json.loads(line) for line in Path("audit").read_text().splitlines()]
    found = {(line.get("id"), line["method"], line["path"], line["result"]) for line in lines}
    check(("app", "zookeeper create", "/other", "noAuth") in found, f"the denial was not audited: {found}")
    check(token not in Path("audit").read_text() + member.process.err, "a token was logged")


def java_client(member):
    Path("app.pem").write_text("".join(Path(f"pki/clients/app/client.{part}").read_text() for part in ["key", "crt"]))
    properties = ["client.secure=true", "clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty"]
    properties += ["ssl.trustStore.location=pki/ca.crt", "ssl.trustStore.type=PEM"]
    properties += ["ssl.keyStore.location=app.pem", "ssl.keyStore.type=PEM"]
    netty = ":".join(map(str, JARS.glob("netty-*.jar")))
    words = ["java", *SMALL_JVM, *(f"-Dzookeeper.{line}" for line in properties)]
    words += ["-cp", f"{JARS}/zookeeper.jar:{netty}:{JARS}/slf4j-simple.jar", "org.apache.zookeeper.ZooKeeperMain"]
    words += ["-server", f"{LOOPBACK}:{member.zookeeper_port}", "create", "/app/java", "hello"]
    check(Process("java", words).wait(60) == 0, "ZooKeeper's shell failed")
    check(member.concord("get", "/app/java") == "hello", "the shell's node is missing")


def slow_reader(member):
    client = session(member, "app")
    check(client.result("create", "/app/large", bytes(1 << 20), OPEN, 0) == "ok", "a value of 1 MiB was refused")
    client.send(Request("getData", "/app/large", False).packet(1) * 50)
    time.sleep(0.5)
    before = member.process.processor_seconds()
    time.sleep(2)
    check(member.process.processor_seconds() - before < 0.4, "the member is busy while its client does not read")
    check(all(client.receive("getData")[1].error == "ok" for _ in range(50)), "a reply is missing")


def stop(member):
    client, began = session(member, "app"), time.monotonic()
    member.process.terminate()
    check(client.read_packet() is None and member.process.wait(30) == 0, "the member did not stop cleanly")
    check(time.monotonic() - began < 4, "the member waited for an idle client")


def plain_alone():
    """Follows the guide for clients that have no TLS."""
    member = Member("plain").with_certificate()
    member.wrapper = ["env", f"CONCORD_ZOOKEEPER_PLAIN_LISTEN={LOOPBACK}:{member.zookeeper_port}"]
    member.start().require_tokens()
    member.concord("role", "set", "zookeeper", "--allow", "kv:write:/,leases:write,cluster:read")
    member.concord("token", "create", "zookeeper", "--role", "zookeeper", "--certificate", "port:zookeeper")
    Session(member.zookeeper_port).create("/greeting", b"hello")
    check(member.concord("get", "/greeting") == "hello", "the plain port's node is missing")


def main():
    member = Member().with_zookeeper().with_certificate().start("--audit-log", "audit").require_tokens()
    for part in [strangers, rights, java_client, slow_reader, stop]:
        part(member)
    plain_alone()
