"""A member's limit of memory is at most its machine's, and holds beside slow and greedy readers."""
import os
import re
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from launcher import Member, check, equal, until
from operated import MEBIBYTE
from protocols import document

LIMIT = 256 * MEBIBYTE
KEYS, VALUE_BYTES = 90, 100_000


def a_limit_above_the_machine_counts_as_the_machine() -> None:
    total = int(Path("/proc/meminfo").read_text().split()[1]) * 1024
    member = Member().start("--memory", str(4 * total))
    pattern = rb"(?m)^concord_memory_limit_bytes\S* ([1-9]\d*)$"
    equal(int(until(lambda: re.search(pattern, member.get("/metrics")), "the limit is shown")[1]), total, "the limit")


def slow_listings_give_way() -> None:
    """Each reader starts when the history has turned over, so no two of them share a value."""
    member = Member().start("--memory", str(LIMIT))
    readers: dict[socket.socket, bytes] = {}
    for number in range(64):
        value = os.urandom(VALUE_BYTES)
        for key in range(KEYS):
            member.call("PUT", f"/v1/kv/data/{key}?parents", value)
        for reader in readers:
            readers[reader] += reader.recv(1 << 16)
        if number % 8 == 7:
            reader = socket.socket()
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
            reader.connect(member.address)
            reader.sendall(b"GET /v1/watch?path=/data&scope=subtree&initial HTTP/1.1\r\nHost: localhost\r\n\r\n")
            readers[reader] = reader.recv(1 << 16)
    peak = member.process.memory()
    print(f"the member had {peak // MEBIBYTE} MiB")
    check(peak < LIMIT, "the member has exceeded its limit")


def large_lists_wait_or_are_refused() -> None:
    """Eight clients at once list 17 and then 42 MB through etcd's gateway. None loses its connection."""
    member = Member().start("--memory", str(LIMIT), "--etcd")
    for key in range(40):
        member.call("POST", "/v3/kv/put", {"key": document(b"%02d" % key), "value": document(bytes(1_040_000))})
    for count, status in ((16, 200), (40, 429)):
        body = {"key": document(b"00"), "range_end": document(b"%02d" % count)}
        with ThreadPoolExecutor(8) as pool:
            lists = [pool.submit(member.ask, "POST", "/v3/kv/range", body) for _ in range(8)]
            equal([one.result().status for one in lists], [status] * 8, f"the lists of {count} keys")
    check(member.process.memory() < LIMIT, "the member has exceeded its limit")


CASES = [a_limit_above_the_machine_counts_as_the_machine, slow_listings_give_way, large_lists_wait_or_are_refused]
