"""What a page leaves out for its readers: the set-up, the waiting, and which output varies.

The commands here are shell, with the functions of support.sh. Every page with a block of `sh` or `console` has a plan.
"""
import os
from dataclasses import dataclass, field, fields, replace


@dataclass(frozen=True)
class Rule:
    before: str = ""
    after: str = ""
    code: int = 0
    # The command is typed again until it has the exit code and the output of the page.
    repeated: bool = False
    # It is typed again only after this exit code.
    undecided: int | None = None
    # The reader leaves it running in another terminal. Its output is compared at the end of the page.
    background: bool = False
    skipped: bool = False
    # A reader who has followed this page on the way to another has left the command out.
    optional: bool = False
    # A regular expression for the parts of the output that differ from run to run.
    varying: str = ""
    # The lines of the output may come in any order.
    unordered: bool = False
    # The lines of the output, if the page shows those of another of its plans.
    prints: tuple[str, ...] = ()

    def __or__(self, other):
        return Rule(*(getattr(other, it.name) or getattr(self, it.name) for it in fields(self)))


@dataclass(frozen=True)
class Plan:
    rules: dict[str, Rule] = field(default_factory=dict)
    before: str = ""
    after: str = ""
    # Pages that the reader has followed earlier, in another shell.
    follows: tuple[str, ...] = ()


NUMBER = r"\b[0-9a-f]{8,}\b|\d+([.,]\d+)*( ?(ms|s|[KMG]i?B?|B|bytes)\b)?"
NUMBERS = Rule(varying=NUMBER)
TIMES = Rule(varying=r"\d{4}-\d\d-\d\dT[\d:+Z]+(-again)?|" + NUMBER)
REPEATED = Rule(repeated=True)
SKIPPED = Rule(skipped=True)
# Only the containers of Tests/EndToEnd/Systemd have disks and control groups.
NEEDS_SYSTEMD = Rule(skipped=not os.environ.get("DEBIAN_ROOT"))
# Any member may lead, and the build of a package ends with its commit.
MEMBERS = Rule(repeated=True, unordered=True,
               varying=r"\d\.\d+\.\d+\+\S+|" + NUMBER + r"|\b(leader|follower|voter)\b")


def runbook(rules, before="true", after="true"):
    """Whatever the runbook does, the cluster ends up healthy and with its data."""
    admin = "cd ~/concord-admin && . ./admin.env"
    healthy = "await 'voters 3'; await 'concord doctor'; [ $(concord get /greeting) = hello ]"
    return Plan(rules, f"({admin} && {before})", f"{healthy}; {after}", follows=("docs/guides/deploy.md",))


MACHINES = "machine a 10.0.0.1; machine b 10.0.0.2; machine c 10.0.0.3"

RESTORE = "docs/guides/runbooks/restore.md"
MOVED = "moved the data to /var/lib/concord.old-…"


def restored(name, address):
    return Rule(varying=NUMBER, prints=(
        "concordd restore: waiting 15s for the old cluster's last leases to end",
        "restored 1 nodes into /var/lib/private/concord",
        "cluster 1", f"member 1 {name} {address}:7401", "revision 1", "epoch 1"))


def alternatives(plans):
    """Plans for readers who take different ways through a page. Each skips the commands that only the others name."""
    skips = {key: SKIPPED for plan in plans.values() for key in plan.rules}
    return {name: replace(plan, rules=skips | plan.rules) for name, plan in plans.items()}


NO_LEADER = NUMBERS | Rule(code=1, repeated=True)
KEEPS_DATA_AND_FENCES = """[ $(concord get /greeting) = hello ] &&
    [ $(concord lock /job -- printenv CONCORD_FENCING_TOKEN) -gt $(cat ~/unseen-token) ]"""

RESTORES = alternatives({
    f"{RESTORE}@standby": Plan({
        "concord doctor": NO_LEADER | Rule(prints=("error: d knows no leader…was 9 s ago. [no_leader]", "…")),
        "clear --all": Rule(prints=("…", *(f"{m}: cannot be reached, and is left out" for m in "abc"), f"d: {MOVED}")),
        "mkdir -p lost": Rule(),
        "restore d": restored("d", "10.0.0.4"),
        "start &&": Rule(prints=("d: ready",), after=f"""
            await 'voters 1' && {KEEPS_DATA_AND_FENCES} && concord put /second-site yes"""),
        "deploy add": Rule(before="reconnect a b c && for m in a b c; do await \"is_superseded $m\"; done"),
        "clear $m": Rule(),
        "start a b c": Rule(),
        "demote d": NUMBERS,
    }, follows=("docs/guides/deploy.md",), before="""
        machine d 10.0.0.4
        (cd ~/concord-admin && . ./admin.env &&
            concord-deploy add --observer d=10.0.0.4 && concord-deploy install d && concord-deploy start d &&
            cut_off d && concord lock /job -- printenv CONCORD_FENCING_TOKEN >~/unseen-token) &&
            cut_off a b c && reconnect d""", after=f"""
        await 'concord doctor' && [[ $(concord member list) =~ \\ d\\ +observer ]] &&
            ssh d systemctl stop concord && [ $(concord get /second-site) = yes ] && {KEEPS_DATA_AND_FENCES}"""),
    RESTORE: runbook({
        "snapshot inspect": TIMES,
        "clear --all": Rule(),
        "restore a monday": NUMBERS,
        "start &&": Rule(),
    }, before="concord snapshot save monday.snapshot && concord put /greeting later"),
    f"{RESTORE}@survivor": runbook({
        "concord doctor": NO_LEADER,
        "clear --all": Rule(prints=(f"a: {MOVED}", "b: has no data", "c: has no data")),
        "concordd verify": NUMBERS,
        "restore a --survivor": restored("a", "10.0.0.1"),
        "start &&": Rule(),
    }, before="concord -e https://10.0.0.1:7400 get /greeting && lose_disk b && lose_disk c"),
})

AGENT = "docs/guides/agent.md"
RESIZE = "docs/guides/runbooks/resize.md"
ROTATE = "docs/guides/runbooks/rotate.md"
DEPLOYED = ("docs/guides/deploy.md",)

AGENTS = Plan({"service list": REPEATED, "dig": REPEATED}, follows=DEPLOYED, before="""
    machine web1 10.0.1.7; machine web2 10.0.1.8; machine web3 10.0.1.9
    ssh web1 python3 -m http.server -b 127.0.0.1 8080 >web.log 2>&1 &
    await 'ssh web1 curl -f 127.0.0.1:8080'""")

# Plans that only lead to others.
PRELUDES = {
    f"{AGENT}@running": replace(
        AGENTS, rules=AGENTS.rules | {key: SKIPPED for key in ("systemctl stop", "web --all", "machines leave")},
        after="agent_processes >~/agent-processes"),
}


def with_agents(plan):
    """Whatever the page does, the three agents are not restarted, and end up well."""
    return replace(plan, follows=(f"{AGENT}@running",), after=f"{plan.after}; agents_have_carried_on")


RESIZES = alternatives({
    RESIZE: runbook({
        "install d &&": Rule(before="machine d 10.0.0.4"),
        "member list": MEMBERS,
        "remove d": NUMBERS,
        "move c=": Rule(before="renumber c 10.0.0.9"),
        # Of the members that move, b has joined.
        "move a=": Rule(before="""ssh b systemctl stop concord && await 'concord member list | grep silent' &&
            concord-deploy replace b=10.0.0.2 && concord-deploy start b && grep ^CONCORD_JOIN= b.env &&
            renumber a 10.0.2.1 && renumber b 10.0.2.2 && renumber c 10.0.2.3"""),
    }),
    f"{RESIZE}@all": with_agents(runbook({
        "install d e f": Rule(before="machine d 10.0.0.4; machine e 10.0.0.5; machine f 10.0.0.6"),
        "remove a": Rule(after="destroy a && destroy b && destroy c"),
        "back-up d": Rule(before="mount_share d"),
    })),
})

DEPLOYMENT = RESTORES | RESIZES | {
    "docs/guides/deploy.md": Plan({
        "docker/debian/build": SKIPPED,
        "concord-deploy init": Rule(before="provide_package"),
        "concord status": MEMBERS,
        "concord doctor": REPEATED,
        "mkfs": NEEDS_SYSTEMD | Rule(after="for m in a b c; do ssh $m mountpoint /var/lib/private/concord; done"),
        "MemoryMax": NEEDS_SYSTEMD | Rule(optional=True, after="await 'knows_memory_limit a'"),
        "AUDIT_LOG": Rule(optional=True, after="""concord -e https://10.0.0.1:7400 put /audited yes
            await 'ssh a grep /audited /var/log/concord/audit.log'"""),
        "age-keygen": Rule(optional=True, before="mount_share a", after="""
            [ "$(ssh a ls -A /mnt/offsite | grep -vc '[.]age$')" = 0 ] &&
            ssh a 'cat /mnt/offsite/*' | age -d -i backup.key | concord snapshot inspect -"""),
    }, before=MACHINES),
    "docs/guides/runbooks/upgrade.md": runbook({
        "snapshot save": NUMBERS,
        "concord-deploy upgrade": NUMBERS,
        "concord status": MEMBERS | Rule(after="ssh c grep LEVEL_MAX=[0-9] /etc/concord/concord.env"),
        "concord doctor &&": Rule(before="await 'concord doctor'"),
        "leader move": NUMBERS | Rule(before="await 'voters 3'; await 'concord leader move a'"),
        "--stop a": REPEATED,
    }),
    "docs/guides/runbooks/replace-a-member.md": runbook({
        "concord status": MEMBERS,
        "concord-deploy replace": Rule(before="machine c 10.0.0.3"),
        "start c": Rule(before="give_disk c", after="! concord token list | grep join"),
    }, before="destroy c", after="ssh c systemctl restart concord; await 'voters 3'"),
    "docs/guides/runbooks/rebuild.md": runbook({}, before="""mount_share b &&
        concord-deploy back-up b /mnt/offsite && cp -a pki ~/safe && mv ~/concord-admin ~/lost""", after="""
        diff -r -x installed -x admin.token -x concord.deb . ~/lost && [ -z "$(find . -perm /077)" ] &&
            concord-deploy renew && concord-deploy restart c && ! (cd ~/lost && concord-deploy install) &&
            (cd ~/lost && concord-deploy rebuild a && concord-deploy install && diff -r pki ~/concord-admin/pki)"""),
    "docs/guides/runbooks/back-up.md": runbook({
        "save monday": NUMBERS,
        "ls /mnt/offsite": NUMBERS,
        "concord export": NUMBERS,
        "concord import": NUMBERS,
    }, before="mount_share a", after="ssh a 'concord snapshot inspect /mnt/offsite/*'"),
    "docs/guides/runbooks/undo.md": runbook({
        "--from": NUMBERS,
        "--dry-run": Rule(before="concord put /greeting oops"),
    }, before="""concord snapshot save monday.snapshot &&
        concord put --parents /shop/currency EUR && concord put /shop/open yes"""),
    "docs/guides/sites.md": runbook({
        "add --observer": Rule(before="machine d 10.0.0.4"),
        "demote d": Rule(after="""concord-deploy restart d && concord member promote d -w &&
            concord member demote b -w && concord snapshot save roles && concord-deploy clear --all &&
            concord-deploy restore a roles --take-over --lease-wait 0s &&
            concord-deploy start &&
            [[ $(concord member list) =~ \\ b\\ +observer.*c=0 ]] && concord-deploy remove b"""),
    }),
    "docs/guides/runbooks/full-disk.md": runbook({
        "concord doctor#1": NUMBERS | Rule(code=1, repeated=True),
        "df -h": NUMBERS | Rule(before="grow_disk c"),
        "concord doctor#2": REPEATED,
    }, before="head -c 900000 /dev/zero | concord put -p /reports/daily - && fill_disk c"),
    ROTATE: with_agents(runbook({
        "concord-deploy renew": Rule(before="""concord tls client pki kube && cp pki/clients/kube/client.crt old.crt &&
            concord tls member pki b --host 10.0.0.2 --host b.example --host fd00::2""", after="""
            for m in a b c; do await "ssh $m journalctl | grep tls_reloaded"; done
            ! cmp -s old.crt pki/clients/kube/client.crt &&
            ssh b openssl x509 -in /etc/concord/tls/server.crt -noout -text | grep '10.0.0.2, DNS:b.example.*FD00'"""),
        "rotate billing": NUMBERS | Rule(before="""concord role set billing --allow kv:read:/
            concord token create billing --role billing"""),
        "billing --ttl": NUMBERS,
        "revoke billing": NUMBERS,
        # A second rotation ends the first secrets, as a day would.
        "rotate agent": Rule(before="cp agent.token ~/first.token", after="""
            concord token rotate agent --out agent.token && concord token rotate lookup --out anonymous.token &&
                concord-deploy agent web1 web2 web3"""),
        "token list": NUMBERS,
        "concord doctor": REPEATED,
    })),
    "docs/reference/security.md": with_agents(runbook({}, before="cp pki/ca.crt ~/old-ca.crt", after="""
        await '! concord --ca-file ~/old-ca.crt --timeout 2s get /greeting'
        ssh web3 cat /etc/concord/ca.crt | cmp - pki/ca.crt; [ $(cat pki/{,peer-}ca.crt | grep -c BEGIN) = 2 ]""")),
}

BACKGROUND = Rule(background=True)
FAILS = Rule(code=1)
# A run that tests too little ends as `unknown`, and is no failure of the page.
HARNESS = Rule(before="rm -rf ./*-run", undecided=2,
               varying=r"^(sizes|faults|\w+ .*(stale token|a quorum)).*|" + NUMBER)

USES = {
    "README.md": Plan({
        "make run": BACKGROUND | Rule(after="await \"grep '^ready' $MACHINES/make.log\""),
        "make test": SKIPPED,
        "concord-jepsen": HARNESS,
    }, before="in_clone", after="same_api"),
    "docs/guides/concepts.md": Plan({"concordd dev": BACKGROUND | NUMBERS}),
    "docs/guides/keys.md": Plan({
        "size 12": FAILS,
        "concord watch": BACKGROUND,
        "concord history": NUMBERS,
    }, before="cluster"),
    "docs/guides/locks.md": Plan({
        "/deploy -- sleep": BACKGROUND | NUMBERS,
        "locks list": NUMBERS | REPEATED,
        "locks evict": NUMBERS,
        "--as": BACKGROUND | NUMBERS,
        "--show": NUMBERS | REPEATED,
    }, before="cluster"),
    "docs/guides/fencing.md": Plan({
        "put /invoices paid": FAILS,
        "put /invoices late": FAILS,
        "set-state overdue": Rule(code=3),
        "publish $old": FAILS,
        "serve --data empty": BACKGROUND | Rule(
            after="await 'curl -f 127.0.0.1:7430/readyz'; kill $(pgrep -f 'data [e]mpty')"),
        "--from empty": Rule(before="stop_cluster; await 'concordd verify --data empty'"),
    }, before="cluster; postgresql", after="""
        concordd serve --data rebuilt 2>rebuilt.log &
        concord lock --wait 2m /billing -- sh set-state archived
        [ $(psql -XAtc 'SELECT state, token > 1000000000000 FROM invoices, fences') = 'archived|t' ]"""),
    "docs/guides/schedules.md": Plan({
        "/sync -- echo#2": TIMES | Rule(code=124),
        "role set": Rule(after="concord --token-file report.token lock --cron @hourly /report/other -- true"),
        "schedules show": TIMES,
        "-- false": FAILS,
        "printenv": TIMES,
    }, before="secure_cluster; not_near_the_hour"),
    "docs/guides/services.md": Plan({
        "http.server -b": BACKGROUND | Rule(after="await 'curl -f 127.0.0.1:8080'"),
        "service list": REPEATED,
        "list api": NUMBERS,
        "service register": BACKGROUND,
        "curl": NUMBERS,
        "service drain": NUMBERS,
        "service remove": NUMBERS,
        "web --all": Rule(before="kill $(pgrep -f 'http[.]server')"),
    }, before="cluster --dns"),
    AGENT: replace(AGENTS, rules=AGENTS.rules | {
        "web --all": Rule(before="await 'concord service list web --all | grep unreachable'"),
    }),
    "docs/guides/transactions.md": Plan({"concord txn#2": FAILS}, before="cluster"),
    "docs/guides/access.md": Plan({"/payroll": FAILS, "get /billing": FAILS}, before="cluster --secure"),
    "docs/guides/proxy.md": Plan({"get /greeting": REPEATED}, follows=DEPLOYED, after="""
        ssh a systemctl stop concord
        ready='curl -f --cacert pki/ca.crt https://127.0.0.1:7400/readyz'
        await "$ready && $ready && $ready"
    """),
    "docs/guides/from-etcd.md": Plan({
        "tls client pki kube": Rule(
            before="stop_cluster; rm -r concord-data; secure_cluster; cp -r concord-data/tls pki"),
    }, before="cluster --etcd"),
    "docs/guides/from-zookeeper.md": Plan({
        "role set": Rule(before="stop_cluster; rm -r concord-data; secure_cluster"),
    }, before="cluster --zookeeper"),
    "docs/guides/from-consul.md": Plan({
        "concordd agent": BACKGROUND | Rule(after="await 'curl -f 127.0.0.1:7430/readyz'"),
    }, before="cluster"),
    "docs/guides/harness.md": Plan({"concord-jepsen": HARNESS}),
    "docs/reference/capacity.md": Plan({"/reports/weekly": Rule(code=5)}, before="""
        cluster
        head -c 90000 /dev/zero >blob
        for _ in 1 2 3; do concord put /reports/daily @blob --parents; done
        concord put /billing/7 paid --parents"""),
    "docs/reference/monitoring.md": Plan(follows=DEPLOYED, before="install_manual; machine d 10.0.0.4", after="""
        concord-deploy add --observer d=10.0.0.4 && concord-deploy install d && concord-deploy start d &&
            sed s/15s/1s/ prometheus.yml >quick.yml && start_prometheus quick.yml &&
            await 'is_scraped 4' && await 'panel_shows "Ready voters" "3 3"' &&
            ssh c systemctl stop concord && await 'panel_shows "Ready voters" "2 3"' &&
            await 'panel_shows findings member_down'"""),
    "docs/reference/lock-holders.md": Plan(before="cluster"),
    "docs/reference/services.md": Plan({
        "sleep 1000": Rule(after="await 'concord service list web | grep 10.0.0.7'"),
    }, before="cluster"),
}

# The long pages come first, so that the processors have work until the end.
PLANS = DEPLOYMENT | {f"Tests/Documentation/deploy-{name}.md": runbook({}) for name in ("refusals", "mistakes")} | USES

OLD_DEPLOY = "34e20c7c:docs/guides/deploy.md"
UPGRADE = "docs/guides/runbooks/upgrade.md"

MONITORING = "docs/reference/monitoring.md"

ALL_NEW = RESIZES[f"{RESIZE}@all"]
STANDBY = RESTORES[f"{RESTORE}@standby"]

# These need the containers of Tests/EndToEnd/Systemd.
UNDER_SYSTEMD = {
    # The first site loses its power under six holders, and boots again with the link up.
    f"{RESTORE}@holders": Plan(STANDBY.rules | {
        "concord doctor": NO_LEADER | Rule(prints=("error: d knows no leader…[no_leader]", "…")),
        "restore d": Rule(prints=("concordd restore: waiting 15s…", "…")),
        "start &&": Rule(prints=("d: ready",), after="holders progress"),
        "deploy add": Rule(before="""
            boot a b c && for m in a b c; do await "is_superseded $m"; done && holders progress &&
                reboot_machines a b c && holders progress"""),
        "start a b c": Rule(after="holders progress"),
    }, follows=STANDBY.follows, before="""
        machine d 10.0.0.4
        (cd ~/concord-admin && . ./admin.env && concord-deploy set CONCORD_ETCD=true && concord-deploy restart &&
            concord-deploy add --observer d=10.0.0.4 && concord-deploy install d && concord-deploy start d &&
            { holders work >"$MACHINES/holders.log" 2>&1 & } && holders progress) && power_cut a b c""",
        after="holders progress && holders judge"),
    f"{MONITORING}@fleet": Plan(follows=(f"{AGENT}@running",), before="install_manual", after="""
        start_prometheus prometheus.yml && await 'is_scraped 3' && begin_lookups"""),
    # While each agent is asked by DNS, everything is rotated and all members are replaced. Then two things go wrong.
    f"{RESIZE}@fleet": replace(
        ALL_NEW,
        follows=(f"{MONITORING}@fleet", "docs/guides/runbooks/back-up.md", ROTATE, "docs/reference/security.md"),
        before="no_lookup_has_failed && await 'is_scraped 3'", after=ALL_NEW.after + """
        no_lookup_has_failed; kill -HUP $(<~/prometheus.pid); await 'is_scraped 3'
        ssh web1 systemctl stop concord-agent; await '! no_lookup_has_failed'; ssh web1 systemctl start concord-agent
        reboot_machines web2
        for m in web1 web2; do
            await "agent_is_well $m && ssh $m dig +short -p 8600 @127.0.0.1 web.concord | grep -x 10.0.1.7"
        done
        if has_fired ConcordBackupFailed || has_fired ConcordTokenRefused; then false; fi
        ssh d 'umount /mnt/offsite && ! systemctl start concord-backup'; scp ~/first.token web3:/etc/concord/agent.token
        await 'has_fired ConcordBackupFailed && has_fired ConcordTokenRefused'
        await 'ssh web3 curl -s 127.0.0.1:7400/metrics | grep -x "concord_agent_token_refused 1"'"""),
    "Tests/EndToEnd/Systemd/faults.md": runbook({}),
    OLD_DEPLOY: Plan(
        PLANS[DEPLOYED[0]].rules | {"concord-deploy init": Rule(before="PACKAGE=$OLD_PACKAGE provide_package")},
        before=f"PATH=$OLD_PROGRAMS:$OLD_SCRIPTS:$PATH; {MACHINES}"),
    f"{UPGRADE}@0.5.0": replace(
        PLANS[UPGRADE], follows=(OLD_DEPLOY,), before="upgrade_and_go_back",
        after=PLANS[UPGRADE].after + "; is_upgraded && reboot_machines a b c && await 'voters 3' && is_upgraded"),
}
