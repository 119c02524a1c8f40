"""Service files in HCL, checks outside their services, `--check`, and an agent that is a container's first process."""
import json
import os
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

from launcher import PROGRAMS, Member, Process, check, equal, run, until, urls
from machines import CONSUL, NATIVE, Machine, secure_cluster
from packages import needs
from support import Service, becomes, dig, stays


def install() -> None:
    needs("procps")


def main() -> None:
    members = secure_cluster("a")
    machine = Machine("one", 10, members)
    Path("a=b").mkdir()
    script = Path("a=b/test").resolve()
    script.write_text('#!/bin/sh\n[ -e "$1" ] || exit 2\n')
    script.chmod(0o755)

    def separate(name: str, members: str = "") -> str:
        Path(name).touch()
        words = json.dumps([str(script), str(Path(name).resolve())])
        return f'check {{\n  id = "{name}"\n  args = {words}\n  interval = "1s"\n{members}}}'

    files = {
        "web.hcl": 'service {\n  name = "web"\n  port = 80\n  weights { passing = 5 }\n}\n',
        "own.json": json.dumps({"service": "own", "port": 1}),
        "ready.hcl": separate("ready", 'service_id = "web"'),
        "disk.hcl": separate("disk"),
    }
    for name, text in files.items():
        (machine.folder / name).write_text(text)
    without_starting(machine, members)
    separate_checks(machine.start(), members[0])
    checks_of_the_machine(machine, members[0])
    aliases(machine, members[0])
    machine.stop()
    docker_and_watches(Machine("dock", 13, members), members[0])
    containers(machine)
    first_process(Machine("box", 11, members), members[0])
    low_ports(Machine("unit", 12, members), members[0])


def without_starting(machine: Machine, members: list[Member]) -> None:
    def outcome(**changes: str) -> tuple[int, str]:
        settings = {"MEMBERS": urls(members), "NAME": "one", "TLS_CA": "pki/ca.crt", "TOKEN_FILE": "agent.token",
                    "SERVICES": machine.folder, **changes}
        Path("agent.env").write_text("".join(f"CONCORD_AGENT_{name}={value}\n" for name, value in settings.items()))
        result = subprocess.run([PROGRAMS / "concordd", "agent", "--config", "agent.env", "--check"],
                                capture_output=True, text=True, check=False)
        return result.returncode, result.stdout + result.stderr

    equal(outcome(), (0, "valid: machine one, 2 services with 2 checks\n"), "good settings")
    Path("bad.d").mkdir()
    Path("bad.d/a.hcl").write_text('service {\n  name = "a"\n  prot = 1\n}')
    Path("pipe.d").mkdir()
    os.mkfifo("pipe.d/a.json")
    mistakes = [("SERVICES", "bad.d", 78, "bad.d/a.hcl, line 3: 'prot'"), ("TTL", "1", 2, "line 6"),
                ("TOKEN_FILE", "none", 78, "none"), ("TLS_CA", "agent.env", 78, "agent.env"),
                ("SERVICES", "pipe.d", 78, "a.json: no regular file"), ("ADDRESS", "0.0.0.0", 2, "nobody can reach"),
                ("DNS_LISTEN", "127.0.0.1:8500", 2, "given twice")]
    for setting, value, code, words in mistakes:
        found, text = outcome(**{setting: value})
        check(found == code and words in text, f"{setting}={value}: {found} {text}")
    print("--check names a mistake in the settings, the tokens, the certificates and the service files")


def separate_checks(machine: Machine, member: Member) -> None:
    def listed() -> list[str]:
        return [name for name in ("own", "web") if Service(member, name).listed()]

    becomes(listed, ["own", "web"], "the services")
    for flag, expected in [("ready", ["own"]), ("disk", [])]:
        Path(flag).unlink()
        becomes(listed, expected, f"the services while {flag} fails")
        Path(flag).touch()
        becomes(listed, ["own", "web"], "the services afterwards")
    print("a check in its own file unlists its service, and one of the whole machine all")

    for name, expected in [("ready.hcl", ["own"]), ("web.hcl", ["own"]), ("disk.hcl", [])]:
        file = machine.folder / name
        text = file.read_text()
        file.write_text("{" + text)
        machine.process.signal(signal.SIGHUP)
        stays(listed, ["own", "web"], f"the services while {name} has a typo", 1)
        machine.process.kill()
        machine.start()
        becomes(listed, expected, f"the services after a restart with a typo in {name}")
        stays(listed, expected, "these services", 2)
        file.write_text(text)
        machine.process.signal(signal.SIGHUP)
        becomes(listed, ["own", "web"], "the services after the typo is mended")
    print("a check that nobody runs does not pass")


def put(machine: Machine, route: str, body: object = None) -> None:
    answer = machine.ask("PUT", f"{CONSUL}/v1/agent/{route}", body, "agent" if route == "reload" else "app")
    check(answer.status == 200, f"{route}: {answer}")


def checks_of_the_machine(machine: Machine, member: Member) -> None:
    def listed() -> list[str]:
        return [name for name in ("job", "own", "web") if Service(member, name).listed()]

    def follows(what: str, fail: Callable[[], object], mend: Callable[[], object]) -> None:
        fail()
        becomes(listed, [], f"the services while {what} fails")
        shown = machine.ask("GET", f"{NATIVE}/v1/services/job?all").json["instances"][0]["checks"]
        equal([(one["name"], one["status"]) for one in shown], [("@node", "failing")], "the reason")
        mend()
        becomes(listed, ["job", "own", "web"], f"the services after {what}")

    machine.register({"Name": "job", "Port": 2})
    follows("a file's command", Path("disk").unlink, Path("disk").touch)
    (machine.folder / "backup.hcl").write_text('check { name = "backup", ttl = "1h" }')
    follows("a file's TTL", lambda: put(machine, "reload"), lambda: put(machine, "check/pass/backup"))
    probe = {"Name": "uplink", "TCP": "127.0.0.1:8090", "Interval": "1s"}
    follows("a program's probe", lambda: put(machine, "check/register", probe), lambda: machine.serve(8090))
    put(machine, "reload")
    equal(sorted(machine.ask("GET", f"{CONSUL}/v1/agent/checks").json.keys() - {"ready", "service:job",
          "service:own:one"}), ["backup", "disk", "uplink"], "the checks after a reload")
    put(machine, "check/deregister/uplink")
    follows("a report", lambda: put(machine, "check/fail/backup"), lambda: remove(machine, "backup.hcl"))
    equal(machine.ask("GET", f"{NATIVE}/v1/machines").json["machines"][0]["instances"], 3, "the machine's instances")
    print("a check of the whole machine, from a file or a program, reaches the services of both")


def remove(machine: Machine, name: str) -> None:
    (machine.folder / name).unlink()
    put(machine, "reload")


def aliases(machine: Machine, member: Member) -> None:
    subjects = {"near": {"alias_service": "web"}, "bare": {"alias_service": "job"}, "lost": {"alias_service": "none"},
                "far": {"alias_node": "outer"}}
    services = [{"name": name, "check": {**subject, "status": "passing"}} for name, subject in subjects.items()]
    (machine.folder / "aliases.json").write_text(json.dumps({"services": services}))

    def listed() -> list[str]:
        return [name for name in subjects if Service(member, name).listed()]

    def state(status: str) -> None:
        node = {"Node": "outer", "Address": "192.0.2.1", "Check": {"Name": "ping", "Status": status}}
        equal(machine.ask("PUT", f"{CONSUL}/v1/catalog/register", node).status, 200, "the other node")

    put(machine, "reload")
    becomes(listed, ["near", "bare"], "the aliases of what exists")
    state("passing")
    Path("ready").unlink()
    becomes(listed, ["bare", "far"], "the aliases of what passes")
    state("critical")
    Path("ready").touch()
    becomes(listed, ["near", "bare"], "the aliases afterwards")
    print("an alias check follows a service or another node")


def docker_and_watches(machine: Machine, member: Member) -> None:
    """Like Docker's own program, the stand-in exits with 1 if the container does not run."""
    Path("bin").mkdir()
    Path("bin/docker").write_text('#!/bin/sh\n[ "$1" = exec ] || { cat state; exit; }\n'
                                  '[ "$3" = db ] && grep -q running state || exit 1\nshift 3; exec "$@"\n')
    Path("bin/docker").chmod(0o755)
    machine.wrapper += ["env", f"PATH={Path('bin').resolve()}:{os.environ['PATH']}"]
    inside = {"docker_container_id": "db", "shell": "/bin/sh", "args": ["sh", "-c", "exit $(cat code)"],
              "interval": "1s"}
    (machine.folder / "db.json").write_text(json.dumps({"service": {"name": "db", "check": inside},
                                                        "watches": [{"type": "nodes", "args": ["true"]}]}))
    machine.start()
    for state, code, status in [("running", 0, "passing"), ("running", 1, "warning"), ("exited", 0, "critical")]:
        Path("state").write_text(state)
        Path("code").write_text(str(code))
        becomes(lambda: [(one["Type"], one["Status"]) for one in machine.ask(
            "GET", f"{CONSUL}/v1/health/checks/db").json], [("docker", status)], f"the check with {state} and {code}")
    put(machine, "reload")
    until(lambda: "'watches' are not run" in member.concord("machines", "list"), "the watches are a fault")
    machine.stop()
    print("a Docker check tells a stopped container from a warning, and watches beside it are a fault")


def containers(machine: Machine) -> None:
    equal(machine.launch("--also-listen", machine.host).process.wait(), 2, "the exit code without --allow-remote")
    machine.start("--also-listen", machine.host, "--allow-remote", "--allowed-host", "host.docker.internal",
                  "--anonymous-token-file", "reader.token")
    for address in ("127.0.0.1", machine.host):
        for target in ("7400/v1/services", "8500/v1/catalog/services"):
            statuses = [machine.ask("GET", f"http://{address}:{target}", None, "app", "-H", f"Host: {host}").status
                        for host in ("host.docker.internal:8500", "other.example")]
            equal(statuses, [200, 403], f"the answers of {address}:{target}")
    becomes(lambda: dig("web.service.consul", server=machine.host), [machine.host], "DNS on the second address")
    machine.stop()
    print("the agent serves a second address, and takes an allowed name as Host")


def first_process(machine: Machine, member: Member) -> None:
    hanging = {"name": "hangs", "command": "echo >>runs; sleep 1000 & sleep 1000", "interval": "1s", "timeout": "500ms"}
    (machine.folder / "slow.json").write_text(json.dumps({"service": "slow", "port": 1, "checks": [hanging]}))
    container = [*machine.wrapper, "unshare", "--pid", "--kill-child"]
    machine.process = Process("agent-box", [*container, PROGRAMS / "concordd", "agent", *machine.flags])
    until(lambda: Path("runs").exists() and len(Path("runs").read_text()) >= 4, "the command has run four times")
    equal(Service(member, "slow").reason("box"), "the command did not end in time", "the reason")

    def zombies() -> list[str]:
        return [line for line in run("ps", "-eo", "stat,comm").splitlines() if line[0] == "Z" and "sleep" in line]

    becomes(zombies, [], "the zombies")
    print("as a container's first process, the agent reaps what its commands leave behind")


def low_ports(machine: Machine, member: Member) -> None:
    """As under the unit, the agent has only ambient capabilities. An operator has added the one that ping needs."""
    given = "+net_bind_service,+net_raw"
    machine.wrapper += ["setpriv", "--securebits", "+noroot", "--inh-caps", given, "--ambient-caps", given]
    telling = {"name": "tells", "command": "grep CapEff /proc/self/status >capabilities", "interval": "1m"}
    (machine.folder / "told.json").write_text(json.dumps({"service": "told", "port": 1, "checks": [telling]}))
    machine.start("--dns-listen", "127.0.0.1:53")
    becomes(Service(member, "told").listed, ["unit"], "the list")
    equal(int(Path("capabilities").read_text().split()[1], 16), 1 << 13, "the capabilities of a command")
    print("the agent listens on port 53, and its commands may not")
