"""Runs an application's own tests with pytest, outside the checkout and with the installed package."""

import shutil
import sys

from launcher import ENVIRONMENT, PROGRAMS, ROOT, check, run
from packages import virtual_environment
from test_installed import PACKAGE, WHEELS, blocks, pip
from test_installed import install as install_wheels


def install():
    install_wheels()
    return virtual_environment("python-application", "pytest==9.2.0", "requests==2.34.2", "httpx==0.29.0")


def main():
    environment = ROOT / ".build/python-application"
    shutil.copytree(ROOT / PACKAGE, "package")
    pip("install", "--no-index", "--find-links", WHEELS, "--target", "site", "./package")
    shutil.copytree(ROOT / "Tests/EndToEnd/Python/Application", "tests")
    with open("tests/test_readme.py", "w") as file:
        file.write(blocks(f"{PACKAGE}/README.md"))
    ENVIRONMENT.update(PYTHONPATH="site", CONCORD_TOKEN="of another cluster")
    report = run(environment / "bin/python", "-m", "pytest", "-q", "--concordd", PROGRAMS / "concordd", "tests")
    check(" passed" in report and "skipped" not in report, report)
    print(report.splitlines()[-1], file=sys.stderr)
