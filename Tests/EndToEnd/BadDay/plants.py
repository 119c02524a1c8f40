"""Bugs that the day must find. Each changes the copy of a library or of the example."""
from pathlib import Path
from typing import NamedTuple

from launcher import equal

PYTHON, GO, BANK = "Sources/Client/python/src/concord", "Sources/Client/go", "docs/examples/bank"


class Plant(NamedTuple):
    # The faults that expose the bug, and a part of the complaint.
    kinds: list[str]
    shows: str
    file: str
    was: str
    now: str
    # How long the day must last.
    seconds: int = 10

    def apply(self):
        text = Path(self.file).read_text()
        equal(text.count(self.was), 1, f"how often {self.file} has {self.was!r}")
        Path(self.file).write_text(text.replace(self.was, self.now))


PLANTS = {
    "view-gives-up": Plant(["late-token"], "is not current", f"{PYTHON}/_subscriptions.py",
                           "return feed.trouble.note(refusal)", "return 3600"),
    "instance-stays-unlisted": Plant(["late-token"], "teller is listed with", f"{GO}/register.go",
                                     "if r.lease == nil || r.lease.check() != nil {", "if r.lease == nil {"),
    "deposit-outlasts-its-lock": Plant([], "an overlap", f"{BANK}/duties.py", "    return balance\n",
                                       "    threading.Event().wait(0.5)\n"
                                       '    execute(*ledger.entry(lock, "lingers"))\n'
                                       "    return balance\n"),
    "job-oversleeps": Plant([], "a lost run", f"{GO}/starter.go", "return periodLeft\n",
                            "return periodLeft + time.Minute\n", seconds=42),
    "success-is-not-recorded": Plant([], "a repeated run", f"{PYTHON}/_schedules.py",
                                     '"succeeded": succeeded}', '"succeeded": False}'),
    "deposit-adds-nothing": Plant([], "a lost update", f"{BANK}/duties.py",
                                  "int(node.text) + 1 if node else 1", "int(node.text)"),
}
