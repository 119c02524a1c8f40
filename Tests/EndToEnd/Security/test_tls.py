"""Checks TLS on local clusters of three, with clients that share no code with Concord."""
import contextlib
import http.client
import os
import re
import select
import shutil
import signal
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from xml.etree import ElementTree

from launcher import (
    LOOPBACK,
    PROGRAMS,
    Member,
    ask,
    check,
    cluster,
    concord,
    free_port,
    run,
    secret_flags,
    start_all,
    trusting,
    until,
    urls,
)
from packages import released


def founders():
    return cluster([Member(name, flags=secret_flags()).with_certificate() for name in "abc"])


class Load:
    """Writers that read back each write. Half of them keep their connection, and half open one per write.

    Any status other than success fails the trial. With `fails_over`, a writer whose connection is refused or closed
    sends its request to the next member, as any client of a restarting cluster must.
    """

    def __init__(self, members, context, fails_over):
        self.members, self.context, self.headers = members, context, {}
        self.attempts = len(self.members) if fails_over else 1
        self.writes = [0] * 6
        self.is_running = True

    def __enter__(self):
        self.pool = ThreadPoolExecutor(len(self.writes))
        self.writers = [self.pool.submit(self.write, index) for index in range(len(self.writes))]
        return self

    def __exit__(self, failure, *_):
        try:
            if not failure:
                self.advance()
        finally:
            self.is_running = False
            self.pool.shutdown()
        for writer in self.writers:
            writer.result()
        if not failure:
            print(f"{2 * sum(self.writes)} requests, none failed")

    def advance(self):
        """Waits until every writer has made progress with the current settings."""
        for index, goal in enumerate([count + 10 for count in self.writes]):
            until(lambda: self.writes[index] >= goal or self.writers[index].done(), "the writers")

    def write(self, index):
        path, connections, context = f"/v1/kv/writer-{index}", [], None

        def call(method, target, body, headers):
            for attempt in range(self.attempts):
                connection = connections[(index + attempt) % len(connections)]
                try:
                    reply = ask(connection, method, target, body, self.headers | headers)
                    break
                except (OSError, http.client.HTTPException):
                    connection.close()
                    if attempt == self.attempts - 1:
                        raise
            check(reply.status in (200, 201), f"{method} {target}: {reply.status} {reply.body}")
            return reply.body

        while self.is_running:
            if index % 2 or not connections or context is not self.context:
                context = self.context
                connections = [member.connect(context) for member in self.members]
            value = f"{index}-{self.writes[index]}"
            call("PUT", path, value, {"Idempotency-Key": f"tls-test-write-{value}"})
            node = call("GET", path, None, {})
            self.writes[index] += 1
            check((node["value"], node["version"]) == (value, self.writes[index]), f"wrote {value}, but read {node}")


def check_ssl(port):
    """Offers SSL 2 and SSL 3 with their usual ciphers. The answer must be an alert, or nothing."""
    version_2 = bytes.fromhex("8022 01 0002 0009 0000 0010 010080 030080 0700c0") + bytes(16)
    version_3 = bytes.fromhex("16 0300 0037 01 000033 0300") + bytes(33)
    version_3 += bytes.fromhex("000c c00a c009 c014 c013 0035 002f 0100")
    for hello in [version_2, version_3]:
        with socket.create_connection((LOOPBACK, port), 30) as connection, contextlib.suppress(ConnectionResetError):
            connection.sendall(hello)
            reply = connection.recv(4096)
            check(reply[:1] in (b"", b"\x15") or reply.startswith(b"HTTP/1.1 4"), f"SSL was answered with {reply}")


def scan(port):
    """Returns the protocols that sslscan finds, after checking the ciphers."""
    # sslscan dies when it writes to a connection that the member has already closed. It sends its hello for SSL 3 in
    # three parts, and gives up if the member refuses the first, so it gets only TLS to try.
    check_ssl(port)
    sslscan = ["env", "--ignore-signal=PIPE", "sslscan", "--xml=-", "--tlsall", "--no-heartbleed", "--no-groups"]
    report = ElementTree.fromstring(run(*sslscan, f"{LOOPBACK}:{port}"))
    ciphers = [cipher.get("cipher") for cipher in report.iter("cipher")]
    check(ciphers and all(re.match("(TLS_|ECDHE-).*(GCM|POLY1305)", c) for c in ciphers), f"ciphers: {ciphers}")
    protocols = [p.get("type") + p.get("version") for p in report.iter("protocol") if p.get("enabled") == "1"]
    print("sslscan:", *protocols, *ciphers)
    return protocols


def check_strangers(members):
    a, b, c = members
    concord("tls", "init", "other", "--member", f"c={LOOPBACK}")
    for stem in [None, "other/members/c/peer", "pki/clients/c/client"]:
        context = trusting("pki/peer-ca.crt", stem)
        context.check_hostname = False
        with context.wrap_socket(socket.create_connection((LOOPBACK, a.peer_port), 10)) as connection:
            try:
                reply = connection.recv(1)
            except ssl.SSLError as error:
                reply = error.reason
        check(re.search("UNKNOWN_CA|CERTIFICATE_REQUIRED", str(reply)), f"the peer port answered {stem} with {reply}")

    # The real member c, with its data and the cluster secret, but without TLS or with a foreign certificate.
    with open("other/members/c/peer-ca.crt", "a") as file:
        file.write(Path("pki/peer-ca.crt").read_text())
    c.stop()
    for c.tls_directory, reason in [(None, "no_tls"), ("other/members/c", "tls")]:
        c.launch()
        until(lambda: b.events("peer_refused", reason=reason, address="accepted"), f"a refusal for {reason}")
        time.sleep(0.5)
        check(not c.events("peer_connected") and not c.is_ready(), "a stranger was let in")
        c.stop()

    # A member's hello, sent under a valid certificate for another name, and then under its own.
    with socket.create_server((LOOPBACK, free_port())) as listener:
        listener.settimeout(30)
        twin = Member("twin", flags=secret_flags())
        listed = f"twin={twin.peer},e={LOOPBACK}:{listener.getsockname()[1]}"
        twin.launch("--cluster", listed)
        with listener.accept()[0] as connection:
            hello = connection.recv(4096)
        twin.stop()
    concord("tls", "member", "pki", "twin", "--host", LOOPBACK)
    for name in ["b", "twin"]:
        context = trusting("pki/peer-ca.crt", f"pki/members/{name}/peer")
        context.check_hostname = False
        with context.wrap_socket(socket.create_connection((LOOPBACK, a.peer_port), 10)) as connection:
            connection.sendall(hello)
            check(bool(connection.recv(1)) == (name == "twin"), f"wrong reply under the certificate of {name}")
    c.tls_directory = "pki/members/c"
    c.start()
    print("strangers got no further than the handshake")


def check_clients(members):
    a = members[0]
    plain, secure = a.connect(), a.connect(trusting())
    check("requires TLS" in str(ask(plain, "PUT", "/v1/kv/plain", "v").body), "plain HTTP was served")
    for scheme, status in [("https", 200), ("http", 403)]:
        origin = {"Origin": f"{scheme}://{LOOPBACK}:{a.port}"}
        check(ask(secure, "GET", "/v1/status", headers=origin).status == status, f"wrong status for {origin}")
    check(not secure.sock.session.has_ticket, "a session can be resumed")
    flags = ["--endpoints", urls(members), "--ca-file", "pki/ca.crt"]
    value = os.urandom(400_000).hex()
    Path("value").write_text(value)
    concord(*flags, "put", "/large", "@value")
    check(concord(*flags, "get", "/large") == value, "a large value was changed")
    concord(*flags, "snapshot", "save", "backup")
    concord(*flags, "lock", "/lock", "--", "concord", "put", "/locked", "v")
    refusal = concord("-e", urls(members), "--ca-file", "other/ca.crt", "--timeout", "3s", "get", "/large", code=4)
    check("local issuer" in refusal, refusal)
    d = Member("d", flags=secret_flags()).with_certificate("--days", "2").launch("--join", urls(members))
    until(lambda: d.events("joined") and d.events("certificate_expires"), "d to join and to warn of its expiry")
    print("the command line and --join work over https")


def ports():
    """Protocols and ciphers (sslscan), strangers on the peer port, the command line, and --join."""
    members = founders()
    start_all(members)
    concord("tls", "client", "pki", "c")
    check(scan(members[0].port) == ["tls1.2", "tls1.3"], "wrong protocols on the client port")
    check(scan(members[0].peer_port) == ["tls1.3"], "wrong protocols on the peer port")
    check_strangers(members)
    check_clients(members)


def reload(members, event="tls_reloaded"):
    goals = {member: len(member.events(event)) + 2 for member in members}
    for member in members:
        member.process.send_signal(signal.SIGHUP)
    until(lambda: all(len(m.events(event)) >= goal for m, goal in goals.items()), f"{event} on both ports")


def issue(members):
    """Returns the contents of new files for all members."""
    shutil.copytree("pki", "issued", dirs_exist_ok=True)
    for member in members:
        concord("tls", "member", "issued", member.name, "--host", LOOPBACK)
    return {Path("pki", *path.parts[1:]): path.read_text() for path in Path("issued/members").glob("*/*")}


def serve(members, files):
    """Gives the members new files, and checks that both ports serve them at once."""
    for path, text in files.items():
        path.write_text(text)
    reload(members)
    for member in members:
        for port, stem in [(member.port, "server"), (member.peer_port, "peer")]:
            served = ssl.get_server_certificate((LOOPBACK, port), timeout=10)
            check(served == Path(f"pki/members/{member.name}/{stem}.crt").read_text(), "an old certificate was served")


def replace_authorities(members, load):
    concord("tls", "client", "pki", "former")
    former = members[0].connect(trusting("pki/ca.crt", "pki/clients/former/client"))
    check(ask(former, "GET", "/livez").status == 200, "a client certificate was refused")
    shutil.copytree("pki", "old")
    concord("tls", "init", "new")
    for sources in [["old", "new"], ["new", "old"], ["new"]]:
        check(not select.select([former.sock], [], [], 0)[0], "a trusted client was disconnected")
        for stem in ["ca", "peer-ca"]:
            Path(f"pki/{stem}.crt").write_text("".join(Path(f"{s}/{stem}.crt").read_text() for s in sources))
            shutil.copy(f"{sources[0]}/{stem}.key", "pki")
        load.context = trusting()
        load.advance()
        serve(members, issue(members))
    check(former.sock.recv(1) == b"", "a client of the removed authority is still connected")
    until(lambda: all(m.events("peer_disconnected") for m in members), "members to reconnect")


def rotate(seconds=5):
    """New certificates every second under load, then invalid files, then new authorities."""
    members = founders()
    issued = [issue(members) for _ in range(seconds)]
    start_all(members)
    with Load(members, trusting(), fails_over=False) as load:
        began = time.monotonic()
        for second, files in enumerate(issued, 1):
            serve(members, files)
            time.sleep(max(0, began + second - time.monotonic()))
        print(f"{seconds} renewals of all certificates in {time.monotonic() - began:.0f} s")
        for stem in ["server", "peer"]:
            shutil.copy(f"pki/members/b/{stem}.key", "pki/members/a")
        reload(members[:1], "tls_reload_failed")
        load.advance()
        replace_authorities(members, load)


def burst():
    """Thousands of simultaneous handshakes cause no election."""
    members = founders()
    start_all(members)
    hello = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        trusting().wrap_bio(ssl.MemoryBIO(), hello, server_hostname=LOOPBACK).do_handshake()
    hello = hello.read()
    for member in members:
        member.logged("ready")
    standings = [member.events("standing")[-1] for member in members]
    first = next(member for member in members if member.name == standings[0]["leader"])
    with contextlib.ExitStack() as stack:
        began, answered = time.monotonic(), 0
        connections = [stack.enter_context(socket.create_connection((LOOPBACK, first.port), 30)) for _ in range(2000)]
        for connection in connections:
            connection.sendall(hello)
        for connection in connections:
            with contextlib.suppress(ConnectionResetError):
                if connection.recv(1) == b"\x16":
                    answered += 1
                    continue
            check(answered and time.monotonic() > began + 9.9, "a connection was closed before its timeout of 10 s")
        print(f"the leader answered {answered} of {len(connections)} hellos in {time.monotonic() - began:.1f} s")
    check(standings == [member.events("standing")[-1] for member in members], "there was an election")


def migrate():
    """A cluster of the last release gets TLS and tokens, member by member and under load."""
    members = founders()
    for member in members:
        member.programs, member.tls_directory = released(), None
    start_all(members)
    with Load(members, None, fails_over=True) as load:

        def restart_all(*flags):
            for member in members:
                load.advance()
                member.stop()
                member.programs, member.tls_directory = PROGRAMS, f"pki/members/{member.name}"
                member.launch(*flags)
                until(lambda: all(each.is_ready() for each in members), "all members are ready")

        restart_all("--tls-mode", "optional", "--peer-tls-mode", "optional")
        load.context = trusting()
        load.advance()
        Path("admin.token").write_text(concord("token", "init", "--socket", "a/admin.sock", "--keep-anonymous"))
        flags = ["--endpoints", urls(members), "--ca-file", "pki/ca.crt", "--token-file", "admin.token"]
        load.advance()
        concord(*flags, "role", "set", "app", "--allow", "kv:write:/")
        token = concord(*flags, "token", "create", "app", "--role", "app").strip()
        load.headers = {"Authorization": f"Bearer {token}"}
        load.advance()
        concord(*flags, "role", "delete", "anonymous")
        restart_all()
    for member in members:
        statuses = [ask(member.connect(context), "GET", "/v1/kv/writer-0").status for context in [None, load.context]]
        check(statuses == [400, 401], f"without TLS and without a token, {member.name} answers {statuses}")


def install(case):
    if case == "migrate":
        released()


CASES = [ports, rotate, burst, migrate]
