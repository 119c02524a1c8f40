"""nginx, HAProxy and Prometheus, configured from docs/reference/services.md. Each reports the servers that it uses."""
import contextlib
import csv
import json
import re
import shutil
import urllib.request
from pathlib import Path

from launcher import ENVIRONMENT, ROOT, Process, run, until
from support import AS_NOBODY

DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def guide(block: str) -> str:
    return run("bash", ROOT / ".ci/block", ROOT / "docs/reference/services.md", block)


def fetch(url: str) -> str:
    """Returns the body, or nothing after a failure."""
    with contextlib.suppress(OSError), DIRECT.open(url, timeout=2) as response:
        return str(response.read().decode())
    return ""


def answering(url: str) -> list[str]:
    """Returns the pages of twelve requests, each page once. A failure shows as an empty page."""
    return sorted({fetch(url).strip() for _ in range(12)})


def nginx_configuration(name: str, http: str, main: str = "") -> Path:
    """Writes a configuration whose files are all in the directory `name`."""
    home = Path(name).resolve()
    home.mkdir()
    kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    paths = "".join(f"{kind}_temp_path {home}/{kind};\n" for kind in kinds)
    (home / "nginx.conf").write_text(
        f"daemon off; pid {home}/pid; error_log stderr; {main}\nevents {{}}\nhttp {{\n{paths}{http}\n}}\n")
    return home / "nginx.conf"


class Nginx:
    url = "http://127.0.0.1:8080/"

    def __init__(self) -> None:
        home = Path("nginx").resolve()
        self.log, self.upstream = home / "access", Path("/etc/nginx/conf.d/web.conf")
        # Creating the first file makes one reload fail. The next reload creates the second.
        self.fail, self.tried_again = home / "fail", home / "tried-again"
        configuration = nginx_configuration("nginx", f"""
            log_format tried '$msec $status $upstream_addr';
            access_log {self.log} tried;
            include /etc/nginx/conf.d/*.conf;
            {guide("nginx-site")}""")
        run("mount", "-t", "tmpfs", "private", "/etc/nginx")
        self.upstream.parent.mkdir()
        # The guide's script finds this wrapper on PATH.
        (home / "nginx").write_text(f"""#!/bin/sh
            if [ "$1" = -s ]; then
                [ ! -e {home}/failed ] || mv {home}/failed {self.tried_again}
                [ ! -e {self.fail} ] || {{ mv {self.fail} {home}/failed && exit 1; }}
            fi
            exec {" ".join(AS_NOBODY)} {shutil.which("nginx")} -e stderr -c {configuration} "$@"
            """)
        (home / "nginx").chmod(0o755)
        Process("nginx-script", ["sh", "-c", guide("nginx-script")],
                env={**ENVIRONMENT, "PATH": f"{home}:{ENVIRONMENT['PATH']}"})
        until(self.servers, "the script has written the list")
        Process("nginx", [home / "nginx"])
        until(lambda: fetch(self.url), "nginx serves the page")

    def servers(self) -> list[str]:
        return sorted(re.findall(r"server (\S+):\d+ w", self.upstream.read_text())) if self.upstream.exists() else []


class HAProxy:
    """Its backend has no health checks, so only DNS can take a server out."""

    url = "http://127.0.0.1:8081/"

    def __init__(self) -> None:
        Path("haproxy.cfg").write_text(
            "global\n maxconn 100\ndefaults\n mode http\n timeout connect 1s\n timeout client 9s\n timeout server 9s\n"
            "frontend front\n bind 127.0.0.1:8081\n default_backend web\n"
            "frontend stats\n bind 127.0.0.1:8082\n stats uri /\n stats show-legends\n" + guide("haproxy"))
        Process("haproxy", ["haproxy", "-db", "-f", "haproxy.cfg"])

    def servers(self) -> list[str]:
        rows = csv.DictReader(fetch("http://127.0.0.1:8082/;csv").splitlines())
        return sorted(row["addr"].split(":")[0] for row in rows
                      if row["svname"].startswith("web") and "MAINT" not in row["status"])


class Prometheus:
    def __init__(self) -> None:
        Path("prometheus.yml").write_text(guide("prometheus"))
        Process("prometheus", ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=prometheus",
                               "--web.listen-address=127.0.0.1:9090"])

    def servers(self) -> list[str]:
        text = fetch("http://127.0.0.1:9090/api/v1/targets?state=active")
        targets = json.loads(text)["data"]["activeTargets"] if text else []
        return sorted(target["labels"]["instance"].split(":")[0] for target in targets)
