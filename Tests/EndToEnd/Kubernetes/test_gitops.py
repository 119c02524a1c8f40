"""Applies the output of `helm template`, with cert-manager's certificates, agents, monitoring and other protocols."""
import json
import socket
import ssl
import struct
import time

import issuer
import plane
from installed import Load, connect, controller_says, member_ids, pod_ids, settle
from launcher import attempt, check, equal, run
from node import Node
from plane import CHART, IMAGE, NAMESPACE, NODE_ADDRESS, call, expect, helm, kubectl, secret

install = plane.programs
VALUES = (f"image={IMAGE},tls.issuer=cert-manager,tls.issuerRef.name=ca,agents.enabled=true,monitoring.enabled=true,"
          "serve.etcd=http://etcd:2379,serve.zookeeper=zk:2181")
CURL = "curl", "-fsS", "--noproxy", "*"


def apply(*more: str) -> None:
    kubectl("apply", "-f", "-", text=helm("template", "concord", CHART, f"--set={','.join([VALUES, *more])}"))


def target(node: Node, service: str, port: int) -> tuple[str, int]:
    """Returns where the Service would send a connection to that port."""
    [found] = [one["targetPort"] for one in call("GET", f"services/{service}")["spec"]["ports"] if one["port"] == port]
    return node.ready[0].address, found


def other_protocols(node: Node) -> None:
    host, port = target(node, "etcd", 2379)
    etcd = *CURL, "--connect-to", f"etcd:2379:{host}:{port}"
    run(*etcd, "http://etcd:2379/v3/kv/put", "-d", '{"key": "YQ==", "value": "Yg=="}')
    equal(json.loads(run(*etcd, "http://etcd:2379/v3/kv/range", "-d", '{"key": "YQ=="}'))["kvs"][0]["value"], "Yg==",
          "etcd's key")
    check("401" in attempt(*etcd, "http://etcd:2379/v1/cluster").stderr, "Concord's own API needs no token")

    with socket.create_connection(target(node, "zk", 2181), timeout=10) as connection:
        def exchange(request: bytes) -> bytes:
            connection.sendall(struct.pack(">i", len(request)) + request)
            return connection.recv(struct.unpack(">i", connection.recv(4, socket.MSG_WAITALL))[0], socket.MSG_WAITALL)

        exchange(struct.pack(">iqiqi16s", 0, 0, 10_000, 0, 16, b""))
        create = struct.pack(">iii3siiii5si6si", 1, 1, 3, b"/zk", 0, 1, 31, 5, b"world", 6, b"anyone", 0)
        equal(struct.unpack(">iqi", exchange(create)[:16])[2], 0, "the error of ZooKeeper's create")
    print("       the clients of etcd and ZooKeeper are served without credentials")


def monitoring(node: Node) -> None:
    [endpoint] = json.loads(kubectl("get", "servicemonitor/concord", "-o", "json"))["spec"]["endpoints"]
    credentials, tls = endpoint["authorization"]["credentials"], endpoint["tlsConfig"]
    equal(secret(tls["ca"]["secret"]["name"])[tls["ca"]["secret"]["key"]], secret("concord-admin")["ca.crt"], "ca.crt")
    page = run(*CURL, "--cacert", "admin.ca.crt", "--resolve", f"{tls['serverName']}:7400:{node.ready[0].address}",
               "--oauth2-bearer", secret(credentials["name"])[credentials["key"]],
               f"https://{tls['serverName']}:7400/metrics")
    check("concord_raft_has_leader 1" in page, "the ServiceMonitor's settings fetch no metrics")
    check("ConcordNoLeader" in kubectl("get", "prometheusrule/concord", "-o", "json"), "the alerts are missing")


def agents(node: Node) -> None:
    def instances() -> list[plane.Document]:
        reply = run(*CURL, "--cacert", "admin.ca.crt", "--oauth2-bearer", secret("concord-admin")["token"],
                    f"https://concord.{NAMESPACE}.svc:7400/v1/services/web")
        return list(json.loads(reply)["instances"])

    expect("the agent is ready", lambda: any(pod.is_ready for pod in node.of("concord-agent")))
    [old] = node.of("concord-agent")
    # The members have no --probe-allow, so only the agent can make this check pass.
    with socket.create_server((NODE_ADDRESS, 8080)):
        run("bin/concord", "-e", f"http://{old.address}:7400", "service", "add", "web", "--address", NODE_ADDRESS,
            "--port", "8080", "--check-tcp", "8080", "--check-interval", "1s")
        expect("a service is listed on its node", lambda: [one["machine"] for one in instances()] == ["node-1"])
        before = instances()
        kubectl("rollout", "restart", "daemonset/concord-agent")
        expect("a new agent has taken over", lambda: old not in node.of("concord-agent"))
        time.sleep(12)
        equal(instances(), before, "the instances")


def updates(node: Node) -> None:
    pods = pod_ids(node)
    apply("extraEnv[0].name=CONCORD_HEARTBEAT,extraEnv[0].value=wrong")
    expect("a wrong setting replaces one pod", lambda: set(pod_ids(node)) - set(pods))
    time.sleep(15)
    check(len(set(pod_ids(node)) & set(pods)) == 2 and controller_says("not ready"), "the update has gone on")
    apply()
    settle("the previous values repair it", node, 3)
    pods = pod_ids(node)
    kubectl("rollout", "restart", "statefulset/concord")
    settle("'rollout restart' has replaced all pods", node, 3, without=pods)


def main() -> None:
    plane.start()
    plane.define("cert-manager.io", "Certificate")
    plane.define("monitoring.coreos.com", "ServiceMonitor", "PrometheusRule")
    node = Node()
    apply()
    issuer.issue_all()
    connect()
    settle("three members have formed a cluster", node, 3)
    load = Load()
    node.fewest = 3

    def state() -> object:
        return kubectl("get", "secrets", "-o", "json"), pod_ids(node), member_ids()

    before = state()
    apply()
    time.sleep(6)
    check(state() == before, "applying the chart again has changed something")

    issuer.issue_all()
    renewed = secret("concord-server-tls")["tls.crt"]
    other_protocols(node)
    monitoring(node)
    agents(node)
    expect("the members have loaded the renewed certificate",
           lambda: all(ssl.get_server_certificate((pod.address, 7400), timeout=10) in renewed for pod in node.ready))
    updates(node)
    equal(node.fewest, 2, "the fewest ready members")
    load.verify()

    removed = member_ids()["concord-2"]
    run("bin/concord", "member", "remove", "concord-2")
    settle("a member that was removed by hand has joined anew", node, 3, without=[removed])
    apply("serve.anonymous=false")
    expect("the ports are closed again", lambda: "port:" not in run("bin/concord", "token", "list"))
