"""What the moves from and to etcd, ZooKeeper and Consul share."""
import contextlib
import json
import re
import shlex
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from launcher import ENVIRONMENT, PATIENCE, PROGRAMS, Member, Process, check, run, typed, until

# A move waits until its source has had no writer for this long.
QUIET_SECONDS = 15
PAUSE_SECONDS_MAX = 3


class Follower(Process):
    """An import or export of `concord`, which follows its source until `finish`."""

    def __init__(self, *words: object, **variables: str) -> None:
        super().__init__("follower", [PROGRAMS / "concord", *words, "--follow", "--json"], ENVIRONMENT | variables,
                         stdin=subprocess.PIPE)

    def says(self, text: str, times: int = 1) -> None:
        def has_said() -> bool:
            check(self.is_running(), f"the copy has exited with {self.returncode}: {self.err}")
            return self.err.count(text) >= times

        until(has_said, lambda: f"the copy says '{text}': {self.err}", 900)

    def tell(self, word: str) -> None:
        """Types a line, and does not wait."""
        assert self.stdin
        with contextlib.suppress(BrokenPipeError):
            self.stdin.write(f"{word}\n".encode())
            self.stdin.flush()

    def finish(self, code: int = 0) -> int:
        """Returns the source's revision, zxid or index, to which the target is equal."""
        self.tell("finish")
        return self.ends(code)

    def force(self, code: int = 0) -> int:
        """Finishes without waiting for the source's holders and writers."""
        self.tell("force")
        return self.ends(code)

    def ends(self, code: int = 0) -> int:
        """Does the rest of `finish`, once the word has been given."""
        self.communicate(timeout=300)
        check(self.returncode == code, f"the copy has exited with {self.returncode}: {self.err}")
        return int(next(self.report[name] for name in ("zxid", "revision", "index") if name in self.report))

    def stops(self, *causes: str) -> None:
        """Checks that the copy fails by itself, and says all of this."""
        until(lambda: not self.is_running(), lambda: f"the copy stops and says {causes}: {self.err}", PATIENCE)
        check(self.returncode == 1 and all(cause in self.err for cause in causes),
              f"the copy was to say {causes}, and has exited with {self.returncode}: {self.err}")

    def waits_for(self, name: str) -> None:
        """Checks that the copy outlasts the time in which it would finish, and names the reason."""
        before = len(self.err)
        time.sleep(QUIET_SECONDS + 5)
        check(self.is_running(), f"the copy has not waited for {name}, and exited with {self.returncode}: {self.err}")
        check(name in self.err[before:], f"the copy does not name {name}: {self.err}")

    def pause(self, first_write: Callable[[], object]) -> float:
        """Finishes, and returns the seconds from the word to the end of a write, less the wait for the source."""
        began = time.monotonic()
        self.finish()
        first_write()
        waited = float(self.report["waited_ms"]) / 1000
        pause = time.monotonic() - began - waited
        print(f"    the writers paused for {pause:.2f} s, beside a wait of {waited:.2f} s for the source;",
              f"the copy reports a pause of {self.report['pause_ms']} ms")
        return pause

    @property
    def report(self) -> Any:
        return json.loads(self.out)

    @property
    def reopening(self) -> list[str]:
        """Returns the printed command that opens the source again."""
        found = re.findall(r"To open it again, run '(.*)'", self.err)
        check(found, f"the copy does not say how to open its source: {self.err}")
        return shlex.split(found[-1])


@contextlib.contextmanager
def slow_writer(write: Callable[[str], bool]) -> Iterator[list[str]]:
    """Writes /beat-0, /beat-1 and so on, one every 5 s, and yields the names whose writes were acknowledged."""
    def work() -> None:
        while True:
            with contextlib.suppress(OSError):
                if write(name := f"/beat-{len(acknowledged)}"):
                    acknowledged.append(name)
            if done.wait(5):
                return

    done, acknowledged = threading.Event(), list[str]()
    thread = threading.Thread(target=work)
    thread.start()
    try:
        until(lambda: acknowledged, "the first write")
        yield acknowledged
    finally:
        done.set()
        thread.join()


def restore(member: Member, backup: str) -> None:
    """Replaces a cluster of one with its backup."""
    member.process.kill()
    shutil.rmtree(member.name)
    run("concordd", "restore", "--take-over", "--lease-wait", "1s", "--from", backup, "--data", member.name,
        "--name", member.name, "--advertise-peer", member.peer)
    at = member.flags.index("--cluster")
    del member.flags[at:at + 2]
    member.start()


def check_doctor_finds(members: Sequence[Member], finding: str, seconds: float = PATIENCE) -> None:
    def report() -> str:
        return typed(members, "doctor", "--json").stdout

    until(lambda: f'"{finding}"' in report(), lambda: f"the doctor finds {finding}: {report()}", seconds)


def check_doctor_misses_importer(members: Sequence[Member], command: str) -> None:
    """A move counts as stalled after 30 s without a report."""
    check_doctor_finds(members, "move_stalled", 45)
    result = typed(members, "doctor")
    check(result.returncode == 1 and command in result.stdout and "Run the command again" in result.stdout, str(result))


def check_doctor_finds_no_move(members: Sequence[Member]) -> None:
    report = typed(members, "doctor", "--json").stdout
    check(report and '"move_' not in report, f"the doctor still finds a move: {report}")
