"""An agent has thousands of idle and waiting callers, and needs neither a thread nor a connection for each."""
import base64
import contextlib
import json
import os
import re
import resource
import select
import socket
import socketserver
import struct
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPResponse

from launcher import LOOPBACK, PATIENCE, PROGRAMS, Member, Process, check, equal, form_secure, free_port, until
from machines import Answer, token

MANIFEST_BYTES = 64 << 20


class Agent:
    def __init__(self, url: str, *flags: str, descriptors: int = 10_000) -> None:
        self.native = free_port()
        self.consul, self.has_tokens = self.native + 1, "--token-file" in flags
        self.process = Process("agent", [
            "prlimit", f"--nofile={descriptors}", PROGRAMS / "concordd", "agent", "--name", f"m{self.native}",
            "--members", url, "--listen", f"{LOOPBACK}:{self.native}", "--consul-listen", f"{LOOPBACK}:{self.consul}",
            "--dns-listen", "off", *flags])
        until(lambda: "agent_listening" in self.process.err and "machine_attached" in self.process.err, "the agent")

    def send(self, port: int, target: str, caller: str = "admin", method: str = "GET", body: str = "") -> socket.socket:
        credentials = f"Authorization: Bearer {token(caller)}\r\n" if self.has_tokens and caller != "nobody" else ""
        connection = connect(port)
        connection.sendall(f"{method} {target} HTTP/1.1\r\nHost: localhost\r\nAccept-Encoding: gzip\r\n{credentials}"
                           f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        return connection

    def put(self, key: str, value: str) -> None:
        equal(answer(self.send(self.consul, f"/v1/kv/{key}", method="PUT", body=value)).json, True, "a write")

    def index(self, target: str) -> str:
        return answer(self.send(self.consul, target)).headers["x-consul-index"]

    def check_lean(self, what: str) -> None:
        peak, threads = self.process.memory(), len(os.listdir(f"/proc/{self.process.pid}/task"))
        print(f"with {what}, the agent has {threads} threads, and has taken {peak >> 20} MiB")
        check(peak < MANIFEST_BYTES and threads < 20, "that is too much")


def connect(port: int) -> socket.socket:
    return socket.create_connection((LOOPBACK, port), timeout=PATIENCE)


def answer(connection: socket.socket) -> Answer:
    with connection:
        response = HTTPResponse(connection)
        response.begin()
        headers = {name.lower(): value for name, value in response.getheaders()}
        return Answer(response.status, headers, response.read().decode())


def value(connection: socket.socket) -> str:
    return base64.b64decode(answer(connection).json[0]["Value"]).decode()


def readable(connections: Sequence[socket.socket]) -> int:
    poll = select.poll()
    for connection in connections:
        poll.register(connection, select.POLLIN)
    return len(poll.poll(0))


def gauge(member: Member, name: str) -> int:
    page = member.get("/metrics")
    text = page.decode() if isinstance(page, bytes) else page
    return sum(int(number) for number in re.findall(rf"^concord_{name}(?:{{.*}})? (\d+)$", text, re.MULTILINE))


def gauge_becomes(member: Member, name: str, expected: int) -> None:
    until(lambda: gauge(member, name) == expected, lambda: f"{name} is {gauge(member, name)}, not {expected}")


def main() -> None:
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    member, = form_secure([Member()])
    member.at_highest_level()
    member.concord("role", "set", "other", "--allow", "services:read:/")
    member.concord("token", "create", "other", "--role", "other", "--out", "other.token")
    flags = ["--tls-ca", "pki/ca.crt", "--token-file", "admin.token"]
    agent = Agent(member.url, *flags)
    distinct_waits(agent, member)
    idle_connections(agent)
    equal_waits(agent, member)
    own_times(agent, member)
    unread_streams(agent, member)
    odd_callers(agent)
    uploads(Agent(member.url, *flags))
    few_places(Agent(member.url, *flags, descriptors=512), member)
    plain = Member("plain").start().at_highest_level()
    malformed_frames(plain)
    without_multiplexing(plain)
    silent_connection(plain)
    stopping_member(agent, member)


def idle_connections(agent: Agent) -> None:
    idle = [connect(agent.consul) for _ in range(2060)]
    agent.put("beside", "idle")
    equal(readable(idle), 0, "the connections that were closed while there was room")
    agent.check_lean("2,060 idle connections")
    for connection in idle:
        connection.close()


def distinct_waits(agent: Agent, member: Member) -> None:
    index = agent.index("/v1/kv/?keys")
    revision = member.ask("PUT", "/v1/kv/nodes", "").headers["Concord-Revision"]
    queries = [agent.send(agent.consul, f"/v1/kv/key-{number}?index={index}") for number in range(1000)]
    polls = [agent.send(agent.native, f"/v1/kv/nodes/{number}?raw&wait=5m&after={revision}") for number in range(200)]
    watches = [agent.send(agent.native, f"/v1/watch?path=/nodes/{number}") for number in range(200)]
    for name, count in ("consul_blocked_queries", 1000), ("waits", 200), ("watches", 200):
        gauge_becomes(member, name, count)
    agent.check_lean("1,400 different waits")
    check(gauge(member, "connections") < 10, f"the member has {gauge(member, 'connections')} connections")
    for number in 0, 199:
        agent.put(f"key-{number}", f"value {number}")
        equal(value(queries[number]), f"value {number}", "a blocked query")
        member.put(f"/nodes/{number}", f"value {number}")
        equal(answer(polls[number]).text, f"value {number}", "a long poll")
        next(line for line in watches[number].makefile() if f"/nodes/{number}" in line and "put" in line)
    equal(readable(queries[1:199] + queries[200:] + polls[1:199]), 0, "the other waits that have ended")
    for connection in queries + polls + watches:
        connection.close()
    for name in "consul_blocked_queries", "waits", "watches":
        gauge_becomes(member, name, 0)


def equal_waits(agent: Agent, member: Member) -> None:
    agent.put("shared", "old")
    target = f"/v1/kv/shared?index={agent.index('/v1/kv/shared')}"
    queries = [agent.send(agent.consul, target) for _ in range(1000)]
    for caller in "other", "nobody":
        equal(answer(agent.send(agent.consul, target, caller)).status, 403, f"the same query of '{caller}'")
    gauge_becomes(member, "consul_blocked_queries", 1)
    # The one who began the wait leaves it to the others.
    queries.pop(0).close()
    large = "new" * 100_000
    agent.put("shared", large)
    # Only one is decoded, because a caller that leaves its answer unread for 30 s is cut off.
    text, = {answer(query).text for query in queries}
    check(base64.b64decode(json.loads(text)[0]["Value"]).decode() == large, "the callers have not got the change")
    agent.check_lean("1,000 equal waits for 300 kB")

    for number in range(4):
        agent.put(f"many/{number}", large)
    target = f"/v1/kv/many/?recurse&index={agent.index('/v1/kv/many/?keys')}"
    queries = [agent.send(agent.consul, target) for _ in range(5)]
    gauge_becomes(member, "consul_blocked_queries", 1)
    agent.put("many/last", "")
    equal([len(answer(query).json) for query in queries], [5] * 5, "the keys in an answer that is too large to share")


def own_times(agent: Agent, member: Member) -> None:
    revision = member.ask("PUT", "/v1/kv/still", "same").headers["Concord-Revision"]
    polls = []
    for _ in range(3):
        polls.append((time.monotonic(), agent.send(agent.native, f"/v1/kv/still?raw&after={revision}&wait=1s")))
        time.sleep(0.3)
    for began, poll in polls:
        equal(answer(poll).text, "same", "a poll whose time is up")
        check(time.monotonic() - began > 0.95, "a poll has ended with that of another caller")
    print("callers that share a wait have their own times")


def unread_streams(agent: Agent, member: Member) -> None:
    """Without a bound on the agent's buffers, these would take 400 MB."""
    watches = [agent.send(agent.native, "/v1/watch?path=/busy&values=true") for _ in range(20)]
    gauge_becomes(member, "watches", 20)
    for number in range(40):
        member.put("/busy", f"{number:<500000}")
    agent.put("beside", "unread")
    agent.check_lean("20 watchers that do not read")
    for watch in watches:
        watch.close()
    gauge_becomes(member, "watches", 0)


def odd_callers(agent: Agent) -> None:
    for number in range(30):
        agent.put(f"bulk/{number:02}", f"{number:<400000}")
    # The second is a wait, and so takes a stream.
    slow = [agent.send(agent.consul, f"/v1/kv/bulk/?recurse{query}") for query in ("", "&index=1")]
    until(lambda: readable(slow) == 2, "the answers begin")
    time.sleep(0.5)
    for connection in slow:
        values = [base64.b64decode(entry["Value"]).strip() for entry in answer(connection).json]
        equal(values, [b"%d" % number for number in range(30)], "the answer to a caller that has paused")

    head = f" HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token('admin')}\r\n"
    with connect(agent.consul) as connection:
        connection.sendall(f"PUT /v1/kv/piped{head}Expect: 100-continue\r\nContent-Length: 3\r\n\r\n".encode())
        check(connection.recv(100).startswith(b"HTTP/1.1 100"), "the agent has not asked for the body")
        connection.sendall(f"oneGET /v1/kv/piped?raw&index=1{head}\r\nGET /v1/kv/none{head}\r\nnonsense\r\n".encode())
        text = connection.makefile().read()
    equal(re.findall(r"HTTP/1.1 (\d+)", text), ["200", "200", "404", "400"], "the answers to pipelined requests")
    check("oneHTTP" in text, "a pipelined read has missed the write before it")
    agent.check_lean("callers that pause or pipeline")


def few_places(agent: Agent, member: Member) -> None:
    """With 512 descriptors, an agent has 128 places, and 112 of them for waits."""
    target = f"/v1/kv/few?index={agent.index('/v1/kv/?keys')}"
    queries = [agent.send(agent.consul, target) for _ in range(112)]
    equal(answer(agent.send(agent.consul, target)).status, 429, "one wait too many")
    idle = [connect(agent.native) for _ in range(60)]
    agent.put("few", "served")
    equal(idle[0].recv(1), b"", "the oldest idle connection")
    equal({value(query) for query in queries}, {"served"}, "the waits")
    gauge_becomes(member, "consul_blocked_queries", 0)
    print("idle connections give way, and waits leave room for others")


def malformed_frames(member: Member) -> None:
    def frame(kind: int, count: int, content: bytes = b"") -> bytes:
        return struct.pack("<IBI", 1, kind, count) + content

    upgrade = b"GET /v1/multiplex HTTP/1.1\r\nHost: localhost\r\nUpgrade: concord-multiplex\r\n\r\n"
    begun = frame(1, 3, b"GET")
    for frames in frame(9, 0), frame(1, 1 << 31), frame(2, 0), begun + begun:
        with connect(member.port) as connection:
            connection.sendall(upgrade)
            check(connection.recv(1000).startswith(b"HTTP/1.1 101"), "the member does not multiplex")
            connection.sendall(frames)
            equal(connection.recv(1000), b"", f"the answer to {frames!r}")
    with connect(member.port) as connection:
        connection.sendall(upgrade)
        connection.recv(1000)
        connection.sendall(frame(1, len(upgrade), upgrade))
        check(connection.recv(1000)[9:].startswith(b"HTTP/1.1 404"), "a stream can be multiplexed again")
    print("a member closes a multiplexed connection with a malformed frame")


def behind_proxy(member: Member, convert: Callable[[socket.socket, bytes], bytes]) -> Agent:
    """`convert` gets the connection to the member, and the bytes of either direction."""
    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with connect(member.port) as onward, contextlib.suppress(OSError):
                while data := (source := select.select([self.request, onward], [], [])[0][0]).recv(1 << 16):
                    (self.request if source is onward else onward).sendall(convert(onward, data))

    proxy = socketserver.ThreadingTCPServer((LOOPBACK, 0), Handler)
    proxy.daemon_threads = True
    proxy.socket.listen(100)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    return Agent(f"http://{LOOPBACK}:{proxy.server_address[1]}")


def silent_connection(member: Member) -> None:
    upgraded: list[socket.socket] = []
    lost: list[socket.socket] = []

    def convert(onward: socket.socket, data: bytes) -> bytes:
        if b"/v1/multiplex" in data:
            upgraded.append(onward)
        return b"" if onward in lost else data

    agent = behind_proxy(member, convert)
    agent.put("silent", "")
    query = agent.send(agent.consul, f"/v1/kv/silent?index={agent.index('/v1/kv/silent')}")
    time.sleep(7)
    equal(len(upgraded), 1, "the upgrades while a quiet connection works")
    lost.extend(upgraded)
    agent.put("silent", "changed")
    query.settimeout(15)
    equal(value(query), "changed", "a wait whose connection has fallen silent")
    print("an agent keeps a quiet shared connection, and replaces a silent one")


def uploads(agent: Agent) -> None:
    head = f"PUT /v1/kv/up HTTP/1.1\r\nHost: localhost\r\nContent-Length: {1 << 20}\r\n\r\n".encode()

    def stall(connection: socket.socket) -> None:
        with contextlib.suppress(OSError):
            connection.sendall(head + bytes(1_000_000))

    stalled = [connect(agent.native) for _ in range(100)]
    with ThreadPoolExecutor(100) as pool:
        pool.map(stall, stalled)
        until(lambda: readable(stalled) > 0 or agent.process.memory() > MANIFEST_BYTES, "the end of a stalled upload")
        agent.put("up/beside", "x" * 400_000)
        agent.check_lean("100 stalled uploads")
        for connection in stalled:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        list(pool.map(lambda number: agent.put(f"up/{number % 5}", "x" * 400_000), range(100)))
    agent.check_lean("100 uploads at once")


def without_multiplexing(member: Member) -> None:
    """Like nginx, this proxy drops `Upgrade`. A member of the last release ignores it."""
    agent = behind_proxy(member, lambda _, data: data.replace(b"Upgrade:", b"Dropped:"))
    agent.put("first", "")
    index = agent.index("/v1/kv/first")
    queries = [agent.send(agent.consul, f"/v1/kv/{number % 10}?index={index}") for number in range(100)]
    gauge_becomes(member, "consul_blocked_queries", 10)
    check(gauge(member, "connections") > 10, "the waits have no connections of their own")
    for number in range(10):
        agent.put(str(number), str(number))
    equal([value(query) for query in queries], [str(number % 10) for number in range(100)], "the waits")
    print("without multiplexing, each different wait has a connection")


def stopping_member(agent: Agent, member: Member) -> None:
    watch = agent.send(agent.native, "/v1/watch?path=/still")
    query = agent.send(agent.consul, f"/v1/kv/beside?index={agent.index('/v1/kv/beside')}")
    for name in "consul_blocked_queries", "watches":
        gauge_becomes(member, name, 1)
    member.stop()
    equal(json.loads(answer(watch).text.splitlines()[-1]).get("reason"), "stopping", "the end of a watch")
    equal(value(query), "unread", "a blocked query")
    print("a member that stops ends the waits of an agent's callers in order")
