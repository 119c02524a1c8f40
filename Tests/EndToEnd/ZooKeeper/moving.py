"""Secured ensembles of ZooKeeper and clusters of Concord, for the tests of a move."""
import re
import shutil
from pathlib import Path

from follower import Follower
from launcher import LOOPBACK, Member, concord, form_secure, urls
from servers import Ensemble, start_zookeeper
from trees import Client, digest, jaas

SUPERUSER = "super:secret"
SECURED = ["--ca-file", "pki/ca.crt", "--token-file", "admin.token"]


def ensemble(size: int, name: str = "zookeeper", heap: str = "512m") -> Ensemble:
    Path("super").write_text(SUPERUSER)
    properties = [f"zookeeper.DigestAuthenticationProvider.superDigest={digest(SUPERUSER)}"]
    return start_zookeeper(size, name, jaas("server.jaas", "Server", 'user_kafka="sesame"'), properties, heap)


def superuser(service: Ensemble) -> Client:
    return Client(service.servers[0].zookeeper_port, SUPERUSER)


def secured_cluster(names: str = "abc") -> tuple[list[Member], list[str]]:
    """Returns the members, and the flags for them. The copy uses the port with TLS, and the test itself another."""
    members = [Member(name).with_certificate().with_zookeeper() for name in names]
    for member in members:
        member.flags += ["--zookeeper-plain-listen", f"{LOOPBACK}:{member.port + 3}"]
    admin = form_secure(members)[0]
    admin.concord("role", "set", "zookeeper", "--allow", "kv:write:/,leases:write,cluster:read")
    admin.concord("token", "create", "zookeeper", "--role", "zookeeper", "--certificate", "port:zookeeper")
    via = ",".join(f"{LOOPBACK}:{member.zookeeper_port}" for member in members)
    return members, ["--endpoints", urls(members), *SECURED, "--via", via]


def administrator(member: Member) -> Client:
    return Client(member.port + 3, f"admin:{member.token}")


def prepare_way_back(target: Ensemble, *words: object) -> None:
    """Raises the zxid as the guide says, with the name from the refusal of `export-zookeeper`."""
    name = re.findall(r"snapshot\.[0-9a-f]+", concord(*words, code=1))[0]
    for server in target.servers:
        server.process.kill()
    for server in target.servers:
        data = Path(server.name, "version-2")
        old = data.rename(data.with_name("old"))
        data.mkdir()
        shutil.copy(old / "snapshot.0", data / name)
    target.start(*target.servers)


def following(*words: object) -> Follower:
    copy = Follower(*words)
    copy.says("nodes are equal")
    return copy
