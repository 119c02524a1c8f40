"""Lints and packages the chart, and tries its schema and the rule for a peer's certificate without a common name."""
import subprocess
from pathlib import Path

import issuer
import plane
from launcher import PROGRAMS, attempt, check, equal
from plane import CHART, IMAGE, helm

install = plane.programs


def rendering() -> None:
    helm("lint", "--strict", CHART, f"--set=image={IMAGE}")
    helm("package", CHART)
    version = subprocess.check_output([PROGRAMS / "concord", "--version"], text=True).split()[1]
    values = f"--set=image={IMAGE},monitoring.enabled=true,agents.enabled=true,restore.backup=a.snapshot"
    text = helm("template", "concord", CHART, values)
    equal(helm("template", "concord", f"concord-{version}.tgz", values), text, "what the package renders")
    check("kind: Secret" not in text and "helm.sh/hook" not in text, "the chart renders a secret or a hook")
    check("name the image" in helm("template", "concord", CHART, code=1), "no image is needed")
    for wrong in "replicas=4", "replica=5", "restore.backup=../a", "serve.etcd=etcd", "tls.issuer=cert-manager":
        helm("template", "concord", CHART, f"--set=image={IMAGE},{wrong}", code=1)


def peer_names() -> None:
    for subject, name, is_accepted in [
            ("/", "a.peers.example", True), ("/", "a", True), ("/O=shop", "a.peers.example", True),
            ("/", "ab.peers.example", False), ("/", "b.a.example", False), ("/", "*.peers.example", False),
            ("/CN=b", "a.peers.example", False), ("/CN=a/CN=b", "a.peers.example", False)]:
        for file, text in issuer.issue([name], [], subject).items():
            Path(file).write_text(text)
        result = attempt(PROGRAMS / "concordd", "serve", "--check", "--name=a", "--peer-tls-cert=tls.crt",
                         "--peer-tls-key=tls.key", "--peer-tls-ca=ca.crt")
        equal(result.returncode, 0 if is_accepted else 78, f"the exit code for {subject} and {name} ({result.stderr})")


CASES = [rendering, peer_names]
