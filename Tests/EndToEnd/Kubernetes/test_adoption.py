"""Installs a cluster with the scripts that preceded the chart, and lets the chart adopt it under load."""
from pathlib import Path

import installed
import plane
from installed import Load, back_up, connect, member_ids, pod_ids, settle, use
from launcher import INHERITED, ROOT, check, equal, run
from node import Node
from plane import IMAGE, NAMESPACE, kubectl, secret

install = plane.programs
# The last commit with the scripts.
COMMIT = "34e20c7c"


def main() -> None:
    plane.start()
    node = Node()
    Path("old").mkdir()
    for name in "install", "update", "concord.yaml", "backup.yaml":
        Path("old", name).write_text(
            run("env", f"HOME={INHERITED['HOME']}", "git", "-C", ROOT, "show", f"{COMMIT}:docker/kubernetes/{name}"))
        Path("old", name).chmod(0o755)
    run("old/install", NAMESPACE, IMAGE, "private")
    use("private/pki/ca.crt", "private/admin.token")
    settle("the script has installed three members", node, 3)
    load = Load()
    node.fewest = 3

    def kept() -> object:
        record, files = secret("concord-cluster"), secret("concord-tls")
        return (member_ids(), record["id"], record["join.token"], secret("concord-backup")["token"],
                files["cluster.secret"], files["ca.crt"], files["peer-ca.crt"])

    before, pods, certificate = kept(), pod_ids(node), secret("concord-tls")["concord-0.server.crt"]
    kubectl("create", "secret", "generic", "concord-authority", "--from-file=private/pki")
    kubectl("create", "secret", "generic", "concord-admin", "--from-file=token=private/admin.token")
    installed.install("--take-ownership", "--force-conflicts")
    connect()
    settle("the chart has replaced all pods", node, 3, without=pods)
    check(kept() == before, "a member, a key, a token or the cluster's id has changed")
    check(secret("concord-tls")["concord-0.server.crt"] != certificate, "the controller issues no certificates")
    equal(node.fewest, 2, "the fewest ready members")
    load.verify()
    back_up(node, "adopted")
