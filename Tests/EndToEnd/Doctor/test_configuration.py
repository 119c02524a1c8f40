"""Clusters that are set up wrongly, or run out of room: the doctor names each mistake, and its advice cures it."""
import os
import shutil
import signal
import socket
import time
from pathlib import Path

from advice import command, curing, doctor_of
from launcher import PROGRAMS, Member, Process, attempt, check, cluster, concord, free_port, run, start_all, until, urls
from operated import CALM, MEBIBYTE, gauge, on_small_disk


def restart(member: Member, *flags: str) -> None:
    member.stop()
    member.start(*flags)


def write_secret(name: str) -> str:
    Path(name).touch(0o600)
    Path(name).write_text(f"a secret that is called {name}")
    return name


def forming() -> None:
    members = cluster([Member(name, flags=CALM) for name in "xyz"])
    x, y, z = members
    doctor = doctor_of(members)
    x.launch()
    with curing(doctor, "not_formed", "Start all members"):
        right, y.flags = y.flags, [*CALM, "--cluster", f"x={x.peer},y={y.peer}"]
        y.launch()
        z.launch()
        x.logged("cluster_list_differs")
        # The line is not repeated, and most others count for 15 s.
        time.sleep(17)
        with curing(doctor, "cluster_list_differs", "the same --cluster"):
            y.process.kill()
            y.flags = right
            y.start()
    y.process.kill()
    z.process.kill()
    with curing(doctor, "no_leader", "Start the members that are down"):
        start_all([y, z])

    shutil.rmtree(z.name)
    with curing(doctor, "directory_removed", "replace this member"):
        z.process.kill()
        concord("--endpoints", urls([x, y]), "member", "remove", "z", "--wait")
        members.remove(z)
    stranger = Member("w", flags=CALM).start()
    with curing(doctor, "two_voters", "Start a third with --join"):
        members.append(stranger)
        with curing(doctor, "other_cluster", "--join with an empty directory"):
            stranger.stop()
            shutil.rmtree(stranger.name)
            stranger.start("--join", x.url)
    Member("v", flags=CALM).launch("--join", x.url, "--advertise-peer", f"127.0.0.1:{free_port()}")
    with curing(doctor, "membership_changing") as advice:
        x.concord(*command(advice, "member cancel"))


def settings() -> None:
    member = Member().with_certificate()
    member.flags += ["--cluster-secret-file", write_secret("secret")]
    member.wrapper = ["env", "CONCORD_HEARTBEET=40ms"]
    doctor = doctor_of([member.start()])
    with curing(doctor, "unknown_variable", "CONCORD_HEARTBEAT"):
        member.wrapper = ["env", "CONCORD_HEARTBEAT=40ms"]
        restart(member)
    restart(member, "--allowed-host", "büro.example")
    with curing(doctor, "allowed_host_ignored", "in ASCII"):
        restart(member, "--allowed-host", "xn--bro-hoa.example")
    restart(member, "--previous-cluster-secret-file", write_secret("previous"))
    with curing(doctor, "previous_secret_accepted", "restart without"):
        restart(member)
    restart(member, "--tls-mode", "optional")
    with curing(doctor, "plaintext_accepted", "restart without"):
        restart(member)
    os.symlink("a", "b")
    member.name = "b"
    restart(member)
    with curing(doctor, "name_ignored", "kept a"):
        member.name = "a"
        restart(member)
    restart(member, "--probe-allow", "127.0.0.1")
    port = free_port()
    member.concord("service", "add", "web", "--address", "127.0.0.1", "--port", port, "--check-tcp", port)
    restart(member)
    with curing(doctor, "probes_not_allowed", "--probe-allow"):
        restart(member, "--probe-allow", "127.0.0.1")
    key = Path(f"{member.tls_directory}/server.key")
    right = key.read_bytes()
    key.write_bytes(right[:100])
    member.process.signal(signal.SIGHUP)
    # Without a signal, a member reads the files once a minute.
    with curing(doctor, "tls_reload_failed", "correct the files", seconds=90):
        key.write_bytes(right)


def unit_file() -> None:
    """The file has what systemd would have put into the environment."""
    file, member = Path("concord.env"), Member()
    file.write_text("CONCORD_HEARTBEAT=40ms\n")
    member.wrapper = ["env", "CONCORD_HEARTBEAT=40ms", f"CONCORD_ENVIRONMENT_FILE={file}"]
    # Root reads every file, unless it has lost this right.
    member.wrapper += ["setpriv", "--bounding-set", "-dac_override,-dac_read_search"]
    doctor = doctor_of([member.start()])
    for text, words in [("CONCORD_HEARTBEAT=often", "'often' is not a valid value"),
                        ("CONCORD_TLS_DIR=missing", "missing/"), ("export CONCORD_HEARTBEAT=40ms", "'export'")]:
        file.write_text(text)
        with curing(doctor, "cannot_restart", words):
            file.write_text("CONCORD_HEARTBEAT=30ms\n")
    file.chmod(0)
    with curing(doctor, "not_examined", "could start again", "Let it read that file"):
        check("healthy" not in member.concord("doctor"), "unread settings count as healthy")
        file.chmod(0o644)


def next_start() -> None:
    """Settings that are valid, but with which this member could not come back on this machine."""
    port, file, users = free_port(), Path("concord.env"), Path("users.jaas")
    users.write_text('Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="password"; };')
    good = "".join(f"CONCORD_{line}\n" for line in [
        "DATA=data", f"CLUSTER_SECRET_FILE={write_secret('secret')}", f"ZOOKEEPER_LISTEN=127.0.0.1:{port}",
        f"ZOOKEEPER_SASL_FILE={users}"])
    file.write_text(good)
    member = Member()
    Process("a", [PROGRAMS / "concordd", "serve", "--config", file, "--listen", f"127.0.0.1:{member.port}",
                  "--peer-listen", member.peer])
    doctor = doctor_of([member])
    until(doctor, "the member answers")
    # The member's own port will be free, and its peers know the previous secret.
    sound = (f"{good}CONCORD_ZOOKEEPER_LISTEN=127.0.0.1:{free_port()}\nCONCORD_CONSUL_LISTEN=127.0.0.1:{port}\n"
             f"CONCORD_CLUSTER_SECRET_FILE={write_secret('new')}\nCONCORD_PREVIOUS_CLUSTER_SECRET_FILE=secret\n"
             "CONCORD_AUDIT_LOG=audit.log\nCONCORD_DATA=./data/\n")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for line, words in [("ALLOW_UNAUTHENTICATED=true\nCONCORD_DNS_LISTEN=10.9.9.9:8600", "listen on 10.9.9.9"),
                            (f"CONSUL_LISTEN=127.0.0.1:{taken.getsockname()[1]}", "already in use"),
                            ("AUDIT_LOG=missing/log", "missing/log"), ("ADMIN_SOCKET=missing/sock", "missing/sock"),
                            ("DATA=other", "does not hold its data"), (f"CLUSTER_ID={1:032}", "belongs to cluster"),
                            ("CLUSTER_SECRET_FILE=new", "secret has changed")]:
            file.write_text(f"{good}CONCORD_{line}\n")
            with curing(doctor, "cannot_restart", words):
                file.write_text(sound)
    check(not Path("audit.log").exists() and not Path("other").exists(), "the check has created a file")
    file.write_text(good)
    shutil.copy("new", "secret")
    with curing(doctor, "cannot_restart", "secret has changed"):
        write_secret("secret")
    moved = users.rename("moved")
    with curing(doctor, "cannot_restart", str(users)):
        moved.rename(users)


def access() -> None:
    run("ip", "address", "add", "10.9.0.1/32", "dev", "lo")
    flags = ["--allow-unauthenticated", "--cluster-secret-file", write_secret("secret")]
    member = Member(host="10.9.0.1", flags=flags).start()
    doctor = doctor_of([member])
    with curing(doctor, "open_cluster", "who reaches a client port", "concord token init"):
        restart(member.with_certificate())
        member.require_tokens()
    certificates, member.tls_directory = member.tls_directory, None
    restart(member)
    with curing(doctor, "plaintext", "--tls-dir"):
        member.tls_directory = certificates
        restart(member)
    secure = ["--zookeeper-listen", f"10.9.0.1:{free_port()}"]
    restart(member, *secure, "--zookeeper-plain-listen", f"10.9.0.1:{free_port()}")
    with curing(doctor, "plaintext", "--zookeeper-plain-listen"):
        restart(member, *secure)


def limits() -> None:
    member = Member().start()
    doctor = doctor_of([member])
    member.put("/a&b/value", bytes(900_000))
    member.concord("quota", "set", "/a&b/", "--bytes", "1MiB")
    with curing(doctor, "quota_full", "concord du '/a&b/'", "concord quota set"):
        check("/a&b/value" in member.concord("du", "/a&b/"), "du does not show the prefix")
        member.concord("quota", "set", "/a&b/", "--bytes", "2MiB")
    member.concord("settings", "state_bytes_max", "1MiB")
    with curing(doctor, "state_full", "/a&b/value has") as advice:
        member.concord(*command(advice, "settings"))


def memory() -> None:
    member = Member().start("--memory", "128MiB")
    doctor = doctor_of([member])
    for _ in range(40):
        member.put("/blob", bytes(MEBIBYTE))
    # For its first minute, such a history is history_short.
    with curing(doctor, "history_limited", "twice the memory", seconds=90):
        restart(member, "--memory", "256MiB")
    # A real control group with so low a limit might end the member.
    run("mount", "-t", "tmpfs", "none", "/sys/fs/cgroup")
    Path("/sys/fs/cgroup/memory").mkdir()
    restart(member)

    def allow(factor: float) -> None:
        limit = int(factor * gauge(member, "process_resident_memory_bytes"))
        for file in ("memory.max", "memory/memory.limit_in_bytes"):
            Path("/sys/fs/cgroup", file).write_text(str(limit))

    allow(1)
    with curing(doctor, "memory_high", "Give it more"):
        allow(4)
    run("umount", "/sys/fs/cgroup")


def full_disk() -> None:
    member = Member()
    on_small_disk(member, 400)
    doctor = doctor_of([member.start()])
    space = os.statvfs("a.disk")
    run("fallocate", "--length", space.f_bavail * space.f_frsize, "a.disk/filler")
    until(lambda: member.ask("PUT", "/v1/kv/blob", bytes(MEBIBYTE)).status == 507, "a write is refused")
    with curing(doctor, "disk_full", "Remove other programs' files"):
        Path("a.disk/filler").unlink()
    until(lambda: member.ask("PUT", "/v1/kv/blob", bytes(MEBIBYTE)).status < 300, "a write succeeds again")


def inodes() -> None:
    member = Member()
    on_small_disk(member, 400)
    run("mount", "-o", "remount,nr_inodes=200", "a.disk")
    doctor = doctor_of([member.start()])
    for number in range(150):
        Path(f"a.disk/others/{number}").mkdir(parents=True)
    with curing(doctor, "inodes_low", "Remove other programs' files"):
        shutil.rmtree("a.disk/others")


def jobs() -> None:
    shutil.copytree("/usr/share/zoneinfo/Europe", "zones/Europe")
    member = Member()
    member.wrapper = ["env", "TZDIR=zones"]
    doctor = doctor_of([member.start()])
    report = ["--endpoints", member.url, "lock", "/report", "--once-per", "7d"]
    concord(*report, "--", "false", code=1)
    with curing(doctor, "schedule_failed", "/report", "--retry") as advice:
        concord("--endpoints", member.url, "doctor", code=1)
        check("failed" in member.concord(*command(advice, "schedules show")), "the run is not shown")
        concord(*report, "--retry", "--", "true")
    member.concord("lock", "/retired", "--once-per", "2s", "--", "true")
    with curing(doctor, "schedule_late", "/retired") as advice:
        member.concord(*command(advice, "schedules forget"))
    member.concord("lock", "/london", "--cron", "* * * * *", "--zone", "Europe/London", "--", "true")
    Path("zones/Europe/London").rename("London")
    restart(member)
    # A member reads a zone's file once a minute.
    with curing(doctor, "schedule_zone_unknown", "Europe/London", "tzdata", seconds=90):
        Path("London").rename("zones/Europe/London")


def audit_log() -> None:
    for path, fails in [(".", True), ("new/", True), ("nowhere/log", True), ("log", False), ("data/log", False),
                        ("/var/log/concord/audit.log", False)]:
        words = [f"{PROGRAMS}/concordd", "serve", "--check", "--data", "data", "--audit-log", path]
        result = attempt(*words)
        check(result.returncode == 0 and ("a start would fail" in result.stderr) == fails, f"{path}: {result.stderr}")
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


CASES = [forming, settings, unit_file, next_start, access, limits, memory, full_disk, inodes, jobs, audit_log,
         other_authority, advertised_url]
