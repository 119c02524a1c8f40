"""Puts members at another site, behind a link that delays every packet."""
import collections
import contextlib
import fcntl
import multiprocessing
import os
import select
import struct
import time
from collections.abc import Sequence

from launcher import Member, run, secret_flags

NEAR, FAR = "10.2.0.1", "10.2.0.2"
TUNSETIFF, TUN_WITHOUT_HEADERS = 0x400454CA, 0x1001


def tunnel(name: str) -> int:
    descriptor = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH22x", name.encode(), TUN_WITHOUT_HEADERS))
    return descriptor


def carry(ends: list[int], seconds: float) -> None:
    packets: collections.deque[tuple[float, int, bytes]] = collections.deque()
    while True:
        wait = max(0, packets[0][0] - time.monotonic()) if packets else None
        for end in select.select(ends, [], [], wait)[0]:
            packets.append((time.monotonic() + seconds, ends[end == ends[0]], os.read(end, 1 << 16)))
        while packets and packets[0][0] <= time.monotonic():
            with contextlib.suppress(OSError):
                os.write(*packets.popleft()[1:])


def connect_sites(round_trip_ms: int) -> None:
    """The caller's namespace is the near site. Not every kernel has netem, so a process carries the packets."""
    ends = [tunnel("near"), tunnel("far")]
    for command in ["netns add far", "link set far netns far", f"address add {NEAR}/24 dev near", "link set near up",
                    f"-n far address add {FAR}/24 dev far", "-n far link set far up", "-n far link set lo up"]:
        run("ip", *command.split())
    multiprocessing.get_context("fork").Process(target=carry, args=(ends, round_trip_ms / 2000), daemon=True).start()


def member_at(site: str, name: str, flags: Sequence[str] = ()) -> Member:
    member = Member(name, site, flags=[*secret_flags(), "--allow-unauthenticated", *flags])
    member.with_certificate()
    member.wrapper = ["ip", "netns", "exec", "far"] if site == FAR else []
    return member
