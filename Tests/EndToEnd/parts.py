"""Installs foreign programs, and runs the parts of a script against Concord or against the service that it replaces."""
import argparse
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from launcher import ROOT, M, check, cluster, run, sandbox


def run_parts(description: str, parts: Mapping[str, Callable[[type[M]], None]], install: Callable[[str], object],
              concord: type[M], original: type[M]) -> None:
    """Runs the parts that the command line names, each in its own namespaces. A part takes the class of its servers."""
    summaries = "\n".join(f"  {name:12}{part.__doc__}" for name, part in parts.items())
    parser = argparse.ArgumentParser(description=description, epilog=f"parts:\n{summaries}",
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help="by default all")
    parser.add_argument(f"--{original.__name__.lower()}", dest="server", action="store_const", const=original,
                        default=concord, help="use that service in place of Concord")
    parser.add_argument("--jobs", type=int, default=1, metavar="N", help="run N parts side by side")
    parser.add_argument("--keep", action="store_true", help="keep the directory with the logs and the data")
    parser.add_argument("--inside", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if unknown := set(options.parts) - set(parts):
        parser.error(f"there is no part {unknown.pop()}")
    if options.inside:
        with sandbox(options.keep):
            return parts[options.inside](options.server)

    names = options.parts or list(parts)
    for name in names:
        install(name)
    with ThreadPoolExecutor(options.jobs) as pool:
        outcomes = list(pool.map(lambda name: passes(name, labels_lines=options.jobs > 1), names))
    failed = [name for name, passed in zip(names, outcomes) if not passed]
    sys.exit(f"failed: {' '.join(failed)}" if failed else 0)


def passes(name: str, labels_lines: bool) -> bool:
    print(f"{name}:\n", end="", flush=True)
    began = time.monotonic()
    out, err = (subprocess.PIPE, subprocess.STDOUT) if labels_lines else (None, None)
    words = isolated(sys.executable, "-u", *sys.argv, "--inside", name)
    with subprocess.Popen(words, stdout=out, stderr=err, text=True) as part:
        for line in part.stdout or []:
            print(f"{name}: {line}", end="", flush=True)
    print(f"{name}: {'FAILED' if part.returncode else 'passed'} in {time.monotonic() - began:.0f} s", flush=True)
    return not part.returncode


def conda_program(package: str, version: str, name: str | None = None) -> Path:
    """Returns the path of a program from conda-forge, which is installed under .build once."""
    directory = ROOT / ".build" / f"{package}-{version}"
    program = directory / "bin" / (name or package)
    if not program.exists():
        check(shutil.which("micromamba"), f"install micromamba, which fetches {package} from conda-forge")
        run("micromamba", "create", "-yq", "-p", directory, "-c", "conda-forge", f"{package}={version}")
    return program


def isolated(*words: object) -> list[str]:
    """Returns a command that sees only its own processes, and has a network with only loopback."""
    check(os.getuid() == 0, "only root can create the namespaces")
    # The shell stays as the first process, which has to reap orphans.
    shell = ["bash", "-c", 'ip link set lo up && "$@"; exit', "-"]
    return ["unshare", "--net", "--ipc", "--mount-proc", "--pid", "--kill-child", *shell, *map(str, words)]


def start(members: Sequence[M]) -> list[M]:
    members = cluster(members)
    for member in members:
        member.launch()
    return [member.ready() for member in members]
