"""An upgrade from 0.2.0 refuses checked and permanent instances until it ends, and the old tool then lists them."""
import functools
import json
from argparse import Namespace
from pathlib import Path

from launcher import PROGRAMS, Process, check, released, run, start_all, urls
from support import ALLOW_LOOPBACK, CALM, LEVEL, Backend, Service, becomes, equal, founders, permanent, revision, status

HOST = "127.0.0.2"


@functools.cache
def release_without_checks() -> Path:
    return released("641190f")


def prepare(options: Namespace) -> None:
    if not options.old:
        release_without_checks()


def main(options: Namespace) -> None:
    old = options.old or release_without_checks()
    members = founders(*CALM)
    for member in members:
        member.programs = old
    start_all(members)
    web, good, sick = Service(members[0].ready(LEVEL - 1)), Backend(HOST), Backend(HOST, 8001, 503)
    leased = {"lease": web.member.lease(), "address": HOST, "port": 8000}
    web.register("leased", leased)
    registrations = {
        "checked": good.registration(), "permanent": permanent(HOST, 8000), "sick": sick.registration(),
        "reported": permanent(HOST, 8000, {"report": True, "status": "warning"}, lease=leased["lease"]),
    }

    for upgraded in members:
        before = revision(web.member)
        for member in members:
            for name, registration in registrations.items():
                reply = member.ask("PUT", f"{web.target}/{name}", registration)
                is_clear = reply.status == 400 if member.programs == old else (
                    reply.status == 409 and reply.body["retryable"] and "feature level" in reply.body["detail"])
                check(is_clear, f"'{name}' at {member.name} of {member.programs}: {reply.status} {reply.body}")
        equal(revision(web.member), before, "the revision after the refusals")
        web.register("leased", leased)
        if upgraded == members[-1]:
            refusal = run("concord", "--endpoints", web.member.url, "--timeout", "2s", "service", "add", "web",
                          "--address", HOST, "--port", 8000, code=1)
            check("feature level" in refusal, f"the tool says: {refusal}")
            print(f"during the upgrade: {refusal.strip()}")
        upgraded.stop()
        upgraded.programs = PROGRAMS
        upgraded.start(*ALLOW_LOOPBACK)
    for member in members:
        member.ready(LEVEL)

    old_tool = [old / "concord", "--endpoints", urls(members), "service"]
    watch = Process("old-watch", [*old_tool, "watch", "web", "--json"])
    for name, registration in registrations.items():
        web.register(name, registration)
    listed = ["checked", "leased", "permanent", "reported"]
    becomes(web.listed, listed, "the list")

    def ids(text: str) -> list[str]:
        return [instance["id"] for instance in json.loads(text)["instances"]]

    equal(ids(run(*old_tool, "list", "web", "--json")), listed, "the list of the old tool")
    equal([line.split()[0] for line in run(*old_tool, "list", "web").splitlines()[1:]], listed, "its table")
    equal(run(*old_tool, "list").splitlines()[1].split(), ["web", "4"], "its table of services")
    web.member.call("PUT", f"{web.target}/permanent/drain?lease=none", {"draining": True})
    equal(ids(run(*old_tool, "list", "web", "--draining", "--json")), ["permanent"], "its draining instances")
    good.status = 500
    becomes(lambda: [one["id"] for line in watch.out.split("\n")[-2:-1] for one in json.loads(line)],
            ["leased", "reported"], "the last list of its watch")
    becomes(lambda: len({status(member, "state_hash") for member in members}), 1, "the number of state hashes")
    print("the old tool lists and watches permanent and checked instances")
