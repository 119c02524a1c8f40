"""A realm of MIT Kerberos on loopback, and a client that makes the tokens of a login."""
import ctypes
import os
import socket
import subprocess
from pathlib import Path

from launcher import ENVIRONMENT, LOOPBACK, ROOT, Process, check, free_port, until
from packages import unpack

REALM = "CONCORD.TEST"
PROGRAMS = ROOT / ".build/kerberos"
PACKAGES = ["krb5-kdc", "krb5-admin-server", "krb5-user", "libkadm5srv-mit12", "libkadm5clnt-mit12", "libkdb5-10",
            "libgssrpc4", "libverto1", "libverto-libev1", "libev4", "libss2", "libkrb5-3", "libk5crypto3",
            "libkrb5support0", "libgssapi-krb5-2"]


def install():
    if not (PROGRAMS / "usr/sbin/krb5kdc").exists():
        unpack(PROGRAMS, lambda: PACKAGES)


class Realm:
    """Keeps all of its files in the current directory, and points every later process there."""

    def __init__(self):
        libraries = next(PROGRAMS.glob("usr/lib/*-linux-gnu"))
        here, port = Path.cwd(), free_port()
        self.configuration = here / "krb5.conf"
        self.configuration.write_text(f"""
[libdefaults]
  default_realm = {REALM}
  dns_lookup_kdc = false
  dns_lookup_realm = false
  dns_canonicalize_hostname = false
  qualify_shortname = ""
  udp_preference_limit = 1
  clockskew = 3
[realms]
  {REALM} = {{
    kdc = {LOOPBACK}:{port}
    database_name = {here}/principals
    key_stash_file = {here}/stash
    kdc_listen = {LOOPBACK}:{port}
    kdc_tcp_listen = {LOOPBACK}:{port}
    auth_to_local = RULE:[2:$1](^nn$)s/.*/hdfs/
    auth_to_local = RULE:[1:$1](^alice$)s/.*/alice@corp.test/
    auth_to_local = DEFAULT
  }}
[dbmodules]
  db_module_dir = {libraries}/krb5/plugins/kdb
""")
        variables = {"KRB5_CONFIG": str(self.configuration), "KRB5_KDC_PROFILE": str(self.configuration),
                     "KRB5RCACHEDIR": str(here), "KRB5CCNAME": f"FILE:{here}/tickets"}
        ENVIRONMENT.update(variables)
        os.environ.update(variables)
        paths = [libraries, *PROGRAMS.glob("lib/*-linux-gnu")]
        self.environment = ENVIRONMENT | {"LD_LIBRARY_PATH": ":".join(map(str, paths))}
        self.run("sbin/kdb5_util", "create", "-s", "-P", "master")
        self.process = Process("kdc", [PROGRAMS / "usr/sbin/krb5kdc", "-n"], env=self.environment)
        until(lambda: is_listening(port), "the KDC")

    def run(self, program, *words):
        result = subprocess.run([PROGRAMS / "usr" / program, *words], env=self.environment, capture_output=True,
                                check=False)
        check(result.returncode == 0, f"{program} failed: {result.stderr.decode()}")

    def add(self, principal, keytab):
        self.run("sbin/kadmin.local", "addprinc", "-randkey", principal)
        return self.rekey(principal, keytab)

    def rekey(self, principal, keytab):
        """Gives the principal a new key, and adds that to the keytab."""
        self.run("sbin/kadmin.local", "ktadd", "-k", keytab, principal)
        return Path(keytab).resolve()

    def kinit(self, principal, keytab, lifetime="1h"):
        self.run("bin/kinit", "-l", lifetime, "-k", "-t", keytab, principal)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex((LOOPBACK, port)) == 0


class Buffer(ctypes.Structure):
    _fields_ = [("count", ctypes.c_size_t), ("bytes", ctypes.c_void_p)]


class Initiator:
    """Logs in like the Java client: with the tickets of the last `kinit`, and without mutual authentication."""

    def __init__(self, service):
        self.library, self.context = ctypes.CDLL("libgssapi_krb5.so.2"), ctypes.c_void_p()
        name, kind = ctypes.c_void_p(), ctypes.c_void_p.in_dll(self.library, "GSS_KRB5_NT_PRINCIPAL_NAME")
        self.call("import_name", f"{service}@{REALM}".encode(), kind, ctypes.byref(name))
        self.ticket = self.call(
            "init_sec_context", None, ctypes.byref(self.context), name, None, 32, 0, None, None, None, ..., None, None)

    def call(self, name, *arguments):
        """Passes bytes as a buffer, and returns the buffer that stands in place of the ellipsis."""
        output = Buffer()

        def convert(value):
            if isinstance(value, bytes):
                return ctypes.byref(Buffer(len(value), ctypes.cast(value, ctypes.c_void_p)))
            return ctypes.byref(output) if value is ... else value

        status = getattr(self.library, f"gss_{name}")(ctypes.byref(ctypes.c_uint32()), *map(convert, arguments))
        check(status == 0, f"gss_{name} failed with {status:#x}")
        return ctypes.string_at(output.bytes, output.count)

    def choose_no_layer(self):
        return self.call("wrap", self.context, 0, 0, b"\1\0\0\0", None, ...)
