"""Kills, pauses and partitions members and programs that each have a network namespace of their own."""
import contextlib
import signal
from collections.abc import Iterator, Sequence
from pathlib import Path

from launcher import M, Member, run, secret_flags


def add_host(name: str, number: int) -> tuple[str, list[str]]:
    """Returns the address of a new network namespace, and the command that runs a program in it."""
    host, router = f"10.1.{number}.2", f"10.1.{number}.1"
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
    for command in [f"netns add {name}", f"link add to-{name} type veth peer name eth0 netns {name}",
                    f"address add {router}/24 dev to-{name}", f"link set to-{name} up",
                    f"-n {name} address add {host}/24 dev eth0", f"-n {name} link set eth0 up",
                    f"-n {name} link set lo up", f"-n {name} route add default via {router}"]:
        run("ip", *command.split())
    return host, ["ip", "netns", "exec", name]


def member_in_namespace(server: type[M], name: str, number: int, *flags: str) -> M:
    host, wrapper = add_host(name, number)
    member = server(name, host, 7400, [*flags, *secret_flags()])
    member.wrapper = wrapper
    return member


def members_in_namespaces(server: type[M], names: str = "abc") -> list[M]:
    """The caller's namespace routes between the hosts, and reaches them all even during a partition."""
    return [member_in_namespace(server, name, number, "--allow-unauthenticated") for number, name in enumerate(names)]


@contextlib.contextmanager
def cut_off(host: str, others: Sequence[str]) -> Iterator[None]:
    def change(verb: str) -> None:
        for other in others:
            run("ip", "rule", verb, "from", host, "to", other, "blackhole")
            run("ip", "rule", verb, "from", other, "to", host, "blackhole")

    change("add")
    yield
    change("del")


@contextlib.contextmanager
def without(victim: Member) -> Iterator[None]:
    """Kills the member, and waits at the end until it is ready again."""
    victim.process.kill()
    yield
    victim.start()


@contextlib.contextmanager
def killed(victim: Member, _: Sequence[Member]) -> Iterator[None]:
    victim.process.kill()
    yield
    victim.launch()


@contextlib.contextmanager
def paused(victim: Member, _: Sequence[Member]) -> Iterator[None]:
    victim.process.signal(signal.SIGSTOP)
    yield
    victim.process.signal(signal.SIGCONT)


@contextlib.contextmanager
def partitioned(victim: Member, members: Sequence[Member]) -> Iterator[None]:
    with cut_off(victim.host, [member.host for member in members if member is not victim]):
        yield
