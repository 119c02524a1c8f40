"""The doctor says what will lock agents out, and what has, also after a restore. It tells of backups that fail."""
import json
import os
import subprocess
import time
from pathlib import Path

from advice import command, curing
from launcher import PROGRAMS, Process, check, concord, free_port, run, until, urls
from operated import Cluster, gauge

BACKUP = Path(__file__).resolve().parents[3] / "docker/backup"


def try_tokens(secure: Cluster) -> None:
    def listed(name: str) -> dict:
        return next(token for token in secure.json("token", "list")["tokens"] if token["id"] == name)

    secure.add_token("agent", "services:admin:/@machines/,leases:write")
    secure.add_token("lookups", "services:read:/")
    check("used_ago_ms" not in listed("lookups"), "a new token has been used")
    concord("tls", "client", "pki", "web", "--days", "3")
    port = free_port()
    Process("agent", [
        PROGRAMS / "concordd", "agent", "--members", urls(secure.members), "--name", "web", "--ttl", "2s", "--tls-ca",
        "pki/ca.crt", "--tls-cert", "pki/clients/web/client.crt", "--tls-key", "pki/clients/web/client.key",
        "--token-file", "agent.token", "--anonymous-token-file", "lookups.token", "--listen",
        f"127.0.0.1:{port}", "--consul-listen", "off", "--dns-listen", "off"])
    with curing(secure.findings, "agent_certificate_expires", "agent on web expires in 2 days"):
        concord("tls", "client", "pki", "web")

    until(lambda: "used_ago_ms" in listed("lookups"), "the agent tries the anonymous token without a lookup")
    rotation = secure.attempt("token", "rotate", "lookups", "--out", "new.token")
    check("Yet to follow: 127.0.0.1" in rotation.stderr, rotation.stderr)
    check("yet to follow: 127.0.0.1" in secure.type("token", "list"), "the list does not show the old secret's user")
    Path("new.token").replace("lookups.token")
    until(lambda: "previous_users" not in listed("lookups"), "the agent has followed")

    def register() -> None:
        body = {"lease": "none", "address": "127.0.0.1", "port": port, "remove_after": "1h",
                "checks": [{"name": "up", "tcp": f"127.0.0.1:{port}"}]}
        run("curl", "-fsS", "-X", "PUT", "--oauth2-bearer", Path("app.token").read_text().strip(), "--json",
            json.dumps(body), f"http://127.0.0.1:{port}/v1/services/web/one")

    # The program calls no more, but the agent keeps its secret for the day when it must restore the instance.
    secure.add_token("app", "services:write:/")
    register()
    secure.type("token", "rotate", "app", "--out", "app.token")
    with curing(secure.findings, "old_secret_used", "the token app", seconds=60):
        register()

    # As after a restore, the cluster has another secret than the machines.
    secure.type("token", "rotate", "agent", "--overlap", "0s")
    with curing(secure.findings, "token_refused", "127.0.0.1", "the token agent is not valid") as advice:
        check("refused_ago_ms" in listed("agent"), "the list does not show the refusal")
        words = command(advice, "token rotate")[:-1]
        check("must hold the token agent" in secure.attempt(*words, "lookups.token").stderr, "another token's file")
        check("concord_agent" not in secure.type(*words, "agent.token"), "a secret from a file is printed")
    secure.type("token", "revoke", "lookups")
    with curing(secure.findings, "agent_faults", "--anonymous-token-file is wrong", seconds=60):
        secure.finds("token_refused", "lookups has expired or been revoked")
        secure.type("token", "create", "lookups", "--role", "lookups", "--from", "lookups.token")
    secure.is_well()


def try_backups(secure: Cluster) -> None:
    def run_job(**settings: str) -> int:
        environment = {
            "PATH": f"{PROGRAMS}:{os.environ['PATH']}", "CONCORD_ENDPOINTS": urls(secure.members),
            "CONCORD_CA_FILE": "pki/ca.crt", "CONCORD_TOKEN_FILE": "backup.token", "CONCORD_BACKUP_DIRECTORY": "saved"}
        return subprocess.run([BACKUP], env=environment | settings, check=False).returncode

    secure.add_token("backup", "backups:read")
    check(gauge(secure.members[0], "concord_backup_timestamp_seconds") == 0, "a backup before the first")
    began = int(time.time())
    check(run_job(CONCORD_BACKUP_COPY="false") == 1, "the job has succeeded without its copy")
    with curing(secure.findings, "backup_failed", "could not be copied"):
        check(run_job(CONCORD_BACKUP_COPY="true") == 0, "the job has failed")
    until(lambda: gauge(secure.members[0], "concord_backup_timestamp_seconds") >= began, "the backup's time is known")
    for mounted in "disk", "disk/share":
        Path(mounted).mkdir()
        run("mount", "-t", "tmpfs", "tmpfs", mounted)
    check(run_job(CONCORD_BACKUP_TARGET="disk/share") == 0, "the job has failed with its share")
    run("umount", "disk/share")
    check(run_job(CONCORD_BACKUP_TARGET="disk/share") == 1, "the job takes the disk below its share for that")
    check(run_job(CONCORD_BACKUP_EVERY="daily") == 2, "the job takes a word for its period")
    secure.finds("backup_failed", "settings")
    check(run_job(CONCORD_BACKUP_EVERY="1s") == 0, "the job has failed")
    with curing(secure.findings, "backup_overdue", "every 1s") as advice:
        secure.type(*command(advice, "snapshot report"))


def main() -> None:
    secure = Cluster()
    try_backups(secure)
    try_tokens(secure)
