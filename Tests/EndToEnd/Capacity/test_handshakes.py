"""5,000 clients connect over TLS at once, give up after 2 s and try again. They only send a hello."""
import contextlib
import itertools
import selectors
import socket
import ssl
import threading
import time
from collections import deque
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from launcher import LOOPBACK, Member, ask, check, concord, equal, trusting
from operated import Cluster, gauge

CLIENTS = 5000


def main() -> None:
    cluster = Cluster()
    leader = next(member for member in cluster.members if member.get("/v1/status")["role"] == "leader")
    term = gauge(leader, "concord_raft_term")
    with holding_a_lease(leader):
        # The dearer key exchange makes clients give up on a fast machine too.
        for curve in ("X25519", "secp384r1"):
            hello = make_hello(curve)
            for addresses in (1, CLIENTS):
                calm, _count = greet(leader, hello, addresses, at_once=20, seconds=120)
                took, attempts = greet(leader, hello, addresses, at_once=CLIENTS, seconds=2 * calm)
                print(f"{curve}, {addresses} addresses: {CLIENTS} handshakes take {calm:.1f} s; "
                      f"the storm took {took:.1f} s and {attempts} attempts")
    equal(gauge(leader, "concord_raft_term"), term, "the term")
    weigh_resumption(leader)


@contextlib.contextmanager
def holding_a_lease(member: Member) -> Iterator[None]:
    connection, is_over = member.connect(trusting()), threading.Event()
    connection.connect()
    target, headers = f"/v1/leases/{member.lease('2s')}/keepalive", {"Authorization": f"Bearer {member.token}"}

    def renew() -> None:
        while not is_over.wait(0.3):
            equal(ask(connection, "POST", target, headers=headers).status, 200, "a renewal")

    with ThreadPoolExecutor(1) as pool:
        renewing = pool.submit(renew)
        try:
            yield
        finally:
            is_over.set()
    renewing.result()


def make_hello(curve: str) -> bytes:
    context, output = trusting(), ssl.MemoryBIO()
    context.set_ecdh_curve(curve)
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), output, server_hostname=LOOPBACK).do_handshake()
    return output.read()


def greet(member: Member, hello: bytes, addresses: int, at_once: int, seconds: float) -> tuple[float, int]:
    """Returns how long it took until every client had an answer, and how many attempts they made."""
    began, answered, attempts = time.monotonic(), 0, 0
    sources = itertools.cycle(f"127.1.{number // 250}.{1 + number % 250}" for number in range(addresses))
    deadlines: deque[tuple[float, socket.socket]] = deque()
    with selectors.DefaultSelector() as selector:
        def close(client: socket.socket) -> None:
            selector.unregister(client)
            client.close()

        while answered < CLIENTS:
            check(time.monotonic() < began + seconds, f"{answered} clients were answered in {seconds:.1f} s")
            for _ in range(min(min(at_once, CLIENTS - answered) - len(selector.get_map()), 200)):
                client = socket.socket()
                client.setblocking(False)
                if addresses > 1:
                    client.bind((next(sources), 0))
                client.connect_ex(member.address)
                selector.register(client, selectors.EVENT_WRITE, client)
                deadlines.append((time.monotonic() + 2, client))
                attempts += 1
            for key, events in selector.select(0.01):
                with contextlib.suppress(ConnectionError):
                    if events & selectors.EVENT_WRITE:
                        key.data.send(hello)
                        selector.modify(key.data, selectors.EVENT_READ, key.data)
                        continue
                    answered += key.data.recv(1) == b"\x16"
                close(key.data)
            while deadlines and deadlines[0][0] < time.monotonic():
                if (client := deadlines.popleft()[1]).fileno() >= 0:
                    close(client)
    return time.monotonic() - began, attempts


def weigh_resumption(member: Member) -> None:
    """Measures what OpenSSL would save a server with the member's certificate, which itself must offer no ticket."""
    connection = member.connect(trusting())
    ask(connection, "GET", "/livez")
    check(not connection.sock.session.has_ticket, "the member has issued a ticket, which could outlive a right")
    concord("tls", "client", "pki", "somebody")
    for identity in (None, "pki/clients/somebody/client"):
        full, resumed = (server_seconds(member, trusting(identity=identity), resumes) for resumes in (False, True))
        print(f"{'with' if identity else 'without'} a client certificate, a handshake costs a server "
              f"{full * 1e6:.0f} µs, and a resumed one {resumed * 1e6:.0f} µs")


def server_seconds(member: Member, client_context: ssl.SSLContext, resumes: bool) -> float:
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile="pki/ca.crt")
    context.load_cert_chain(f"{member.tls_directory}/server.crt", f"{member.tls_directory}/server.key")
    context.verify_mode, context.num_tickets = ssl.CERT_OPTIONAL, int(resumes)
    for each in (context, client_context):
        each.set_ecdh_curve("X25519")
    session, times = None, []
    for _ in range(301):
        up, down, spent = ssl.MemoryBIO(), ssl.MemoryBIO(), 0.0
        client = client_context.wrap_bio(down, up, server_hostname=LOOPBACK, session=session)
        server = context.wrap_bio(up, down, server_side=True)
        for end in (client, server, client, server, client):
            began = time.thread_time()
            with contextlib.suppress(ssl.SSLWantReadError):
                end.read(1)
            spent += time.thread_time() - began if end is server else 0
        equal(server.session_reused, session is not None, "whether the session was resumed")
        session = client.session if resumes else None
        times.append(spent)
    return sorted(times)[150]
