"""Runs unmodified programs that were written for Consul on a Concord cluster of three, and kills its leader.

Each machine reaches the members through HAProxy on its port 8500. It needs micromamba and root.
"""
import re
from collections.abc import Sequence
from pathlib import Path

from command_line import consul
from discovery import prometheus, prometheus_program, traefik, traefik_program
from failover import fail_over
from launcher import Process, check, leader
from packages import needs, virtual_environment
from parts import on_either
from servers import API, Concord, Consul, Server, connect, consul_program, expect_passing, start_cluster
from standbys import Instance, Patroni, Vault
from state import opentofu, tofu_program

# Consul allows no shorter TTL by default.
VAULT_TTL_SECONDS = 10


def fail_over_service(members: Sequence[Server], instances: Sequence[Instance], lease_seconds: int, service: str,
                      tags: Sequence[str]) -> None:
    """The instances register as `service`, with the first tag while they are active, and else with the second."""
    def expect_roles(*holders: Instance | None) -> None:
        for tag, holder in zip(tags, holders):
            expect_passing(service, "Address", [holder.host] if holder else [], tag)

    for instance in instances:
        connect(members, instance.host, instance.wrapper, balance="first")
    fail_over(members, leader, instances, lease_seconds, expect_roles)
    print(f"  the tags {' and '.join(tags)} followed each change")


def patroni_packages() -> Path:
    return Patroni.install("patroni-consul", "patroni[consul]==4.1.5", "py-consul==1.8.0")


def patroni(server: type[Server]) -> None:
    """Kills the leader alone, with the primary, and while the primary is cut off. There are never two primaries."""
    members = start_cluster(server)
    settings = {"consul": {"host": API, "register_service": True, "service_check_interval": "1s"}}
    instances = Patroni.pair(patroni_packages(), settings)
    fail_over_service(members, instances, Patroni.LEASE_SECONDS, "trial", ["primary", "replica"])


def vault(server: type[Server]) -> None:
    """Does the same to Vault, whose data is in the cluster too."""
    members = start_cluster(server)
    settings = {"storage": {"consul": {"address": API, "session_ttl": f"{VAULT_TTL_SECONDS}s"}},
                "service_registration": {"consul": {"address": API}}}
    instances = Vault.pair(Vault.install(), settings)
    fail_over_service(members, instances, 2 * VAULT_TTL_SECONDS, "vault", ["active", "standby"])


def tooz_python() -> Path:
    pinned = ["tooz==3.1.0", "python-consul2==0.1.5", "oslo.utils==6.3.0", "testtools==2.6.0", "fixtures==4.3.2"]
    return virtual_environment("tooz-consul", *pinned) / "bin/python"


def tooz(server: type[Server]) -> None:
    """Runs the coordination tests of tooz, which skip what its driver for Consul lacks."""
    start_cluster(server)
    words = [tooz_python(), "-B", "-m", "unittest", "tooz.tests.test_coordination"]
    tests = Process("tooz", words, env={"TOOZ_TEST_URL": f"consul://{API}"})
    check(tests.wait(300) == 0 and re.search(r"Ran 76 tests .*\s+OK \(skipped=18\)", tests.err), tests.err)
    print("  58 tests passed, and 18 were skipped")


INSTALLERS = {vault: Vault.install, patroni: patroni_packages, consul: consul_program, prometheus: prometheus_program,
              traefik: traefik_program, opentofu: tofu_program, tooz: tooz_python}
CASES = on_either(Concord, Consul, *INSTALLERS)


def install(case: str) -> None:
    needs("haproxy")
    consul_program()
    next(installer for function, installer in INSTALLERS.items() if function.__name__ == case)()
