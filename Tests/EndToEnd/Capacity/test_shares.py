"""A greedy token fills the retry records and the reserve, and the others go on."""
import uuid

from launcher import check, equal
from operated import Cluster
from test_tenants import Tenant, with_all_protocols
from wire import EPHEMERAL


def fill_retries(cluster: Cluster) -> str:
    """Returns the refusal of a token that may only read."""
    reader = cluster.add_token("reader", "kv:read:/")
    cluster.type("settings", "idempotency_bytes_max", "64KiB")
    for steps in (100, 1):
        body = {"then": [{"op": "get", "path": "/"}] * steps}
        replies = (cluster.members[0].ask("POST", "/v1/txn", body, {**reader, "Idempotency-Key": str(uuid.uuid4())})
                   for _ in range(100))
        refused = next(reply for reply in replies if reply.status != 200)
        equal(refused.status, 429, f"the status of {refused.body}")
    return str(refused.body["detail"])


def retries(cluster: Cluster) -> None:
    detail = fill_retries(cluster)
    cluster.type("put", "/other/key", "value", token="other")
    cluster.type("lock", "/other/job", "--", "true", token="other")
    check("the token reader has used up its share of idempotency_bytes" in detail, f"the refusal is: {detail}")
    cluster.finds("table_full", "The token reader holds")
    check("reader" not in cluster.attempt("doctor", token="other").stdout, "a token's name is shown without the right")
    cluster.type("token", "revoke", "reader")
    cluster.type("settings", "idempotency_bytes_max", "512MiB")
    print("only the token that fills the retry records is refused, and it can be revoked")


def reserve(cluster: Cluster, hog: Tenant, other: Tenant) -> None:
    cluster.type("quota", "set", "/hog/", "--bytes", 1000)
    cluster.type("settings", "state_bytes_max", "128KiB")
    lease = hog.member.call("POST", "/v1/leases", {"ttl": "10m"}, hog.headers)["lease"]
    for size in (1500, 0):
        replies = (hog.member.ask("POST", f"/v1/locks/hog/{size}-{key}", {"lease": lease, "value": "x" * size},
                                  hog.headers) for key in range(200))
        refused = next(reply for reply in replies if reply.status >= 300)
    for reply in (refused, hog.member.ask("POST", "/v3/lease/grant", {"TTL": 60}, hog.headers),
                  hog.ask_consul("/v1/session/create", '{"TTL":"60s"}')):
        check("the token hog has used up its share of reserve_bytes" in str(reply.body), f"the refusal: {reply.body}")
    cluster.type("lock", "/other/job", "--", "true", token="other")
    cluster.type("lock", "/other/job", "--once-per", "1h", "--", "true", token="other")
    lease = other.member.call("POST", "/v3/lease/grant", {"TTL": 60}, other.headers)["ID"]
    session = other.ask_consul("/v1/session/create", '{"TTL":"60s"}').body["ID"]
    locks = [other.etcd("other/lock", b"", lease), other.consul(f"other/lock?acquire={session}", b""),
             other.zookeeper("other/lock", b"", EPHEMERAL)]
    equal(locks, [None] * 3, "the locks of etcd, Consul and ZooKeeper")
    cluster.finds("state_full", "The token hog holds")
    print("when one tenant's locks fill the state and the reserve, another gets locks in every protocol")


def main() -> None:
    cluster = Cluster(with_all_protocols)
    cluster.type("role", "set", "anonymous", "--allow", "leases:write")
    hog, other = Tenant(cluster, "hog"), Tenant(cluster, "other")
    retries(cluster)
    reserve(cluster, hog, other)
