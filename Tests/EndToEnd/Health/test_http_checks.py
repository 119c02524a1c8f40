"""nginx, HAProxy and Prometheus follow three backends with HTTP checks, one of which is frozen.

It is frozen twice. The second time, the leader is killed before it can unlist the backend.
"""
import signal
import time

from consumers import HAProxy, Nginx, Prometheus, answering
from launcher import Process, check, equal, leader, start_all
from packages import needs
from support import ALLOW_LOOPBACK, CALM, Service, Watch, becomes, bound, founders, permanent, web_server

ADDRESSES = ["127.0.0.2", "127.0.0.3", "127.0.0.4"]
PORT = 7480


def install() -> None:
    needs("nginx", "haproxy", "prometheus", "jq")


def main() -> None:
    members = founders(*CALM, *ALLOW_LOOPBACK)
    start_all(members)
    # The guide's examples ask member a, so another one leads and is killed.
    members[0].call("POST", "/v1/cluster/leader", {"to": "c"})
    web = Service(members[0])
    backends = [Process("web", web_server(address, PORT)) for address in ADDRESSES]
    for address in ADDRESSES:
        web.register(address, permanent(address, PORT, {"http": f"http://{address}:{PORT}/"}))
    becomes(web.listed, ADDRESSES, "the list")
    watch = Watch(web)
    nginx, haproxy, prometheus = Nginx(), HAProxy(), Prometheus()

    def all_follow(addresses: list[str]) -> str:
        """Each consumer gets the time that its configuration needs to notice a change of the list."""
        changed = time.monotonic()
        delays = [becomes(nginx.servers, addresses, "the servers of nginx", 2, changed),
                  becomes(haproxy.servers, addresses, "the servers of HAProxy", 6, changed),
                  becomes(prometheus.servers, addresses, "the servers of Prometheus", 20, changed)]
        becomes(lambda: answering(nginx.url), addresses, "the pages through nginx", 5)
        becomes(lambda: answering(haproxy.url), addresses, "the pages through HAProxy", 5)
        return "nginx, HAProxy and Prometheus had followed after {:.1f}, {:.1f} and {:.1f} s".format(*delays)

    becomes(haproxy.servers, ADDRESSES, "the first servers of HAProxy")
    becomes(prometheus.servers, ADDRESSES, "the first servers of Prometheus", 60)
    all_follow(ADDRESSES)
    for victim, kills_leader in [(2, False), (1, True)]:
        others = [address for address in ADDRESSES if address != ADDRESSES[victim]]
        old = leader(members)
        backends[victim].signal(signal.SIGSTOP)
        since, event = time.monotonic(), "SIGSTOP"
        if kills_leader:
            time.sleep(1)
            old.stop(signal.SIGKILL)
            leader(members)
            since, event = time.monotonic(), "the election"
            equal(web.listed(), ADDRESSES, "the list of the new leader")
        seconds = becomes(web.listed, others, "the list", bound(), since)
        print(f"out {seconds:.1f} s after {event}, with a bound of {bound():.0f} s; {all_follow(others)}")
        check(web.reason(ADDRESSES[victim]), "the frozen backend has no reason")
        backends[victim].signal(signal.SIGCONT)
        print(f"back {becomes(web.listed, ADDRESSES, 'the list'):.1f} s after SIGCONT; {all_follow(ADDRESSES)}")
    equal(watch.lists(), [ADDRESSES, ADDRESSES[:2], ADDRESSES, ADDRESSES[::2], ADDRESSES], "the lists of a watch")
