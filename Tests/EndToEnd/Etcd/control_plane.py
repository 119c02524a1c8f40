"""Runs Kubernetes' API server, controller manager and scheduler, whose files are in the current directory."""
import contextlib
import http.client
import json
import secrets
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from launcher import LOOPBACK, Member, Process, check, run, trusting, until, urls
from packages import conda_program

PORT = 6443
SERVER = f"https://{LOOPBACK}:{PORT}"
API_SERVER = "kube-apiserver"
FLAGS = {
    API_SERVER: [
        "--etcd-compaction-interval=5s", "--event-ttl=30s", f"--bind-address={LOOPBACK}", f"--secure-port={PORT}",
        f"--advertise-address={LOOPBACK}", "--endpoint-reconciler-type=none", "--authorization-mode=RBAC",
        "--service-cluster-ip-range=10.96.0.0/24", "--tls-cert-file=cert.pem", "--tls-private-key-file=key.pem",
        "--token-auth-file=tokens.csv", "--service-account-key-file=key.pem", f"--service-account-issuer={SERVER}",
        "--service-account-signing-key-file=key.pem", "--disable-admission-plugins=TaintNodesByCondition"],
    "kube-controller-manager": [
        "--kubeconfig=config.json", "--secure-port=0", "--controllers=*,-node-lifecycle-controller",
        "--flex-volume-plugin-dir=plugins", "--kube-api-qps=200", "--kube-api-burst=200"],
    "kube-scheduler": ["--kubeconfig=config.json", "--secure-port=0"],
}

Document = dict[str, Any]


def program(name: str) -> Path:
    return conda_program("kubernetes-server", "1.34.3", name)


class ControlPlane:
    def __init__(self, members: Sequence[Member], *flags: str) -> None:
        """The flags are for the API server."""
        self.members, self.flags = members, flags
        self.running: dict[str, Process] = {}
        self.token = secrets.token_hex(16)
        self.began = time.monotonic()
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "1", "-subj", "/CN=trial",
            "-addext", f"subjectAltName=IP:{LOOPBACK}", "-keyout", "key.pem", "-out", "cert.pem")
        self.trust = trusting("cert.pem")
        Path("tokens.csv").write_text(f"{self.token},admin,admin,system:masters\n")
        Path("config.json").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "trial",
            "clusters": [{"name": "trial", "cluster": {"server": SERVER, "certificate-authority": "cert.pem"}}],
            "users": [{"name": "trial", "user": {"token": self.token}}],
            "contexts": [{"name": "trial", "context": {"cluster": "trial", "user": "trial"}}]}))

    def start_api_server(self) -> None:
        words = [program(API_SERVER), f"--etcd-servers={urls(self.members)}", *FLAGS[API_SERVER], *self.flags]
        self.running[API_SERVER] = Process(API_SERVER, words)
        self.expect("the API server is ready", lambda: self.call("/readyz")[0] == 200, 120)

    def start_controllers(self) -> None:
        for name in FLAGS.keys() - {API_SERVER}:
            self.running[name] = Process(name, [program(name), *FLAGS[name]])

    def kill(self) -> None:
        while self.running:
            self.running.popitem()[1].kill()

    def call(self, path: str, body: Document | None = None, method: str | None = None) -> tuple[int, str]:
        """Returns the status and the text of the API server's reply. The status is 0 if there is no reply."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        content = json.dumps(body) if body else None
        connection = http.client.HTTPSConnection(LOOPBACK, PORT, timeout=60, context=self.trust)
        try:
            with contextlib.closing(connection):
                connection.request(method or ("POST" if body else "GET"), path, content, headers)
                reply = connection.getresponse()
                return reply.status, reply.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 0, str(error)

    def ask(self, path: str, body: Document | None = None, method: str | None = None) -> Any:
        status, text = self.call(path, body, method)
        check(200 <= status < 300, f"{path}: {status} {text[:300]}")
        return json.loads(text)

    def items(self, path: str) -> list[Document]:
        return list(self.ask(path)["items"])

    def expect(self, claim: str, holds: Callable[[], object], seconds: float = 0) -> None:
        """Polls `holds` for up to that many seconds, during which no program may exit."""
        def attempt() -> bool:
            for process in self.running.values():
                check(process.is_running(), f"{process.name} has exited with {process.returncode}")
            if holds():
                return True
            time.sleep(0.4)
            return False

        until(attempt, claim, seconds)
        print(f"{time.monotonic() - self.began:5.1f} s {claim}")
