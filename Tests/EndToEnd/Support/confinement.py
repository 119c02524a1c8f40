"""A real limit of memory for a member."""
import contextlib
import threading
from collections.abc import Iterator
from pathlib import Path

from launcher import Member


def control_group(name: str, limit: int) -> Path | None:
    """Makes a limited group below the own one, if the machine allows that."""
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if controllers not in ("memory", ""):
            continue
        group = Path(f"/sys/fs/cgroup/{controllers}{path}/{Path.cwd().name}-{name}")
        with contextlib.suppress(OSError):
            group.mkdir()
            file = group / ("memory.limit_in_bytes" if controllers else "memory.max")
            if file.exists():
                file.write_text(str(limit))
                return group
            group.rmdir()
    return None


@contextlib.contextmanager
def confined(member: Member, limit: int) -> Iterator[None]:
    """Has the kernel kill the member at the limit, or else a thread that watches its peak. Kills it at the end."""
    group, is_over = control_group(member.name, limit), threading.Event()

    def watch() -> None:
        while not is_over.wait(0.02):
            # The process may not exist yet, or may have ended.
            with contextlib.suppress(AttributeError, OSError, IndexError):
                if member.process.memory() > limit:
                    member.process.kill()

    if group:
        member.wrapper = ["sh", "-c", f'echo $$ >{group}/cgroup.procs && exec "$@"', "-"]
    else:
        member.flags += ["--memory", str(limit)]
        threading.Thread(target=watch, daemon=True).start()
    try:
        yield
    finally:
        is_over.set()
        if hasattr(member, "process"):
            member.process.kill()
        if group:
            group.rmdir()
