"""Builds packages that depend on the committed HEAD of this repository by git URL, and runs their programs."""
import re
import shutil
from pathlib import Path

from launcher import ENVIRONMENT, PROGRAMS, ROOT, Member, attempt, check, run
from packages import released

# This is the tag of the library, in a clone of the repository.
VERSION = "999.0.0"


def install(case: str) -> None:
    if case.endswith("transport"):
        released()


def publish(commit: str = "HEAD") -> None:
    run("git", "clone", "--quiet", "--bare", ROOT, "concord.git")
    run("git", "-C", "concord.git", "tag", "--force", VERSION, run("git", "-C", ROOT, "rev-parse", commit).strip())
    ENVIRONMENT["CONSUMER_URL"] = Path("concord.git").resolve().as_uri()


def build() -> str:
    result = attempt("swift", "build", "--package-path", "app", "--cache-path", "cache", "--security-path", "security")
    check(result.returncode == 0, f"the package does not build: {(result.stdout + result.stderr)[-4000:]}")
    return result.stdout + result.stderr


def guide() -> None:
    """Builds and runs the manifest and the first program of docs/guides/swift.md."""
    publish()
    run("git", "clone", "--quiet", "--branch", VERSION, ENVIRONMENT["CONSUMER_URL"], "concord")
    blocks = re.findall(r"(?ms)^```swift\n(.*?)^```", (ROOT / "docs/guides/swift.md").read_text())
    manifest, program = Path("app/Package.swift"), "app/.build/debug/app"
    Path("app/Sources/app").mkdir(parents=True)
    manifest.write_text(blocks[0])
    Path("app/Sources/app/main.swift").write_text(re.sub(r"http://127.0.0.1:74.0", Member().start().url, blocks[1]))
    build()
    check("I have the lock" in run("timeout", 120, program), "the program has not got its lock")
    check("libcurl" not in run("ldd", program), "the program links libcurl")
    # With several default traits, each new build plan could order their flags differently.
    manifest.write_text(blocks[0].replace(', traits: ["SocketTransport"]', ""))
    build()
    for _ in range(4):
        manifest.touch()
        check("Compiling Concord" not in build(), "the library was compiled again")


def use(trait: str, commit: str, servers: list[Path]) -> None:
    publish(commit)
    ENVIRONMENT["CONSUMER_TRAIT"] = trait
    shutil.copytree(Path(__file__).parent, "app")
    build()
    for name, programs in zip("ab", servers):
        print(run("timeout", 120, "app/.build/debug/Scopes", Member(name, programs=programs).start().url), end="")
    surplus = run("find", "app/.build", "-regex", r".*/Concord\(Simulator\|Checker\|Server\)\.build/.*\.o")
    check(not surplus, f"the package has compiled modules that it does not need: {surplus}")


def socket_transport() -> None:
    """Uses the library with this transport alone, on a member of this build and on one of the last release."""
    use("SocketTransport", "HEAD", [PROGRAMS, released()])


def url_session_transport() -> None:
    use("URLSessionTransport", "HEAD", [PROGRAMS, released()])


def last_release() -> None:
    """Uses the library of the last release on a member of this build."""
    use("SocketTransport", run(ROOT / "Tests/EndToEnd/build-release", "--commit").strip(), [PROGRAMS])


CASES = [guide, socket_transport, url_session_transport, last_release]
