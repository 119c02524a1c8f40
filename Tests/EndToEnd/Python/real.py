"""A cluster of real members with TLS and tokens, which the tests of one process share."""

import asyncio
import atexit
import contextlib
import functools
import logging
import os
import unittest
from pathlib import Path

import concord
import launcher

for name in [name for name in os.environ if name.startswith("CONCORD_")]:
    del os.environ[name]
logging.getLogger("concord").addHandler(logging.NullHandler())


@functools.cache
def members(count):
    stack = contextlib.ExitStack()
    stack.enter_context(launcher.sandbox())
    atexit.register(stack.close)
    Path("secret").write_text(os.urandom(32).hex())
    Path("secret").chmod(0o600)
    flags = ["--cluster-secret-file", "secret", "--election-timeout", "1s"]
    founders = [launcher.Member(name, flags=flags).with_certificate("--host", "localhost") for name in "abc"[:count]]
    for member in launcher.cluster(founders):
        member.launch()
    for member in founders:
        member.ready()
    token = founders[0].require_tokens().token
    for member in founders:
        member.token = token
    variables = {
        "CONCORD_ENDPOINTS": ",".join(f"{member.host}:{member.port}" for member in founders),
        "CONCORD_CA_FILE": os.path.abspath("pki/ca.crt"),
        "CONCORD_TOKEN_FILE": os.path.abspath("admin.token"),
    }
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

    def run(self, result):
        """Shows what the members and other processes have written if the test fails."""
        before = len(result.errors) + len(result.failures)
        super().run(result)
        if len(result.errors) + len(result.failures) > before:
            launcher.show_ends()

    def limited_token(self, rights):
        launcher.concord("role", "set", self.name, "--allow", rights)
        launcher.concord("token", "create", self.name, "--role", self.name, "--out", f"{self.name}.token")
        return Path(f"{self.name}.token")

    def lease_exists(self, lease):
        return self.admin.ask("GET", f"/v1/leases/{lease}").status == 200

    def waiting(self):
        return self.admin.get(f"/v1/locks{self.path}")["waiting"]


def first(stream, condition):
    """Returns the first item that meets the condition."""
    while not condition(item := stream.next(launcher.PATIENCE)):
        pass
    return item
