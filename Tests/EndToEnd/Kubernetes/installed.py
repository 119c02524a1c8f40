"""An installation of the chart as its users see it."""
import itertools
import json
import threading
from collections.abc import Collection
from pathlib import Path

from launcher import ENVIRONMENT, Process, attempt, check, equal, run
from node import DOMAIN, Node
from plane import CHART, IMAGE, Document, expect, helm, kubectl, secret


def upgrade(*values: str) -> None:
    helm("upgrade", "concord", CHART, "--reset-then-reuse-values", *(f"--set={value}" for value in values))


def install(*words: str) -> None:
    helm("install", "concord", CHART, f"--set=image={IMAGE}", *words)


def use(authorities: str, token: str) -> None:
    ENVIRONMENT.update(CONCORD_CA_FILE=authorities, CONCORD_TOKEN_FILE=token,
                       CONCORD_ENDPOINTS=",".join(f"https://concord-{number}.{DOMAIN}:7400" for number in range(3)))


def connect() -> None:
    """Waits as the guide does, and takes the credentials from their secret."""
    kubectl("rollout", "status", "deployment/concord-controller", "--timeout=240s")
    for name, text in secret("concord-admin").items():
        Path(f"admin.{name}").write_text(text)
    use("admin.ca.crt", "admin.token")


def cluster() -> Document:
    reply = attempt("bin/concord", "member", "list", "--json", "--timeout", "3s")
    return json.loads(reply.stdout) if reply.returncode == 0 else {"members": []}


def member_ids() -> dict[str, str]:
    return {member["name"]: member["id"] for member in cluster()["members"]}


def settle(claim: str, node: Node, count: int, without: Collection[str] = ()) -> None:
    """Waits for that many ready voters, pods and claims, of which no member and no pod has an id in `without`."""
    def holds() -> bool:
        pods = node.of("concord")
        if not len(node.ready) == len(pods) == count or any(pod.uid in without for pod in pods):
            return False
        now = cluster()
        voters = [one["id"] for one in now["members"] if one["role"] == "voter" and one["id"] not in without]
        claims = kubectl("get", "pvc", "-l", "app.kubernetes.io/name=concord", "-o", "name").split()
        return len(voters) == len(now["members"]) == len(claims) == count and not now.get("change")

    expect(claim, holds, 300)


def pod_ids(node: Node) -> list[str]:
    return [pod.uid for pod in node.of("concord")]


def controller_says(text: str) -> bool:
    """Whether the newest controller has said this last about its steps."""
    logs = sorted(Path().glob("concord-controller-*.err"), key=lambda path: path.stat().st_mtime)
    return bool(logs) and any(text in line for line in logs[-1].read_text().splitlines()[-2:])


def back_up(node: Node, job: str) -> str:
    """Returns the name of the file."""
    kubectl("create", "job", job, "--from=cronjob/concord-backup")
    kubectl("wait", "--for=condition=Complete", f"job/{job}", "--timeout=120s")
    kubectl("delete", "job", job)
    return max(node.directory("concord-backups").glob("*.snapshot")).name


class Load:
    """A holder of a lock, and a writer that remembers what was acknowledged."""

    def __init__(self) -> None:
        self.acknowledged: list[str] = []
        self.holder = Process("holder", ["bin/concord", "lock", "/held", "--ttl", "30s", "--", "sh", "-c",
                                         "echo $CONCORD_FENCING_TOKEN; exec sleep infinity"])
        expect("a holder has its lock", lambda: self.holder.out)
        self.is_stopped = threading.Event()
        self.writer = threading.Thread(target=self.write, daemon=True)
        self.writer.start()

    def write(self) -> None:
        for number in itertools.count():
            if self.is_stopped.wait(0.3):
                return
            if attempt("bin/concord", "put", "--parents", "--timeout", "3s", f"/load/{number}", "x").returncode == 0:
                self.acknowledged.append(str(number))

    def verify(self) -> None:
        """Stops the writer."""
        self.is_stopped.set()
        self.writer.join()
        check(self.holder.is_running(), f"the holder has lost its lock: {self.holder.err}")
        check(len(self.acknowledged) > 10, "hardly any write was acknowledged")
        equal(self.missing(), set(), "the lost writes")
        print(f"       the holder has kept its lock, and all {len(self.acknowledged)} acknowledged writes are there")

    def missing(self) -> set[str]:
        return set(self.acknowledged) - {line.rsplit("/")[-1] for line in run("bin/concord", "ls", "/load").split()}
