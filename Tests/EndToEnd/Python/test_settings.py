"""Arguments and variables, as people write them."""

import gc
import inspect
import os
import pickle
import tempfile
import threading
from pathlib import Path
from unittest import mock

import concord
from launcher import until
from scripted import TTL, Answer, Scripted, problem, suspend

OLD, NEW = (f"concord_app_{digit * 64}" for digit in "01")


class Settings(Scripted):
    def setUp(self):
        super().setUp()
        self.file = Path(self.enterContext(tempfile.TemporaryDirectory())) / "token"

    def tokens_sent(self):
        return [it.headers.get("Authorization", "").removeprefix("Bearer ") for it in self.seen]

    def test_endpoints_are_urls_or_host_and_port(self):
        for given, meant in {
            "a:1, b:2\n": "http://a:1,http://b:2",
            "HTTPS://Example.test/concord/": "https://example.test:443/concord",
            "[::1]:7400,[::1]:7400": "http://[::1]:7400",
        }.items():
            self.assertEqual(repr(concord.Client(given)), f"<concord.Client {meant}>")

    def test_a_wrong_endpoint_is_named_without_its_password(self):
        for given in ["a", "a:0", "a:65536", "ftp://a:1", "a:1/x", "http://a/v1/kv", "http://a?x", "http://u:secret@a"]:
            with self.subTest(given), self.assertRaisesRegex(ValueError, "is not an endpoint") as caught:
                concord.Client([given])
            self.assertNotIn("secret", str(caught.exception))
        self.assertRaisesRegex(ValueError, "empty", concord.Client, [])

    def test_arguments_win_over_variables_and_a_token_file_over_a_token(self):
        self.file.write_text(NEW)
        variables = {"CONCORD_ENDPOINTS": self.endpoints[0], "CONCORD_TOKEN": OLD, "CONCORD_CA_FILE": ""}
        with mock.patch.dict(os.environ, variables):
            concord.Client().get("/a")
            os.environ["CONCORD_TOKEN_FILE"] = str(self.file)
            concord.Client().get("/a")
            concord.Client(token=OLD).get("/a")
        self.assertEqual(self.tokens_sent(), [OLD, NEW, OLD])

    def test_a_token_file_is_utf8_with_or_without_a_mark(self):
        for encoding in ["ascii", "utf-8-sig"]:
            self.file.write_text(f"{OLD}\r\n", encoding)
            concord.Client(self.endpoints, token_file=self.file).get("/a")
        self.assertEqual(self.tokens_sent(), [OLD] * 2)
        self.file.write_text(OLD, "utf-16")
        with self.assertRaisesRegex(ValueError, f"{self.file.name}.* in UTF-8"):
            concord.Client(self.endpoints, token_file=self.file)

    def test_the_id_of_a_token_may_have_colons_and_at_signs_but_not_first(self):
        token = OLD.replace("app", "system:node@site")
        concord.Client(self.endpoints, token=token).get("/a")
        self.assertEqual(self.tokens_sent(), [token])
        for name in [":node", "@site", "a/b"]:
            self.assertRaises(ValueError, concord.Client, self.endpoints, token=OLD.replace("app", name))

    def test_a_misplaced_token_is_refused_and_not_quoted(self):
        for arguments in [{"token": f"Bearer {OLD}"}, {"token": f"{OLD}\r\nX: y"}, {"token_file": OLD}]:
            with self.assertRaises(ValueError) as caught:
                concord.Client(self.endpoints, **arguments)
            self.assertNotIn("0000", str(caught.exception))

    def test_a_token_file_is_read_again_but_not_while_it_is_empty(self):
        self.file.write_text(OLD)
        client = concord.Client(self.endpoints, token_file=self.file)
        for text in ["", NEW]:
            self.file.write_text(text)
            suspend(10)
            client.get("/a")
        self.assertEqual(self.tokens_sent(), [OLD, NEW])

    def test_a_pipe_is_read_once(self):
        os.mkfifo(self.file)
        threading.Thread(target=self.file.write_text, args=(OLD,)).start()
        client = concord.Client(self.endpoints, token_file=self.file)
        self.script("GET", problem(401, "unauthenticated"))
        self.assertRaises(concord.AccessDenied, client.get, "/a")

    def test_unusable_tls_files_are_refused_at_once(self):
        self.assertRaises(FileNotFoundError, concord.Client, self.endpoints, ca_file=self.file)
        self.file.write_text("no certificate")
        self.assertRaisesRegex(ValueError, "PEM", concord.Client, self.endpoints, ca_file=self.file)
        self.assertRaisesRegex(ValueError, "certificate", concord.Client, self.endpoints, key_file=self.file)

    def test_wrong_arguments_raise_before_anything_is_sent(self):
        for path in ["a", "", "/a/", "/a//b", "/a/../b"]:
            self.assertRaisesRegex(ValueError, "is not a path", self.client.get, path)
        self.assertRaisesRegex(TypeError, "bytes or str", self.client.put, "/a", 5)
        self.assertRaisesRegex(TypeError, "Fence", self.client.put, "/a", "", fence=17)
        self.assertRaisesRegex(TypeError, "seconds", self.client.lock("/a", ttl="10s").__enter__)
        self.assertRaisesRegex(ValueError, "finite", self.client.lock("/a", wait=float("nan")).__enter__)
        self.assertRaisesRegex(ValueError, "connect to", self.client.register("web", "0.0.0.0", 80).__enter__)
        self.assertRaisesRegex(ValueError, "60", concord.Client, self.endpoints, timeout=61)
        self.assertEqual(self.seen, [])

    def test_an_argument_that_cannot_be_encoded_does_not_look_like_an_outage(self):
        client = concord.Client(self.endpoints, timeout=1)
        self.assertRaisesRegex(TypeError, "JSON", client.increment, "/a", object())
        self.assertRaises(ValueError, client.instances, "web", tag="\ud800")
        self.assertRaises(ValueError, client.watch, "/\ud800")
        self.assertRaisesRegex(TypeError, "JSON", client.register("web", "127.0.0.1", 1, tags=[b"a"]).__enter__)

    def test_both_clients_have_the_same_documented_methods(self):
        def methods(client):
            names = [name for name in dir(client) if not name.startswith("_")]
            self.assertTrue(all(getattr(client, name).__doc__ for name in names))
            return {name: list(inspect.signature(getattr(client, name)).parameters) for name in names}

        self.assertEqual(methods(self.client), methods(self.tasks))
        self.assertEqual(methods(self.client)["lock"], ["path", "value", "ttl", "wait"])

    def test_a_pickled_client_keeps_its_settings_without_the_secret_and_leaves_no_connection(self):
        self.file.write_text(OLD)
        client = concord.Client(self.endpoints[1], token_file=self.file)
        client.get("/a")
        data = pickle.dumps(client)
        self.assertNotIn(OLD.encode(), data)
        files_count = len(os.listdir("/proc/self/fd"))
        for _ in range(20):
            pickle.loads(data).get("/a")
        self.assertEqual((self.tokens_sent(), {it.member for it in self.seen}), ([OLD] * 21, {1}))
        until(lambda: gc.collect() >= 0 and len(os.listdir("/proc/self/fd")) <= files_count, "they are closed", 10)

    def test_writes_inherit_the_locks_of_the_command(self):
        def sent():
            return [self.seen[-1].headers.get(f"Concord-{name}") for name in ("Fencing-Token", "Cluster")]

        variables = {"LOCK": "/a%20b /c", "FENCING_TOKEN": "5 3", "LOCK_CLUSTER": "c1", "ENDPOINTS": self.endpoints[0]}
        with mock.patch.dict(os.environ, {f"CONCORD_{name}": value for name, value in variables.items()}):
            client = concord.Client(self.endpoints)
            client.put("/a", "")
            self.assertEqual(sent(), ['5; lock="/a%20b", 3; lock="/c"', "c1"])
            client.put("/a", "", fence=concord.Fence("/c", 9))
            self.assertEqual(sent(), ['9; lock="/c", 5; lock="/a%20b"', "c1"])
            client.get("/a")
            self.assertEqual(sent(), [None, None])
            with concord.detached():
                client.put("/a", "")
            self.assertEqual(sent(), [None, None])
            for wrong in ["5", "5 x", ""]:
                os.environ["CONCORD_FENCING_TOKEN"] = wrong
                self.assertRaisesRegex(ValueError, "do not match", concord.Client)
            os.environ["CONCORD_LOCK"] = ""
            concord.Client().put("/a", "")
            self.assertEqual(sent(), [None, None])

    def client_elsewhere(self, cluster):
        """It shares no endpoint with the command, whose lock is from that cluster."""
        variables = {"CONCORD_LOCK": "/c", "CONCORD_FENCING_TOKEN": "3", "CONCORD_ENDPOINTS": self.endpoints[0]}
        with mock.patch.dict(os.environ, variables, CONCORD_LOCK_CLUSTER=cluster):
            return concord.Client(self.endpoints[1])

    def test_a_program_does_not_wait_for_the_lock_of_its_own_command(self):
        with mock.patch.dict(os.environ, CONCORD_LOCK="/c", CONCORD_FENCING_TOKEN="3"):
            client = concord.Client(self.endpoints)
        with self.assertRaisesRegex(RuntimeError, "enclosing command"), client.lock("/c", ttl=TTL):
            pass

    def bindings(self):
        """A busy machine may bring about a second attempt at a write."""
        writes = {it.headers["Concord-Client"]: it.headers for it in self.requests("PUT")}
        return [(it.get("Concord-Fencing-Token"), it.get("Concord-Cluster")) for it in writes.values()]

    def test_a_client_that_reaches_the_cluster_of_the_command_under_another_name_inherits(self):
        client = self.client_elsewhere("c1")
        self.script("PUT", then=problem(409, "stale_token"))
        self.assertRaises(concord.Fenced, client.put, "/a", "")
        self.script("PUT", then=Answer({"code": "other_cluster"}, 409, {"Concord-Cluster": "c2"}))
        self.assertRaises(concord.LeaseLost, client.put, "/a", "")
        self.assertEqual(self.bindings(), [('3; lock="/c"', "c1")] * 2)

    def test_a_client_of_another_cluster_writes_again_without_the_tokens_of_the_command(self):
        client = self.client_elsewhere("c2")
        self.script("PUT", then=lambda it: problem(409, "other_cluster") if "Concord-Cluster" in it.headers else None)
        client.put("/a", "", fence=concord.Fence("/d", 9))
        client.put("/a", "")
        self.assertEqual(self.bindings(), [('9; lock="/d", 3; lock="/c"', "c2"), ('9; lock="/d"', None), (None, None)])

    def test_a_client_of_other_endpoints_inherits_under_a_lease_only_in_the_cluster_of_the_command(self):
        for cluster, inherited in [("c1", ', 3; lock="/c"'), ("c2", ""), ("", "")]:
            with self.client_elsewhere(cluster).lock("/a", ttl=TTL) as lock:
                lock.put("/a", "")
            self.assertEqual(self.bindings()[-1], (f'7; lock="/a"{inherited}', "c1"))

    def test_a_client_of_other_endpoints_inherits_nothing_from_an_unknown_cluster(self):
        self.client_elsewhere("").put("/a", "")
        self.assertEqual(self.bindings(), [(None, None)])

    def test_the_cluster_of_the_command_counts_as_seen(self):
        original, successor = "695451ee53205be579f1ea1a9eaa8a35", "695451ee53205ecce51a3185c5000007"
        variables = {"CONCORD_LOCK": "/a", "CONCORD_FENCING_TOKEN": "5", "CONCORD_ENDPOINTS": self.endpoints[0]}
        for cluster, member, named in [(successor, 0, successor), (original, 0, None), (successor, 1, None)]:
            with mock.patch.dict(os.environ, variables, CONCORD_LOCK_CLUSTER=cluster):
                concord.Client(self.endpoints[member]).get("/a")
            self.assertEqual(self.seen[-1].headers.get("Concord-Successor"), named)

    def test_an_error_can_leave_a_worker_process(self):
        error = pickle.loads(pickle.dumps(concord.Unavailable("timeout", "late", status=504, outcome_unknown=True)))
        self.assertEqual((type(error), error.status, error.outcome_unknown), (concord.Unavailable, 504, True))
