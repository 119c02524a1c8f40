"""What the bank runs on: a secure cluster, a proxy before each member, PostgreSQL and Redis."""
import os
import shutil
import signal
from pathlib import Path

import proxies
from launcher import (
    ENVIRONMENT,
    LOOPBACK,
    Member,
    Process,
    client_settings,
    concord,
    form_secure,
    free_port,
    run,
    secret_flags,
    until,
)

AS_NOBODY = ["unshare", "--map-user=65534", "--map-group=65534"]


def replace_file(path, text):
    Path(f"{path}.part").write_text(text)
    os.chmod(f"{path}.part", 0o600)
    os.replace(f"{path}.part", path)


def start_database():
    programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
    run(*AS_NOBODY, programs / "initdb", "--no-sync", "--no-locale", "--auth=trust", "--username=bank", "database")
    settings = ["dynamic_shared_memory_type=mmap", "fsync=off", "jit=off"]
    process = Process("postgres", [*AS_NOBODY, programs / "postgres", "-D", "database", "-h", LOOPBACK, "-k", "",
                                   *(f"--{it}" for it in settings)])
    until(lambda: "ready to accept connections" in process.err, "PostgreSQL is ready")
    ENVIRONMENT.update(PGHOST=LOOPBACK, PGUSER="bank", PGDATABASE="postgres", PGSSLMODE="disable",
                       PGGSSENCMODE="disable", PATH=f"{programs}:{ENVIRONMENT['PATH']}")


def query(statement):
    """Returns rows of texts."""
    return [line.split("|") for line in run("psql", "-XAt", "-c", statement).splitlines()]


def start_broker():
    # Debian's redis-server is this same link, but its package also starts a service.
    Path("redis-server").symlink_to("/usr/bin/redis-check-rdb")
    port = free_port()
    proxies.listening(Process("redis", ["./redis-server", "--bind", LOOPBACK, "--port", port, "--save", ""]), port)
    ENVIRONMENT["CELERY_BROKER_URL"] = f"redis://{LOOPBACK}:{port}"


class Cluster:
    """Three members. Clients trust the file clients-ca.crt, and reach the members directly or through nginx."""

    def __init__(self):
        self.members = form_secure([Member(name, flags=secret_flags()) for name in "abc"])
        self.members[0].at_highest_level()
        ENVIRONMENT.update(client_settings(self.members))
        concord("tls", "member", "pki", "proxy", "--host", LOOPBACK)
        shutil.copy("pki/ca.crt", "clients-ca.crt")
        self.proxy_ports = {member: free_port() for member in self.members}
        self.proxy = None
        self.start_proxy()

    def endpoints(self, is_proxied):
        return [f"https://{LOOPBACK}:{port if is_proxied else it.port}" for it, port in self.proxy_ports.items()]

    def start_proxy(self, status=None, failing=()):
        """Breaks all connections through the proxy. It then answers for the failing members with a page."""
        first = self.proxy_ports[self.members[0]]
        if self.proxy:
            self.proxy.kill()
            shutil.rmtree(f"nginx-{first}")
        pki = Path("pki").resolve()
        servers = [f"""server {{
            listen {LOOPBACK}:{port} ssl;
            ssl_certificate {pki}/members/proxy/server.crt; ssl_certificate_key {pki}/members/proxy/server.key;
            location / {{
                {f'default_type text/html; return {status} "<html>Sorry</html>";' if member in failing else ''}
                proxy_pass {member.url}; proxy_http_version 1.1; proxy_set_header Connection "";
                proxy_read_timeout 10m; proxy_next_upstream off;
            }} }}""" for member, port in self.proxy_ports.items()]
        self.proxy = proxies.nginx(first, "\n".join(servers))

    def replace_authority(self):
        """Gives the members and the proxy certificates of a new authority for clients, which nobody trusts yet."""
        shutil.rmtree("next-pki", ignore_errors=True)
        concord("tls", "init", "next-pki")
        for name in "ca.crt", "ca.key":
            shutil.copy(f"next-pki/{name}", "pki")
        for name in ["proxy", *(member.name for member in self.members)]:
            concord("tls", "member", "pki", name, "--host", LOOPBACK)
        for member in self.members:
            count = len(member.events("tls_reloaded"))
            member.process.signal(signal.SIGHUP)
            until(lambda it=member, count=count: len(it.events("tls_reloaded")) > count, "the member reloads")
        self.start_proxy()

    def trust_authority(self):
        replace_file("clients-ca.crt", Path("pki/ca.crt").read_text())
