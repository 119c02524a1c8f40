"""Sends multis that fill ZooKeeper's default packet with the smallest operations. No election may follow."""
import time

from launcher import check
from servers import mode, start_concord
from wire import OPEN, Request, Session

PACKET_BYTES = 1 << 20


def multi(connection, operations):
    packet = Request("multi", *operations).packet(1)
    began = time.monotonic()
    connection.send(packet)
    reply = connection.read_packet().rest()
    seconds = time.monotonic() - began
    check(reply[12:16] == bytes(4) and reply[16:20] != b"\xff" * 4, "the multi was refused")
    print(f"{len(operations)} x {operations[0].name} in {len(packet)} bytes: {seconds * 1000:.0f} ms")


def filling(make):
    return [make(f"/{number:04x}") for number in range(PACKET_BYTES // (9 + len(make("/0000").body())))]


def main():
    ensemble = start_concord()
    leader = next(server for server in ensemble.servers if mode(server) == "leader").ready()
    term = leader.get("/v1/status")["term"]
    client = Session(leader.zookeeper_port)
    deletions = filling(lambda path: Request("delete", path, -1))
    creations = [Request("create", deletion.fields[0], b"", OPEN, 0) for deletion in deletions]
    for start in range(0, len(creations), 20_000):
        multi(client, creations[start:start + 20_000])
    multi(client, filling(lambda path: Request("setData", path, b"", -1)))
    multi(client, deletions)
    for server in ensemble.servers:
        lines = server.get("/metrics").decode().splitlines()
        print(mode(server), *(line for line in lines if line.startswith("concord_loop_turn_cpu_max_seconds")))
    check(leader.get("/v1/status")["term"] == term, "there was an election")
