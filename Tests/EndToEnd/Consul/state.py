"""OpenTofu, which locks its state and splits it over several keys."""
import secrets
import time
from pathlib import Path

from faults import without
from launcher import Process, check, leader, until
from packages import conda_program
from servers import API, Server, call, start_cluster

STATE_BYTES = 1_200_000
# The resource is built in, so no provider is downloaded. A run stays in its provisioner until a file appears.
CONFIGURATION = """
terraform {
  backend "consul" { path = "tofu/state" }
}
variable "run" {}
resource "terraform_data" "step" {
  triggers_replace = var.run
  provisioner "local-exec" {
    command = "echo ${var.run} >>began; until [ -e proceed ]; do sleep 0.1; done"
  }
}
output "payload" {
  value     = file("payload")
  sensitive = true
}
"""


def tofu_program() -> Path:
    return conda_program("opentofu", "1.11.5", "tofu")


def tofu(command: str, *words: str) -> Process:
    environment = {"PATH": "/usr/bin:/bin", "HOME": str(Path.cwd()), "CONSUL_HTTP_ADDR": API, "TF_INPUT": "0"}
    return Process(f"tofu-{command}", [tofu_program(), command, "-no-color", *words], env=environment)


def output(process: Process) -> str:
    check(process.wait(60) == 0, f"{process.name} failed: {process.err}")
    return process.out


def opentofu(server: type[Server]) -> None:
    """Lets two runs compete for the lock while the leader dies, and stores a state of 1.2 MB."""
    def apply(run: str, *flags: str) -> Process:
        return tofu("apply", "-auto-approve", f"-var=run={run}", *flags)

    def chunks() -> list[str]:
        return [key for key in call("GET", "kv/tofu/?keys") if "/tfstate." in key]

    members, began, payload = start_cluster(server), Path("began"), Path("payload")
    Path("main.tf").write_text(CONFIGURATION)
    began.touch()
    payload.write_text("small")
    output(tofu("init"))
    first = apply("first")
    until(began.read_text, "the first run has the lock")
    with without(leader(members)):
        holder = call("GET", "kv/tofu/state/.lockinfo?raw")["ID"]
        refused = apply("refused")
        check(refused.wait() == 1 and holder in refused.err, f"the refusal does not name the holder: {refused.err}")
        second = apply("second", "-lock-timeout=60s")
        time.sleep(3)
        check(second.is_running() and began.read_text().split() == ["first"], "the second run did not wait")
        Path("proceed").touch()
        check("1 added, 0 changed, 0 destroyed" in output(first), first.out)
        check("1 added, 0 changed, 1 destroyed" in output(second), f"it missed the first run's state: {second.out}")
    print("  one run was refused, and one waited for the holder and continued from its state")

    payload.write_text(secrets.token_hex(STATE_BYTES // 2))
    output(apply("second"))
    check(len(chunks()) == 3, f"the state is in {chunks()}")
    with without(leader(members)):
        leader(members)
        check(output(tofu("output", "-raw", "payload")) == payload.read_text(), "the state has changed")
        output(tofu("destroy", "-auto-approve", "-var=run=second"))
        check(not chunks(), f"{chunks()} are left")
    print("  the large state was split over three keys, read back and removed")
