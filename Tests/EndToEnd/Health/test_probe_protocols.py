"""HTTP, HTTPS and gRPC checks against real servers, with good and bad certificates."""
import ssl
import subprocess
from pathlib import Path

from launcher import ENVIRONMENT, Process, concord, start_all, until
from packages import virtual_environment
from support import (
    ALLOW_LOOPBACK,
    CALM,
    Backend,
    Document,
    Service,
    becomes,
    bound,
    founders,
    name_host,
    permanent,
)

HOST, NAME = "127.0.0.2", "backend.test"
PLAIN, SECURE, EMPTY = f"{HOST}:9000", f"{HOST}:9001", f"{HOST}:9002"


def grpc_python() -> Path:
    return virtual_environment("grpc", "grpcio==1.76.0", "grpcio-health-checking==1.76.0") / "bin/python"


def install() -> None:
    grpc_python()


def https_backend(authority: str, port: int) -> Backend:
    """Its certificate bears only NAME."""
    concord("tls", "init", authority)
    concord("tls", "member", authority, "backend", "--host", NAME)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{authority}/members/backend/server.crt", f"{authority}/members/backend/server.key")
    return Backend(HOST, port, tls=context)


def main() -> None:
    name_host(NAME, HOST)
    trusted, stranger = https_backend("pki", 8443), https_backend("stranger", 8444)
    # OpenSSL takes the system's authorities from this variable.
    ENVIRONMENT["SSL_CERT_FILE"] = str(Path("pki/ca.crt").resolve())
    grpc = Process("grpc", [grpc_python(), Path(__file__).with_name("grpc_server.py"), PLAIN, SECURE, EMPTY,
                            "pki/members/backend/server"], stdin=subprocess.PIPE)
    service = Service(start_all(founders(*CALM, *ALLOW_LOOPBACK))[1])
    until(lambda: "ready" in grpc.out, "the gRPC server listens")

    by_status = {code: Backend(HOST, 8000 + code, code) for code in (200, 204, 304, 404, 429, 500)}
    cases: dict[str, tuple[Document, str]] = {
        **{f"http-{code}": ({"http": by_status[code].url}, "passing") for code in (200, 204, 304)},
        **{f"http-{code}": ({"http": by_status[code].url}, "failing") for code in (404, 500)},
        "http-429": ({"http": by_status[429].url}, "warning"),
        "http-to-grpc": ({"http": f"http://{PLAIN}/"}, "failing"),
        "tcp": ({"tcp": PLAIN}, "passing"),
        "tcp-closed": ({"tcp": f"{HOST}:9"}, "failing"),
        "https": ({"http": f"https://{NAME}:8443/"}, "passing"),
        "https-server-name": ({"http": trusted.url, "tls_server_name": NAME}, "passing"),
        "https-no-such-address": ({"http": trusted.url}, "failing"),
        "https-other-name": ({"http": f"https://{NAME}:8443/", "tls_server_name": "other.test"}, "failing"),
        "https-stranger": ({"http": stranger.url, "tls_server_name": NAME}, "failing"),
        "https-unverified": ({"http": stranger.url, "tls_verify": False}, "passing"),
        "https-to-http": ({"http": f"https://{by_status[200].authority}/", "tls_verify": False}, "failing"),
        "grpc": ({"grpc": PLAIN}, "passing"),
        "grpc-service": ({"grpc": f"{PLAIN}/shop.Cart"}, "passing"),
        "grpc-not-serving": ({"grpc": f"{PLAIN}/shop.Closed"}, "failing"),
        "grpc-empty-message": ({"grpc": f"{PLAIN}/shop.Unknown"}, "failing"),
        "grpc-no-such-service": ({"grpc": f"{PLAIN}/shop.Missing"}, "failing"),
        "grpc-unimplemented": ({"grpc": EMPTY}, "failing"),
        "grpc-to-http": ({"grpc": by_status[200].authority}, "failing"),
        "grpc-tls": ({"grpc": SECURE, "tls": True, "tls_server_name": NAME}, "passing"),
        "grpc-tls-unverified": ({"grpc": SECURE, "tls": True, "tls_verify": False}, "passing"),
        "grpc-tls-no-such-address": ({"grpc": SECURE, "tls": True}, "failing"),
        "grpc-plain-to-tls": ({"grpc": SECURE}, "failing"),
    }
    for name, (probe, expected) in cases.items():
        # Each check starts with another status than its result.
        initial = "passing" if expected == "failing" else "failing"
        service.register(name, permanent(HOST, 8000, {**probe, "status": initial}))

    def surprises() -> dict[str, object]:
        return {name: instance["checks"] for name, instance in service.instances("?all").items()
                if instance["status"] != cases[name][1] or instance["listed"] != (cases[name][1] != "failing")}

    becomes(surprises, {}, "the checks with an unexpected status")
    print(f"{len(cases)} checks have the expected status")

    assert grpc.stdin
    for word, expected in [("NOT_SERVING", "failing"), ("SERVING", "passing")]:
        grpc.stdin.write(f"{word}\n".encode())
        grpc.stdin.flush()
        cases["grpc-service"] = (cases["grpc-service"][0], expected)
        print(f"a gRPC service is {expected} {becomes(surprises, {}, word, bound()):.1f} s after it says {word}")
