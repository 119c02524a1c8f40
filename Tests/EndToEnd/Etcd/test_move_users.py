"""Moves etcd's users and roles to Concord and back, and checks that each user may do what it could, and no more."""
from collections.abc import Mapping

from clusters import Etcd, install_etcd, prepare_way_back
from launcher import Member, attempt, check, concord, equal, form, run
from moving import (
    SECURED,
    certificate,
    enable_users,
    etcdctl,
    following,
    has,
    put,
    secured_cluster,
    secured_etcd,
)

KEYS = ["/registry/pods", "/registry0", "/service/leader", "/service/config", "/service/config2", "/m", "/t"]
ROLES = {
    "system:apiserver": [["readwrite", "/registry/", "--prefix"]],
    "patroni@prod": [["readwrite", "/service/leader"], ["read", "/service/config"]],
    "range": [["read", "/a", "/s"]],
    "writer": [["write", "/service/", "--prefix"]],
    # Concord has a role of this name, which may do everything.
    "admin": [["read", "/m"]],
}
USERS = {"system:kube-apiserver": ["system:apiserver"], "patroni@prod": ["patroni@prod", "range"],
         "blind": ["writer"], "idle": [], "operator": ["admin"]}
Rights = set[tuple[str, str]]


def rights(server: Member, user: str) -> Rights:
    """Tries every key with the user's certificate."""
    found = set()
    for key in KEYS:
        for command in ["get", key], ["put", key, "value"]:
            result = attempt(*etcdctl(server, user), *command)
            is_denied = any(text in result.stderr for text in ("permission denied", "user name"))
            check(result.returncode == 0 or is_denied, f"{user} has failed for another reason: {result}")
            if result.returncode == 0:
                found.add((command[0], key))
    return found


def source_with_users() -> tuple[Etcd, str, dict[str, Rights]]:
    etcd, url = secured_etcd()
    for role, permissions in ROLES.items():
        run(*etcdctl(etcd), "role", "add", role)
        for permission in permissions:
            run(*etcdctl(etcd), "role", "grant-permission", role, *permission)
    for user, roles in USERS.items():
        concord("tls", "client", "pki", user)
        run(*etcdctl(etcd), "user", "add", f"--new-user-password={user}", user)
        for role in roles:
            run(*etcdctl(etcd), "user", "grant-role", user, role)
    enable_users(etcd)
    return etcd, url, {user: rights(etcd, user) for user in [*USERS, "root"]}


def check_rights(server: Member, wanted: Mapping[str, Rights], said: str) -> None:
    """Only the user whose role has a name that is taken may lose rights, and that must have been said."""
    for user, expected in wanted.items():
        found = rights(server, user)
        check(found <= expected, f"{user} has gained {found - expected} in {server.name}: {said}")
        check(found == expected or user == "operator" and "'admin'" in said,
              f"{user} has lost {expected - found} in {server.name}: {said}")


def both_ways() -> None:
    """Carries system:kube-apiserver, patroni@prod and others in and out, and forgets a user deleted meanwhile."""
    (member,) = secured_cluster("a")
    etcd, url, wanted = source_with_users()
    equal(wanted["system:kube-apiserver"], {("get", KEYS[0]), ("put", KEYS[0])}, "the rights in etcd")
    run(*etcdctl(etcd), "user", "add", "leaver:secret")
    cluster = ["--endpoints", member.url, *SECURED]
    copy = following(*cluster, "import-etcd", "--from", url, *certificate("source", "root"))
    run(*etcdctl(etcd), "user", "delete", "leaver")
    copy.force()
    check("system:kube-apiserver" in copy.err and "etcdctl user passwd" in copy.err, copy.err)
    check("leaver" not in run(*etcdctl(member), "user", "list"), "a deleted user has come along")
    check_rights(member, wanted, copy.err)
    member.put("/native", "secret")
    for user in "root", "operator":
        files = f"pki/clients/{user}/client"
        result = attempt("concord", *cluster[:4], "--cert-file", f"{files}.crt", "--key-file", f"{files}.key",
                         "get", "/native")
        check(result.returncode and "secret" not in result.stdout, f"etcd's {user} can read Concord's own tree")
    run("sh", "-c", 'echo new | "$@"', "sh", *etcdctl(member), "user", "passwd", "--interactive=false", "patroni@prod")
    run(*etcdctl(member)[:-1], "patroni@prod:new", "get", "/service/config")

    target, url = secured_etcd("target")
    words = [*cluster, "export-etcd", "--to", url, *certificate("target", "root")]
    prepare_way_back(target, *words)
    enable_users(target)
    back = following(*words)
    back.force()
    check_rights(target, wanted, copy.err + back.err)


def prefix() -> None:
    """Cuts the rights down to the keys that move, since the others belong to the cluster's own programs."""
    (member,) = secured_cluster("a")
    _, url, wanted = source_with_users()
    copy = following("--endpoints", member.url, *SECURED, "import-etcd", "--from", url, *certificate("source", "root"),
                     "--prefix", "/service/")
    copy.force()
    check_rights(member, {user: {right for right in found if right[1].startswith("/service/")}
                          for user, found in wanted.items()}, copy.err)


def open_target() -> None:
    """Exports a secured cluster to an etcd that anybody can read only on request."""
    (member,), (etcd,) = secured_cluster("a"), form([Etcd("open")])
    put(member, "/secret")
    words = ["--endpoints", member.url, *SECURED, "export-etcd", "--to", etcd.url, "--allow-lower-revisions", "--force"]
    said = concord(*words, code=1)
    check("anybody can read this etcd" in said and not has(etcd, "/secret"), said)
    put(member, "/still-open")
    concord(*words, "--allow-unauthenticated")
    check(has(etcd, "/secret"), "the key has not moved")


def special_names() -> None:
    """Gives nothing to a user that is named like a port, or to a role that is named like root's stand-in."""
    (member,), (etcd, url) = secured_cluster("a"), secured_etcd()
    run(*etcdctl(etcd), "role", "add", "etcd-root")
    run(*etcdctl(etcd), "role", "grant-permission", "etcd-root", "read", "/m")
    concord("tls", "client", "pki", "modest")
    for user in ("modest", "port:etcd"):
        run(*etcdctl(etcd), "user", "add", "--no-password", user)
        run(*etcdctl(etcd), "user", "grant-role", user, "etcd-root")
    enable_users(etcd)
    following("--endpoints", member.url, *SECURED, "import-etcd", "--from", url, *certificate("source", "root")).force()
    equal(rights(member, "modest"), {("get", "/m")}, "the rights")
    check("port:etcd" not in member.concord("token", "list"), "the port has a token")


def second_run_back() -> None:
    """A second run of an export knows the users that the first has made."""
    (member,), (etcd, url) = secured_cluster("a"), secured_etcd()
    member.concord("role", "set", "app", "--allow", "etcd:write:/m")
    member.concord("token", "create", "leaver", "--role", "app", "--out", "leaver.token")
    words = ["--endpoints", member.url, *SECURED, "export-etcd", "--to", url, *certificate("target", "root")]
    prepare_way_back(etcd, *words)
    enable_users(etcd)
    following(*words).kill()
    check("leaver" in run(*etcdctl(etcd), "user", "list"), "the user has not come along")
    member.concord("token", "revoke", "leaver")
    following(*words).force()
    check("leaver" not in run(*etcdctl(etcd), "user", "list"), "a revoked token has a user")


def taken_away() -> None:
    """What Concord takes from users during an import comes back neither at its end, nor from the old etcd."""
    (member,), (etcd, url, before) = secured_cluster("a"), source_with_users()
    words = ["--endpoints", member.url, *SECURED]
    copy = following(*words, "import-etcd", "--from", url, *certificate("source", "root"))
    member.concord("token", "revoke", "blind")
    member.concord("token", "update", "patroni@prod", "--role", "range")
    copy.force()
    check("blind" not in member.concord("token", "list"), "a revoked user is back")
    check(rights(member, "patroni@prod") < before["patroni@prod"], "a user has its role again")
    run(*etcdctl(etcd), "del", "", "--prefix")
    export = [*words, "export-etcd", "--to", url, *certificate("target", "root"), "--allow-lower-revisions", "--force"]
    refusal = concord(*export, code=1)
    check(": blind, operator, patroni@prod." in refusal, f"the users are not named: {refusal}")
    for user in "blind", "operator", "patroni@prod":
        run(*etcdctl(etcd), "user", "delete", user)
    concord(*export)


install = install_etcd
CASES = [both_ways, prefix, open_target, special_names, second_run_back, taken_away]
