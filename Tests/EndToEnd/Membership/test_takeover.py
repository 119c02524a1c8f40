"""A cluster that takes over stops its ancestors, and nobody returns to one. A drill harms nobody."""
import contextlib
import ctypes
import os
import shutil
import signal
import socket
import sys
import time
from pathlib import Path
from typing import Any

from advice import curing, doctor_of
from launcher import (
    ENVIRONMENT,
    LOOPBACK,
    PROGRAMS,
    ROOT,
    Member,
    Process,
    check,
    client_settings,
    equal,
    form_secure,
    run,
    start_all,
    trusting,
    typed,
    until,
    urls,
)

SUPERSEDED = 69
IN_MOVED_TO, IN_CREATE = 0x80, 0x100


def secret(name: str, flag: str = "--cluster-secret-file") -> list[str]:
    if not Path(name).exists():
        Path(name).touch(0o600)
        Path(name).write_text(os.urandom(32).hex())
    return [flag, name]


def old_cluster(host: str = LOOPBACK) -> list[Member]:
    members = form_secure([Member(name, host, flags=secret("first")) for name in "abc"])
    members[0].put("/site", "old")
    members[0].concord("snapshot", "save", "backup")
    return members


def restore_words(member: Member, *flags: str, source: str = "backup") -> list[object]:
    return [PROGRAMS / "concordd", "restore", *flags, "--from", source, "--data", member.name, "--name", member.name,
            "--peer-listen", member.peer]


def restored(name: str, purpose: str = "--take-over", port: int | None = None, source: str = "backup") -> Member:
    member = Member(name, port=port, flags=secret("first")).with_certificate()
    member.token = Path("admin.token").read_text().strip()
    run(*restore_words(member, purpose, "--lease-wait", "0s", source=source))
    return member


def kill(members: list[Member]) -> None:
    for member in members:
        member.process.kill()


def stop_for_good(members: list[Member], seconds: float = 5) -> None:
    deadline = time.monotonic() + seconds
    for member in members:
        equal(member.process.wait(max(deadline - time.monotonic(), 0)), SUPERSEDED, f"the exit of {member.name}")
        check("has taken over" in member.events("cluster_superseded")[0]["reason"], "the reason is not given")


def token(member: Member) -> int:
    return int(member.concord("lock", "/job", "--", "printenv", "CONCORD_FENCING_TOKEN"))


def a_takeover_needs_a_purpose_and_waits_for_the_old_cluster() -> None:
    old, new = old_cluster(), Member("d")
    check("--take-over" in run(*restore_words(new), code=2), "a restore has a default")
    check("still has a quorum" in run(*restore_words(new, "--take-over"), code=73), "the old quorum is ignored")
    kill(old[:2])
    until(lambda: not old[2].is_ready(), "the survivor has no quorum")
    until(lambda: "s ago." in typed(old[2:], "doctor").stdout, "the doctor says how old the survivor's data is")
    # The files' times are too coarse to show the order in which they appear.
    libc = ctypes.CDLL(None)
    events = libc.inotify_init()
    check(libc.inotify_add_watch(events, b"d", IN_CREATE | IN_MOVED_TO) >= 0, "the directory cannot be watched")
    began = time.monotonic()
    run(*restore_words(new, "--take-over"))
    check(time.monotonic() - began >= 15, "a lease that the backup lacks may still last")
    names = os.read(events, 1 << 16)
    is_in_order = names.index(b"takeover\0") < names.index(b"member\0")
    check(is_in_order, "a power cut can leave a member without the old addresses")


def old_members_that_start_serve_nothing() -> None:
    old = old_cluster()
    kill(old)
    # Only the old members know where to dial.
    new = restored("d", port=old[0].port)
    Path("d/takeover").unlink()
    new.start().put("/site", "new")
    # Their attempts at the successor hang, while they have a quorum.
    new.process.signal(signal.SIGSTOP)
    for member in old[1:]:
        member.launch()
    until(lambda: all(member.events("ready") for member in old[1:]), "the old members have a leader")
    with contextlib.closing(old[1].connect(trusting())) as connection:
        connection.timeout = 0.2
        with contextlib.suppress(OSError):
            connection.request("GET", "/livez")
            check(not connection.getresponse(), "an old member serves before it has tried its peers")
    new.process.signal(signal.SIGCONT)
    stop_for_good(old[1:])
    new.stop()
    stop_for_good([member.launch() for member in old[1:]], 30)


def old_members_that_return_wait_for_a_successor_at_a_new_address() -> None:
    run("ip", "address", "add", "10.9.0.1/32", "dev", "lo")
    old = old_cluster("10.9.0.1")
    old[0].flags += ["--dns-listen", "10.9.0.1:5353"]
    kill(old)
    new = restored("d").start()
    time.sleep(5)
    # Its next attempt comes only when they have a leader.
    new.process.signal(signal.SIGSTOP)
    for member in old:
        member.launch()
    until(lambda: any(member.events("ready") for member in old), "the old members have a leader")
    with contextlib.closing(old[0].connect(trusting())) as connection, contextlib.suppress(OSError):
        connection.timeout = 0.2
        connection.request("GET", "/livez")
        check(not connection.getresponse(), "an old member serves before a successor could dial it")
    with socket.socket(type=socket.SOCK_DGRAM) as resolver, contextlib.suppress(OSError):
        resolver.settimeout(0.2)
        resolver.sendto(bytes.fromhex("000100000001000000000000") + b"\3web\7concord\0\0\1\0\1", ("10.9.0.1", 5353))
        check(not resolver.recv(512), "an old member answers a query of DNS meanwhile")
    new.process.signal(signal.SIGCONT)
    stop_for_good(old)


def the_old_addresses_outlive_the_restored_member_and_a_second_restore() -> None:
    old = old_cluster()
    kill(old)
    first = restored("d").start().at_highest_level()
    joiner = Member("e", flags=[*secret("first"), "--join", first.url, "--join-token-file", "admin.token"])
    joiner.token = first.token
    joiner.with_certificate().start()
    until(lambda: typed([joiner], "member", "remove", "d", "--wait").returncode == 0, "the restored member is removed")
    first.process.wait(10)
    stop_for_good([old[0].launch()], 10)
    joiner.concord("snapshot", "save", "second")
    joiner.stop()
    restored("f", source="second").start()
    stop_for_good([old[1].launch(), joiner.launch()], 10)


def members_that_joined_after_the_backup_stop_too() -> None:
    first = form_secure([Member("a", flags=secret("first"))])[0]
    first.concord("snapshot", "save", "backup")
    later = [Member(name, flags=[*secret("first"), "--join", first.url, "--join-token-file", "admin.token"])
             for name in "bc"]
    for member in later:
        member.token = first.token
        member.with_certificate().start()
    kill([first, *later])
    new = restored("d").start()
    stop_for_good([first.launch()], 10)
    new.stop()
    start_all(later)
    new.start()
    stop_for_good(later)


def running_members_stop_when_the_link_returns() -> None:
    old = old_cluster()
    kill(old)
    new = restored("d").start()
    # The successor's secret is rotated twice before the old site returns.
    for flags in [secret("second") + secret("first", "--previous-cluster-secret-file"), secret("third")]:
        new.stop()
        new.flags = flags
        new.start()
    new.process.signal(signal.SIGSTOP)
    start_all(old)
    new.process.signal(signal.SIGCONT)
    stop_for_good(old)
    joiner = Member("e", flags=[*secret("third"), "--join", new.url, "--join-token-file", "admin.token"])
    joiner.token = new.token
    doctor = doctor_of([new])
    with curing(doctor, "one_voter", "--join"):
        equal(joiner.with_certificate().start().value("/site"), b"old", "what a member that joins the successor reads")


def of_two_successors_the_later_wins() -> None:
    old = old_cluster()
    tokens = [token(old[0])]
    kill(old)
    first = restored("d", port=old[0].port).start()
    tokens.append(token(first))
    first.stop()
    second = restored("e").start()
    tokens.append(token(second))
    stop_for_good([first.launch()], 10)
    # The way back: the old cluster's data is chosen after all.
    second.stop()
    shutil.move("b", "b.old")
    back = restored("b", port=old[1].port, source="b.old").start()
    tokens.append(token(back))
    stop_for_good([second.launch()], 10)
    equal(sorted(set(tokens)), tokens, "the fencing tokens in their order")
    epoch = int(back.ask("GET", "/v1/kv/site").headers["Concord-Epoch"])
    back.stop()
    time.sleep(3)
    later = int(restored("f", source="b").start().ask("GET", "/v1/kv/site").headers["Concord-Epoch"])
    check(epoch < later < epoch + 1000, f"the epoch {later} follows {epoch}, and a later restore would not reach it")


def a_drill_or_a_stranger_stops_nobody() -> None:
    old = old_cluster()
    kill(old)
    stranger = restored("e")
    stranger.flags = secret("guess")
    stranger.start()
    drill = restored("d", "--drill", port=old[0].port).start()
    start_all(old[1:])
    until(lambda: old[1].events("peer_refused", reason="other_cluster") and
          old[1].events("peer_refused", reason="wrong_secret"), "an old member meets both", 60)
    old[1].put("/site", "still old")
    check(drill.is_ready(), "the drill has stopped")
    doctor = doctor_of([stranger])
    until(lambda: "[old_member_runs]" in typed([stranger], "doctor").stdout, "the doctor names the old members")
    with curing(doctor, "old_member_runs", "Stop it"):
        kill(old[1:])


def the_doctor_names_an_old_member_behind_another_authority() -> None:
    old = old_cluster()
    kill(old)
    Path("pki").rename("old-pki")
    old[0].tls_directory = "old-pki/members/a"
    new = restored("d").start()
    old[0].launch()
    until(lambda: "TLS keeps it from hearing" in typed([new], "doctor").stdout, "the doctor names the old member")


CLIENT = """
import concord, time
with concord.Client() as client:
    while True:
        try:
            print(client.put("/written", "by the library").revision, flush=True)
        except concord.ConcordError:
            pass
        time.sleep(0.1)
"""


def clients_never_return_while_the_link_is_cut() -> None:
    old = old_cluster()
    kill(old)
    new = restored("d")
    # Without the old secret, the two sites never learn of each other.
    new.flags = secret("other")
    new.start().put("/site", "new")
    agent, consul = Member("agent"), Member("consul")
    consul.token = new.token
    agent.token = new.token
    agent.process = Process("agent", [
        PROGRAMS / "concordd", "agent", "--members", urls([*old, new]), "--name", "web", "--id", "web",
        "--address", agent.host, "--listen", f"{agent.host}:{agent.port}", "--tls-ca", "pki/ca.crt",
        "--token-file", "admin.token", "--consul-listen", f"{consul.host}:{consul.port}", "--dns-listen", "off"])
    settings = ENVIRONMENT | client_settings([*old, new]) | {"PYTHONPATH": str(ROOT / "Sources/Client/python/src")}
    library = Process("library", [sys.executable, "-B", "-c", CLIENT], settings)
    watch = Process("watch", [PROGRAMS / "concord", "watch", "/site"], settings)

    def site() -> Any:
        with contextlib.suppress(OSError):
            return agent.ask("GET", "/v1/kv/site?raw&timeout=1s").body

    until(lambda: site() == b"new" and library.out, "the agent and the library use the successor")
    until(lambda: new.put("/site", "new") and "new" in watch.out, "the command watches the successor")
    start_all(old)
    report = typed([old[0], new], "doctor").stdout
    check(f"{old[0].url} belongs to an old cluster" in report, f"the doctor says: {report}")
    # A command under a lock counts as having seen that lock's cluster.
    nested = new.concord("lock", "/job", "--", PROGRAMS / "concord", "-e", urls([old[0], new]), "get", "/site")
    equal(nested.strip(), "new", "what a nested command reads")
    new.stop()
    for _ in range(8):
        with contextlib.suppress(OSError):
            check(consul.ask("PUT", "/v1/kv/flat", b"1").status >= 500, "the agent's port for Consul has gone back")
        old[0].put("/site", "ancient")
        check(site() not in (b"old", b"ancient"), "the agent has gone back")
        time.sleep(0.5)
    equal(old[0].ask("GET", "/v1/kv/written").status, 404, "what the library has written to the old cluster")
    check("ancient" not in watch.out and "old" not in watch.out, f"the command has gone back: {watch.out}")
    written = library.out
    new.start().put("/site", "newer")
    until(lambda: site() == b"newer" and library.out != written and "newer" in watch.out, "all carry on")


CASES = [
    a_takeover_needs_a_purpose_and_waits_for_the_old_cluster,
    old_members_that_start_serve_nothing,
    old_members_that_return_wait_for_a_successor_at_a_new_address,
    the_old_addresses_outlive_the_restored_member_and_a_second_restore,
    members_that_joined_after_the_backup_stop_too,
    running_members_stop_when_the_link_returns,
    of_two_successors_the_later_wins,
    a_drill_or_a_stranger_stops_nobody,
    the_doctor_names_an_old_member_behind_another_authority,
    clients_never_return_while_the_link_is_cut,
]
