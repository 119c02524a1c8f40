"""Fills Debian's ZooKeeper, copies it with `concord import-zookeeper`, and compares both trees over the wire."""
import json
import random
import subprocess

from launcher import ENVIRONMENT, check, concord, urls
from servers import start_concord, start_zookeeper
from trees import CREDENTIALS, PRIVATE, Client, child, create, jaas
from wire import CONTAINER, EPHEMERAL, OPEN, SEQUENTIAL, TTL, Long, Request

READABLE = PRIVATE + [(1, "world", "anyone"), (3, "ip", "10.0.0.0/8")]
TOO_LONG = "/" + "n" * 4096


def fill(client, count):
    """Returns the parents whose next sequential names are compared."""
    requests = [Request("setData", "/", b"root", -1), Request("setACL", "/", OPEN + PRIVATE, -1)]
    requests += [create("/null", None), create("/empty"), create("/é ☃ %2F?", b"\xff\x00"), create(TOO_LONG)]
    requests += [create("/zeros", bytes(1_000_000)), create("/private", b"p", PRIVATE), create("/private/below")]
    requests += [create("/readable", b"r", READABLE), create("/drained"), create("/queue"), create("/sessions")]
    requests += [create("/drained/", flags=SEQUENTIAL), Request("delete", "/drained/0000000000", -1)]
    requests += [create("/queue/item-", b"i", flags=SEQUENTIAL) for _ in range(1500)]
    requests += [Request("delete", f"/queue/item-{number:010}", -1) for number in range(0, 1500, 7)]
    requests += [create("/sessions/s-", flags=EPHEMERAL | SEQUENTIAL) for _ in range(3)]
    requests += [Request("createContainer", "/container", b"c", OPEN, CONTAINER), create("/container/child")]
    requests += [Request("createTTL", "/ttl", b"t", OPEN, TTL, Long(3_600_000))]
    generator, paths = random.Random(1), ["/random"]
    requests.append(create("/random"))
    for number in range(count):
        paths.append(child(generator.choice(paths), number))
        requests.append(create(paths[-1], generator.randbytes(generator.randrange(200))))
    for path in generator.choices(paths, k=count // 5):
        requests.append(generator.choice([Request("setData", path, b"new", -1), Request("setACL", path, PRIVATE, -1)]))
    client.run(requests)
    return ["/", "/null", "/drained", "/queue", "/sessions", "/container"] + paths[:200]


def copy(source, target, *words, credentials=CREDENTIALS):
    """Returns the exit code, the report and the skipped paths."""
    command = ["concord", "import-zookeeper", source.hosts, *words, "--json"]
    command += ["--endpoints", urls(target.servers)]
    result = subprocess.run(
        command, env=ENVIRONMENT | {"CONCORD_ZOOKEEPER_DIGEST": credentials}, capture_output=True, text=True
    )
    check(result.stdout, f"the import exited with {result.returncode}: {result.stderr}")
    report = json.loads(result.stdout)
    skipped = {item["name"] for item in report.pop("skipped")}
    print(" ".join(["import-zookeeper", *words]), "exits with", result.returncode, json.dumps(report))
    return result.returncode, report, skipped


def compare(source, target, parents):
    """Compares the trees, and then the names of new sequential nodes."""
    found = []
    for server in (source.servers[0], target.servers[-1]):
        client = Client(server.zookeeper_port)
        tree = client.tree()
        found.append((tree, client.run([create(child(path, "next-"), flags=SEQUENTIAL) for path in parents])))
        client.end()
    (expected, expected_names), (actual, names) = found
    wrong = sorted(path for path in expected.keys() | actual.keys() if expected.get(path) != actual.get(path))
    for path in wrong[:5]:
        print(f"{path}\n  ZooKeeper: {str(expected.get(path))[-400:]}\n  Concord:   {str(actual.get(path))[-400:]}")
    check(not wrong, f"{len(wrong)} nodes differ")
    check(names == expected_names, f"sequential names differ: {sorted(set(names) ^ set(expected_names))[:10]}")
    print(f"{len(actual)} nodes and {len(names)} sequential names are equal")


def second_ensemble(source, target):
    """Copies the whole source once more, to another path, with a node that only a SASL user may read."""
    client = Client(source.servers[0].zookeeper_port)
    expected = {f"/second/all{path}".rstrip("/"): node for path, node in client.tree().items()
                if "/zookeeper" not in path}
    client.run([create("/sasl", b"s", [(31, "sasl", "kafka")])])
    client.end()
    code, _, skipped = copy(source, target, "/sasl")
    check(code == 3 and skipped == {"/sasl"}, "a node was read without its login")
    wrong = jaas("wrong.jaas", "Client", 'username="kafka" password="wrong"')
    refusal = concord("--endpoints", urls(target.servers), "import-zookeeper", source.hosts,
                      "--source-jaas-file", wrong, code=1)
    check("refused the user or password" in refusal, refusal)
    login = jaas("client.jaas", "Client", 'username="kafka" password="sésame"')
    code, report, _ = copy(source, target, "--to", "/second/all", "--source-jaas-file", str(login))
    check(code == 0 and report["unmatched_acls"] == 1, "the second ensemble was not copied")
    check(target.read("/second/all/sasl")["value"] == "s", "the node of the SASL user is missing")
    concord("--endpoints", urls(target.servers), "rm", "/second/all/sasl")
    actual = Client(target.servers[0].zookeeper_port).tree("/second/all")
    check(actual.keys() == expected.keys(), f"paths differ: {sorted(actual.keys() ^ expected.keys())[:5]}")
    check(actual.pop("/second/all")[:2] == expected.pop("/second/all")[:2] and actual == expected, "nodes differ")


def main(nodes=5000):
    source = start_zookeeper(1, jaas_file=jaas("server.jaas", "Server", 'user_kafka="sésame"'))
    target = start_concord()
    writer = Client(source.servers[0].zookeeper_port)
    parents = fill(writer, nodes)

    code, report, skipped = copy(source, target, "--dry-run", credentials="")
    check(code == 3 and {"/private", "/readable", TOO_LONG} <= skipped, "a dry run missed a node")
    check(report["ephemeral"] == 3, "the ephemeral nodes were not counted")
    code, _, _ = copy(source, target, "/private/below")
    check(code == 0 and target.read("/private")["value"] is None, "a subtree or its ancestor was not created")
    code, _, skipped = copy(source, target, "--force")
    check(code == 3 and skipped == {TOO_LONG, "/private", "/private/below"}, f"the import skipped {skipped}")
    check(copy(source, target, "/private", "--overwrite")[0] == 0, "existing nodes were not replaced")

    owned = ["--endpoints", urls(target.servers), "import-zookeeper", source.hosts, "/sessions", "--overwrite"]
    said = concord(*owned, code=3)
    check("two holders" in said and "/sessions/s-" in said, f"the owner of ephemeral nodes was not named: {said}")
    concord(*owned, "--force")

    # The nodes that were not copied count as deleted, so the trees are equal once they are.
    writer.close()
    cleaner = Client(source.servers[0].zookeeper_port)
    (names,) = cleaner.run([Request("getChildren", "/sessions", False)])[0]
    cleaner.run([Request("delete", path, -1) for path in [TOO_LONG] + [child("/sessions", name) for name in names]])
    cleaner.end()
    compare(source, target, parents)

    code, _, _ = copy(source, target, "--overwrite")
    check(code == 0, "a repeated import failed")
    compare(source, target, parents)
    second_ensemble(source, target)
