"""Asks the agent of this machine for web.concord 20 times a second, and prints each outcome. No query is repeated."""
import itertools
import socket
import time

QUESTION = bytes.fromhex("0100 0001 0000 0000 0000") + b"\3web\7concord\0" + bytes.fromhex("0001 0001")
# That of the C library's resolver.
TIMEOUT = 5


def look_up(number: int) -> str:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as agent:
        agent.settimeout(TIMEOUT)
        agent.connect(("127.0.0.1", 8600))
        agent.send(number.to_bytes(2, "big") + QUESTION)
        answer = agent.recv(512)
    code, records = answer[3] & 15, answer[7]
    if (code, records) != (0, 1):
        raise OSError(f"code {code} with {records} records")
    return socket.inet_ntoa(answer[-4:])


for query in itertools.cycle(range(65536)):
    try:
        print(look_up(query), flush=True)
    except OSError as error:
        print(f"{socket.gethostname()} at {time.strftime('%T')}: {error}", flush=True)
    time.sleep(0.05)
