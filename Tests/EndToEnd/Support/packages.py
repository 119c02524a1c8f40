"""Installs the foreign programs that parts need, and builds the last release."""
import contextlib
import functools
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from launcher import INHERITED, ROOT, check, run


@functools.cache
def released() -> Path:
    """Returns the directory with the programs of the last release."""
    return Path(subprocess.check_output([ROOT / "Tests/EndToEnd/build-release"], env=INHERITED, text=True).strip())


def needs(*packages: str) -> None:
    """Installs Debian packages."""
    run("bash", ROOT / ".ci/needs", *packages)


def conda_program(package: str, version: str, name: str | None = None) -> Path:
    """Returns the path of a program from conda-forge, which is installed under .build."""
    directory = ROOT / ".build" / f"{package}-{version}"
    program = directory / "bin" / (name or package)
    if not program.exists():
        check(shutil.which("micromamba"), f"install micromamba, which fetches {package} from conda-forge")
        run("micromamba", "create", "-yq", "-p", directory, "-c", "conda-forge", f"{package}={version}")
    return program


def unpack(target: Path, packages: Callable[[], Sequence[str]]) -> None:
    """Extracts Debian packages without installing them, since an installation may start their servers."""
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory):
        try:
            run("apt-get", "download", "-qq", *packages())
        except AssertionError:
            # The package lists may be empty or outdated.
            run("apt-get", "update", "-q")
            run("apt-get", "download", "-qq", *packages())
        for package in Path().glob("*.deb"):
            run("dpkg", "-x", package, target)


def virtual_environment(name: str, *requirements: str, python: str = sys.executable) -> Path:
    """Returns a directory under .build in which the pinned requirements are installed."""
    directory = ROOT / ".build" / name
    stamp = directory / "requirements.txt"
    if not stamp.exists() or stamp.read_text().split() != list(requirements):
        if subprocess.run([python, "-c", "import ensurepip"], capture_output=True, check=False).returncode:
            needs("python3-venv")
        subprocess.run([python, "-m", "venv", directory], check=True)
        subprocess.run([directory / "bin/pip", "install", "-q", *requirements], check=True)
        stamp.write_text("\n".join(requirements))
    return directory
