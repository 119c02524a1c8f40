"""Replaces a token and the authorities, installs the release anew, and deletes the record of the cluster."""
import json
import socket
import time
from pathlib import Path

import installed
import plane
from installed import Load, back_up, connect, controller_says, member_ids, pod_ids, settle
from launcher import check, equal, run, trusting
from node import Node
from plane import call, expect, helm, kubectl, secret

install = plane.programs
VALUES = "--set=serve.etcd=https://etcd:2379,serve.zookeeper=tls://zk:2281"


def set_authorities(signer: str, *others: str) -> None:
    files = {}
    for stem in "ca", "peer-ca":
        files[f"{stem}.crt"] = "".join(Path(name, f"{stem}.crt").read_text() for name in (signer, *others))
        files[f"{stem}.key"] = Path(signer, f"{stem}.key").read_text()
    kubectl("patch", "secret", "concord-authority", "--patch-file=/dev/stdin", text=json.dumps({"stringData": files}))


def replace_authorities(node: Node) -> None:
    Path("old").mkdir()
    for name, text in secret("concord-authority").items():
        Path("old", name).write_text(text)
    run("bin/concord", "tls", "init", "new")
    before = secret("concord-tls")
    set_authorities("new")
    expect("an authority that the members do not trust is refused", lambda: controller_says("do not trust"))
    check(secret("concord-tls") == before, "the certificates have changed")
    for step, names in ("add", ["old", "new"]), ("switch", ["new", "old"]), ("drop", ["new"]):
        set_authorities(*names)
        bundle = secret("concord-authority")["ca.crt"]
        expect(f"'{step}' has reached the secrets", lambda text=bundle: secret("concord-backup")["ca.crt"] == text)
        Path("admin.next").write_text(bundle)
        Path("admin.next").replace("admin.ca.crt")
        # The members look at their files once a minute.
        time.sleep(70)
    pods = pod_ids(node)
    kubectl("rollout", "restart", "statefulset/concord")
    settle("new pods connect with the new authorities", node, 3, without=pods)


def main() -> None:
    plane.start()
    node = Node()
    installed.install(VALUES)
    connect()
    settle("three members have formed a cluster", node, 3)
    for name in "etcd", "zk":
        address = node.ready[0].address, call("GET", f"services/{name}")["spec"]["ports"][0]["targetPort"]
        trusting("admin.ca.crt").wrap_socket(socket.create_connection(address, 10), server_hostname=name).close()
    check("port:" not in run("bin/concord", "token", "list"), "a port with TLS is open to anybody")

    members, admin = member_ids(), secret("concord-admin")
    helm("uninstall", "concord", "--wait")
    expect("the release is gone", lambda: not node.pods)
    installed.install(VALUES)
    connect()
    settle("a new installation has resumed the cluster", node, 3)
    equal((member_ids(), secret("concord-admin")), (members, admin), "the members and the admin token")

    record = secret("concord-cluster")
    kubectl("delete", "secret", "concord-cluster")
    expect("without its record, the controller leaves the data alone", lambda: controller_says("secrets back"))
    check(not secret("concord-cluster"), "a new record was made")
    call("POST", "secrets", {"metadata": {"name": "concord-cluster"}, "stringData": record})

    load = Load()
    token = secret("concord-backup")["token"]
    kubectl("delete", "secret", "concord-backup")
    expect("a deleted secret has a new token", lambda: secret("concord-backup").get("token", token) != token)
    replace_authorities(node)
    load.verify()
    back_up(node, "new")
