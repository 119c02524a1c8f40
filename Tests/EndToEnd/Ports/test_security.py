"""Tokens, certificates and the audit log."""
import contextlib
import json
import shutil
import signal
import ssl
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from clients import PORTS, Client, Port, Result, ZooKeeper
from launcher import Member, check, concord, run, trusting, until
from support import CLAIMS, claim, create, new_member, other_than, repeating

OPENSSL_CA = """
[ca]
default_ca = own
[own]
database = index
serial = serial
new_certs_dir = .
default_md = sha256
policy = names
x509_extensions = client
[names]
commonName = supplied
[client]
extendedKeyUsage = clientAuth
keyUsage = critical, digitalSignature
"""


def require_tokens(member: Member, *flags: object) -> str:
    """Creates the token `app`, which may write /app only, and returns its secret."""
    create(member, ["/app", "/other"])
    member.require_tokens()
    # A protocol may have to start its session before it can show a secret.
    member.concord("role", "set", "anonymous", "--allow", "leases:write")
    member.concord("role", "set", "app", "--allow", "kv:write:/app/,leases:write")
    return member.concord("token", "create", "app", "--role", "app", *flags).strip()


def check_revocation(member: Member, connect: Callable[[], Client], witness: Client) -> None:
    reader, writer, watcher = connect(), connect(), connect()
    reader.expect(reader.read("/app"))
    for client in watcher, witness:
        client.expect(client.watch("/app"))
    writer.expect(writer.write("/app", b"before"))
    for client in watcher, witness:
        check(client.receive().result is Result.CHANGED, "a watch missed a change")

    member.concord("token", "revoke", "app")
    member.put("/app", "after")
    check(witness.receive().result is Result.CHANGED, "the watch of another token has ended")
    watcher.socket.settimeout(0.5)
    with contextlib.suppress(TimeoutError):
        check(watcher.receive().result is not Result.CHANGED, "the watch outlived its token")
    for answer in reader.ask(reader.read("/app")), writer.ask(writer.write("/app", b"revoked")):
        check(answer.result in (Result.DENIED, Result.CLOSED), f"the revoked token got {answer}")
    check(member.value("/app") == b"after", "the revoked token has written")


@claim
def a_revoked_secret_ends_requests_and_watches(port: Port) -> None:
    member = new_member().start()
    token = require_tokens(member)
    check_revocation(member, lambda: port(member, token).open(), port(member, member.token).open())


@claim
def a_revoked_certificate_binding_ends_requests_and_watches(port: Port) -> None:
    member = new_member().with_certificate().start()
    concord("tls", "client", "pki", "app")
    require_tokens(member, "--certificate", "app")
    context = trusting(identity="pki/clients/app/client")
    witness = port(member, member.token, trusting()).open()
    check_revocation(member, lambda: port(member, context=context).open(), witness)


@claim
def a_stolen_certificate_stays_out_when_its_name_is_bound_again(port: Port) -> None:
    def is_let_in(identity: str) -> bool:
        client = port(member, context=trusting(identity=identity)).open()
        return client.ask(client.write("/app", b"written")).result is Result.OK

    member = new_member().with_certificate().start().at_highest_level()
    concord("tls", "client", "pki", "app")
    shutil.copytree("pki/clients/app", "stolen")
    require_tokens(member, "--certificate", "app")
    check(is_let_in("stolen/client"), "the first certificate is refused")
    member.concord("token", "revoke", "app")
    concord("tls", "client", "pki", "app")
    said = member.concord("token", "create", "app", "--role", "app", "--certificate", "app")
    for _ in range(2):
        check(not is_let_in("stolen/client"), "the stolen certificate works again")
        check(is_let_in("pki/clients/app/client"), "the new certificate is refused")
        member.stop()
        member.start()
    check("only certificates issued since" in said, said)
    member.concord("token", "update", "app", "--trust-earlier")
    check(is_let_in("stolen/client"), "the earlier certificate is not trusted")


def issue_with_openssl(name: str) -> ssl.SSLContext:
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-keyout", "own.key", "-out", "own.crt", "-subj", f"/CN={name}", "-CA", "pki/ca.crt", "-CAkey", "pki/ca.key",
        "-addext", "basicConstraints=CA:FALSE", "-addext", "extendedKeyUsage=clientAuth")
    return trusting(identity="own")


@claim
def an_expiry_shuts_out_the_earlier_certificates_but_not_one_of_the_same_second(port: Port) -> None:
    member = new_member().with_certificate().start().at_highest_level()
    earlier = issue_with_openssl("app")
    require_tokens(member, "--certificate", "app", "--ttl", "1s")
    until(lambda: member.ask("GET", "/v1/auth/tokens/app").status == 404, "the token expires")
    later = issue_with_openssl("app")
    member.concord("token", "create", "app", "--role", "app", "--certificate", "app")
    for context, result in (earlier, Result.DENIED), (later, Result.OK):
        client = port(member, context=context).open()
        client.expect(client.read("/app"), result)


@claim
def a_certificate_has_its_tokens_identity_in_an_acl(port: Port) -> None:
    member = new_member().with_certificate().start()
    require_tokens(member, "--certificate", "app")
    admin = ZooKeeper(member, member.token, trusting()).open()
    admin.expect(admin.request("setACL", "/app", [(1, "digest", "app:token")], -1))
    client = port(member, context=issue_with_openssl("app")).open()
    client.expect(client.read("/app"))


@claim
def a_certificate_cannot_take_the_name_of_a_port(port: Port) -> None:
    member = new_member().with_certificate().start()
    require_tokens(member, "--certificate", "port:dns")
    client = port(member, context=issue_with_openssl("port:dns")).open()
    client.expect(client.read("/app"), Result.DENIED)


@claim
def a_rate_limit_is_shared_with_another_port(port: Port) -> None:
    def read(client: Client) -> None:
        answer = client.ask(client.read("/app"))
        check(answer.result is Result.OK or answer.result is Result.REFUSED and client.refuses, f"a read got {answer}")
        if answer.result is Result.OK:
            served.append(client.name)
        else:
            time.sleep(0.01)

    member, rate = new_member().start(), 50
    token = require_tokens(member, "--rate", rate)
    clients = [each(member, token).open() for each in (port, other_than(port))]
    served: list[str] = []
    began = time.monotonic()
    for client in clients:
        with repeating(partial(read, client)):
            time.sleep(0.5)
    # A limit for each port would allow a second burst. A port that delays requests may serve one in advance.
    allowed = rate * (1 + time.monotonic() - began) + len(PORTS)
    check(len(served) <= allowed, f"{len(served)} reads were served, and the limit allows {allowed:.0f}")
    check(len(set(served)) == 2, f"only {set(served)} was served")


def is_served(port: Port, member: Member, context: ssl.SSLContext | None) -> bool:
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        client = port(member, context=context).open()
        return client.ask(client.write("/node", b"served")).result is Result.OK
    return False


def check_loss_of_trust(port: Port, member: Member, identity: str, end_trust: Callable[[], object]) -> None:
    former = port(member, context=trusting(identity=identity)).open()
    former.expect(former.read("/node"))
    trusted = port(member, context=trusting(identity="pki/clients/trusted/client")).open()
    trusted.expect(trusted.read("/node"))
    end_trust()
    member.process.signal(signal.SIGHUP)
    former.socket.settimeout(8)
    check(former.receive().result is Result.CLOSED, "the connection is still open")
    trusted.expect(trusted.read("/node"))
    check(not is_served(port, member, trusting(identity=identity)), "a new connection was served")
    until(lambda: member.events("tls_handshake_failed"), "tls_handshake_failed is logged", 8)


@claim
def a_removed_authority_ends_its_connections(port: Port) -> None:
    member = new_member().with_certificate()
    concord("tls", "init", "former")
    concord("tls", "client", "former", "app")
    concord("tls", "client", "pki", "trusted")
    authorities = Path(f"{member.tls_directory}/ca.crt")
    remaining = authorities.read_text()
    authorities.write_text(remaining + Path("former/ca.crt").read_text())
    create(member.start(), ["/node"])
    check_loss_of_trust(port, member, "former/clients/app/client", lambda: authorities.write_text(remaining))


def issue_until(expiry: float) -> None:
    """Writes brief.crt and brief.key. `concord tls` counts in days, and so does every OpenSSL command but `ca`."""
    Path("index").touch()
    Path("ca.cnf").write_text(OPENSSL_CA)
    run("openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=brief",
        "-keyout", "brief.key", "-out", "brief.csr")
    run("openssl", "ca", "-batch", "-notext", "-rand_serial", "-config", "ca.cnf", "-cert", "pki/ca.crt",
        "-keyfile", "pki/ca.key", "-in", "brief.csr", "-out", "brief.crt",
        "-enddate", time.strftime("%y%m%d%H%M%SZ", time.gmtime(expiry)))


@claim
def an_expired_certificate_ends_its_connections(port: Port) -> None:
    member = new_member().with_certificate().start()
    concord("tls", "client", "pki", "trusted")
    create(member, ["/node"])
    expiry = time.time() + 5
    issue_until(expiry)
    check_loss_of_trust(port, member, "brief", lambda: time.sleep(max(0, expiry + 1 - time.time())))


@claim
def plaintext_is_refused_where_tls_is_required(port: Port) -> None:
    member = new_member().with_certificate().start()
    create(member, ["/node"])
    check(not is_served(port, member, None) and member.value("/node") == b"", "a plaintext client was served")
    check(is_served(port, member, trusting()), "a TLS client was not served")


@claim
def a_write_and_a_denial_each_leave_one_audit_line(port: Port) -> None:
    def lines_about(path: str) -> list[dict[str, Any]]:
        lines = [json.loads(line) for line in Path("audit").read_text().split("\n")[:-1]]
        return [line for line in lines if line.get("id") == "app" and line["path"].endswith(path)]

    member = new_member("--audit-log", "audit").start()
    client = port(member, require_tokens(member), source="127.0.0.2").open()
    revision = client.expect(client.write("/app", b"CLASSIFIED")).revision
    client.expect(client.write("/other", b"CLASSIFIED"), Result.DENIED)
    # A member that has stopped has written all its lines.
    member.stop()
    for path, outcome in ("/app", {"result": "ok", "revision": revision}), ("/other", {"result": port.names.denial}):
        wanted = {"caller": "token", "method": port.names.write, "path": port.names.path_prefix + path, **outcome}
        lines = lines_about(path)
        check(len(lines) == 1 and wanted.items() <= lines[0].items(), f"the log has {lines}, not one with {wanted}")
        check(lines[0]["address"].split(":")[0] == "127.0.0.2", f"{lines[0]} has another address")
    check("CLASSIFIED" not in Path("audit").read_text(), "a value was logged")


CASES = CLAIMS[__name__]
