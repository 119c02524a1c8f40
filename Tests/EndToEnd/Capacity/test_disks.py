"""Members with small disks keep within them. If another program fills those, deleting frees the cluster."""
import os

from launcher import Member, check, equal, run, until
from operated import MEBIBYTE, Cluster, on_small_disk

DISK_MEBIBYTES, KEYS = 700, 40


def used(member: Member) -> int:
    space = os.statvfs(f"{member.name}.disk")
    return (space.f_blocks - space.f_bavail) * space.f_frsize


def main() -> None:
    cluster, most = Cluster(lambda member: on_small_disk(member, DISK_MEBIBYTES)), 0
    writes = [(f"/data/{key}", bytes(MEBIBYTE)) for key in range(KEYS)]
    for _round in range(40):
        check(set(cluster.put_all(writes)) <= {200, 201}, "a write has failed")
        most = max(most, *map(used, cluster.members))
    equal([member.events("disk_full") for member in cluster.members], [[]] * 3, "full disks")
    snapshot = max(event["bytes"] for event in cluster.members[0].events("snapshot_written"))
    print(f"1,600 MiB of overwrites took {most // MEBIBYTE} MiB of disk, with snapshots of {snapshot // MEBIBYTE} MiB")

    for member in cluster.members:
        run("mount", "-o", f"remount,size={used(member) + 8 * MEBIBYTE}", f"{member.name}.disk")
    first = cluster.members[0]
    until(lambda: first.ask("PUT", "/v1/kv/data/0", bytes(MEBIBYTE)).status == 507, "a write is refused")
    print(cluster.attempt("doctor").stdout, end="")
    cluster.type("rm", "-r", "/data")
    until(lambda: first.ask("PUT", "/v1/kv/again", bytes(MEBIBYTE)).status == 201, "a write succeeds again")
    check(set(cluster.put_all([("/again", bytes(MEBIBYTE))] * 200)) == {200}, "later writes have failed")
    print("deleting has freed the full disks")
