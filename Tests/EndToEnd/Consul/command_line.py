"""The commands of the program `consul`."""
import base64
import json
import re
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from faults import without
from launcher import Process, check, leader, run, until
from servers import HERE, Server, call, consul_program, expect_passing, start_cluster

# `consul lock` gives up after three failed reads, which are a second apart.
LOCK_OBSERVATION_SECONDS = 5


def consul(server: type[Server]) -> None:
    """Runs kv, services, catalog, maint and members, and then watch, lock and lock -n while the leader dies."""
    members = start_cluster(server, balance="first")
    keys()
    catalog(members)
    maintenance()
    watches(members)
    lock(members, 1)
    lock(members, 2)


def command(words: str, code: int = 0) -> str:
    return run("env", "-i", consul_program(), *words.split(), code=code).strip()


def expect(words: str, *lines: str) -> None:
    """Compares the output, without the spaces that align it."""
    found = [" ".join(line.split()) for line in command(words).splitlines()]
    check(found == list(lines), f"consul {words} printed {found}, not {lines}")


def background(words: str, script: str) -> Process:
    return Process(words.split()[0], [consul_program(), *words.split(), script], env={"PATH": "/usr/bin:/bin"})


def keys() -> None:
    def details(key: str) -> dict[str, str]:
        return dict(line.split(maxsplit=1) for line in command(f"kv get -detailed {key}").splitlines())

    command(f"kv put -flags={2**64 - 1} app/db/host one")
    command("kv put app/db two")
    command("kv put apple three")
    expect("kv get app/db/host", "one")
    expect("kv get -recurse app/", "app/db:two", "app/db/host:one")
    expect("kv get -keys app/", "app/db", "app/db/")
    check(details("app/db/host")["Flags"] == str(2**64 - 1), "the flags have changed")

    swap = f"kv put -cas -modify-index={details('apple')['ModifyIndex']} apple"
    command(f"{swap} four")
    check("CAS failed" in command(f"{swap} five", code=1), "an old index was not refused")
    expect("kv get apple", "four")

    exported = command("kv export app/")
    Path("export.json").write_text(exported)
    command("kv delete -recurse app/")
    expect("kv get -recurse app", "apple:four")
    command("kv import @export.json")
    check(command("kv export app/") == exported, "the import differs from the export")
    command("kv delete apple")
    check("No key exists" in command("kv get apple", code=1), "a deleted key was found")
    print("  kv: put, get, compare-and-set, delete, export and import")


def catalog(members: Sequence[Server]) -> None:
    def column(words: str, number: int) -> list[str]:
        return [line.split()[number] for line in command(words).splitlines()[1:]]

    Path("db.json").write_text(json.dumps({"service": {
        "name": "db", "port": 5432, "check": {"ttl": "10m", "status": "passing"}}}))
    command("services register db.json")
    for number in (1, 2):
        command(f"services register -name=web -id=web{number} -address=192.0.2.{number} -tag=v{number} -meta=zone=a")
    expect_passing("web", "Address", ["192.0.2.1", "192.0.2.2"])
    expect_passing("web", "Meta", [{"zone": "a"}], tag="v2")
    expect_passing("db", "Port", [5432])
    expect("catalog datacenters", "dc1")
    expect("catalog services -tags", "consul", "db", "web v1,v2")
    expect(f"catalog services -node={HERE}", "db", "web")
    names = [member.name for member in members]
    check(column("catalog nodes", 0) == [HERE, *names], command("catalog nodes"))
    check(column("catalog nodes -service=consul", 0) == names, command("catalog nodes -service=consul"))
    check(column("catalog nodes -service=db", 0) == [HERE], command("catalog nodes -service=db"))
    command("services deregister -id=web2")
    expect_passing("web", "ID", ["web1"])
    listing = command("members")
    for member in members:
        check(re.search(rf"^{member.name} +{member.host}:\d+ +alive +server .* dc1", listing, re.MULTILINE), listing)
    print("  services, catalog and members: all list what was registered")


def maintenance() -> None:
    for flag, listed, databases in [("-service=web1", ["Service:", "ID: web1"], ["db"]),
                                    ("", ["Node:", f"Name: {HERE}"], [])]:
        command(f"maint -enable -reason=repairs {flag}")
        expect_passing("web", "ID", [])
        expect_passing("db", "ID", databases)
        expect("maint", *listed, "Reason: repairs")
        command(f"maint -disable {flag}")
        expect_passing("web", "ID", ["web1"])
        expect_passing("db", "ID", ["db"])
        expect("maint")
    print("  maint: a service and a node left the healthy instances, and returned")


def watches(members: Sequence[Server]) -> None:
    def text(entry: Any) -> str:
        return base64.b64decode(entry["Value"]).decode()

    def change(name: str) -> None:
        call("PUT", "kv/watched/key", name)
        service = {"Name": "watched", "Tags": [name], "Check": {"TTL": "10m", "Notes": name}}
        call("PUT", "agent/service/register", json.dumps(service))
        until(lambda: all(shows(flags, name) for flags in readers),
              lambda: f"the watches of {[flags for flags in readers if not shows(flags, name)]} show {name}")

    def shows(flags: str, name: str) -> bool:
        """The handler prints a line for each change."""
        lines = processes[flags].out.split("\n")[:-1]
        return bool(lines and (reply := json.loads(lines[-1])) and readers[flags](reply) == [name])

    readers: dict[str, Callable[[Any], object]] = {
        "key -key=watched/key": lambda entry: [text(entry)],
        "keyprefix -prefix=watched/": lambda entries: [text(entry) for entry in entries],
        "services": lambda services: services.get("watched"),
        "service -service=watched": lambda entries: entries[0]["Service"]["Tags"],
        "checks -service=watched": lambda checks: checks[0]["ServiceTags"]}
    processes = {flags: background(f"watch -type={flags}", "cat") for flags in readers}
    change("first")
    change("second")
    with without(leader(members)):
        change("third")
    print(f"  watch: {len(readers)} types followed each change")


def lock(members: Sequence[Server], limit: int) -> None:
    def contender(number: int) -> Process:
        script = f"echo begin; until [ -e {prefix}-{number} ]; do sleep 0.1; done; echo end"
        return background(f"lock -n={limit} {prefix}", script)

    def finish(number: int) -> None:
        Path(f"{prefix}-{number}").touch()
        process = contenders[number]
        check(process.wait() == 0 and process.out.split() == ["begin", "end"], f"{process.out} {process.err}")

    prefix = f"lock{limit}"
    contenders = [contender(number) for number in range(limit)]
    until(lambda: all("begin" in process.out for process in contenders), f"{limit} commands run")
    with without(leader(members)):
        until(lambda: len(call("GET", "session/list")) == limit, "the sessions have survived")
        contenders.append(contender(limit))
        time.sleep(LOCK_OBSERVATION_SECONDS)
        check(all(process.is_running() for process in contenders), "a contender has given up")
        check(not contenders[limit].out, f"more than {limit} commands run")
        finish(0)
        until(lambda: "begin" in contenders[limit].out, "the waiting command runs")
        for number in range(1, limit + 1):
            finish(number)
        expect(f"kv get -recurse {prefix}/")
    print(f"  lock -n {limit}: the holders survived the leader, and one more ran only after a release")
