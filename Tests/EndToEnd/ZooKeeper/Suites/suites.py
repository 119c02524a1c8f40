"""Runs the suite that its argument names, against the server that `environment` has chosen."""
import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
BUILD = HERE.parents[3] / ".build/zookeeper-suites"
ZOOKEEPER_VERSION = "3.8.0"
TEST_SECONDS_MAX = 180  # The limit in kazoo's pyproject.toml.

# kazoo configures ZooKeeper with Netty and TLS, which need more jars than Debian's manifest lists.
JARS = ["zookeeper", "netty-codec", "netty-resolver", "netty-transport-native-unix-common"]
CLASSPATH = ":".join([str(BUILD / "classes"), *(f"/usr/share/java/{jar}.jar" for jar in JARS)])


def environment(server, concordd):
    path = f"{BUILD}/venv/bin:/usr/bin:/bin:/usr/sbin:/sbin"
    common = {
        "LANG": "C.UTF-8",
        "PYTHONPATH": str(HERE),
        "PYTHONDONTWRITEBYTECODE": "1",
        "ZOOKEEPER_VERSION": ZOOKEEPER_VERSION,
        "ZOOKEEPER_CLASSPATH": CLASSPATH,
        # Without this, go-zookeeper skips its tests of reconfig.
        "ZK_VERSION": ZOOKEEPER_VERSION,
    }
    if server == "concord":
        stand_ins = HERE / "stand-ins"
        return common | {"PATH": f"{stand_ins}:{path}", "ZOOKEEPER_BIN_PATH": str(stand_ins), "CONCORDD": str(concordd)}
    return common | {
        "PATH": path,
        "ZOOKEEPER_BIN_PATH": "/usr/share/zookeeper/bin",
        "JAVA_TOOL_OPTIONS": "-Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData",
        "JMXDISABLE": "true",
        # Debian's zkServer.sh sets its own class path, and the later option wins.
        "JVMFLAGS": f"-cp {CLASSPATH}",
    }


def pytest(package, **variables):
    options = ["-v", "-ra", "--timeout", str(TEST_SECONDS_MAX), "-p", "record_outcomes", "-p", "no:cacheprovider"]
    subprocess.run([sys.executable, "-m", "pytest", *options, "--pyargs", package], env=os.environ | variables)


def kazoo():
    pytest("kazoo.tests")


def tooz():
    """Starts one server, as tooz's own test script does."""
    port = 2181
    settings = ["tickTime=2000", f"dataDir={Path.cwd()}/data", f"clientPort={port}", "admin.enableServer=false"]
    config = Path("zoo.cfg").resolve()
    config.write_text("\n".join(settings) + "\n")
    server = subprocess.Popen([f"{os.environ['ZOOKEEPER_BIN_PATH']}/zkServer.sh", "start-foreground", config])
    deadline = time.monotonic() + 60
    while not is_serving(port):
        if server.poll() is not None or time.monotonic() > deadline:
            sys.exit("the server did not start")
        time.sleep(0.1)
    pytest("tooz.tests", TOOZ_TEST_URL=f"zookeeper://127.0.0.1:{port}")


def is_serving(port):
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), timeout=5) as connection:
        connection.sendall(b"srvr")
        return b"Mode: " in connection.makefile("rb").read()
    return False


def go():
    """Gives each test a process of its own, because a panic or a timeout ends all tests of a Go process."""
    program = BUILD / "go-zookeeper.test"
    outcomes = {}
    for name in subprocess.check_output([program, "-test.list", "^Test"], text=True).split():
        with tempfile.TemporaryFile("w+", errors="replace") as output:
            command = [program, "-test.v", f"-test.timeout={TEST_SECONDS_MAX}s", f"-test.run=^{name}$"]
            test = subprocess.Popen(command, stdout=output, stderr=output, start_new_session=True)
            test.wait()
            # Servers that the test left behind would hold the next test's ports.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(test.pid, signal.SIGKILL)
            output.seek(0)
            text = output.read()
        print(text, flush=True)
        outcome = "failed" if test.returncode else "passed" if f"--- PASS: {name} (" in text else "skipped"
        outcomes[name] = {"outcome": outcome, "uses_server": name.startswith("TestIntegration_")}
    Path(os.environ["OUTCOMES"]).write_text(json.dumps(outcomes))


SUITES = {"kazoo": kazoo, "go": go, "tooz": tooz}

if __name__ == "__main__":
    SUITES[sys.argv[1]]()
