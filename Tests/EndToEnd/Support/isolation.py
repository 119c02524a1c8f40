"""The namespaces of a case. No packet leaves them, and the kernel ends their processes and mounts with the case."""
import os
import resource
import socket
from pathlib import Path

from launcher import LOOPBACK, check, run


def isolated(*words: object) -> list[str]:
    """Returns a command that is root, sees only its own processes, and has a network with only loopback."""
    # Only the real root can also change to another user, as the parts with PostgreSQL or cron do.
    user = ["--map-root-user"] if os.getuid() else []
    # The shell stays as the first process, which has to reap orphans.
    shell = ["bash", "-c", '"$@"; exit', "-", "sh", "-c", 'ip link set lo up && exec "$@"', "-"]
    return ["unshare", *user, "--net", "--ipc", "--uts", "--mount-proc", "--pid", "--kill-child", *shell,
            *map(str, words)]


def furnish() -> None:
    """Gives new namespaces their own /run and host names, in files of the current directory."""
    check((os.getppid(), os.getpid()) == (1, 2), "--inside is only for the runner's own namespaces")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    Path(".tmp").mkdir()
    Path(".tmp").chmod(0o1777)
    # This also hides the sockets of the machine's daemons, which would look up names for the case.
    run("mount", "-t", "tmpfs", "private", "/run")
    hosts = f"{LOOPBACK} localhost\n{LOOPBACK} {socket.gethostname()}\n"
    for name, text in [("hosts", hosts), ("resolv.conf", f"nameserver {LOOPBACK}\n")]:
        Path(name).write_text(text)
        Path(name).chmod(0o644)
        # A link into /run now leads nowhere, and without the file the resolver asks loopback too.
        if Path("/etc", name).exists():
            run("mount", "--bind", name, f"/etc/{name}")
