"""Lets Debian's cron run the lines of docs/guides/schedules.md on three machines, with TLS and tokens.

The cluster has no quorum for 30 s when cron calls, and again while the job runs. The job must run once and to its end,
and cron must mail only that the calls wait for the cluster.
It needs root for its own /etc, /usr and crontabs, and takes up to three minutes.
"""
import os
import shutil
import signal
import sys
import time
from pathlib import Path

from launcher import (
    ENVIRONMENT,
    PROGRAMS,
    ROOT,
    Member,
    Process,
    check,
    client_settings,
    concord,
    form_secure,
    run,
    secret_flags,
    until,
)
from packages import needs, unpack

CRON = ROOT / ".build/cron"
HOME = Path("/run/report")
OUTAGE = 30
JOB = """#!/bin/sh
echo "start $CONCORD_OCCURRENCE" >>runs
until [ -e may-end ]; do sleep 0.2; done
echo end >>runs
"""


def block(name: str) -> str:
    return run("bash", ROOT / ".ci/block", ROOT / "docs/guides/schedules.md", name)


def isolate() -> None:
    """Keeps all changes, and the machine's own crontabs, out of sight."""
    layers = Path("layers").resolve()
    layers.mkdir()
    run("mount", "-t", "tmpfs", "layers", layers)
    for name in ("etc", "usr"):
        upper, work = layers / name, layers / f"{name}-work"
        upper.mkdir()
        work.mkdir()
        run("mount", "-t", "overlay", name, "-o", f"lowerdir=/{name},upperdir={upper},workdir={work}", f"/{name}")
    Path("/etc/cron.d").mkdir(exist_ok=True)
    Path("/etc/crontab").unlink(missing_ok=True)
    for directory in ("/etc/cron.d", "/run", "/var/spool"):
        run("mount", "-t", "tmpfs", "-o", "mode=755", "empty", directory)


def script(path: Path, text: str) -> None:
    path.unlink(missing_ok=True)
    path.write_text(text)
    path.chmod(0o755)


def follow_guide() -> None:
    """Does what the guide tells its reader, for a user named report."""
    run("bash", "-ec", block("token"))
    run("useradd", "--no-log-init", "--home-dir", HOME, "--create-home", "report")
    run("install", PROGRAMS / "concord", "/usr/local/bin/")
    run("install", "-D", "-m", "600", "-o", "report", "-t", "/etc/concord", "report.token", "pki/ca.crt")
    script(HOME / "send-report", JOB)
    script(Path("/usr/sbin/sendmail"), f"#!/bin/sh\nsed '1,/^$/d' >>{HOME}/mail\n")
    shutil.copy(CRON / "etc/pam.d/cron", "/etc/pam.d")
    Path("crontab").write_text(block("variables") + block("crontab"))
    run("install", "-D", "-m", "600", "-o", "report", "crontab", "/var/spool/cron/crontabs/report")


def move_london() -> int:
    """Gives London the offset at which it will soon be 07:00 there, and returns that time."""
    due = (int(time.time()) + 15) // 60 * 60 + 60
    minutes = (7 * 60 - due // 60 + 720) % 1440 - 720
    offset = f"{'-' if minutes < 0 else ''}{abs(minutes) // 60}:{abs(minutes) % 60:02}"
    Path("london").write_text(f"Zone Europe/London {offset} - LON\n")
    run("zic", "london")
    return due


def runs() -> list[str]:
    return (HOME / "runs").read_text().splitlines() if (HOME / "runs").exists() else []


def callers() -> int:
    """Counts the processes of `concord` that cron has started."""
    count = 0
    for process in Path("/proc").glob("[0-9]*"):
        try:
            count += (process / "cmdline").read_bytes().startswith(b"concord\0lock\0")
        except OSError:
            continue
    return count


def trial() -> None:
    isolate()
    members = [Member(name, f"10.0.0.{number}", 7400, secret_flags()) for number, name in enumerate("abc", 1)]
    for member in members:
        run("ip", "address", "add", f"{member.host}/32", "dev", "lo")
    ENVIRONMENT.update(client_settings(form_secure(members)))
    follow_guide()
    due = move_london()
    for number in range(3):
        # Each daemon needs a place of its own for its process id.
        own_run = f"mount -t tmpfs run /mnt && mkdir /mnt/report && mount --bind {HOME} /mnt/report"
        command = f"{own_run} && mount --rbind /mnt /run && exec {CRON}/usr/sbin/cron -f"
        Process(f"cron-{number}", ["unshare", "--mount", "sh", "-c", command], {**ENVIRONMENT, "TZ": "Europe/London"})

    time.sleep(max(0, due - 2 - time.time()))
    for member in members[:2]:
        member.stop(signal.SIGKILL)
    until(lambda: callers() >= 3, "cron calls on every machine")
    time.sleep(OUTAGE)
    check(not runs(), "the job started without a quorum")
    for member in members[:2]:
        member.launch()
    until(runs, "the job starts once the quorum is back", seconds=90)
    print(f"ok: the job started {time.time() - due:.0f} s after its time, when the killed members were back")

    for member in members[1:]:
        member.process.signal(signal.SIGSTOP)
    time.sleep(OUTAGE)
    for member in members[1:]:
        member.process.signal(signal.SIGCONT)
    (HOME / "may-end").touch()
    until(lambda: callers() == 0, "all calls end", seconds=90)
    check(len(runs()) == 2 and runs()[0].endswith("T07:00") and runs()[1] == "end", f"the job has logged {runs()}")
    shown = concord("schedules", "show", "/report")
    check("state: ok; missed: 0" in shown and shown.count("succeeded") == 1, shown)
    print(f"ok: it ran once and to its end, although two members were frozen for {OUTAGE} s")


def install() -> None:
    check(os.geteuid() == 0, "run this part as root")
    needs("openssl", "tzdata")
    if not (CRON / "usr/sbin/cron").exists():
        unpack(CRON, lambda: ["cron"])


def main() -> None:
    try:
        trial()
    finally:
        mail = (HOME / "mail").read_text() if (HOME / "mail").exists() else ""
        print(mail, end="", file=sys.stderr)
    notices = mail.count("concord lock: waiting for the cluster: ")
    check(notices >= 3, "not every machine has reported the outage")
    check(notices == len(mail.splitlines()), "cron had something else to mail")
