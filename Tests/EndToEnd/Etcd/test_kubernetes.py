"""Runs an unmodified Kubernetes 1.34 control plane on a Concord cluster of three. No pod runs.

It needs micromamba. The API server compacts the history every 5 s.
"""
import contextlib
import itertools
import json
import re
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clusters import Concord, Etcd, Server, encoded, install_etcd, prepare_way_back
from control_plane import API_SERVER, ControlPlane, Document, program
from faults import killed, members_in_namespaces, partitioned, paused
from follower import Follower
from launcher import Member, Process, ask, check, concord, form, leader, run, trusting, until, urls
from packages import conda_program, needs
from parts import on_either

SHOP, KEPT = "/api/v1/namespaces/shop", "/api/v1/namespaces/kept"
DEPLOYMENTS = "/apis/apps/v1/namespaces/shop/deployments"
WIDGETS = "/apis/trial.test/v1/namespaces/shop/widgets"
# A member ends its watches after 3 s without a leader, and the controllers exit after 10 s without their lease.
FAULT_SECONDS = 5


def named(name: str, **fields: object) -> Document:
    return dict(metadata={"name": name}, **fields)


def versions(items: list[Document]) -> dict[str, str]:
    return {item["metadata"]["name"]: item["metadata"]["resourceVersion"] for item in items}


def expect_pods(plane: ControlPlane, count: int) -> None:
    scheduled = f"{SHOP}/pods?fieldSelector=spec.nodeName=node"
    plane.expect(f"{count} pods are scheduled", lambda: len(plane.items(scheduled)) == count, 90)


def scale(plane: ControlPlane, count: int) -> None:
    until(lambda: plane.call(f"{DEPLOYMENTS}/web", {"spec": {"replicas": count}}, "PATCH")[0] == 200, "scaling")


def deploy(plane: ControlPlane) -> None:
    plane.start_api_server()
    plane.start_controllers()
    for name in "shop", "kept":
        plane.ask("/api/v1/namespaces", named(name))
    plane.ask("/api/v1/nodes", named("node", status={"capacity": {"cpu": "64", "memory": "64Gi", "pods": "100"}}))
    before = plane.ask(f"{SHOP}/pods")["metadata"]["resourceVersion"]
    pod = {"containers": [{"name": "web", "image": "none"}], "terminationGracePeriodSeconds": 0}
    template = {"metadata": {"labels": {"app": "web"}}, "spec": pod}
    spec = {"replicas": 50, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    plane.ask(DEPLOYMENTS, named("web", spec=spec))
    expect_pods(plane, 50)
    plane.expect("events are recorded", lambda: plane.items(f"{SHOP}/events"), 10)
    lines = plane.call(f"{SHOP}/pods?watch=1&timeoutSeconds=2&resourceVersion={before}")[1].splitlines()
    changes = [json.loads(line) for line in lines]
    revisions = [int(change["object"]["metadata"]["resourceVersion"]) for change in changes]
    added = sum(change["type"] == "ADDED" for change in changes)
    plane.expect("a watch shows each pod once, in order", lambda: added == 50 and revisions == sorted(set(revisions)))
    extend(plane)


def extend(plane: ControlPlane) -> None:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {"group": "trial.test", "scope": "Namespaced", "names": {"plural": "widgets", "kind": "Widget"},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}
    plane.ask("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", named("widgets.trial.test", spec=spec))
    plane.expect("a custom resource is served", lambda: plane.call(WIDGETS)[0] == 200, 60)
    kind, large = {"apiVersion": "trial.test/v1", "kind": "Widget"}, f"{WIDGETS}/large"
    old = plane.ask(WIDGETS, named("large", text="a" * 1_500_000, **kind))
    plane.ask(large, {**old, "text": "b" * 1_500_000}, "PUT")
    plane.expect("1.5 MB can be stored", lambda: plane.items(WIDGETS)[0]["text"] == "b" * 1_500_000)
    plane.expect("a stale update gets 409", lambda: plane.call(large, {**old, "text": "c"}, "PUT")[0] == 409)
    refusal = plane.call(WIDGETS, named("huge", text="a" * 1_700_000, **kind))[1]
    plane.expect("1.7 MB is refused in etcd's words", lambda: "etcdserver: request is too large" in refusal)


def read_from_cache(plane: ControlPlane) -> None:
    """After a write elsewhere, the cache of pods can answer only once the service has confirmed its progress."""
    def reads(fallback: str) -> int:
        pattern = rf'^apiserver_watch_cache_consistent_read_total\{{fallback="{fallback}".*"pods".* (\d+)$'
        return sum(map(int, re.findall(pattern, plane.call("/metrics")[1], re.MULTILINE)))

    cached, passed_on = reads("false"), reads("true")
    for number in range(10):
        plane.ask(f"{KEPT}/configmaps", named(f"c{number}"))
        plane.ask(f"{SHOP}/pods")
    plane.expect("consistent lists come from the cache",
                 lambda: reads("true") == passed_on and reads("false") >= cached + 10)


def page(plane: ControlPlane) -> None:
    """Uses events, because the API server does not cache them and so passes every page on to the service."""
    path, wanted = f"{KEPT}/events", [f"e{number:02}" for number in range(20)]
    for name in wanted:
        plane.ask(path, named(name, involvedObject={"namespace": "kept"}))
    first = plane.ask(f"{path}?limit=7")
    plane.ask(f"{path}/e10", method="DELETE")
    plane.ask(path, named("e99", involvedObject={"namespace": "kept"}))
    following = f"{path}?limit=7&continue={first['metadata']['continue']}"
    second = plane.ask(following)
    third = plane.ask(f"{path}?limit=7&continue={second['metadata']['continue']}")
    left = [reply["metadata"].get("remainingItemCount") for reply in (first, second, third)]
    listed = [item["metadata"]["name"] for item in first["items"] + second["items"] + third["items"]]
    plane.expect("pages show one revision, with exact counts", lambda: listed == wanted and left == [13, 6, None])
    plane.expect("a compacted page gets 410", lambda: plane.call(following)[0] == 410, 30)
    plane.expect("events end with their lease", lambda: not plane.items(path), 60)


def finish(plane: ControlPlane, excuses: Sequence[str] = ()) -> None:
    """A watch may have failed only with one of the excuses."""
    read_from_cache(plane)
    page(plane)
    plane.ask(SHOP, method="DELETE")
    plane.expect("a deleted namespace is gone", lambda: plane.call(SHOP)[0] == 404, 90)
    plane.expect("so are its pods and widgets", lambda: not plane.items("/api/v1/pods") and not plane.items(WIDGETS))
    for line in re.findall(".*(?:watch chan error|PrevKv=nil).*", plane.running[API_SERVER].err):
        check(any(excuse in line for excuse in excuses), f"a watch has failed: {line}")
    kept = plane.ask(KEPT)
    plane.kill()
    plane.start_api_server()
    plane.expect("it finds the same objects", lambda: plane.ask(KEPT) == kept and plane.call(SHOP)[0] == 404)


def plain(server: Server) -> None:
    """Schedules pods, watches, pages, compacts, stores 1.5 MB, deletes a namespace and restarts the API server."""
    plane = ControlPlane(form([server(name) for name in "abc"]))
    deploy(plane)
    finish(plane)


def tls(server: Server) -> None:
    """Does the same over TLS, with a client certificate that has only the rights that Kubernetes needs."""
    members = form([server(name).with_certificate() for name in "abc"])
    concord("tls", "client", "pki", "kubernetes")
    identity = "pki/clients/kubernetes/client"
    if server is Concord:
        admin = members[0].require_tokens()
        rights = "etcd:write:/registry/,etcd:write:compact_rev_key,leases:write,cluster:write"
        admin.concord("role", "set", "kubernetes", "--allow", rights)
        admin.concord("token", "create", "kubernetes", "--role", "kubernetes", "--certificate", "kubernetes")
        for certificate, key, allowed in [(identity, "/registry/a", True), (identity, "/a", False),
                                          (None, "/registry/a", False)]:
            with contextlib.closing(admin.connect(trusting(identity=certificate))) as connection:
                reply = ask(connection, "POST", "/v3/kv/put", {"key": encoded(key)})
            check((reply.status == 200) == allowed, f"a put of {key} with the certificate {certificate}: {reply.body}")
    plane = ControlPlane(members, "--etcd-cafile=pki/ca.crt", f"--etcd-certfile={identity}.crt",
                         f"--etcd-keyfile={identity}.key")
    deploy(plane)
    finish(plane)


def preflight(members: Sequence[Member], directory: Path) -> str:
    """Returns what kubeadm's checks say. It finds no other programs and no container runtime, so many of them fail."""
    external = {"endpoints": [member.url for member in members], "caFile": f"{directory}/ca.crt",
                "certFile": f"{directory}/client.crt", "keyFile": f"{directory}/client.key"}
    node = {"name": "node", "criSocket": f"unix://{Path.cwd()}/none.sock", "imagePullPolicy": "Never"}
    documents = [
        {"kind": "InitConfiguration", "nodeRegistration": node, "localAPIEndpoint": {"advertiseAddress": "192.0.2.1"}},
        {"kind": "ClusterConfiguration", "kubernetesVersion": "v1.34.3", "etcd": {"external": external}}]
    Path("kubeadm.yaml").write_text(
        "\n---\n".join(json.dumps({"apiVersion": "kubeadm.k8s.io/v1beta4", **document}) for document in documents))
    words = ["init", "phase", "preflight", "--config=kubeadm.yaml", "--ignore-preflight-errors=all", "--dry-run"]
    process = Process("kubeadm", [kubeadm_program(), *words], {"PATH": "", "KUBEADM_INIT_DRYRUN_DIR": str(Path.cwd())})
    check(process.wait(120) == 0, process.err)
    return process.out + process.err


def kubeadm_program() -> Path:
    return conda_program("kubernetes-node", "1.34.3", "kubeadm")


def kubeadm(server: Server) -> None:
    """Passes kubeadm's preflight check of etcd, and runs backups, health checks and scrapes with the guide's roles."""
    if server is not Concord:
        return
    members = form([server(name).with_certificate() for name in "abc"])
    admin = members[0].require_tokens()
    roles = {"kubernetes": "etcd:write:/registry/,etcd:write:compact_rev_key,cluster:write", "backup": "backups:read",
             "health": "etcd:read:health", "scraper": "cluster:read"}
    for name, rights in roles.items():
        concord("tls", "client", "pki", name)
        admin.concord("role", "set", name, "--allow", rights)
        admin.concord("token", "create", name, "--role", name, "--certificate", name)

    for name, command in [("backup", "snapshot save backup.db"), ("health", "endpoint health"),
                          ("health", "endpoint status"), ("health", "member list")]:
        run("env", "ETCDCTL_API=3", "etcdctl", f"--endpoints={admin.url}", "--cacert=pki/ca.crt",
            f"--cert=pki/clients/{name}/client.crt", f"--key=pki/clients/{name}/client.key", *command.split())
    for identity, target in [("pki/clients/scraper/client", "/metrics"), (None, "/health"), (None, "/readyz?verbose")]:
        with contextlib.closing(admin.connect(trusting(identity=identity))) as connection:
            check(ask(connection, "GET", target).status == 200, f"{target} with the certificate {identity}")

    directory = Path("pki/clients/kubernetes").resolve()
    said = preflight(members, directory)
    check("ExternalEtcd" not in said, said)
    members[2].token = admin.token
    members[2].stop()
    members[2].start("--etcd-version", "3.5.16")
    check("ExternalEtcdVersion" in preflight(members, directory), "kubeadm has not checked the version")


def write_until(done: threading.Event, plane: ControlPlane, prefix: str) -> list[Document]:
    """Creates config maps, reads each one back, and returns those whose creation was acknowledged."""
    written, numbers = [], itertools.count()
    while not done.wait(0.2):
        number = next(numbers)
        status, text = plane.call(f"{KEPT}/configmaps", named(f"{prefix}{number}"))
        # The API server answers 409 if the service has applied the creation twice.
        check(status != 409, text)
        if status == 201:
            written.append(json.loads(text))
            check(plane.call(f"{KEPT}/configmaps/{prefix}{number}")[0] != 404, f"a read missed {prefix}{number}")
    return written


def faults(server: Server) -> None:
    """Does the same, and writes and scales while the leader, then a follower, is killed, paused and partitioned."""
    members = form(members_in_namespaces(server))
    plane, done, pods = ControlPlane(members), threading.Event(), 50
    deploy(plane)
    with ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        stack.callback(done.set)
        writers = [pool.submit(write_until, done, plane, prefix) for prefix in "xyz"]
        for fault, role in itertools.product([killed, paused, partitioned], ["leader", "follower"]):
            head = leader(members)
            victim = head if role == "leader" else next(member for member in members if member is not head)
            pods += 5
            with fault(victim, members):
                print(f"        the {role} {victim.name} is {fault.__name__}")
                scaling = pool.submit(scale, plane, pods)
                time.sleep(FAULT_SECONDS)
            victim.ready()
            scaling.result()
            until(lambda: plane.call(f"{SHOP}/pods")[0] == 200, "a list of pods")
            expect_pods(plane, pods)
    written = [item for writer in writers for item in writer.result()]
    check(len(written) >= 50, f"only {len(written)} writes succeeded")
    # The cache answers this list, so an event that a watch has lost is missing from it.
    cached = f"{KEPT}/configmaps?resourceVersion=0"
    plane.expect(f"all {len(written)} acknowledged writes have reached the cache, each with a revision of its own",
                 lambda: versions(written).items() <= versions(plane.items(cached)).items()
                 and len(set(versions(written).values())) == len(written), 10)
    finish(plane, excuses=["etcdserver: no leader", "required revision has been compacted"])


def moved(server: Server) -> None:
    """Moves from etcd to Concord and back as the guide says, and works on after each move."""
    def objects() -> list[list[Document]]:
        return [plane.items(path) for path in (f"{SHOP}/pods", DEPLOYMENTS, WIDGETS, "/api/v1/namespaces")]

    def contents(lists: list[list[Document]]) -> str:
        return re.sub(r'"resourceVersion": "\d+"', "", json.dumps(lists))

    def move(copy: Follower, target: Sequence[Member], event: str) -> list[list[Document]]:
        """Returns the objects as they were before."""
        copy.says("keys are equal")
        plane.ask(events, named(event, involvedObject={"namespace": "default"}))
        before, began = objects(), time.monotonic()
        plane.kill()
        copy.finish()
        print(f"        the pause took {time.monotonic() - began:.1f} s, with a wait of {copy.report['waited_ms']} ms")
        found = target[0].call("POST", "/v3/kv/range", {"key": encoded(f"/registry/events/default/{event}")})
        check("lease" in found["kvs"][0], "the last event has lost its lease")
        for member in plane.members:
            member.process.kill()
        plane.members = target
        plane.start_api_server()
        plane.expect("a custom resource is served", lambda: plane.call(WIDGETS)[0] == 200, 10)
        return before

    def work_on(pods: int, event: str) -> None:
        old = versions(plane.items(f"{SHOP}/pods"))
        plane.start_controllers()
        scale(plane, pods)
        expect_pods(plane, pods)
        plane.expect("the old pods are untouched", lambda: old.items() <= versions(plane.items(f"{SHOP}/pods")).items())
        plane.expect("a copied event ends with its lease", lambda: plane.call(f"{events}/{event}")[0] == 404, 50)

    if server is Etcd:
        print("        skipped: only Concord copies")
        return
    source, members = form([Etcd("source")])[0], form([Concord(name) for name in "abc"])
    plane, events = ControlPlane([source]), "/api/v1/namespaces/default/events"
    copy = Follower("--endpoints", urls(members), "import-etcd", "--from", source.url)
    deploy(plane)
    before = move(copy, members, "first")
    plane.expect("it finds the same objects, with their resource versions", lambda: objects() == before)
    work_on(60, "first")

    target = form([Etcd("target")])[0]
    words = ["--endpoints", urls(members), "export-etcd", "--to", target.url]
    prepare_way_back(target, *words)
    before = move(Follower(*words), [target], "second")
    plane.expect("back on etcd, it finds all that it wrote", lambda: contents(objects()) == contents(before))
    old, new = ([int(version) for items in lists for version in versions(items).values()]
                for lists in (before, objects()))
    plane.expect("resource versions have risen", lambda: min(new) > max(old))
    work_on(70, "second")
    finish(plane)


def install(case: str) -> None:
    if case == "kubeadm":
        needs("etcdctl")
        kubeadm_program()
    else:
        install_etcd()
        needs("openssl")
        program(API_SERVER)


CASES = on_either(Concord, Etcd, plain, tls, kubeadm, faults, moved)
