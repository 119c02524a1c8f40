"""A PostgreSQL is registered once, and checked across its own restart and that of the whole cluster."""
import re
import signal

from launcher import ENVIRONMENT, ROOT, Process, equal, leader, run, start_all, until
from packages import unpack
from support import ALLOW_LOOPBACK, AS_NOBODY, CALM, Service, becomes, bound, dig, founders, stays

HOST, PORT = "127.0.0.2", 5432
INSTANCE = f"{HOST}:{PORT}"
UNPACKED = ROOT / ".build/postgresql"


def packages() -> list[str]:
    """Returns the server, the client, and the libraries that they need and this machine lacks."""
    version = re.findall(r"postgresql-(\d+)", run("apt-cache", "depends", "postgresql"))[0]
    plan = run("apt-get", "install", "--simulate", "--no-install-recommends", f"postgresql-{version}")
    return [f"postgresql-{version}", f"postgresql-client-{version}", *re.findall(r"^Inst (lib\S+)", plan, re.MULTILINE)]


def install() -> None:
    unpack(UNPACKED, packages)


def main() -> None:
    programs = next(UNPACKED.glob("usr/lib/postgresql/*/bin"))
    ENVIRONMENT["LD_LIBRARY_PATH"] = ":".join(str(path) for path in UNPACKED.glob("**/lib/*-linux-*"))
    run(*AS_NOBODY, programs / "initdb", "--no-sync", "--no-locale", "--auth=trust", "--username=trial", "database")

    def start_database() -> Process:
        process = Process("postgres", [*AS_NOBODY, programs / "postgres", "-D", "database", "-h", HOST, "-k", "",
                                       "-c", "dynamic_shared_memory_type=mmap"])
        until(lambda: "ready to accept connections" in process.err, "PostgreSQL is ready")
        return process

    def stop_database() -> None:
        database.signal(signal.SIGINT)
        database.wait()

    def query_by_name() -> None:
        [address] = dig("db.concord")
        equal(run(programs / "psql", "-XAt", "-h", address, "-U", "trial", "-c", "select 1", "postgres"), "1\n", "SQL")

    def restart_cluster() -> None:
        for member in members:
            member.stop(signal.SIGKILL)
        start_all(members)
        leader(members)

    members, database = start_all(founders(*CALM, *ALLOW_LOOPBACK)), start_database()
    db = Service(members[0], "db")
    db.member.concord("service", "add", "db", "--address", HOST, "--port", PORT, "--check-tcp", INSTANCE,
                      "--check-interval", "1s", "--check-timeout", "500ms")
    becomes(db.listed, [INSTANCE], "the list")
    query_by_name()
    equal(db.member.get("/v1/leases")["leases"], [], "the leases")

    restart_cluster()
    stays(db.listed, [INSTANCE], "the list after a restart of the cluster", bound())
    stop_database()
    print(f"out {becomes(db.listed, [], 'the list', bound()):.1f} s after its stop: {db.reason(INSTANCE)}")
    equal(dig("db.concord"), [], "the addresses in DNS")
    restart_cluster()
    stays(db.statuses, {INSTANCE: "failing"}, "the status after a restart of the cluster", 3)
    database = start_database()
    print(f"back {becomes(db.listed, [INSTANCE], 'the list', bound()):.1f} s after its start")
    query_by_name()
    changes = [change["change"] for change in db.member.get(f"{db.target}?changes")["changes"]]
    equal(changes, ["status"] * 3 + ["registered"], "the changes")
    stop_database()
    print("it was registered once, and kept its status across two restarts of the cluster")
