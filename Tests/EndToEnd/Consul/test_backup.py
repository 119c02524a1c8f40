"""A restored backup has the keys and the catalog, and its sessions end."""
from launcher import PROGRAMS, check, equal, run, until
from rules import FIRST, SECOND, Caller, Members, in_order, index, new_member, step

KEPT = ["kv/kept?recurse", "catalog/service/web", "health/checks/web", "catalog/node/printer"]


def check_a_restore(members: Members) -> None:
    old = Caller(members[1])
    old.put(f"kv/kept/binary?flags={2**64 - 1}", bytes(range(256)))
    old.put("txn", [step("set", key, key.encode()) for key in ("kept", "kept/", "kept//../odd", "kept/é", "kept/gone")])
    seen = old.index("kv/kept?recurse")
    old.call("DELETE", "kv/kept/gone")
    forever = old.holding("kept/lock")
    old.register("web", Tags=["v2"])
    old.put("catalog/register", {"Node": "printer", "Address": SECOND})
    before = {target: old.get(target) for target in KEPT}
    timed = old.holding("timed", TTL="2s", Behavior="delete")
    members[0].concord("snapshot", "save", "backup")
    old.put("kv/kept/lost")
    last = old.index("kv/kept/lost")
    for member in members:
        member.process.kill()

    restored = new_member("restored", 7500)
    run(PROGRAMS / "concordd", "restore", "--drill",
        "--from", "backup", "--data", restored.name, "--name", restored.name,
        "--peer-listen", restored.peer)
    new = Caller(restored.start())
    equal(new.holder("timed"), timed, "the holder right after the restore")
    equal(new.ask("PUT", f"session/renew/{timed}").status, 404, "renewing a restored session")
    for target in KEPT:
        equal(new.get(target), before[target], target)
    for after in (seen, last):
        check(index(new.block("kv/kept?recurse", after).result(5)) > last, f"a reader at {after} misses the restore")
    new.put("agent/check/warn/service:web")
    equal(new.health("web"), {f"web@{FIRST}": "warning"}, "the health after a report")
    until(lambda: new.entry("timed") is None, "the restored session expires", 15)
    new.put(f"session/destroy/{forever}")
    new.holding("kept/lock")
    entry = new.entry("kept/lock")
    check(entry["LockIndex"] == 2 and entry["ModifyIndex"] > last, f"the next holder's key is {entry}")


main = in_order(globals())
