"""Members with 256 MiB each take gigabytes of overwrites, and then data until it is refused."""
import contextlib
import os
from pathlib import Path

from confinement import confined
from launcher import check, equal
from operated import MEBIBYTE, Cluster

LIMIT = 256 * MEBIBYTE
KEYS, VALUE_BYTES = 200, 100_000


def main(gigabytes: float = 5.0) -> None:
    with contextlib.ExitStack() as stack:
        cluster = Cluster(lambda member: stack.enter_context(confined(member, LIMIT)))
        peaks = overwrite(cluster, gigabytes)
        grow(cluster)
        peaks += [member.process.memory() for member in cluster.members]
        print(f"the largest member had {max(peaks) // MEBIBYTE} MiB")
        check(max(peaks) < LIMIT, "a member has exceeded its limit")


def overwrite(cluster: Cluster, gigabytes: float) -> list[int]:
    """Returns the peak of the member that restarts."""
    rounds, peaks, victim = int(gigabytes * 1e9 / KEYS / VALUE_BYTES), [], cluster.members[2]
    for number in range(rounds):
        if number == rounds // 2:
            peaks.append(victim.process.memory())
            victim.process.kill()
        if number == rounds * 3 // 4:
            victim.launch()
        value = os.urandom(VALUE_BYTES)
        with contextlib.ExitStack() as stack:
            if number == rounds // 4:
                stack.enter_context(cluster.meanwhile("snapshot", "save", "backup"))
            statuses = cluster.put_all([(f"/data/{key}", value) for key in range(KEYS)], cluster.members[:2])
        check(set(statuses) <= {200, 201}, f"round {number} got {set(statuses)}")
    victim.ready()
    victim.logged("snapshot_installed")
    cluster.members[0].logged("snapshot_written")
    check(Path("backup").stat().st_size < 1.1 * KEYS * VALUE_BYTES, "the backup is larger than the data")
    print(f"{rounds * KEYS} overwrites succeeded, and the backup has {Path('backup').stat().st_size / 1e6:.0f} MB")
    return peaks


def grow(cluster: Cluster) -> None:
    count, first = 0, cluster.members[0]
    for size in (VALUE_BYTES, 100):
        while (status := first.ask("PUT", f"/v1/kv/more/{count}?parents", bytes(size)).status) == 201:
            count += 1
        equal(status, 507, "the refusal")
    first.logged("state_nearly_full")
    print(cluster.finds("state_full", "more memory"), end="")
    cluster.type("lock", "/job", "--", "true")
    for member in cluster.members:
        member.process.kill()
        member.start()
        equal(member.get("/v1/usage?prefix=/")["keys"], KEYS + count + 2, f"the keys of {member.name} after a restart")
    cluster.type("rm", "-r", "/more")
    first.put("/again", bytes(VALUE_BYTES))
    print(f"the state was refused after {count} more keys; none is lost, locks work, and deleting frees it")
