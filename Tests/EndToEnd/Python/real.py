"""A cluster of real members with TLS and tokens, which the tests of one process share."""

import asyncio
import functools
import logging
import os
import threading
import unittest
from pathlib import Path

import concord
import launcher

for name in [name for name in os.environ if name.startswith("CONCORD_")]:
    del os.environ[name]
logging.getLogger("concord").addHandler(logging.NullHandler())
programs = launcher.PROGRAMS


@functools.cache
def members(count):
    flags = [*launcher.secret_flags(), "--election-timeout", "1s"]
    founders = [launcher.Member(name, flags=flags, programs=programs) for name in "abc"[:count]]
    launcher.form_secure([member.with_certificate("--host", "localhost") for member in founders])
    variables = launcher.client_settings(founders)
    # An endpoint without a scheme takes https from the authority's file.
    variables["CONCORD_ENDPOINTS"] = variables["CONCORD_ENDPOINTS"].replace("https://", "")
    os.environ.update(variables)
    launcher.ENVIRONMENT.update(variables)
    return founders


def asynchronous(test):
    return functools.wraps(test)(lambda self: asyncio.run(asyncio.wait_for(test(self), 2 * launcher.PATIENCE)))


class Real(unittest.TestCase):
    """Each test has a name of its own, for its keys, locks, services and tokens."""

    members_count = 1

    def setUp(self):
        self.members = members(self.members_count)
        self.admin = self.members[0]
        self.name = os.urandom(4).hex()
        self.path = f"/{self.name}"
        self.client = self.enterContext(concord.Client())
        self.tasks = concord.AsyncClient()

    def limited_token(self, rights):
        launcher.concord("role", "set", self.name, "--allow", rights)
        launcher.concord("token", "create", self.name, "--role", self.name, "--out", f"{self.name}.token")
        return Path(f"{self.name}.token")

    def stop_in_time(self):
        """Returns an event that is set at the latest when a failing test has waited long enough."""
        stop = threading.Event()
        threading.Thread(target=lambda: stop.wait(launcher.PATIENCE) or stop.set(), daemon=True).start()
        return stop

    def lease_exists(self, lease):
        return self.admin.ask("GET", f"/v1/leases/{lease}").status == 200

    def waiting(self):
        return self.admin.get(f"/v1/locks{self.path}")["waiting"]


def first(stream, condition):
    """Returns the first item that meets the condition."""
    while not condition(item := stream.next(launcher.PATIENCE)):
        pass
    return item
