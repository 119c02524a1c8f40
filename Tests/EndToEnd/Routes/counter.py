"""Counts the instructions of a running member. Unlike times, they do not depend on the machine's load."""
import re
import socket
from pathlib import Path

from launcher import PATIENCE, PROGRAMS, Member, check, run, until

# This is part of the symbol of `Replica.checkState`. Its scrub of the memory runs every 20 ms, and no read pays for it.
SCRUB = "V10checkStateyyF"


class Counter:
    """Restarts a member under callgrind, which writes a profile whenever the member accepts a connection."""

    def __init__(self, member: Member) -> None:
        self.member, self.profiles = member, Path(f"{member.name}-profiles")
        self.profiles.mkdir()
        # Debian's valgrind cannot read the debug information of the C targets.
        run("strip", "--strip-debug", "-o", "concordd", PROGRAMS / "concordd")
        check(SCRUB.encode() in Path("concordd").read_bytes(), f"concordd has no symbol with {SCRUB}")
        member.stop()
        member.programs = Path.cwd()
        member.wrapper = ["valgrind", "--tool=callgrind", "--instr-atstart=no", "--dump-before=accept4",
                          f"--toggle-collect=*{SCRUB}*", "--collect-atstart=yes",
                          f"--callgrind-out-file={self.profiles}/part"]
        member.launch()
        until(member.is_ready, f"{member.name} is ready under callgrind", 10 * PATIENCE)
        run("vgdb", f"--pid={member.process.pid}", "instrumentation", "on")

    def take(self, keep_as: str = "") -> int:
        """Returns the instructions of all threads since the last call. It may keep the largest of their profiles.

        They include the one or two turns that the call itself takes. Their number varies, so they cannot be taken off.
        """
        with socket.create_connection(self.member.address, PATIENCE) as link:
            link.shutdown(socket.SHUT_WR)
            link.recv(1)
        counts = {path: int(re.findall(rb"\ntotals: (\d+)", path.read_bytes())[0])
                  for path in self.profiles.glob("part.*")}
        check(sum(counts.values()), "callgrind has counted nothing; does the member still call accept4?")
        if keep_as:
            (self.profiles / keep_as).write_bytes(max(counts, key=counts.__getitem__).read_bytes())
        for path in counts:
            path.unlink()
        return sum(counts.values())
