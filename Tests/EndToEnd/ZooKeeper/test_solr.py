"""Runs conda-forge's Apache Solr on a cluster of three, and checks the ZooKeeper status that its dashboard shows."""
import shutil
from pathlib import Path

from launcher import ENVIRONMENT, LOOPBACK, ROOT, Process, check, free_port, run, until
from servers import SMALL_JVM, http_get, mode, start_ensemble

INSTALLATION = ROOT / ".build/solr"
SOLR = INSTALLATION / "libexec/apache-solr"


def install():
    if not SOLR.exists():
        check(shutil.which("micromamba"), "install micromamba, which fetches Solr from conda-forge")
        run("micromamba", "create", "-yq", "-p", INSTALLATION, "-c", "conda-forge", "--no-deps", "apache-solr=9.10.1")


def main(original=False):
    ensemble, port, home = start_ensemble(original), free_port(), Path("solr").resolve()
    home.mkdir()
    settings = {"SOLR_JETTY_HOST": LOOPBACK, "SOLR_HOST": LOOPBACK, "SOLR_HOME": home, "SOLR_LOGS_DIR": home,
                "SOLR_PID_DIR": home, "STOP_PORT": port + 1, "SOLR_ULIMIT_CHECKS": "false",
                "GC_TUNE": " ".join(SMALL_JVM)}
    solr = Process("solr", [SOLR / "bin/solr", "start", "-f", "--force", "-p", port, "-z", ensemble.hosts],
                   env=ENVIRONMENT | {name: str(value) for name, value in settings.items()})

    def status():
        check(solr.is_running(), "Solr has exited")
        return (http_get(f"http://{LOOPBACK}:{port}/solr/admin/zookeeper/status") or {}).get("zkStatus", {})

    def wait_for(colour):
        until(lambda: status().get("status") == colour, lambda: f"a {colour} status, not {status()}", 120)

    wait_for("green")
    follower = next(server for server in ensemble.servers if mode(server) == "follower")
    follower.process.kill()
    wait_for("yellow")
    ensemble.start(follower)
    wait_for("green")
