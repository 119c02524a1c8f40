"""Common faults of a secure cluster, one at a time: the doctor finds each, and its advice cures it."""
import os
import signal
import subprocess
import uuid
from pathlib import Path

from advice import command, curing
from launcher import PROGRAMS, ROOT, Member, Process, check, equal, run, secret_flags, until
from operated import MEBIBYTE, Cluster, gauge, on_small_disk


def prepare(member: Member) -> None:
    if member.name == "b":
        on_small_disk(member, 2000)
    if member.name == "c":
        member.wrapper = ["env", f"LD_PRELOAD={Path('faults.so').resolve()}", f"DISK_DATA={Path('c').resolve()}",
                          f"DISK_CONTROL={Path('control').resolve()}"]


def main() -> None:
    run("cc", "-shared", "-fPIC", "-o", "faults.so", ROOT / "Jepsen-style/disk/faults.c")
    Path("control").mkdir()
    cluster = Cluster(prepare)
    cluster.is_well()
    for trouble in (dead_member, slow_disk, full_disk, expiry, full_table, short_history):
        trouble(cluster)
        cluster.is_well()
    lost_quorum(cluster)
    open_cluster()
    too_little_memory()


def dead_member(cluster: Cluster) -> None:
    cluster.type("doctor", "--stop", "a")
    cluster.members[2].process.kill()
    check("trouble: c" in cluster.type("doctor", "--stop", "a", code=1), "the answer does not name the dead member")
    cluster.type("doctor", "--stop", "c")
    cluster.finds("member_down", "from c", "replace-a-member.md")
    cluster.members[2].start()


def slow_disk(cluster: Cluster) -> None:
    def write() -> None:
        cluster.members[2].put("/slow", "")

    def is_slow() -> bool:
        write()
        return "[disk_slow]" in cluster.attempt("doctor").stdout

    Path("control/slow").touch()
    until(is_slow, "the slow disk is found")
    until(lambda: is_slow() and "slow disk of c" in cluster.attempt("doctor", "--stop", "a").stdout, "--stop warns")
    Path("control/slow").unlink()
    until(lambda: not is_slow(), "the disk is fast again")


def full_disk(cluster: Cluster) -> None:
    space = os.statvfs("b.disk")
    run("mount", "-o", f"remount,size={(space.f_blocks - space.f_bavail) * space.f_frsize + 60 * MEBIBYTE}", "b.disk")
    with curing(cluster.findings, "disk_low", "disk of b", "full-disk.md"):
        until(lambda: cluster.members[0].events("finding", id="disk_low"), "the log warns")
        run("mount", "-o", "remount,size=2000m", "b.disk")


def expiry(cluster: Cluster) -> None:
    cluster.add_token("billing", "cluster:read", "--ttl", "3d")
    with curing(cluster.findings, "token_expires") as advice:
        check("billing" not in cluster.type("doctor", token="billing", code=1), "the name is shown without the right")
        cluster.type("doctor", "--fail-on", "error")
        cluster.type(*command(advice, "token update billing"))

    def issue(days: int) -> None:
        cluster.type("tls", "member", "pki", "a", "--host", "127.0.0.1", "--days", days, token="unneeded")
        cluster.members[0].process.signal(signal.SIGHUP)

    issue(5)
    with curing(cluster.findings, "certificate_expires", "of a expires in 4 days"):
        issue(365)


def full_table(cluster: Cluster) -> None:
    member = cluster.members[0]
    cluster.type("settings", "idempotency_keys_max", 5)
    statuses = [member.ask("PUT", "/v1/kv/k", "", {"Idempotency-Key": str(uuid.uuid4())}).status for _ in range(6)]
    equal((statuses[-1], gauge(member, 'concord_table_used{table="idempotency_keys"}')), (429, 5), "a full table")
    with curing(cluster.findings, "table_full", "429") as advice:
        cluster.type(*command(advice, "settings idempotency_keys_max 1000000"))


def short_history(cluster: Cluster) -> None:
    cluster.type("settings", "history_bytes_max", "2MiB")
    cluster.put_all([("/noisy/blob", bytes(100_000))] * 50)
    with curing(cluster.findings, "history_short", "/noisy/ has", "concord quota set /noisy/ --written 1MiB") as advice:
        cluster.type("quota", "set", "/noisy/", "--written", "300KiB")
        equal(sorted(set(cluster.put_all([("/noisy/blob", bytes(100_000))] * 10))), [200, 507], "the paced writes")
        cluster.type("quota", "remove", "/noisy/")
        cluster.type(*command(advice, "settings history_bytes_max"))


def lost_quorum(cluster: Cluster) -> None:
    cluster.type("member", "remove", "c")
    cluster.finds("two_voters", "--join")
    for member in cluster.members[1:]:
        member.process.kill()
    cluster.finds("no_leader")
    cluster.finds("member_down", "from b")
    cluster.members[0].process.kill()
    cluster.type("doctor", "--timeout", "1s", code=4)
    print("without a quorum the doctor says who is missing, and without any member it exits with 4")


def open_cluster() -> None:
    flags = ["--allow-unauthenticated", "--advertise-client", "http://127.0.0.1:7400", *secret_flags()]
    Process("open", [PROGRAMS / "concordd", "serve", "--data", "open", "--listen", "0.0.0.0:7400", *flags])
    words = [f"{PROGRAMS}/concord", "--endpoints", "127.0.0.1:7400", "doctor"]
    until(lambda: "warning: The cluster has no tokens" in subprocess.getoutput(" ".join(words)), "the open cluster")
    print("an open cluster is a warning")


def too_little_memory() -> None:
    member = Member("small").start("--memory", "off")
    for key in range(150):
        member.put(f"/blob-{key}", bytes(MEBIBYTE))
    member.stop()
    equal(member.launch("--memory", "128MiB").process.wait(), 78, "the exit code")
    needed = member.events("memory_too_small")[0]["advice"].split("give it ")[1].split(",")[0].replace(" ", "")
    member.start("--memory", needed)
    print(f"a member whose data does not fit names {needed}, and starts with that")
