"""X-Consul-Index belongs to the subject of a read, and a blocked read wakes only for that."""
import time
from collections.abc import Callable, Sequence

from launcher import Member, check, equal
from rules import SECOND, Caller, Members, add_instance, are_blocked, in_order, index, revision, step

# A read that should not wait returns within this time, which is far below its `wait`.
PROMPT_SECONDS = 5
HISTORY_REVISIONS = 10


def wakes(member: Member, targets: Sequence[str], change: Callable[[], object],
          noise: Callable[[], object] = lambda: None) -> None:
    """Requires that the reads outlast `noise`, and return the new state after `change`."""
    caller = Caller(member)
    before = {target: caller.index(target) for target in targets}
    reads = {target: caller.block(target, before[target]) for target in targets}
    are_blocked(reads, "without any change")
    noise()
    are_blocked(reads, "after a change to something else")
    equal({target: caller.index(target) for target in targets}, before, "the indexes after a change to something else")
    change()
    for target, read in reads.items():
        woken, fresh = read.result(PROMPT_SECONDS), caller.ask("GET", target)
        check(index(woken) > before[target], f"{target} went from index {before[target]} to {index(woken)}")
        equal((woken.status, index(woken), woken.body), (fresh.status, index(fresh), fresh.body), target)


def times_out(caller: Caller, target: str, after: int) -> None:
    began = time.monotonic()
    reply = caller.block(target, after, "0.3s").result(PROMPT_SECONDS)
    check(time.monotonic() - began >= 0.3, f"{target} did not wait at index {after}, and sent {index(reply)}")
    equal(index(reply), after, f"the index of {target} after the wait")


def check_every_read_has_the_headers(members: Members) -> None:
    for target in ("kv/missing", "kv/missing?recurse", "catalog/services", "catalog/nodes", "catalog/service/none",
                   "health/service/none", "health/state/any", "session/list"):
        reply = Caller(members[1]).ask("GET", target)
        check(index(reply) >= 1, f"{target} has the index 0, with which clients never block")
        equal(reply.headers["X-Consul-KnownLeader"], "true", f"X-Consul-KnownLeader of {target}")
        check(reply.headers.get("X-Consul-LastContact", "").isdigit(), f"{target} lacks X-Consul-LastContact")


def check_an_index_is_one_above_the_revision(members: Members) -> None:
    Caller(members[1]).put("kv/first")
    equal(Caller(members[1]).index("kv/first"), revision(members[0]) + 1, "the index of the newest key")


def check_nodes_wake_only_their_readers(members: Members) -> None:
    def register(node: str, port: int) -> None:
        writer.call("PUT", "catalog/register", {"Node": node, "Address": "10.9.0.1",
                                                "Service": {"Service": "placed", "Port": port}})

    writer = Caller(members[0])
    for name in "own", "other":
        register(name, 80)
    own = ["catalog/node/own", "catalog/node-services/OWN", "health/node/own"]
    wakes(members[1], own, lambda: register("own", 81), lambda: register("other", 81))
    wakes(members[1], own, lambda: writer.call("PUT", "catalog/deregister", {"Node": "own", "ServiceID": "placed"}))
    wakes(members[1], ["catalog/nodes"], lambda: register("third", 80), lambda: register("other", 82))


def check_keys_wake_only_their_readers(members: Members) -> None:
    def noise() -> None:
        for key in ("app", "app0", "APP/key"):
            writer.put(f"kv/{key}", "noise")
        writer.call("DELETE", "kv/app0")
        writer.call("DELETE", "kv/app/missing")
        writer.put("kv/app/key", "old")
        writer.register("app")
        members[0].put("/app/key", "native")

    writer = Caller(members[0])
    writer.put("kv/app/key", "old")
    targets = ["kv/app/key", "kv/app/?recurse", "kv/app/?keys", "kv/app/k?recurse"]
    wakes(members[1], targets, lambda: writer.put("kv/app/key", "new"), noise)
    equal({Caller(member).index(target) for member in members for target in targets},
          {writer.entry("app/key")["ModifyIndex"]}, "the indexes on all members")


def check_deletions_and_creations_wake(members: Members) -> None:
    writer, targets = Caller(members[0]), ["kv/gone/old", "kv/gone/?recurse"]
    writer.put("kv/gone/old")
    writer.put("kv/gone/newer")
    seen = writer.index("kv/gone/?recurse")
    wakes(members[1], targets, lambda: writer.call("DELETE", "kv/gone/old"))
    late = Caller(members[2]).block("kv/gone/?recurse", seen).result(PROMPT_SECONDS)
    check(index(late) > seen, "a reader that comes after the deletion gets its old index")
    wakes(members[1], targets, lambda: writer.put("kv/gone/old"), lambda: writer.put("kv/elsewhere"))
    wakes(members[1], targets, lambda: writer.call("DELETE", "kv/gone?recurse"))


def check_services_wake_only_their_readers(members: Members) -> None:
    def noise() -> None:
        writer.register("web2")
        writer.put("agent/check/fail/service:web2")
        add_instance(members[0], "we/one", SECOND)
        writer.register("Web")
        writer.put("agent/check/pass/service:Web")
        writer.put("kv/web")

    writer = Caller(members[0])
    targets = ["health/service/Web", "health/service/WEB?passing", "health/checks/web"]
    wakes(members[1], [*targets, "catalog/service/wEB"], lambda: writer.register("Web"))
    wakes(members[1], targets, lambda: writer.put("agent/check/warn/service:Web"), noise)
    wakes(members[1], targets, lambda: add_instance(members[0], "weB/one", SECOND))
    wakes(members[1], [*targets, "catalog/services", "health/state/any"],
          lambda: writer.put("agent/service/deregister/Web"),
          lambda: (writer.put("kv/web", "again"), writer.session(), members[0].put("/web", "native")))


def check_a_wait_ends_with_the_same_index(members: Members) -> None:
    caller = Caller(members[1])
    caller.put("kv/quiet/key")
    caller.register("quiet")
    seen = {target: caller.index(target) for target in ("kv/quiet/key", "kv/quiet/?keys", "kv/never",
                                                        "health/service/quiet", "catalog/services")}
    caller.put("kv/loud")
    for target, after in seen.items():
        times_out(caller, target, after)


def check_only_an_index_from_the_future_is_answered_at_once(members: Members) -> None:
    caller = Caller(members[1])
    caller.put("kv/past")
    caller.put("kv/present")
    now = caller.index("kv/present")
    for target in ("kv/past", "kv/pa?recurse", "health/service/quiet"):
        for future in (now + 1_000_000, 2**64 - 1):
            equal(index(caller.block(target, future).result(PROMPT_SECONDS)), caller.index(target), target)
    reads = {f"reader {number}": Caller(members[number % 3]).block("kv/past", now) for number in range(12)}
    are_blocked(reads, "for an index between the key's and the cluster's")
    caller.put("kv/past", "changed")
    equal({index(read.result(PROMPT_SECONDS)) for read in reads.values()}, {now + 1}, "the indexes of equal queries")


def check_a_small_history_loses_no_change(members: Members) -> None:
    caller = Caller(members[1])
    members[0].call("PUT", "/v1/cluster/settings", {"settings": {"history_revisions_max": HISTORY_REVISIONS}})
    caller.put("txn", [step("set", "small/kept"), step("set", "small/deleted")])
    for name in ("kept", "deleted"):
        caller.register("small", ID=name)
    seen = {target: caller.index(target) for target in ("kv/small/?keys", "kv/small/deleted", "health/service/small")}
    caller.call("DELETE", "kv/small/deleted")
    caller.put("agent/service/deregister/deleted")
    deleted = revision(members[0])
    for number in range(3 * HISTORY_REVISIONS):
        caller.put("kv/churn", str(number))
    equal(members[1].ask("GET", f"/v1/kv?revision={deleted}").status, 410, "a read at the time of the deletions")

    times_out(caller, "kv/small/kept", caller.entry("small/kept")["ModifyIndex"])
    for target, after in seen.items():
        now = caller.index("kv/churn")
        equal(index(caller.block(target, after).result(PROMPT_SECONDS)), now, f"{target} after a forgotten deletion")
        caller.put("kv/churn", target)
        times_out(caller, target, now)


main = in_order(globals())
