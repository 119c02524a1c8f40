"""Moves a node out of a ZooKeeper that requires Kerberos, and checks who can read it with TLS and tokens."""
import shutil
import time
from pathlib import Path

import kdc
from follower import Follower
from kdc import REALM, Initiator, Realm
from launcher import LOOPBACK, Member, Process, check, concord, run, until
from servers import JARS, SMALL_JVM, start_zookeeper
from wire import Request, Session

SERVICE = "zookeeper/localhost"
SWITCHES = ["--zookeeper-remove-host-from-principal", "--zookeeper-remove-realm-from-principal"]
install = kdc.install


def jaas(section, principal, keytab):
    path = Path(f"{keytab.stem}.jaas").resolve()
    path.write_text(f"""{section} {{ com.sun.security.auth.module.Krb5LoginModule required
        useKeyTab=true storeKey=true keyTab="{keytab}" principal="{principal}@{REALM}"; }};""")
    return path


def java(port, login, *command):
    words = ["java", *SMALL_JVM, f"-Djava.security.auth.login.config={login}"]
    words += [f"-Djava.security.krb5.conf={realm.configuration}", "-Dzookeeper.sasl.client.canonicalize.hostname=false"]
    words += ["-cp", f"{JARS}/zookeeper.jar:{JARS}/slf4j-simple.jar", "org.apache.zookeeper.ZooKeeperMain"]
    shell = Process("java", [*words, "-server", f"localhost:{port}", *command])
    shell.wait(60)
    return shell.out + shell.err


def log_in(*tokens):
    """Returns the client's identities in the scheme sasl, or the error with which its login has failed."""
    connection = Session(member.port + 3, milliseconds=10_000)
    for request in [*(Request("sasl", token) for token in tokens), Request("whoAmI")]:
        connection.send(request.packet(1))
        _, reply = connection.receive(request.name)
        if reply.error != "ok":
            return reply.error
    return [name for scheme, name in reply.body[0] if scheme == "sasl"]


def tokens(principal, keytab, service=SERVICE, lifetime="1h"):
    realm.kinit(principal, keytab, lifetime)
    client = Initiator(service)
    return client.ticket, client.choose_no_layer()


def reasons():
    return [event["reason"] for event in member.events("zookeeper_client_dropped")]


def is_refused(login, cause):
    check(log_in(*login) == "AuthFailed", f"a login succeeded despite '{cause}'")
    print(until(lambda: [text for text in reasons() if cause in text], lambda: f"'{cause}' among {reasons()}")[0])


def move():
    properties = [f"java.security.krb5.conf={realm.configuration}"]
    properties += [f"zookeeper.kerberos.remove{part}FromPrincipal=true" for part in ("Host", "Realm")]
    source = start_zookeeper(1, jaas_file=jaas("Server", SERVICE, own), properties=properties).servers[0]
    created = java(source.zookeeper_port, as_hbase, "create", "/hbase", "regions", "auth::cdrwa")
    check("Created /hbase" in created, created)
    words = ["import-zookeeper", f"localhost:{source.zookeeper_port}", "/hbase", "--overwrite", "--source-jaas-file"]
    member.concord(*words, as_hbase)
    realm.kinit("hbase/rs1", hbase)
    Path("cache.jaas").write_text("Client { Krb5LoginModule required useTicketCache=true; };")
    member.concord(*words, "cache.jaas")
    cluster = ["--endpoints", member.url, "--ca-file", "pki/ca.crt", "--token-file", "admin.token"]
    for options, code in [("useTicketCache=true", 0), (f'keyTab="file:{hbase}"', 0), ('keyTab="lost"', 1)]:
        Path("other.jaas").write_text(f'Client {{ Module required useKeyTab=true principal="hbase/rs1" {options}; }};')
        said = concord(*cluster, *words, "other.jaas", code=code)
        check(code == 0 or "the keytab lost" in said, said)
    member.concord("rm", "/hbase")
    copy = Follower(*cluster, *words, as_hbase, "--via", f"{LOOPBACK}:{member.zookeeper_port}")
    copy.says("nodes are equal")
    copy.force()
    source.process.kill()


def readers():
    read = java(member.port + 3, as_hbase, "get", "/hbase")
    check("regions" in read.splitlines(), f"the Java client could not read its node: {read}")
    read = java(member.port + 3, jaas("Client", "ann", ann), "get", "/hbase")
    check("Insufficient permission" in read and "regions" not in read, f"another principal was not refused: {read}")


def local_rules():
    """The rules of krb5.conf are those for the machine's logins, which ZooKeeper ignores too."""
    logins = [(name, realm.add(name, f"{name.split('/')[0]}.keytab")) for name in ["nn/n1", "alice"]]
    for flags, names in [(SWITCHES, ["nn", "alice"]), ([], [f"nn/n1@{REALM}", f"alice@{REALM}"]),
                         ([*SWITCHES, "--zookeeper-auth-to-local"], ["hdfs", "alice@corp.test"])]:
        member.stop()
        member.start(*flags)
        found = [name for login in logins for name in log_in(*tokens(*login))]
        check(found == names, f"with {flags}, the identities are {found}")


def bad_tickets():
    login = tokens("hbase/rs1", hbase)
    check(log_in(login[0]) == [], "a ticket alone gave an identity")
    is_refused(login, "replay")
    realm.add("zookeeper/other", "other.keytab")
    is_refused(tokens("hbase/rs1", hbase, "zookeeper/other"), "zookeeper/other")
    login = tokens("hbase/rs1", hbase, lifetime="3s")
    # The realm allows clocks to be three seconds off.
    time.sleep(8)
    is_refused(login, "expired")
    is_refused([b"no ticket"], "token")


def new_keytab():
    old = tokens("hbase/rs1", hbase)
    shutil.copy(own, "next.keytab")
    realm.rekey(SERVICE, "next.keytab").rename(own)
    check(log_in(*old) == ["hbase"], "a ticket for the old key was refused")
    check(log_in(*tokens("hbase/rs1", hbase)) == ["hbase"], "a ticket for the new key was refused")
    own.rename("away.keytab")
    is_refused(tokens("ann", ann), own.name)
    Path("away.keytab").rename(own)


def whole_principals():
    member.stop()
    member.start()
    check(log_in(*tokens("hbase/rs1", hbase)) == [f"hbase/rs1@{REALM}"], "a principal was shortened")
    words = ["concordd", "serve", "--check", "--data", "unused", "--zookeeper-listen", f"{LOOPBACK}:0"]
    for path in ["missing", "krb5.conf"]:
        check("--zookeeper-keytab" in run(*words, "--zookeeper-keytab", path, code=2), f"{path} passed as a keytab")


def main():
    global realm, own, hbase, ann, as_hbase, member
    realm = Realm()
    own, hbase, ann = (realm.add(name, f"{name.split('/')[0]}.keytab") for name in [SERVICE, "hbase/rs1", "ann"])
    as_hbase = jaas("Client", "hbase/rs1", hbase)
    member = Member().with_zookeeper().with_certificate()
    member.flags += ["--zookeeper-plain-listen", f"{LOOPBACK}:{member.port + 3}", "--zookeeper-keytab", str(own)]
    member.start(*SWITCHES).require_tokens()
    member.concord("role", "set", "zookeeper", "--allow", "kv:write:/,leases:write")
    member.concord("token", "create", "zookeeper", "--role", "zookeeper", "--certificate", "port:zookeeper")
    for part in [move, readers, bad_tickets, new_keytab, local_rules, whole_principals]:
        part()
