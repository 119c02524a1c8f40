"""Runs Debian's zktop in a terminal, and looks for the server and for a client's line."""
import os
import pty
import re
import select

from launcher import ENVIRONMENT, LOOPBACK, Member, Process, check, until
from packages import needs
from servers import start_zookeeper
from trees import Client, create


def install() -> None:
    needs("zktop")


def main(original: bool = False) -> None:
    if original:
        port = start_zookeeper(1, properties=["zookeeper.4lw.commands.whitelist=*"]).servers[0].zookeeper_port
    else:
        port = Member().with_zookeeper().start().zookeeper_port
    # With the three requests of its login, the client has sent ten packets.
    client = Client(port)
    client.run([create(f"/{number}") for number in range(7)])
    screen, terminal = pty.openpty()
    Process("zktop", ["sh", "-c", f"exec zktop --servers {LOOPBACK}:{port} >&0"],
            ENVIRONMENT | {"TERM": "linux", "LINES": "24", "COLUMNS": "120"}, stdin=terminal)
    shown = bytearray()

    def text() -> str:
        while select.select([screen], [], [], 0)[0]:
            shown.extend(os.read(screen, 65536))
        return " ".join(re.sub(r"\x1b(\[[\d;?]*[a-zA-Z]|[()].|.)|[\x0e\x0f]", " ", shown.decode()).split())

    line = f"{LOOPBACK} {client.socket.getsockname()[1]} 0 1 0 10 10"
    until(lambda: line in text(), lambda: f"'{line}' in: {text()}")
    check(f"0 {LOOPBACK} {port} S " in text(), f"the server is not shown as standalone: {text()}")
