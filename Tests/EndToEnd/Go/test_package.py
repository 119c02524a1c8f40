"""Tests the Go package: against scripted members, on a cluster with TLS and tokens, and as its users install it."""
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from launcher import (
    ENVIRONMENT,
    PROGRAMS,
    ROOT,
    Member,
    Process,
    check,
    client_settings,
    form_secure,
    run,
    secret_flags,
    until,
)
from packages import released

HERE = Path(__file__).resolve().parent
PACKAGE = ROOT / "Sources/Client/go"
GUIDE = ROOT / "docs/guides/go.md"
# These stand for the reader's own code in the guide's examples.
APPLICATION = """package main
import ("context"; "database/sql"; "errors"; "log"; "net/http"; "testing"; "time")
%s
var (ctx context.Context; client *concord.Client; server *http.Server; t *testing.T; err error)
var (stopping chan struct{}; database *sql.DB)
func serve(context.Context, *concord.Client) {}
func charge(context.Context, int64) error { return nil }
func report(context.Context, time.Time) error { return nil }
"""
HELPER = 'import "concord.invalid/concord.git/Sources/Client/go/concordtest"'


def go(directory, *words, **variables):
    subprocess.run(["go", *words], cwd=directory, env=ENVIRONMENT | variables, check=True)


def scripted():
    for system in ["linux", "darwin"]:
        go(PACKAGE, "vet", "./...", GOOS=system)
    go(PACKAGE, "test", "-race", "-count=1", "-parallel=16", ".")


def test_on(programs):
    first = start_cluster(programs)[0]
    go(HERE, "vet", "./...")
    go(HERE, "test", "-race", "-count=1", "-parallel=8", ".", FIRST_MEMBER_PID=str(first.process.pid))


def on_cluster():
    test_on(PROGRAMS)


def on_last_release():
    test_on(released())


def installed():
    """Follows the guide outside the checkout and without a network, compiles its examples, and runs the service and
    its tests."""
    shutil.copytree(PACKAGE, "repository/Sources/Client/go")
    identity = ["-c", "user.name=test", "-c", "user.email=test@concord.invalid"]
    for words in [["init"], ["add", "."], [*identity, "commit", "-m", "Copy the package"]]:
        run("git", "-C", "repository", *words)
    Path("service").mkdir()
    for name in ["main.go", "main_test.go"]:
        shutil.copy(ROOT / "docs/examples/go/service" / name, "service")
    imported, *blocks = re.findall(r"(?ms)^```go\n(.*?)^```", GUIDE.read_text())
    examples = "".join(f"func _() error {{\n{block}return err\n}}\n" for block in blocks)
    Path("service/guide.go").write_text(APPLICATION % (imported + HELPER) + examples)
    commands = run("bash", ROOT / ".ci/block", GUIDE, "install").replace("/srv/concord", f"{Path.cwd()}/repository")
    variables = [f"HOME={Path.cwd()}", f"GOCACHE={run('go', 'env', 'GOCACHE').strip()}", "GOFLAGS=-modcacherw",
                 f"CONCORD_BIN={PROGRAMS}"]
    run("env", "-i", f"PATH={os.environ['PATH']}", *variables, "bash", "-ec",
        f"cd service; go mod init example.invalid/service; {commands}\ngo build; go test -count=1 >&2")

    member = start_cluster()[0]
    member.concord("role", "set", "shop", "--allow", "kv:admin:/shop/,locks:write:/shop/,services:write:/shop/",
                   "--allow", "leases:write")
    member.concord("token", "create", "shop", "--role", "shop", "--out", "shop.token")
    service = Process("service", ["service/service"], ENVIRONMENT | {"CONCORD_TOKEN_FILE": "shop.token"})
    until(lambda: member.get("/v1/services/shop")["instances"], "the service is registered")
    for price in ["3", "4"]:
        member.put("/shop/price", price)
        until(lambda price=price: member.ask("GET", "/v1/kv/shop/sign").body.get("value") == price, "the sign follows")
    check(member.ask("PUT", "/v1/kv/shop/sign", "0").status == 403, "the sign is not guarded")
    service.signal(signal.SIGTERM)
    until(lambda: member.get("/v1/services/shop?draining")["instances"], "the service drains")
    check(service.wait() == 0, "the service has failed")
    check(not member.get("/v1/locks/shop/leader")["holder"], "the service has kept its lock")
    check(not member.get("/v1/services/shop?all")["instances"], "the service is still registered")


def start_cluster(programs=PROGRAMS):
    flags = [*secret_flags(), "--election-timeout", "2s", "--probe-allow", "127.0.0.1/32"]
    # The leader comes last, so freezing the first member needs no election.
    members = sorted(form_secure([Member(name, flags=flags, programs=programs) for name in "abc"]), key=Member.leads)
    ENVIRONMENT.update(client_settings(members))
    return members


def install(case):
    if case == "on_last_release":
        released()


CASES = [scripted, on_cluster, on_last_release, installed]
