"""Uses the package as a reader of the manual does: installed outside the checkout, on a secure cluster."""

import os
import re
import shutil
import signal
import sys
import tomllib
import urllib.request
from pathlib import Path

import concord
from launcher import ENVIRONMENT, PATIENCE, ROOT, Process, free_port, run, until
from real import Real, first

PACKAGE = "Sources/Client/python"
# The names that stand for the reader's own code.
READER = """
import asyncio, http.server, threading
invoices, calls = [1, 2], []
def send(invoice: int, fence: int) -> None: calls.append("send")
async def settle(fence: int) -> None: calls.append("settle")
def schedule_jobs(lock: "concord.Lock") -> None: calls.append("lead")
def write_report(run: "concord.Run") -> None: calls.append("report")
def send_digest(run: "concord.Run") -> None: pass
server = http.server.HTTPServer(("127.0.0.1", 0), http.server.BaseHTTPRequestHandler)
threading.Thread(target=server.serve_forever, daemon=True).start()
port, shutdown = server.server_port, threading.Event()
shutdown.set()
def ping_database() -> None: pass
def run_for_a_while(path, *arguments, **options):
    looping = concord.Client()
    threading.Timer(2, looping.close).start()
    looping.run_each(path, *arguments, **options)
"""
AFTER_THE_GUIDE = """
asyncio.run(bill(concord.AsyncClient()))
assert calls == ["send", "send", "lead", "report", "settle"] and ran and result.succeeded and leader is None
"""
# pip builds the package with the wheels in this directory, because a case has no network.
WHEELS = ROOT / ".build/wheels"

ENVIRONMENT.pop("PYTHONPATH", None)


def install():
    required = tomllib.loads((ROOT / PACKAGE / "pyproject.toml").read_text())["build-system"]["requires"]
    pip("download", "--dest", WHEELS, *required)


def blocks(page):
    return "".join(re.findall(r"^```python\n(.*?)^```", (ROOT / page).read_text(), re.DOTALL | re.MULTILINE))


def pip(*words):
    run(sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check", *words)


class Installed(Real):
    def setUp(self):
        super().setUp()
        ENVIRONMENT.update(PIP_NO_INDEX="1", PIP_FIND_LINKS=str(WHEELS))

    def install(self, source):
        """Returns the interpreter of a new environment that has only the package."""
        run(sys.executable, "-m", "venv", "--without-pip", self.name)
        python = os.path.abspath(f"{self.name}/bin/python")
        pip("--python", python, "install", source)
        folder = Path(run(python, "-c", "import concord; print(concord.__path__[0])").strip())
        self.assertTrue(folder.is_relative_to(Path(self.name).resolve()) and (folder / "py.typed").exists())
        return python

    def copy(self):
        shutil.copytree(ROOT / PACKAGE, f"{self.name}.git/{PACKAGE}", ignore=shutil.ignore_patterns("__pycache__"))
        return os.path.abspath(f"{self.name}.git")

    def test_the_pages_work_with_a_wheel_of_this_release(self):
        pip("wheel", "--wheel-dir", "wheels", f"{self.copy()}/{PACKAGE}")
        release = (ROOT / "Sources/Tool/ConcordCommandLine/Release.swift").read_text()
        version = re.search(r'version = "(.*)"', release)[1]
        python = self.install(f"wheels/concord_client-{version}-py3-none-any.whl")
        guide = blocks("docs/guides/python.md").replace("client.run_each(", "run_for_a_while(")
        # The part `application` runs this with requests, which this environment lacks.
        guide = guide.replace('session.mount("http://web/", web.requests_adapter())', "web.urllib_handler()")
        Path("guide.py").write_text(READER + guide + AFTER_THE_GUIDE + blocks("README.md"))
        run(python, "-W", "error", "guide.py")
        self.assertEqual(self.client.get("/invoices/17").text, "paid")
        self.assertRaises(concord.Fenced, self.client.put, "/invoices/17", "open")

    def test_the_example_service_works_with_the_package_from_git(self):
        def greeting(port):
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open(f"http://127.0.0.1:{port}/", timeout=PATIENCE) as response:
                return response.read()

        git = ["git", "-C", repository := self.copy(), "-c", "user.name=test", "-c", "user.email=test@example.com"]
        for words in [["init"], ["add", "."], ["commit", "--no-gpg-sign", "-m", "Add the package"]]:
            run(*git, *words)
        python = self.install(f"git+file://{repository}#subdirectory={PACKAGE}")
        shutil.copy(ROOT / "docs/examples/python/service.py", ".")
        token = self.limited_token("kv:admin:/shop/,locks:write:/shop/,services:write:/shop/,leases:write")
        variables = {**ENVIRONMENT, "CONCORD_TOKEN_FILE": str(token)}
        services = {it: Process("service", [python, "service.py", it], variables) for it in (free_port(), free_port())}

        listed, leaders = self.client.follow_instances("shop"), self.client.follow_holder("/shop/leader")
        first(listed, lambda instances: {it.port for it in instances} == set(services))
        self.client.put("/shop/greeting", "hi")
        until(lambda: all(greeting(port) == b"hi\n" for port in services), "both follow the key")
        while services:
            port = int(first(leaders, lambda holder: holder and int(holder.text) in services).text)
            counted = until(lambda: self.client.get("/shop/uptime"), "the first write").version
            until(lambda counted=counted: self.client.get("/shop/uptime").version > counted, "the leader writes")
            self.assertRaises(concord.Fenced, self.client.put, "/shop/uptime", "0")
            leader = services.pop(port)
            leader.signal(signal.SIGTERM)
            self.assertEqual((leader.wait(), "Traceback" in leader.err), (0, False), leader.err)
            first(listed, lambda instances: {it.port for it in instances} == set(services))
