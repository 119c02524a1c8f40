"""`du` and a new quota count a million keys without an election."""
import json
import time

from launcher import check, equal
from operated import Cluster, gauge

FOLDERS, KEYS = 1000, 1000


def main() -> None:
    # This part is about elections, so it has the default timeout.
    cluster = Cluster(lambda member: member.flags.clear())
    leader = next(member for member in cluster.members if member.get("/v1/status")["role"] == "leader")
    leader.put("/many", "")
    for folder in range(FOLDERS):
        steps = [{"op": "put", "path": f"/many/{folder}-{key}", "value": "x"} for key in range(KEYS)]
        leader.call("POST", "/v1/txn", json.dumps({"then": steps}))
    term, longest = leader.get("/v1/status")["term"], gauge(leader, "concord_loop_turn_cpu_max_seconds")
    began = time.monotonic()
    equal(leader.get("/v1/usage?prefix=/many/&timeout=60s")["keys"], FOLDERS * KEYS + 1, "the keys")
    seconds = time.monotonic() - began
    check("/many/" in cluster.type("du", "--timeout", "60s"), "du does not name the prefix")
    check(str(FOLDERS * KEYS + 1) in cluster.type("quota", "set", "/many/", "--keys", 2_000_000), "the quota's count")
    equal([member.get("/v1/status")["term"] for member in cluster.members], [term] * 3, "the terms")
    after = gauge(leader, "concord_loop_turn_cpu_max_seconds")
    print(f"a million keys were counted in {seconds:.1f} s; the longest turn was {longest:.3f} s, and is {after:.3f} s")
