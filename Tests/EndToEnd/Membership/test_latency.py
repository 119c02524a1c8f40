"""Two observers, one of them frozen or 150 ms away, change the voters' write latency by at most a tenth."""
import contextlib
import signal
import statistics
import time
from pathlib import Path

from distance import FAR, NEAR, connect_sites, member_at
from launcher import Member, ask, check, cluster, equal, start_all, trusting, urls
from operated import on_small_disk

RATE, SECONDS, ROUNDS = 100, 3, 7


def busy_seconds(member: Member) -> float:
    tasks = Path(f"/proc/{member.process.pid}/task").iterdir()
    return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e9


def measure(leader: Member) -> tuple[float, float]:
    """Returns the median latency, and the leader's processor time for a write, in microseconds."""
    times, began, busy = [], time.monotonic(), busy_seconds(leader)
    with contextlib.closing(leader.connect(trusting())) as connection:
        for number in range(RATE * SECONDS):
            time.sleep(max(0, began + number / RATE - time.monotonic()))
            sent = time.monotonic()
            reply = ask(connection, "PUT", "/v1/kv/key", "v" * 64, {"Authorization": f"Bearer {leader.token}"})
            times.append(time.monotonic() - sent)
            equal(reply.status, 200, "a write")
    return statistics.median(times) * 1e6, (busy_seconds(leader) - busy) / len(times) * 1e6


def join(site: str, name: str, voters: list[Member]) -> Member:
    """A real observer has its own machine, so this one leaves the disk and the processors to the voters."""
    observer = member_at(site, name, ["--observer", "--join", urls(voters), "--join-token-file", "admin.token"])
    observer.wrapper += ["chrt", "--idle", "0"]
    on_small_disk(observer, 256)
    return observer.start()


def main() -> None:
    connect_sites(150)
    voters = start_all(cluster([member_at(NEAR, name) for name in "abc"]))
    leader = voters[0].require_tokens()
    leader.put("/key", "")
    results: dict[str, list[tuple[float, float]]] = {"no observers": [], "one far": [], "one frozen": []}
    for turn in range(ROUNDS):
        results["no observers"].append(measure(leader))
        observers = [join(NEAR, f"d{turn}", voters), join(FAR, f"e{turn}", voters)]
        results["one far"].append(measure(leader))
        observers[1].process.signal(signal.SIGSTOP)
        results["one frozen"].append(measure(leader))
        observers[1].process.signal(signal.SIGCONT)
        for observer in observers:
            leader.concord("member", "remove", observer.name, "--wait")
            equal(observer.process.wait(), 69, "a removed observer's exit code")
    equal(leader.get("/v1/status")["role"], "leader", "the first leader")
    medians = {name: [statistics.median(column) for column in zip(*rounds)] for name, rounds in results.items()}
    for name, (latency, busy) in medians.items():
        print(f"{name}: a write takes {latency:.0f} µs, and {busy:.0f} µs of the leader's time")
    check(all(latency <= 1.1 * medians["no observers"][0] for latency, _ in medians.values()), "writes are slower")
