"""Checks how kazoo and ZooKeeper's Java client prove who they are, on a member with a TLS port and a plain port."""
import logging
import sys
from logging.handlers import BufferingHandler
from pathlib import Path

from launcher import LOOPBACK, Member, Process, check, concord, until
from packages import virtual_environment
from servers import JARS, SMALL_JVM

# The runner imports a part before the network is gone.
sys.path += map(str, virtual_environment("kazoo", "kazoo==2.11.0", "pure-sasl==0.6.2").glob("lib/*/site-packages"))
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import CREATOR_ALL_ACL

MODULE = "org.apache.zookeeper.server.auth.DigestLoginModule required"


def connect(port, **options):
    client = KazooClient(f"{LOOPBACK}:{port}", timeout=1, **options)
    client.start(10)
    return client


def plain(member, **options):
    return connect(member.port + 3, **options)


def login(user, password):
    return {"sasl_options": {"mechanism": "DIGEST-MD5", "username": user, "password": password}}


def raises(error, action):
    try:
        action()
    except error:
        return True
    return False


def owners(client, path):
    return [(entry.id.scheme, entry.id.id) for entry in client.get_acls(path)[0]]


def the_ports_own_role(member):
    member.concord("role", "set", "zookeeper", "--allow", "kv:write:/apps/billing/,leases:write")
    member.concord("token", "create", "zookeeper", "--role", "zookeeper", "--certificate", "port:zookeeper")
    member.concord("put", "/apps", "")
    client = plain(member)
    client.ensure_path("/apps/billing/x")
    check(raises(NoAuthError, lambda: client.get("/apps")), "an ancestor was readable")
    refusal = concord("--endpoints", member.url, "--ca-file", "pki/ca.crt", "get", "/apps/billing/x", code=1)
    check("token" in refusal, f"HTTP has the port's rights: {refusal}")


def kazoo_digest_md5(member):
    alice = plain(member, **login("alice", "sésame"))
    alice.create("/apps/billing/alice", b"a", CREATOR_ALL_ACL)
    check(owners(alice, "/apps/billing/alice") == [("sasl", "alice")], "the ACL does not name the user")
    check(raises(NoAuthError, lambda: plain(member, **login("bob", "b")).get("/apps/billing/alice")), "bob could read")
    # Which error kazoo raises depends on how quickly the refusal comes, but its log always names it.
    logger, log = logging.getLogger("stranger"), BufferingHandler(1000)
    logger.addHandler(log)
    stranger = KazooClient(f"{LOOPBACK}:{member.port + 3}", timeout=1, logger=logger, **login("alice", "b"))
    stranger.start_async()
    until(lambda: any("AUTH_FAILED" in line.getMessage() for line in log.buffer), "the refusal of a wrong password")


def java_digest_md5(member):
    def read(password):
        Path("client.jaas").write_text(f'Client {{ {MODULE} username="alice" password="{password}"; }};')
        words = ["java", *SMALL_JVM, "-Djava.security.auth.login.config=client.jaas"]
        words += ["-cp", f"{JARS}/zookeeper.jar:{JARS}/slf4j-simple.jar", "org.apache.zookeeper.ZooKeeperMain"]
        shell = Process("java", [*words, "-server", f"{LOOPBACK}:{member.port + 3}", "get", "/apps/billing/alice"])
        shell.wait(60)
        return shell.out

    check("a" in read("sésame").splitlines(), "the Java client could not read its node")
    check(read("wrong").count("state:AuthFailed") == 1, "the Java client was not told once that it has failed")


def certificates(member):
    concord("tls", "client", "pki", "app")
    client = connect(member.zookeeper_port, use_ssl=True, ca="pki/ca.crt", certfile="pki/clients/app/client.crt",
                     keyfile="pki/clients/app/client.key")
    client.create("/apps/billing/app", b"", CREATOR_ALL_ACL)
    check(owners(client, "/apps/billing/app") == [("x509", "CN=app")], "the ACL does not name the certificate")
    other = plain(member)
    check(raises(NoAuthError, lambda: other.get("/apps/billing/app")), "a client of the plain port could read")
    seen = []
    other.exists("/apps/billing/both", seen.append)
    client.create("/apps/billing/both")
    until(lambda: seen, "a notification across the ports")


def revocation(member):
    member.concord("token", "create", "job", "--role", "zookeeper", "--out", "job.token")
    token = Path("job.token").read_text().strip()
    holder, standby = plain(member, auth_data=[("digest", token)]), plain(member)
    holder.create("/apps/billing/leader", ephemeral=True)
    standby.exists(f"/apps/billing/{token}")
    check(raises(NoAuthError, lambda: standby.get(f"/{token}")), "a foreign path was readable")
    member.concord("token", "revoke", "job")
    until(lambda: not standby.exists("/apps/billing/leader"), "the session of the revoked token to end")
    until(lambda: "concord_job_REDACTED" in Path("audit").read_text(), "the audit log")
    for path in [Path("audit"), member.process.paths[1], *Path(member.name).rglob("*")]:
        check(not path.is_file() or token[-64:].encode() not in path.read_bytes(), f"{path} holds the secret")


def main():
    Path("server.jaas").write_text(f'Server {{ {MODULE}\r\n user_alice="sésame"\r\n user_bob="b"; }};', "utf-16")
    member = Member().with_zookeeper().with_certificate()
    member.flags += ["--zookeeper-plain-listen", f"{LOOPBACK}:{member.port + 3}"]
    member.flags += ["--zookeeper-sasl-file", "server.jaas"]
    member.start("--audit-log", "audit", "--zookeeper-session-min", "1s").require_tokens()
    for part in [the_ports_own_role, kazoo_digest_md5, java_digest_md5, certificates, revocation]:
        part(member)
