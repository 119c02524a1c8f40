"""Kubernetes' real API server and controllers, and the tools that talk to them."""
import base64
import contextlib
import http.client
import json
import os
import secrets
import shutil
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from launcher import ENVIRONMENT, INHERITED, PROGRAMS, ROOT, Process, check, run, trusting, until
from packages import conda_program

NAMESPACE = "shop"
NODE_ADDRESS = "10.9.0.1"
# The check of a release names its packed chart here.
CHART = INHERITED.get("CONCORD_CHART") or ROOT / "docker/kubernetes"
IMAGE = "registry.example/concord:1"
CONTROLLERS = ("statefulset,disruption,deployment,replicaset,daemonset,job,serviceaccount,garbagecollector,"
               "pvc-protection,root-ca-cert-publisher")
TOKEN = secrets.token_hex(16)
BEGAN = time.monotonic()

Document = dict[str, Any]


def programs() -> dict[str, Path]:
    """Installs them if need be."""
    return {"kube-apiserver": conda_program("kubernetes-server", "1.34.3", "kube-apiserver"),
            "kube-controller-manager": conda_program("kubernetes-server", "1.34.3", "kube-controller-manager"),
            "kubectl": conda_program("kubernetes-client", "1.34.3", "kubectl"),
            "helm": conda_program("kubernetes-helm", "4.2.0", "helm"),
            "etcd": conda_program("etcd", "3.4.16")}


def expect(claim: str, holds: Callable[[], object], seconds: float = 180) -> None:
    until(lambda: holds() or time.sleep(0.5), claim, seconds)
    print(f"{time.monotonic() - BEGAN:4.0f} s {claim}")


def call(method: str, path: str, body: Document | None = None) -> Any:
    """Returns the reply, or None after an error. A path without a leading slash is one of the namespace."""
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    target = path if path.startswith("/") else f"/api/v1/namespaces/{NAMESPACE}/{path}"
    connection = http.client.HTTPSConnection(NODE_ADDRESS, 6443, timeout=30, context=trusting("cert.pem"))
    with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}
        connection.request(method, target, json.dumps(body) if body else None, headers)
        reply = connection.getresponse()
        if reply.status < 300:
            return json.load(reply)
    return None


def secret(name: str) -> dict[str, str]:
    data = (call("GET", f"secrets/{name}") or {}).get("data", {})
    return {key: base64.b64decode(value).decode() for key, value in data.items()}


def kubectl(*words: object, text: str | None = None) -> str:
    result = subprocess.run(["bin/kubectl", "-n", NAMESPACE, *map(str, words)], env=ENVIRONMENT, input=text or "",
                            capture_output=True, text=True, check=False)
    check(result.returncode == 0, f"kubectl {words}: {result.stderr}")
    return result.stdout


def helm(*words: object, code: int = 0) -> str:
    return run(programs()["helm"], "-n", NAMESPACE, *words, code=code)


def install_programs() -> None:
    """Copies the image's programs, and adds a kubectl whose `exec` enters a pod without a kubelet."""
    os.umask(0o022)
    os.chmod(".", 0o755)
    os.mkdir("bin")
    for name in "concord", "concordd":
        shutil.copy(PROGRAMS / name, "bin")
    shutil.copy(ROOT / "docker/backup", "bin/concord-backup")
    Path("bin/kubectl").write_text(f"""#!/bin/sh
        [ "$3" = exec ] || exec {programs()["kubectl"]} "$@"
        while [ "$1" != -- ]; do pod=$1; shift; done
        shift
        exec sh "{Path.cwd()}/exec/${{pod#*/}}" "$@" """)
    run("chmod", "-R", "755", "bin")
    home = Path.cwd()
    ENVIRONMENT.update(PATH=f"{home}/bin:{ENVIRONMENT['PATH']}", KUBECONFIG=f"{home}/kubeconfig", HOME=str(home),
                       NO_PROXY="*", no_proxy="*")


def start() -> None:
    """The API server listens on the pods' bridge, which exists only in the case's network namespace."""
    install_programs()
    run("sh", "-ec", f"""ip link add pods address 02:00:00:00:00:01 type bridge
        ip address add {NODE_ADDRESS}/24 dev pods; ip link set pods up""")
    server = f"https://{NODE_ADDRESS}:6443"
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "1", "-subj", "/CN=trial", "-addext",
        f"subjectAltName=IP:{NODE_ADDRESS}", "-keyout", "key.pem", "-out", "cert.pem")
    Path("tokens.csv").write_text(f"{TOKEN},admin,admin,system:masters\n")
    Path("kubeconfig").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "trial",
        "clusters": [{"name": "trial", "cluster": {"server": server, "certificate-authority": "cert.pem"}}],
        "users": [{"name": "trial", "user": {"token": TOKEN}}],
        "contexts": [{"name": "trial", "context": {"cluster": "trial", "user": "trial"}}]}))
    found = programs()
    Process("etcd", [found["etcd"], "--data-dir=etcd", "--unsafe-no-fsync"])
    Process("kube-apiserver", [
        found["kube-apiserver"], "--etcd-servers=http://127.0.0.1:2379", f"--bind-address={NODE_ADDRESS}",
        f"--advertise-address={NODE_ADDRESS}", "--endpoint-reconciler-type=none", "--authorization-mode=RBAC",
        "--service-cluster-ip-range=10.96.0.0/24", "--tls-cert-file=cert.pem", "--tls-private-key-file=key.pem",
        "--token-auth-file=tokens.csv", "--service-account-key-file=key.pem", f"--service-account-issuer={server}",
        "--service-account-signing-key-file=key.pem", "--disable-admission-plugins=TaintNodesByCondition"])
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    expect("the API server is ready",
           lambda: call("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": labels}}))
    call("POST", "/api/v1/nodes", {"metadata": {"name": "node-1"}})
    Process("kube-controller-manager", [
        found["kube-controller-manager"], "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0",
        f"--controllers={CONTROLLERS}", "--flex-volume-plugin-dir=plugins"])


def define(group: str, *kinds: str) -> None:
    """Lets the API server store objects of an operator that does not run here. It checks none of their fields."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for kind in kinds:
        name = f"{kind.lower()}s.{group}"
        kubectl("create", "-f", "-", text=json.dumps({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": name},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": f"{kind.lower()}s"},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}}))
        kubectl("wait", "--for=condition=Established", f"crd/{name}")
