"""nginx and Prometheus follow leased instances while these are killed and a member is frozen.

No request may fail, and none may go to a killed instance after its TTL plus one second.
"""
import signal
import time

from consumers import Nginx, Prometheus
from launcher import Process, check, equal, run, start_all, until, urls
from packages import needs
from support import Service, becomes, founders, web_server

KEPT, KILLED, LATE = "127.0.0.2", "127.0.0.3", "127.0.0.4"
PORT = 7480
# The default of `concord service register`.
TTL = 15


def install() -> None:
    needs("nginx", "prometheus", "jq")


def main() -> None:
    # An election would extend the leases, and freezing the first member must not delay the others for long.
    members = founders("--election-timeout", "1s")
    start_all(members)
    web = Service(members[1])

    def serve(address: str) -> Process:
        return Process("web", ["concord", "--endpoints", urls(members[1:]), "service", "register", "web",
                               "--id", address, "--address", address, "--port", PORT, "--", *web_server(address, PORT)])

    kept, killed = serve(KEPT), serve(KILLED)
    becomes(web.listed, [KEPT, KILLED], "the list")
    nginx, prometheus = Nginx(), Prometheus()
    becomes(prometheus.servers, [KEPT, KILLED], "the targets of Prometheus", 60)
    kill_under_load(killed, web, nginx, prometheus)

    # The script listens to the first member.
    members[0].process.signal(signal.SIGSTOP)
    nginx.fail.touch()
    late = serve(LATE)
    becomes(nginx.servers, [KEPT, LATE], "the servers of nginx while a member is frozen", 20)
    until(nginx.tried_again.exists, "a reload that failed is tried again, without another change", 10)
    print("nginx learns of a new instance from another member, although the first reload fails")

    for address in (KEPT, LATE):
        run("concord", "--endpoints", urls(members[1:]), "service", "drain", "web", address)
    becomes(nginx.servers, [], "the servers of nginx when all instances drain", 20)
    becomes(lambda: run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", nginx.url), "502", "nginx's status", 20)
    check(kept.is_running() and late.is_running(), "the drained instances still run")
    print("nginx calls no instance once the last one drains")


def kill_under_load(instance: Process, web: Service, nginx: Nginx, prometheus: Prometheus) -> None:
    load = Process("load", ["curl", "-sS", "--rate", "100/s", "-o", "/dev/null", "-w", r"%{http_code}\n",
                            f"{nginx.url}?[1-100000]"])
    until(lambda: all(nginx.log.read_text().count(f" 200 {address}:") >= 100 for address in (KEPT, KILLED)),
          "nginx has sent a hundred requests to each", 60)
    # No proxy can retry a response that is cut in the middle, so the instance dies between two requests.
    load.signal(signal.SIGSTOP)
    time.sleep(0.5)
    died, since = time.time(), time.monotonic()
    # The whole process group dies, as if the machine were lost, so nothing deregisters the instance.
    instance.kill()
    time.sleep(0.1)
    load.signal(signal.SIGCONT)
    gone = becomes(web.listed, [KEPT], "the list", TTL + 1, since)
    dropped = becomes(prometheus.servers, [KEPT], "the targets of Prometheus", gone + 30, since)
    # nginx avoids a failed upstream for ten seconds anyway, so only a longer wait proves that it was removed.
    time.sleep(max(0, died + TTL + 1 + 12 - time.time()))
    # The log is read first, because nginx logs the request that stopping the client interrupts with status 499.
    requests = [line.split(" ", 2) for line in nginx.log.read_text().split("\n")[:-1]]
    load.kill()

    equal([request for request in requests if request[1] != "200"], [], "the failed requests")
    equal(set(load.out.split("\n")[:-1]), {"200"}, "the statuses that the client saw")
    later = [upstreams for at, _, upstreams in requests if float(at) > died + TTL + 1]
    check(len(later) > 100, f"only {len(later)} requests came after the TTL and a second")
    equal(set(later), {f"{KEPT}:{PORT}"}, "the upstreams after the TTL and a second")
    print(f"none of {len(requests)} requests failed; out of the list after {gone:.1f} s, "
          f"and of Prometheus after {dropped:.1f} s")
