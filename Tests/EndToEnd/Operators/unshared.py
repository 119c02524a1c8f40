"""At feature level 5, which has no shares, administration works although the retry records are full."""
from argparse import Namespace

from shares import fill_retries
from support import Cluster, equal


def main(_: Namespace) -> None:
    cluster = Cluster(lambda member: member.flags.extend(["--feature-level-max", "5"]))
    fill_retries(cluster)
    equal(cluster.members[0].ask("PUT", "/v1/kv/k", "", {"Idempotency-Key": "k" * 100}).status, 429, "another token")
    cluster.type("token", "revoke", "reader")
    cluster.type("settings", "idempotency_bytes_max", "512MiB")
    cluster.type("put", "/k", "value")
