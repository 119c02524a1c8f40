"""A reader's shell. Each command writes to a terminal of its own, because programs print differently to a pipe."""
import os
import re
import select
import shlex
import subprocess
import termios
import time
import tty
from pathlib import Path

# Enough for the slowest step on a busy machine. Nothing waits this long unless it fails.
PATIENCE = 180
END = re.compile(rb"\x1e(\d+)\x1e")


class Output:
    def __init__(self):
        self.master, self.slave = os.openpty()
        tty.setraw(self.slave)
        termios.tcsetwinsize(self.slave, (50, 120))
        self.bytes = b""

    def read(self, seconds):
        if select.select([self.master], [], [], seconds)[0]:
            self.bytes += os.read(self.master, 65536)

    def wait(self):
        deadline = time.monotonic() + PATIENCE
        while self.code is None and time.monotonic() < deadline:
            self.read(1)

    def close(self):
        os.close(self.master)
        os.close(self.slave)

    @property
    def code(self):
        """The exit code, or `None` while the command runs."""
        end = END.search(self.bytes)
        return end and int(end[1])

    @property
    def lines(self):
        """What a terminal shows in the end. A line of progress is overwritten after a carriage return."""
        text = END.sub(b"", self.bytes).decode(errors="replace").replace("\x1b[K", "").rstrip()
        return [line.rstrip().rpartition("\r")[2] for line in text.split("\n")] if text else []


class Shell:
    def __init__(self):
        self.process = subprocess.Popen(["bash"], stdin=subprocess.PIPE, text=True)
        self.process.stdin.write(f". {shlex.quote(str(Path(__file__).with_name('support.sh')))}\n")

    def start(self, command, in_background=False):
        output = Output()
        terminal = os.ttyname(output.slave)
        self.process.stdin.write(
            f"typed {shlex.quote(command)} </dev/null >{terminal} 2>&1 {'&' if in_background else ''}\n")
        self.process.stdin.flush()
        return output

    def run(self, command):
        output = self.start(command)
        output.wait()
        output.close()
        return output
