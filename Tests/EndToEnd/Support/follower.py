"""What the moves from and to etcd and ZooKeeper share."""
import json
import subprocess

from launcher import ENVIRONMENT, PROGRAMS, Process, check, until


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

    def finish(self, code: int = 0) -> int:
        """Returns the source's revision or zxid, to which the target is equal."""
        self.communicate(b"finish\n", 300)
        check(self.returncode == code, f"the copy has exited with {self.returncode}: {self.err}")
        report = json.loads(self.out)
        return int(report["zxid" if "zxid" in report else "revision"])
