"""Fails over between two instances of a program while the cluster's leader dies too."""
import contextlib
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from faults import cut_off, without
from launcher import M, check, until
from standbys import Instance

FAILOVER_SECONDS_MAX = 90


@contextlib.contextmanager
def never_both_active(first: Instance, second: Instance) -> Iterator[None]:
    def observe() -> int:
        rounds = 0
        while not done.wait(0.1):
            rounds += 1
            # The third question rules out a handover between the first two.
            check(not (first.is_active() and second.is_active() and first.is_active()), "both instances are active")
        return rounds

    done = threading.Event()
    with ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        stack.callback(done.set)
        observer = pool.submit(observe)
        yield
    print(f"  at most one instance was active in each of {observer.result()} samples")


def fail_over(members: Sequence[M], leader: Callable[[Sequence[M]], M], instances: Sequence[Instance],
              lease_seconds: int, expect_roles: Callable[[Instance, Instance | None], None] = lambda *_: None) -> None:
    """Whenever the roles have settled, `expect_roles` gets the active instance, and the standby if there is one."""
    def write(active: Instance) -> None:
        until(lambda: active.store(len(stored)), f"{active.name} takes a write", FAILOVER_SECONDS_MAX)
        stored.add(len(stored))

    def expect_standby(instance: Instance) -> None:
        until(lambda: instance.stands_by() and instance.numbers() == stored, f"{instance.name} stands by", 120)
        expect_roles(second if instance is first else first, instance)

    def expect_takeover(instance: Instance, cause: str, began: float) -> None:
        until(instance.is_active, f"{instance.name} is active", FAILOVER_SECONDS_MAX)
        write(instance)
        check(instance.numbers() == stored, f"{instance.name} has lost data")
        print(f"  {cause}: the standby took over with all data after {time.monotonic() - began:.0f} s")
        expect_roles(instance, None)

    first, second = instances
    stored: set[int] = set()
    first.start()
    until(first.is_active, "the first instance is active", 60)
    write(first)
    second.start()
    expect_standby(second)
    with never_both_active(first, second):
        with without(leader(members)):
            # A lease that is no longer renewed shows only at its end.
            deadline = time.monotonic() + lease_seconds + 5
            while time.monotonic() < deadline:
                check(first.is_active() and not second.is_active(), "the death of the leader caused a failover")
                write(first)
                time.sleep(0.5)
        print(f"  the leader died: no failover, and {len(stored) - 1} writes succeeded")
        expect_standby(second)

        began = time.monotonic()
        first.kill()
        with without(leader(members)):
            expect_takeover(second, "the active instance and the leader died", began)
            first.start()
            expect_standby(first)

        began = time.monotonic()
        # A standby that reaches the other instance could defer to it, and so hide a lease that ends early.
        with cut_off(second.host, [first.host, *(member.host for member in members)]):
            # The election then falls into the middle of the lease, which it must not shorten.
            time.sleep(lease_seconds / 4)
            with without(leader(members)):
                expect_takeover(first, "the active instance was cut off, and the leader died", began)
        expect_standby(second)
