"""Slips that a running member does not feel: an audit log's path, another authority, and a wrong advertised URL."""
import shutil
import subprocess
from argparse import Namespace
from pathlib import Path

from advice import curing, doctor_of
from launcher import ENVIRONMENT, PROGRAMS, Member, check, concord, free_port


def main(_: Namespace) -> None:
    audit_log()
    other_authority()
    advertised_url()


def audit_log() -> None:
    for path, fails in [(".", True), ("new/", True), ("nowhere/log", True), ("log", False), ("data/log", False),
                        ("/var/log/concord/audit.log", False)]:
        words = [f"{PROGRAMS}/concordd", "serve", "--check", "--data", "data", "--audit-log", path]
        said = subprocess.run(words, env=ENVIRONMENT, capture_output=True, text=True, check=True).stderr
        check(("a start would fail" in said) == fails, f"--audit-log {path}: {said}")
    member, log = Member("a").start("--audit-log", "log"), Path("log")
    log.unlink()
    log.mkdir()
    with curing(doctor_of([member]), "cannot_restart", "names a directory"):
        log.rmdir()
    member.stop()


def other_authority() -> None:
    member = Member("b").with_certificate().start()
    concord("tls", "init", "other")
    concord("tls", "member", "other", "b", "--host", member.host)
    shutil.copytree("other/members/b", "pki/members/b", dirs_exist_ok=True)
    with curing(doctor_of([member]), "cannot_restart", "from another authority"):
        member.with_certificate()
    member.stop()


def advertised_url() -> None:
    other = Member("c").start()
    for url, words in [(f"http://127.0.0.1:{free_port()}", "which it advertises"), (other.url, "c answers there")]:
        member = Member("d").start("--advertise-client", url)
        said = member.concord("doctor")
        check(words in said and "healthy" not in said, said)
        member.stop()
    check("healthy" in other.concord("doctor"), "a right URL is a finding")
