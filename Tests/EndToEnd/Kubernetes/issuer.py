"""Stands in for cert-manager's CA issuer: RSA keys in PKCS #1, no subject, and an intermediate authority."""
import json
import tempfile
import threading
from collections.abc import Sequence
from pathlib import Path

from launcher import run
from plane import kubectl

PURPOSES = {"server auth": "serverAuth", "client auth": "clientAuth"}
LOCK = threading.Lock()


def sign(stem: str, subject: str, issuer: str | None, *extensions: str) -> None:
    run("openssl", "genrsa", "-traditional", "-out", f"{stem}.key", "2048")
    run("openssl", "req", "-config", "/dev/null", "-x509", "-key", f"{stem}.key", "-days", "90", "-subj", subject,
        "-out", f"{stem}.crt", *(["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer else []),
        *(word for extension in extensions for word in ("-addext", extension)))


def issue(names: Sequence[str], usages: Sequence[str], subject: str = "/") -> dict[str, str]:
    """Returns the files of the secret."""
    with LOCK:
        if not Path("intermediate.crt").exists():
            for stem, issuer in ("root", None), ("intermediate", "root"):
                sign(stem, f"/CN={stem}", issuer, "basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign")
    purposes = ",".join(PURPOSES[usage] for usage in usages if usage in PURPOSES)
    with tempfile.TemporaryDirectory() as directory:
        sign(f"{directory}/tls", subject, "intermediate", "basicConstraints=critical,CA:FALSE",
             "keyUsage=critical,digitalSignature,keyEncipherment",
             "subjectAltName=critical," + ",".join(f"DNS:{name}" for name in names),
             *([f"extendedKeyUsage={purposes}"] if purposes else []))
        return {"tls.crt": Path(directory, "tls.crt").read_text() + Path("intermediate.crt").read_text(),
                "tls.key": Path(directory, "tls.key").read_text(), "ca.crt": Path("root.crt").read_text()}


def issue_all() -> None:
    """Writes the secret of every Certificate, or renews it in place."""
    for certificate in json.loads(kubectl("get", "certificates", "-o", "json"))["items"]:
        spec = certificate["spec"]
        kubectl("apply", "--server-side", "-f", "-", text=json.dumps({
            "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": {"name": spec["secretName"]},
            "stringData": issue(spec["dnsNames"], spec["usages"])}))
