"""Follows docs/guides/kubernetes.md under load: installs, updates, resizes, renews certificates, and restores."""
import re
import ssl
import time

import installed
import issuer
import plane
from installed import Load, back_up, connect, controller_says, member_ids, pod_ids, settle, upgrade
from launcher import attempt, check, equal, run
from node import Node
from plane import expect, helm, kubectl, secret

install = plane.programs


def lose(*objects: str) -> None:
    """kubectl's own wait may never end when an object is created again under the same name."""
    def identities() -> set[str]:
        return set(kubectl("get", *objects, "--ignore-not-found", "-o", "jsonpath={.items[*].metadata.uid}").split())

    old = identities()
    kubectl("delete", *objects, "--wait=false")
    expect("the volumes and their pods are gone", lambda: not old & identities())


def lose_all() -> None:
    lose("pvc,pod", "-l", "app.kubernetes.io/name=concord")


def first_lock() -> str:
    return kubectl("exec", "deployment/concord-controller", "--", "concord", "lock", "/demo", "--", "echo", "held")


def served(node: Node) -> set[str]:
    return {ssl.get_server_certificate((pod.address, 7400), timeout=10) for pod in node.ready}


def update_and_resize(node: Node) -> None:
    members, pods = member_ids(), pod_ids(node)
    upgrade("image=registry.example/concord:2")
    settle("a new image has replaced all pods", node, 3, without=pods)
    equal(member_ids(), members, "the members")

    old = served(node)
    upgrade("replicas=5", "tls.generation=1")
    settle("it has grown to five", node, 5)
    expect("all members serve new certificates", lambda: len(served(node) - old) == 5)
    upgrade("replicas=3")
    settle("it has shrunk to three", node, 3)
    equal(member_ids(), members, "the members")

    run("bin/concord", "token", "revoke", "kubernetes-join")
    lose("pvc/data-concord-1", "pod/concord-1")
    settle("concord-1 is replaced after losing its volume and token", node, 3, without=[members["concord-1"]])


def restore(node: Node, load: Load) -> None:
    backup, old = back_up(node, "last"), secret("concord-cluster")["id"]
    run("bin/concord", "put", "/later", "x")
    upgrade(f"restore.backup={backup}")
    expect("a backup is named, and its Deployment is scaled to 0",
           lambda: kubectl("get", "deployment/concord-restore", "-o", "jsonpath={.spec.replicas}") == "0")
    time.sleep(6)
    equal((secret("concord-cluster")["id"], run("bin/concord", "get", "/later")), (old, "x"), "the live data")

    lose_all()
    expect("a forgotten value restores nothing", lambda: controller_says("named before their loss"))
    upgrade("restore.backup=")
    expect("without any volume, the controller waits", lambda: controller_says("all volumes are empty; set"))
    check(not node.ready and secret("concord-cluster")["id"] == old, "a second cluster has formed")
    upgrade(f"restore.backup={backup}")
    settle("the backup is restored on three members", node, 3)
    check(re.fullmatch("[0-9a-f]{32}", new := secret("concord-cluster")["id"]) and new != old, f"the id is {new}")
    equal(load.missing(), set(), "the writes that the restored cluster lacks")
    expect("the old holder has stopped", lambda: not load.holder.is_running())
    token = run("bin/concord", "lock", "/held", "--", "printenv", "CONCORD_FENCING_TOKEN")
    check(int(token) > int(load.holder.out), "a fencing token has gone back")

    lose_all()
    expect("it is not restored twice", lambda: controller_says("named before their loss"))

    helm("uninstall", "concord", "--wait")
    kubectl("delete", "secrets", "--all")
    lose_all()
    plane.define("cert-manager.io", "Certificate")
    installed.install(f"--set=restore.backup={backup},restore.leaseWait=0s,tls.issuer=csi-driver,tls.issuerRef.name=ca")
    issuer.issue_all()
    connect()
    settle("it is restored in a new installation, with other secrets and a key for each pod", node, 3)
    equal(load.missing(), set(), "the writes that the restored cluster lacks")
    back_up(node, "again")


def main() -> None:
    plane.start()
    node = Node()
    installed.install()
    connect()
    equal(first_lock(), "held\n", "the guide's first lock")
    settle("three members have formed a cluster", node, 3)
    check("admin.token" not in secret("concord-cluster"), "the members keep the admin token")
    check(attempt("env", "-u", "CONCORD_TOKEN_FILE", "bin/concord", "put", "/a", "x").returncode, "no token is needed")
    account = f"--as=system:serviceaccount:{plane.NAMESPACE}:concord-controller"
    for words in "get secrets/other", "list secrets", "create secrets", "create pods", "patch statefulsets/concord":
        answer = attempt("bin/kubectl", "-n", plane.NAMESPACE, "auth", "can-i", *words.split(), account).stdout
        equal(answer, "no\n", f"whether the controller may {words}")

    load = Load()
    node.fewest = 3
    update_and_resize(node)
    equal(node.fewest, 2, "the fewest ready members")
    load.verify()
    restore(node, load)
