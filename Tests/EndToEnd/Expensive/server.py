"""One member with every port and tokens, and what requests cost it. All times are processor time."""
import contextlib
import itertools
import os
import re
import signal
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

from bystander import Bystander
from choices import MIB
from confinement import confined
from launcher import Member, check, free_port
from protocols import Answer, Connection, Request, connect, http, port_flags

# The search gives up a member that has worked this long on one step.
WORK_SECONDS_MAX = 6
# Many clients leave once the member has worked this long for them, which ends their jobs.
SHARED_SECONDS_MAX = 1
PATIENCE = 60
# Requests up to this size fit into the buffers of a stopped member's sockets.
BUFFERED_BYTES = 32 << 10


class Cost(NamedTuple):
    # The member tells only its longest turn so far exactly. Of a shorter one, its histogram gives bounds.
    turn_ms: float
    # What the busier of the two worker threads has done. For a lone request, that is its job.
    job_ms: float
    # How far the peak of the resident memory lies above the level before.
    memory_mib: float


class Overworked(Exception):
    """The member has not finished a step in `WORK_SECONDS_MAX`."""


class Refused(AssertionError):
    """The member has refused a part of the state."""


class Server:
    def __init__(self, stack: contextlib.ExitStack, memory_mib: int = 0) -> None:
        """With a limit of memory, a bystander holds locks. The member ends with the stack."""
        self.member, self.dns_port = Member(), free_port()
        self.member.flags += ["--admin-socket", self.member.admin_socket, *port_flags(self.member, self.dns_port)]
        if memory_mib:
            stack.enter_context(confined(self.member, memory_mib * MIB))
        self.member.start().require_tokens()
        self.bystander = stack.enter_context(contextlib.closing(Bystander(self.member))) if memory_mib else None
        self.admin = str(self.member.token)
        self.proc = Path(f"/proc/{self.member.process.pid}")
        names = {}
        for task in (self.proc / "task").iterdir():
            # Some threads end soon after the start.
            with contextlib.suppress(OSError):
                names[(task / "comm").read_text().strip()] = task
        threads = [self.proc / "task" / self.proc.name, names["state"], names["responses"]]
        self.files = {name: [os.open(task / name, os.O_RDONLY) for task in threads] for name in ("stat", "schedstat")}
        self.held: list[Connection] = []
        self.observer, self.observed_at = self.connect("http", self.admin), time.monotonic()
        self.turns = self.read_turns()
        self.begin()
        stack.callback(self.close)

    def connect(self, protocol: str, token: str) -> Connection:
        return connect(protocol, self.member, self.dns_port, token, PATIENCE)

    def close(self) -> None:
        self.member.process.kill()
        for connection in [self.observer, *self.held]:
            connection.close()
        for file in itertools.chain(*self.files.values()):
            os.close(file)

    def load(self, requests: Iterable[Request], width: int = 32) -> list[Answer]:
        """Sends requests of one protocol as the administrator, `width` at a time. They must succeed."""
        connections: list[Connection] = []
        answers, rest = [], iter(requests)
        while group := list(itertools.islice(rest, width)):
            connections += [self.connect(group[0].protocol, self.admin) for _ in group[len(connections):]]
            for connection, request in zip(connections, group):
                connection.send(request)
            for connection, request in zip(connections, group):
                answers.append(connection.receive())
                if not answers[-1].is_success:
                    raise Refused(f"{request.head[:80]} has failed: {answers[-1].start[:300]!r}")
        # A session would take its nodes with it.
        self.held += connections
        return answers

    def send(self, requests: Sequence[Request], token: str) -> Answer:
        """Sends each request on a connection of its own, so that they arrive together. Returns the last answer."""
        connections = [self.connect(request.protocol, token) for request in requests]
        is_stopped = len(requests) > 1 and max(len(request.body) for request in requests) < BUFFERED_BYTES
        if len(requests) > 1:
            self.begin()
            self.settle()
        self.begin()
        answer = Answer(True, b"")
        try:
            if is_stopped:
                self.member.process.signal(signal.SIGSTOP)
            for connection, request in zip(connections, requests):
                with contextlib.suppress(ConnectionError):
                    connection.send(request)
            self.member.process.signal(signal.SIGCONT)
            if requests[0].waits:
                self.drain(connections)
            else:
                for connection in connections:
                    answer = self.await_answer(connection)
                    if self.has_worked(SHARED_SECONDS_MAX):
                        break
        finally:
            for connection in connections:
                connection.close()
        return answer

    def hold(self, requests: Iterable[Request], token: str) -> None:
        """Leaves requests waiting for as long as the member lives. It sends no more of them once the member is busy."""
        self.begin()
        for request in itertools.takewhile(lambda _: not self.has_worked(WORK_SECONDS_MAX / 2), requests):
            self.held.append(self.connect(request.protocol, token))
            self.held[-1].send(request)

    def await_answer(self, connection: Connection) -> Answer:
        connection.raw.on_silence = self.check_work
        try:
            return connection.receive()
        except ConnectionError:
            return Answer(False, b"closed")

    def drain(self, connections: Sequence[Connection]) -> None:
        """Reads until the member has nothing more to say."""
        while True:
            self.settle()
            count = 0
            for connection in itertools.takewhile(lambda _: not self.has_worked(SHARED_SECONDS_MAX), connections):
                connection.socket.setblocking(False)
                with contextlib.suppress(BlockingIOError, ConnectionError):
                    while data := connection.socket.recv(1 << 20):
                        count += len(data)
            if not count or self.has_worked(SHARED_SECONDS_MAX):
                return

    def settle(self) -> None:
        """Waits until the loop and the workers sleep."""
        pause = 0.0005
        while True:
            before = self.work()
            time.sleep(pause)
            pause = min(2 * pause, 0.01)
            states = [os.pread(file, 512, 0).rsplit(b") ", 1)[1][:1] for file in self.files["stat"]]
            if b"R" not in states and sum(self.work()) - sum(before) < 0.3:
                return
            self.check_work()

    def work(self) -> list[float]:
        """Returns the milliseconds that each thread has run."""
        check(self.member.process.is_running(), f"the member has exited with {self.member.process.returncode}")
        if self.bystander:
            self.bystander.check()
        return [int(os.pread(file, 128, 0).split()[0]) / 1e6 for file in self.files["schedstat"]]

    def work_since_begin(self) -> list[float]:
        return [now - before for now, before in zip(self.work(), self.work_before)]

    def has_worked(self, seconds: float) -> bool:
        return max(self.work_since_begin()) > 1000 * seconds

    def check_work(self) -> None:
        if self.has_worked(WORK_SECONDS_MAX):
            raise Overworked

    def memory(self, field: str) -> float:
        return self.member.process.memory(field) / MIB

    def read_turns(self) -> tuple[float, dict[float, int]]:
        """Returns the longest turn, and how many were not longer than each bound, in milliseconds."""
        # The member closes a connection that has been idle for a minute.
        if time.monotonic() > self.observed_at + PATIENCE / 2:
            patience = self.observer.socket.gettimeout()
            self.observer.close()
            self.observer = self.connect("http", self.admin)
            self.observer.socket.settimeout(patience)
        self.observed_at = time.monotonic()
        self.observer.send(http("GET /metrics"))
        page = self.observer.receive().start.decode()
        buckets = re.findall(r'^concord_loop_turn_cpu_seconds_bucket\{le="(.*)"} (\d+)', page, re.MULTILINE)
        [longest] = re.findall(r"^concord_loop_turn_cpu_max_seconds (.*)", page, re.MULTILINE)
        return 1000 * float(longest), {1000 * float(bound): int(count) for bound, count in buckets}

    def begin(self) -> None:
        # This resets the peak.
        (self.proc / "clear_refs").write_text("5")
        self.work_before, self.memory_before = self.work(), self.memory("VmRSS")

    def cost(self) -> Cost:
        """Returns the cost of all work since `begin`."""
        loop, *workers = self.work_since_begin()
        memory = self.memory("VmHWM") - self.memory_before
        (longest_before, before), self.turns = self.turns, self.read_turns()
        longest, counts = self.turns
        if longest > longest_before:
            return Cost(longest, max(workers), memory)
        added = {bound: count - before[bound] for bound, count in counts.items()}
        upper = min(bound for bound in added if added[bound] == added[float("inf")])
        lower = max([0, *(bound for bound in added if bound < upper)])
        return Cost(max(lower, min(upper, longest, loop)), max(workers), memory)

    def cost_so_far(self) -> Cost:
        """Returns the cost of an overworked member. If its loop is stuck, all of the loop's work counts as one turn."""
        self.observer.socket.settimeout(2)
        with contextlib.suppress(TimeoutError):
            return self.cost()
        loop, *workers = self.work_since_begin()
        return Cost(loop, max(workers), self.memory("VmHWM") - self.memory_before)
