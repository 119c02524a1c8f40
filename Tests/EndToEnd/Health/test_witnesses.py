"""Most machines die, or are only cut off from the members. The agents have their defaults."""
import contextlib
import time
from collections.abc import Iterator, Sequence

from launcher import Member, Process, check, equal, run
from machines import NATIVE, Machine, cut_off, secure_cluster
from support import Service, becomes, stays

# Agents read their neighbours every 5 s.
ACQUAINTANCE_SECONDS = 8


@contextlib.contextmanager
def without_members(machines: Sequence[Machine], members: Sequence[Member]) -> Iterator[None]:
    def change(verb: str) -> None:
        for machine in machines:
            for member in members:
                run("ip", "rule", verb, "from", machine.host, "to", member.host, "blackhole")

    change("add")
    yield
    change("del")


SERVERS: dict[str, Process] = {}


def serving(machine: Machine) -> Machine:
    SERVERS[machine.name] = machine.start().serve(8000, "0.0.0.0")
    body = {"lease": "none", "address": machine.host, "port": 8000, "remove_after": "2s",
            "checks": [{"name": "up", "tcp": "127.0.0.1:8000", "interval": "1s"}]}
    equal(machine.ask("PUT", f"{NATIVE}/v1/services/web/{machine.name}", body).status, 201, "a registration")
    return machine


def beside_member() -> None:
    """It is on the members' side of any cut, so it sees no more than they do."""
    members = secure_cluster()
    web = Service(members[0])
    serving(Machine("m0", members[0], members))
    others = [serving(Machine(f"m{number}", 10 + number, members)) for number in (1, 2)]
    becomes(web.listed, ["m0", "m1", "m2"], "the list")
    time.sleep(ACQUAINTANCE_SECONDS)
    with cut_off(others):
        stays(web.listed, ["m0", "m1", "m2"], "the list that only an agent beside a member could shorten", 30)
        check(web.instances()["m1"].get("panic"), "the machines have not fallen silent")


def apart() -> None:
    members = secure_cluster()
    web = Service(members[0])
    machines = [serving(Machine(f"m{number}", 10 + number, members)) for number in range(3)]
    becomes(web.listed, ["m0", "m1", "m2"], "the list")
    time.sleep(ACQUAINTANCE_SECONDS)

    with without_members(machines[1:], members):
        stays(web.listed, ["m0", "m1", "m2"], "the list while two machines are cut off from the members", 24)
        check(web.instances()["m1"].get("panic"), "the machines have not fallen silent")
    becomes(lambda: set(web.statuses().values()), {"passing"}, "the statuses after their return")
    print("machines that a witness still reaches stay listed")

    with cut_off(machines[1:]):
        taken = becomes(web.listed, ["m0"], "the list after the death of two machines", 40)
        stays(lambda: list(web.statuses()), ["m0", "m1", "m2"], "the registered instances", 4)
    becomes(web.listed, ["m0", "m1", "m2"], "the list after their return")
    print(f"two of three machines died, and the third had them unlisted after {taken:.0f} s")


def restarts() -> None:
    """The witness restarts when the others fall silent, and later a service does."""
    members = secure_cluster()
    web = Service(members[0])
    machines = [serving(Machine(f"m{number}", 10 + number, members, "--state", f"m{number}.state"))
                for number in range(3)]
    becomes(web.listed, ["m0", "m1", "m2"], "the list")
    time.sleep(ACQUAINTANCE_SECONDS)
    with without_members(machines[1:], members):
        machines[0].process.kill()
        SERVERS["m1"].kill()
        machines[0].start()
        becomes(web.listed, ["m0", "m2"], "the list without the service that is down", 45)
        machines[1].serve(8000, "0.0.0.0")
        becomes(web.listed, ["m0", "m1", "m2"], "the list after the service's return")


CASES = [apart, beside_member, restarts]
