"""Nomad deploys jobs with a token and with their own identities, and RabbitMQ forms a cluster, all through agents."""
import json
import os
from pathlib import Path

from launcher import ENVIRONMENT, ROOT, Member, Process, attempt, check, equal, run, until
from machines import CONSUL, Machine, secure_cluster, token
from packages import conda_program, unpack
from support import AS_NOBODY, becomes, name_host

RABBITMQ = ROOT / ".build/rabbitmq"
JOB = """job "hello" {
  group "hello" {
    network {
      port "http" {}
    }
    service {
      name = "hello"
      port = "http"
      check {
        type     = "http"
        path     = "/"
        interval = "1s"
        timeout  = "1s"
      }
    }
    task "server" {
      driver = "raw_exec"
      config {
        command = "/usr/bin/python3"
        args    = ["-m", "http.server", "${NOMAD_PORT_http}"]
      }
    }
  }
}
"""
IDENTITY = """
    task "server" {
      consul {}
      template {
        data        = "{{ key \\"hello/greeting\\" }}"
        destination = "index.html"
      }
"""


def nomad_program() -> Path:
    return conda_program("nomad", "1.11.3")


def rabbitmq_packages() -> list[str]:
    planned = run("apt-get", "install", "-s", "--no-install-recommends", "rabbitmq-server").splitlines()
    return [line.split()[1] for line in planned if line.startswith("Inst ")]


def install() -> None:
    nomad_program()
    if not (RABBITMQ / "usr/lib/rabbitmq").exists():
        unpack(RABBITMQ, rabbitmq_packages)
    # Debian's script ignores ERL_ROOTDIR.
    script = RABBITMQ / "usr/lib/erlang/bin/erl"
    script.write_text(script.read_text().replace("ROOTDIR=/usr/lib/erlang", f"ROOTDIR={script.parents[1]}"))


def main() -> None:
    members = secure_cluster()
    machines = [Machine(f"host{number}", 10 + number, members).start() for number in range(2)]
    nomad(machines[0])
    nomad_identities(machines[0], members[0])
    rabbitmq(machines)


def start_nomad(machine: Machine, with_identities: bool = False) -> Process:
    """The agent of Nomad is given only a token, and is kept from looking for a cloud, for Docker and for updates."""
    clouds = "env_aws,env_gce,env_azure,env_digitalocean"
    Path("nomad.json").write_text(json.dumps({
        "disable_update_check": True,
        "client": {"cpu_total_compute": 2000,
                   "options": {"fingerprint.denylist": clouds, "driver.allowlist": "raw_exec"}}}))
    Path("identities.hcl").write_text(run("bash", ROOT / ".ci/block", ROOT / "docs/reference/logins.md", "nomad"))
    # As root, Nomad wants control groups, which a machine here does not have.
    words = [*machine.wrapper, *AS_NOBODY, nomad_program(), "agent", "-dev", "-bind", "0.0.0.0",
             "-config", "nomad.json", *["-config", "identities.hcl"] * with_identities]
    own = token("nomad" if with_identities else "app")
    agent = Process("nomad", words, env={**ENVIRONMENT, "CONSUL_HTTP_TOKEN": own})
    until(lambda: "node registration complete" in agent.out, lambda: agent.out[-3000:], 60)
    return agent


def nomad_identities(machine: Machine, member: Member) -> None:
    """At first, Nomad's own token can neither register the job's service nor read its template's key."""
    def logins() -> list[str]:
        return [one["id"] for one in member.get("/v1/auth/tokens")["tokens"] if one["id"].startswith("login:")]

    member.concord("role", "set", "nomad", "--allow",
                   "services:read:/,services:write:/nomad/,services:write:/nomad-client/")
    member.concord("token", "create", "nomad", "--role", "nomad", "--out", "nomad.token")
    member.concord("role", "set", "hello", "--allow", "services:write:/hello/,consul:read:hello/")
    equal(machine.ask("PUT", f"{CONSUL}/v1/kv/hello/greeting", "good night", "admin").status, 200, "a key's write")
    agent = start_nomad(machine, with_identities=True)
    url = "http://127.0.0.1:4646/.well-known/jwks.json"
    Path("keys.json").write_text(until(lambda: attempt(*machine.wrapper, "curl", "-sf", url).stdout, "Nomad's keys"))
    member.concord("login-rule", "set", "hello", "--audience", "consul.io", "--claim", "nomad_namespace=default",
                   "--claim", "nomad_job_id=hello", "--role", "hello", "--keys", "keys.json")
    Path("hello.nomad").write_text(JOB.replace('\n    task "server" {\n', IDENTITY))
    run(*machine.wrapper, nomad_program(), "job", "run", "-detach", "hello.nomad")
    until(lambda: machine.passing("hello"), lambda: agent.out[-3000:], 60)
    [instance] = member.get("/v1/services/hello")["instances"]
    page = run(*machine.wrapper, "curl", "-sf", f"http://{instance['address']}:{instance['port']}/")
    equal((page.strip('"'), len(logins())), ("good night", 2), "the template, and the service's and task's logins")
    member.concord("role", "set", "nomad", "--allow", "services:write:/")
    run(*machine.wrapper, nomad_program(), "job", "stop", "-detach", "hello")
    becomes(lambda: member.get("/v1/services/hello?all")["instances"], [], "the service of a stopped job")
    becomes(logins, [], "the logins of a stopped job")
    agent.kill()
    print("Nomad ran a job whose service and template logged in by their identities")


def nomad(machine: Machine) -> None:
    agent = start_nomad(machine)
    Path("hello.nomad").write_text(JOB)
    run(*machine.wrapper, nomad_program(), "job", "run", "-detach", "hello.nomad")
    for service in ("hello", "nomad-client"):
        until(lambda: machine.passing(service), lambda: agent.out[-3000:], 60)  # noqa: B023
    until(lambda: "successful" in run(*machine.wrapper, nomad_program(), "deployment", "list"), "the deployment", 60)
    run(*machine.wrapper, nomad_program(), "job", "stop", "-detach", "hello")
    becomes(lambda: machine.passing("hello"), [], "the service of a stopped job")
    check(not machine.events("registration_refused"), f"{machine.events('registration_refused')}")
    agent.kill()
    print("Nomad deployed a job with a service, and removed it again")


def rabbitmq(machines: list[Machine]) -> None:
    """The brokers are given only the kind of discovery and a token."""
    home = next((RABBITMQ / "usr/lib/rabbitmq/lib").iterdir())
    erlang = RABBITMQ / "usr/lib/erlang"
    brokers = {}
    for machine in machines:
        name_host(machine.name, machine.host)
        folder = Path(f"rabbitmq-{machine.name}").resolve()
        folder.mkdir()
        (folder / "plugins").write_text("[rabbitmq_peer_discovery_consul].")
        (folder / "rabbitmq.conf").write_text("cluster_formation.peer_discovery_backend = consul\n"
                                              f"cluster_formation.consul.acl_token = {token('app')}\n")
        (folder / ".erlang.cookie").write_text("THESAMEONBOTH")
        (folder / ".erlang.cookie").chmod(0o400)
        brokers[machine.name] = {
            **ENVIRONMENT, "HOME": str(folder), "PATH": f"{erlang}/bin:{os.environ['PATH']}",
            "LD_LIBRARY_PATH": ":".join(map(str, RABBITMQ.glob("usr/lib/*-linux-gnu"))), "LANG": "C.UTF-8",
            "RABBITMQ_CONFIG_FILE": str(folder / "rabbitmq.conf"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(folder / "plugins"),
            "RABBITMQ_MNESIA_BASE": str(folder / "data"), "RABBITMQ_LOG_BASE": str(folder), "RABBITMQ_LOGS": "-"}
        Process("epmd", [*machine.wrapper, erlang / "bin/epmd"], env=brokers[machine.name])
        broker = Process("rabbitmq", [*machine.wrapper, home / "sbin/rabbitmq-server"], env=brokers[machine.name])
        until(lambda: "Server startup complete" in broker.out or not broker.is_running(), "a broker", 180)  # noqa: B023
        check(broker.is_running(), broker.out[-3000:] + broker.err)
    words = [*machines[0].wrapper, home / "sbin/rabbitmqctl", "cluster_status", "--formatter=json"]
    control = Process("rabbitmqctl", words, env=brokers[machines[0].name])
    check(control.wait(90) == 0, control.err)
    running = sorted(json.loads(control.out)["running_nodes"])
    check(running == [f"rabbit@{machine.name}" for machine in machines], f"the brokers are {running}")
    print(f"RabbitMQ formed one cluster of {' and '.join(running)}")
