"""One connection keeps 600 small transactions of etcd under way, each of which compares 100,000 keys."""
import contextlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bystander import Bystander
from launcher import Member, check, leader
from operated import Cluster
from protocols import GRPC, Message, Request, connect, protobuf
from test_tenants import with_all_protocols

KEYS, UNDER_WAY, SECONDS = 100_000, 600, 12


def transaction(message: Message) -> Request:
    data = protobuf(message)
    return Request("grpc", "/etcdserverpb.KV/Txn", len(data).to_bytes(5) + data)


def put(key: bytes) -> Message:
    return [(2, "", [(1, "", key)])]


def flood(member: Member, token: str, is_over: threading.Event) -> int:
    """Returns the number of transactions that have succeeded."""
    # The version of every key is greater than 0.
    comparison = [(1, "", 1), (3, "", b"hog/"), (4, "", 0), (64, "", b"hog0")]
    request, count = transaction([(1, "", (comparison,) * 4), (2, "", put(b"hog/0"))]), 0
    with contextlib.closing(connect("grpc", member, 0, token, 60)) as link:
        assert isinstance(link, GRPC)
        # The requests are small, and the member opens its window as it reads them.
        link.windows[0] = 1 << 30
        for _ in range(UNDER_WAY):
            link.send(request)
        while not is_over.is_set():
            head = link.take(9)
            link.take(int.from_bytes(head[:3]))
            count += head[3] == GRPC.DATA
            if head[3] == GRPC.HEADERS and head[4] & 1:
                link.send(request)
    return count


def main() -> None:
    cluster = Cluster(with_all_protocols)
    cluster.add_token("hog", "etcd:write:hog/")
    token, first = Path("hog.token").read_text().strip(), leader(cluster.members)
    with contextlib.closing(connect("grpc", first, 0, token, 60)) as link:
        for start in range(0, KEYS, 125):
            link.send(transaction([(2, "", tuple(put(b"hog/%d" % key) for key in range(start, start + 125)))]))
            check(link.receive().is_success, "the keys are refused")
    follower = next(member for member in cluster.members if member is not first)
    with contextlib.closing(Bystander(follower)) as bystander:
        for target in (first, follower):
            is_over, end, longest = threading.Event(), time.monotonic() + SECONDS, 0.0
            with ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
                stack.callback(is_over.set)
                flooding = pool.submit(flood, target, token, is_over)
                while (began := time.monotonic()) < end:
                    bystander.call("PUT", "/v1/kv/bystander/key", b"1")
                    longest = max(longest, time.monotonic() - began)
                    bystander.check()
                    time.sleep(0.05)
            check(flooding.result() > 0, "the flood's own transactions have all failed")
            print(f"beside {flooding.result()} transactions at {target.name}, a write took up to {longest:.2f} s")
