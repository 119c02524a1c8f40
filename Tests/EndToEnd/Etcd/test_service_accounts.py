"""A token of Kubernetes' API server takes a lock, and keeps it through two renewals of its file."""
import time
from pathlib import Path

from clusters import Concord
from control_plane import API_SERVER, SERVER, ControlPlane, program
from launcher import ENVIRONMENT, PROGRAMS, Member, Process, check, client_settings, form_secure, typed, until

ACCOUNTS = "/api/v1/namespaces/default/serviceaccounts"
DISCOVERY = {
    "metadata": {"name": "public-keys"}, "subjects": [{"kind": "Group", "name": "system:unauthenticated"}],
    "roleRef": {"kind": "ClusterRole", "name": "system:service-account-issuer-discovery"}}


def install() -> None:
    program(API_SERVER)


def main() -> None:
    def project(account: str, audience: str = "concord") -> None:
        """Does what the kubelet does for a projected volume."""
        request = {"spec": {"audiences": [audience], "expirationSeconds": 600}}
        Path("next").write_text(plane.ask(f"{ACCOUNTS}/{account}/token", request)["status"]["token"])
        Path("next").replace("projected.token")

    def logins() -> int:
        return sum(Path(f"{member.name}.audit").read_text().count("subject system:") for member in members)

    plane = ControlPlane([Concord("store").start()])
    plane.start_api_server()
    members = form_secure([Member(name, flags=["--audit-log", f"{name}.audit"]) for name in "abc"])
    admin = members[0].at_highest_level().concord
    admin("role", "set", "billing", "--allow", "locks:write:/billing/,leases:write")
    plane.ask("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", DISCOVERY)
    for name in "billing", "other":
        until(lambda: plane.call(ACCOUNTS, {"metadata": {"name": name}})[0] == 201, "the namespace exists")  # noqa: B023
    Path("keys.json").write_text(plane.call("/openid/v1/jwks")[1])
    rule = ["login-rule", "set", "billing", "--issuer", SERVER, "--audience", "concord", "--role", "billing",
            "--claim", "sub=system:serviceaccount:default:billing"]
    admin(*rule, "--keys", "keys.json")
    for account, audience in ("other", "concord"), ("billing", SERVER):
        project(account, audience)
        refusal = typed(members, "lock", "/billing/run", "--", "true", token="projected")
        check("unauthenticated" in refusal.stderr, f"{account} has logged in with the audience {audience}")

    project("billing")
    job = ["sh", "-c", "echo held; sleep 600"]
    holder = Process("holder", [PROGRAMS / "concord", "lock", "/billing/run", "--ttl", "5s", "--", *job],
                     ENVIRONMENT | client_settings(members) | {"CONCORD_TOKEN_FILE": "projected.token"})
    until(lambda: holder.out, lambda: f"the lock is held: {holder.err}")
    admin(*rule, "--keys-url", f"{SERVER}/openid/v1/jwks", "--keys-ca", "cert.pem")
    for _ in range(2):
        time.sleep(7)
        before = logins()
        project("billing")
        until(lambda: logins() > before, "the holder logs in with its new token")  # noqa: B023
    time.sleep(6)
    check(holder.is_running(), f"the lock is lost: {holder.err}")
    check(len(members[0].get("/v1/auth/tokens")["tokens"]) == 2, "a renewal has taken a place in the table")
