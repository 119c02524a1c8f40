"""Installs and runs the foreign suites. A runner takes the class of its servers, and returns each test's outcome."""
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from clusters import ETCD_PROGRAMS, HERE, Concord, Server, install_etcd
from isolation import isolated
from launcher import PROGRAMS, ROOT, form, run
from packages import needs, virtual_environment

BUILD = ROOT / ".build/etcd-suites"
ZOOKEEPER_SUITES = HERE.parent / "ZooKeeper/Suites"
GO_PATH = Path("/usr/share/gocode")
GO_SOURCES = GO_PATH / "src/go.etcd.io/etcd"
GO_TESTS = BUILD / "e2e.test"
# These tests need member changes, etcd's data files, or flags of its server.
GO_LEFT_OUT = "TestCtlV3((Auth)?Member(Add|Remove|Update)|Migrate|Snapshot(Corrupt|Status))|TestV3Curl(_Max|Cipher)"
GO_AUTH = "TestCtlV3(Auth|User|Role)|TestV3CurlAuth"
# After a test has passed, its program may take a running finalizer of its own for a leaked goroutine.
GO_FALSE_LEAK = re.compile(r"\nPASS\nToo many goroutines .*\n1 instances of:\nos\..*\n(\t.*\n|os\..*\n)*\Z")
TEST_SECONDS_MAX = 120

# Each test has "passed", "failed", been "skipped" or "not run".
Outcomes = dict[str, str]


def openstack_python() -> Path:
    """Uses the versions of ZooKeeper's suites, which include tooz and etcd3gw."""
    lines = (ZOOKEEPER_SUITES / "requirements.txt").read_text().splitlines()
    pinned = [line for line in lines if not line.startswith("#")]
    return virtual_environment("etcd-suites/openstack", "--no-deps", *pinned, "oslotest==6.2.0") / "bin/python"


def etcd3_python() -> Path:
    pinned = ["etcd3==0.12.0", "grpcio==1.86.1", "protobuf==3.20.3", "tenacity==6.1.0", "hypothesis==5.6.0"]
    pinned += ["pytest==7.4.4", "pytest-timeout==2.4.0", "mock==5.2.0"]
    return virtual_environment("etcd-suites/etcd3", *pinned) / "bin/python"


def install() -> None:
    install_etcd()
    needs("curl", "golang-go", "procps", "golang-etcd-server-dev")
    openstack_python()
    python = etcd3_python()
    if not (BUILD / "etcd3-0.12.0").exists():
        run(python, "-m", "pip", "download", "--no-deps", "--no-binary", "etcd3", "-d", BUILD, "etcd3==0.12.0")
        run("tar", "-xf", BUILD / "etcd3-0.12.0.tar.gz", "-C", BUILD)
    if not GO_TESTS.exists():
        run("env", "GO111MODULE=off", f"GOPATH={GO_PATH}", "CGO_ENABLED=0",
            "go", "test", "-c", "-vet=off", "-o", GO_TESTS, "go.etcd.io/etcd/tests/e2e")


def environment(**variables: str) -> dict[str, str]:
    return dict(PATH=f"{ETCD_PROGRAMS}:/usr/bin:/bin:/usr/sbin:/sbin", HOME=os.getcwd(), TMPDIR=os.getcwd(),
                LANG="C.UTF-8", PYTHONDONTWRITEBYTECODE="1", **variables)


def pytest(server: Server, python: Path, *tests: str, **variables: str) -> Outcomes:
    """The suites expect port 2379. python-etcd3 finds the members by name, and pauses all but the first."""
    form([server(f"pifpaf{number}", port=2379 + 10 * number) for number in range(3)])
    options = ["-v", "-ra", f"--timeout={TEST_SECONDS_MAX}", "-p", "record_outcomes", "-p", "no:cacheprovider"]
    variables = environment(PYTHONPATH=str(ZOOKEEPER_SUITES), OUTCOMES="outcomes.json", **variables)
    subprocess.run([python, "-m", "pytest", *options, *tests], env=variables, check=False)
    return {name: test["outcome"] for name, test in json.loads(Path("outcomes.json").read_text()).items()}


def etcd3gw(server: Server) -> Outcomes:
    return pytest(server, openstack_python(), "--pyargs", "etcd3gw.tests.test_etcd3gw")


def tooz(server: Server) -> Outcomes:
    return pytest(server, openstack_python(), "--pyargs", "tooz.tests.test_coordination",
                  TOOZ_TEST_URL="etcd3+http://127.0.0.1:2379")


def python_etcd3(server: Server) -> Outcomes:
    Path("tests").symlink_to(BUILD / "etcd3-0.12.0/tests")
    return pytest(server, etcd3_python(), "tests/test_etcd3.py", TEST_ETCD_VERSION="v3.5.16",
                  PYTHON_ETCD_HTTP_URL="http://127.0.0.1:2379")


def go_test(server: Server, name: str) -> str:
    """Gives the test namespaces of its own, because a failure can end the process and leave servers behind."""
    with tempfile.TemporaryDirectory(dir=Path.cwd()) as directory:
        # The tests find their certificates at ../../integration/fixtures, and write to the current directory.
        home = Path(directory, "tests/e2e")
        home.mkdir(parents=True)
        Path(directory, "integration").symlink_to(GO_SOURCES / "integration")
        (home / "etcd").symlink_to(HERE / "SuiteSupport/etcd" if server is Concord else ETCD_PROGRAMS / "etcd")
        (home / "etcdctl").symlink_to(ETCD_PROGRAMS / "etcdctl")
        variables = environment(CONCORDD=str(PROGRAMS / "concordd"), FIXTURES="../../integration/fixtures")
        variables["PATH"] = f"{Path(sys.executable).parent}:{variables['PATH']}"
        words = [GO_TESTS, "-bin-dir", home, "-test.v", f"-test.timeout={TEST_SECONDS_MAX}s", f"-test.run=^{name}$"]
        result = subprocess.run(isolated(*words), cwd=home, env=variables, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    print(result.stdout)
    has_failed = result.returncode != 0 and not GO_FALSE_LEAK.search(result.stdout)
    return "failed" if has_failed else "passed" if f"--- PASS: {name} (" in result.stdout else "skipped"


def go_names() -> list[str]:
    names = run(GO_TESTS, "-test.list", "^Test(CtlV3|V3Curl)").split()
    return [name for name in names if not re.match(GO_LEFT_OUT, name)]


def e2e(server: Server) -> Outcomes:
    return {name: go_test(server, name) for name in go_names() if not re.match(GO_AUTH, name)}


def e2e_auth(server: Server) -> Outcomes:
    return {name: go_test(server, name) for name in go_names() if re.match(GO_AUTH, name)}


SUITES = {"etcd3gw": etcd3gw, "tooz": tooz, "python-etcd3": python_etcd3, "e2e": e2e, "e2e-auth": e2e_auth}
