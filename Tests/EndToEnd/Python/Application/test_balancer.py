"""An application calls a service through a balancer, with each HTTP client."""

import asyncio
import collections
import contextlib
import http.server
import socket
import threading
import time
import urllib.request

import concord
import httpx
import pytest
import requests


class Handler(http.server.BaseHTTPRequestHandler):
    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append((self.command, self.headers["Host"], self.path, body))
        if self.server.answers:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b"ok")

    do_GET = do_POST = serve


@pytest.fixture
def instance(concord_cluster):
    """Registers a server that answers, one that hangs up, or with None a closed port. Returns its requests."""

    def start(name, answers, **details):
        server = stack.enter_context(http.server.HTTPServer(("127.0.0.1", 0), Handler))
        server.seen, server.answers = [], answers
        if answers is None:
            server.server_close()
        else:
            threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
            stack.callback(server.shutdown)
        options = {"id": name, "drain": 0, "wait_for_port": False, **details}
        stack.enter_context(concord_cluster.client.register("web", *server.server_address, **options))
        return server.seen

    with contextlib.ExitStack() as stack:
        yield start


def with_urllib():
    opener = urllib.request.build_opener(concord.Client().balancer("web").urllib_handler())
    return lambda method, url, body: opener.open(urllib.request.Request(url, body, method=method)).read()


def with_requests():
    session = requests.Session()
    session.mount("http://web/", concord.Client().balancer("web").requests_adapter())
    return lambda method, url, body: session.request(method, url, data=body).content


def with_httpx():
    client = httpx.Client(transport=concord.Client().balancer("web").httpx_transport())
    return lambda method, url, body: client.request(method, url, content=body).content


def with_async_httpx():
    async def send(method, url, body):
        async with httpx.AsyncClient(transport=web.httpx_transport()) as client:
            return (await client.request(method, url, content=body)).content

    web = concord.AsyncClient().balancer("web")
    return lambda *arguments: asyncio.run(send(*arguments))


@pytest.mark.parametrize("sender", [with_urllib, with_requests, with_httpx, with_async_httpx])
def test_a_dead_instance_is_left_at_once_and_only_a_safe_request_is_repeated(instance, sender, monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    instance("a", None)
    broken, working = instance("b", False), instance("c", True)
    send = sender()
    with pytest.raises((OSError, httpx.TransportError)):
        send("POST", "http://web/pay?x=1", b"17")
    assert (broken, working) == ([("POST", "web", "/pay?x=1", b"17")], [])
    assert [send("POST", "http://web/pay", b"18") for _ in range(3)] == [b"ok"] * 3
    assert sender()("GET", "http://web/", None) == b"ok"
    assert (len(broken), len(working)) == (2, 4)


def test_the_policies_follow_weights_loads_and_zones(concord_cluster, instance):
    def picks(**options):
        with concord_cluster.client.balancer("web", **options) as web:
            return collections.Counter(web.with_instance(lambda it: it.id) for _ in range(8))

    with pytest.raises(concord.NotFound):
        picks()
    instance("a", None, weight=3)
    instance("b", None, zone="near", tags=["equal"])
    instance("c", None, tags=["equal"])
    assert picks(by="round_robin", tag="equal") == picks(tag="equal") == {"b": 4, "c": 4}
    assert picks(by="round_robin")["a"] == 5
    assert picks(same_zone="near") == {"b": 8}
    web = concord_cluster.client.balancer("web", tag="equal")
    assert web.with_instance(lambda busy: {web.with_instance(lambda it: it.id) for _ in range(3)}) == {"c"}


def test_the_last_instance_is_not_called_once_it_drains(concord_cluster):
    client = concord_cluster.client
    with client.register("last", "127.0.0.1", 1, drain=0, wait_for_port=False) as one, client.balancer("last") as last:
        assert last.with_instance(lambda it: it.port) == 1
        one.drain()
        with pytest.raises(concord.NotFound):
            for _ in range(3000):
                last.with_instance(lambda _: time.sleep(0.01))


def test_the_members_probe_an_instance(concord_cluster):
    client = concord_cluster.client
    with socket.create_server(("127.0.0.1", 0)) as server, client.follow_instances("db") as listed:
        target = "{}:{}".format(*server.getsockname())
        checks = [concord.Check.tcp(target, interval=1, fall=1)]
        with client.register("db", *server.getsockname(), checks=checks, drain=0):
            while not listed.next(30):
                pass
            server.close()
            assert listed.next(30) == ()
        checks = [concord.Check.http(f"http://{target}/", headers={"A": "b"}), concord.Check.grpc(target)]
        with client.register("db", "127.0.0.1", 1, checks=checks, drain=0, wait_for_port=False) as registration:
            assert registration.registered and client.instances("db") == ()
