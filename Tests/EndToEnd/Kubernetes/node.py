"""Stands in for the scheduler, the kubelet and DNS, using only what the API server has stored."""
import base64
import contextlib
import http.client
import itertools
import os
import re
import shlex
import signal
import subprocess
import threading
import time
from pathlib import Path

import issuer
from launcher import run
from plane import NAMESPACE, NODE_ADDRESS, Document, call

DOMAIN = f"concord-peers.{NAMESPACE}.svc"
# A new address and a changed secret reach the pods only after this many seconds.
DELAY = 3
NUMBERS = itertools.count(2)


def now() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def claims_of(pod: Document) -> list[str]:
    volumes = pod["spec"].get("volumes", [])
    return [one["persistentVolumeClaim"]["claimName"] for one in volumes if "persistentVolumeClaim" in one]


class Pod:
    """A network namespace with a new address, in which the containers run as their user and with their mounts."""

    def __init__(self, node: "Node", document: Document) -> None:
        self.node, self.document, self.spec = node, document, document["spec"]
        self.name, self.uid = document["metadata"]["name"], document["metadata"]["uid"]
        self.application = document["metadata"].get("labels", {}).get("app.kubernetes.io/name", self.name)
        number = next(NUMBERS)
        self.address, self.network = f"10.9.0.{number}", f"pod{number}"
        self.home = Path("pods", self.network).absolute()
        self.home.mkdir(parents=True)
        self.born, self.is_ready, self.is_deleted = time.monotonic(), False, threading.Event()
        self.process: subprocess.Popen[bytes] | None = None
        self.statuses: dict[str, Document] = {}
        self.volumes: dict[str, Path] = {}
        self.reported: object = None

    def live(self) -> None:
        run("sh", "-ec", f"""n={self.network}; ip netns add $n; ip link add $n type veth peer name eth0 netns $n
            ip link set $n master pods up; ip -n $n address add {self.address}/24 dev eth0
            ip -n $n link set eth0 up; ip -n $n link set lo up""")
        while not self.mount() and not self.is_deleted.wait(0.5):
            pass
        for container in self.spec.get("initContainers", []):
            while self.attempt(container, "Pending") != 0 and not self.is_deleted.wait(2):
                pass
        while not self.is_deleted.is_set():
            code = self.attempt(self.spec["containers"][0], "Running")
            if self.spec["restartPolicy"] == "Never":
                self.report("Failed" if code else "Succeeded")
                self.is_deleted.wait()
            self.is_deleted.wait(3)
        run("ip", "link", "delete", self.network)
        call("DELETE", f"pods/{self.name}", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})
        del self.node.pods[self.uid]

    def files(self, volume: Document) -> dict[str, bytes] | None:
        """Returns None while a secret is missing."""
        if source := volume.get("secret"):
            found = call("GET", f"secrets/{source['secretName']}")
            if not found:
                return {} if source.get("optional") else None
            keys = [item["key"] for item in source.get("items", [])] or found["data"]
            return {key: base64.b64decode(found["data"][key]) for key in keys}
        if "projected" in volume:
            request = {"spec": {"boundObjectRef": {"kind": "Pod", "name": self.name, "uid": self.uid}}}
            reply = call("POST", f"serviceaccounts/{self.spec['serviceAccountName']}/token", request)
            return reply and {"token": reply["status"]["token"].encode(), "ca.crt": Path("cert.pem").read_bytes()}
        if "csi" in volume:
            names, usages = (volume["csi"]["volumeAttributes"][f"csi.cert-manager.io/{key}"]
                             .replace("${POD_NAME}", self.name).split(",") for key in ("dns-names", "key-usages"))
            return {name: text.encode() for name, text in issuer.issue(names, usages).items()}
        return {}

    def mount(self) -> bool:
        """Prepares the volumes, or brings those with secrets up to date."""
        group = self.spec["securityContext"]["fsGroup"]
        for volume in self.spec["volumes"]:
            if volume["name"] in self.volumes and "secret" not in volume:
                continue
            if (files := self.files(volume)) is None:
                return False
            directory = self.home / volume["name"]
            if claim := volume.get("persistentVolumeClaim"):
                directory = self.node.directory(claim["claimName"])
                (directory / "lost+found").mkdir(parents=True, exist_ok=True)
            directory.mkdir(exist_ok=True)
            os.chown(directory, 0, group)
            directory.chmod(0o2775)
            # As with the kubelet, the files of a secret change all at once.
            held = {path.name: path.read_bytes() for path in directory.glob("..data/*")}
            if files != held:
                version = directory / f"..{time.monotonic_ns()}"
                version.mkdir()
                for name, content in files.items():
                    (version / name).write_bytes(content)
                    (version / name).chmod(volume.get("secret", {}).get("defaultMode", 0o440))
                    if name not in held:
                        (directory / name).symlink_to(f"..data/{name}")
                (directory / "..next").symlink_to(version.name)
                (directory / "..next").replace(directory / "..data")
                for name in held.keys() - files.keys():
                    (directory / name).unlink()
            self.volumes[volume["name"]] = directory
        return True

    def start(self, container: Document) -> subprocess.Popen[bytes]:
        fields = {"metadata.name": self.name, "metadata.namespace": NAMESPACE, "spec.nodeName": "node-1",
                  "status.hostIP": NODE_ADDRESS}
        variables = {"KUBERNETES_SERVICE_HOST": NODE_ADDRESS, "KUBERNETES_SERVICE_PORT": "6443"}

        def expanded(text: str) -> str:
            return re.sub(r"\$\$|\$\((\w+)\)", lambda one: variables.get(one[1], one[0]) if one[1] else "$", text)

        for one in container.get("env", []):
            path = one.get("valueFrom", {}).get("fieldRef", {}).get("fieldPath")
            variables[one["name"]] = fields[path] if path else expanded(one["value"])
        security, case, devices = self.spec["securityContext"], Path.cwd(), self.home / "dev"
        enter = shlex.join([
            "setpriv", f"--reuid={security['runAsUser']}", f"--regid={security['runAsGroup']}", "--clear-groups",
            "--no-new-privs", "env", "-i", f"PATH={case}/bin:/usr/bin:/bin", *map("=".join, variables.items())])
        lines = [f"mkdir -p {devices}; cd {devices}; ln -sfT /proc/self/fd fd; : >termination-log; chmod 666 term*",
                 "for name in null urandom; do touch $name; mount --bind /dev/$name $name; done",
                 f"mount --rbind {devices} /dev",
                 "for name in var run etc; do mount -t tmpfs -o mode=755 none /$name; done",
                 f"ln -s {case}/hosts /etc/hosts; echo hosts: files >/etc/nsswitch.conf"]
        for mount in container.get("volumeMounts", []):
            mode = "ro" if mount.get("readOnly") else "rw"
            lines.append(f"mount --mkdir --bind -o {mode} {self.volumes[mount['name']]} {mount['mountPath']}")
        script = "\n".join([*lines, "cd /", f'exec {enter} "$@"'])
        with open(f"{self.name}.err", "a") as log:
            process = subprocess.Popen(
                ["ip", "netns", "exec", self.network, "sh", "-ec", script, "-", *map(expanded, container["command"])],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        for name in self.name, self.application:
            Path("exec", name).write_text(f'exec nsenter -t {process.pid} --net --mount {enter} "$@"')
        return process

    def attempt(self, container: Document, phase: str) -> int | None:
        """Runs a container until it exits or the pod is deleted, and returns its exit code."""
        if self.is_deleted.is_set():
            return None
        previous = self.statuses.get(container["name"])
        status = self.statuses[container["name"]] = {
            "name": container["name"], "image": container["image"], "imageID": "", "ready": False, "started": False,
            "restartCount": previous["restartCount"] + 1 if previous else 0, "state": {"running": {"startedAt": now()}},
            "lastState": previous["state"] if previous else {}}
        process = self.process = self.start(container)
        mounted, failures = time.monotonic(), 0
        while not self.is_deleted.wait(0.7) and process.poll() is None:
            if phase == "Running":
                status["started"] = status["started"] or self.passes(container, "startupProbe")
                passes = status["started"] and self.passes(container, "readinessProbe")
                failures = 0 if passes else failures + 1
                self.is_ready = status["ready"] = passes or (self.is_ready and failures < 3)
            self.report(phase)
            if time.monotonic() > mounted + DELAY:
                mounted = time.monotonic()
                self.mount()
        self.is_ready = False
        process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(self.spec["terminationGracePeriodSeconds"])
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        code = process.wait() if process.wait() >= 0 else 128 - process.returncode
        message = (self.home / "dev/termination-log").read_text() if (self.home / "dev").exists() else ""
        status.update(ready=False, started=False, state={"terminated": {"exitCode": code, "message": message}})
        self.report(phase)
        return code

    def passes(self, container: Document, kind: str) -> bool:
        if not (probe := container.get(kind)):
            return True
        if "exec" in probe:
            words = ["sh", f"exec/{self.name}", *probe["exec"]["command"]]
            return subprocess.run(words, capture_output=True, check=False).returncode == 0
        port = next(one["containerPort"] for one in container["ports"] if one["name"] == probe["httpGet"]["port"])
        connection = http.client.HTTPConnection(self.address, port, timeout=probe["timeoutSeconds"])
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status == 200
        return False

    def report(self, phase: str) -> None:
        status: Document = {"phase": phase, "podIP": self.address}
        for key, kind in ("initContainerStatuses", "initContainers"), ("containerStatuses", "containers"):
            names = [one["name"] for one in self.spec.get(kind, [])]
            status[key] = [self.statuses[name] for name in names if name in self.statuses]
        if repr(status) != self.reported:
            ready = {"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": now()}
            patch = {"metadata": {"uid": self.uid}, "status": status | {"conditions": [ready]}}
            if call("PATCH", f"pods/{self.name}/status", patch):
                self.reported = repr(status)

    def kill(self) -> None:
        if self.process:
            self.process.kill()


class Node:
    def __init__(self) -> None:
        self.pods: dict[str, Pod] = {}
        self.seen: set[str] = set()
        # The fewest members that were ready at once, since a case has set it.
        self.fewest = 0
        os.mkdir("exec")
        threading.Thread(target=self.run_forever, daemon=True).start()

    def of(self, application: str) -> list[Pod]:
        return sorted((pod for pod in list(self.pods.values()) if pod.application == application),
                      key=lambda pod: pod.name)

    @property
    def ready(self) -> list[Pod]:
        return [pod for pod in self.of("concord") if pod.is_ready]

    def directory(self, claim: str) -> Path:
        """A new claim of the same name has another directory."""
        return Path("claims", call("GET", f"persistentvolumeclaims/{claim}")["metadata"]["uid"]).absolute()

    def run_forever(self) -> None:
        while True:
            for document in (call("GET", "pods") or {}).get("items", []):
                self.follow(document)
            self.fewest = min(self.fewest, len(self.ready))
            self.publish()
            time.sleep(0.5)

    def follow(self, document: Document) -> None:
        metadata = document["metadata"]
        if not document["spec"].get("nodeName"):
            claims = [call("GET", f"persistentvolumeclaims/{name}") for name in claims_of(document)]
            if all(claim and "deletionTimestamp" not in claim["metadata"] for claim in claims):
                binding = {"metadata": {"name": metadata["name"], "uid": metadata["uid"]}, "target": {"name": "node-1"}}
                call("POST", f"pods/{metadata['name']}/binding", binding)
            return
        is_new = metadata["uid"] not in self.seen
        if is_new:
            self.seen.add(metadata["uid"])
            self.pods[metadata["uid"]] = Pod(self, document)
        if pod := self.pods.get(metadata["uid"]):
            if "deletionTimestamp" in metadata:
                pod.is_deleted.set()
            if is_new:
                threading.Thread(target=pod.live, daemon=True).start()

    def publish(self) -> None:
        """The Service `concord` leads to one ready member."""
        lines = ["127.0.0.1 localhost", *(f"{pod.address} concord concord.{NAMESPACE}.svc" for pod in self.ready[:1]),
                 *(f"{pod.address} {pod.name}.{DOMAIN}" for pod in self.of("concord")
                   if time.monotonic() > pod.born + DELAY)]
        with open("hosts", "r+") as file:
            file.write(("\n".join(lines) + "\n").ljust(1023) + "\n")
