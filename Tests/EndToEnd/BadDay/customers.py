"""Sends deposits to every program of the bank, through nginx."""
import contextlib
import http.client
import json
import threading
import time
from typing import Any, NamedTuple

from bank import DOOR_PORT
from launcher import LOOPBACK, trusting

ROUTES = ["/deposit", "/accounts/deposit", "/accounts/deposit-later", "/teller/deposit", "/teller/accounts/deposit"]
PAUSE = 0.5


class Visit(NamedTuple):
    route: str
    began: float
    ended: float
    # This is 0 if the connection has failed.
    status: int
    body: Any


def visit(method, route, port=DOOR_PORT, seconds=30):
    began = time.time()
    if port == DOOR_PORT:
        connection = http.client.HTTPSConnection(LOOPBACK, port, timeout=seconds, context=trusting("door/ca.crt"))
    else:
        connection = http.client.HTTPConnection(LOOPBACK, port, timeout=seconds)
    try:
        with contextlib.closing(connection):
            connection.request(method, route)
            response = connection.getresponse()
            status, body = response.status, response.read()
            body = json.loads(body) if status == 200 else body
    except (OSError, ValueError, http.client.HTTPException) as error:
        status, body = 0, repr(error)
    return Visit(route, began, time.time(), status, body)


class Customers:
    def __init__(self):
        self.visits = []
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self.keep_visiting, args=[route], daemon=True) for route in ROUTES]
        for thread in self.threads:
            thread.start()

    def keep_visiting(self, route):
        while not self.stop.wait(PAUSE):
            self.visits.append(visit("POST", route))

    def leave(self):
        self.stop.set()
        for thread in self.threads:
            thread.join()
        return self.visits
