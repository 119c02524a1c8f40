"""Workloads log in with web tokens, by rules whose keys come from a file or from the issuer."""
import contextlib
import hashlib
import hmac
import http.client
import http.server
import json
import ssl
import sys
import threading
import time
from pathlib import Path
from typing import Any

from launcher import (
    ENVIRONMENT,
    LOOPBACK,
    PATIENCE,
    PROGRAMS,
    ROOT,
    Member,
    Process,
    Reply,
    ask,
    check,
    client_settings,
    concord,
    equal,
    form_secure,
    free_port,
    start_all,
    trusting,
    typed,
    until,
)
from web_tokens import AUDIENCE, ISSUER, SigningKey, encoded, openssl

HOLDER = """
import concord, pathlib, time
with concord.Client().lock("/shop/python") as lock:
    print("held", flush=True)
    while not pathlib.Path("done").exists():
        time.sleep(0.1)
"""


def start(names: str = "abc") -> list[Member]:
    members = [Member(name, flags=["--audit-log", f"{name}.audit"]) for name in names]
    for member in members:
        member.flags += ["--consul-listen", f"{LOOPBACK}:{member.port + 3}"]
    form_secure(members)[0].at_highest_level()
    members[0].concord("role", "set", "shop", "--allow",
                       "kv:write:/shop/,locks:write:/shop/,leases:write,consul:write:shop/")
    return members


def set_rule(member: Member, *source: str, name: str = "shop", claim: str = "sub=shop:*", role: str = "shop") -> None:
    member.concord("login-rule", "set", name, "--issuer", ISSUER, "--audience", AUDIENCE, "--claim", claim,
                   "--role", role, *source)


def from_file(*keys: SigningKey) -> list[str]:
    Path("keys.json").write_text(json.dumps({"keys": [key.public for key in keys]}))
    return ["--keys", "keys.json"]


def whoami(member: Member, token: str) -> Any:
    return member.call("GET", "/v1/auth/whoami", headers={"Authorization": f"Bearer {token}"})


def status(member: Member, token: str) -> int:
    return member.ask("PUT", "/v1/kv/shop/x?parents", "1", {"Authorization": f"Bearer {token}"}).status


def consul(member: Member, method: str, route: str, body: object = None, token: str = "") -> Reply:
    with contextlib.closing(http.client.HTTPSConnection(LOOPBACK, member.port + 3, context=trusting())) as connection:
        return ask(connection, method, f"/v1/{route}", body, {"X-Consul-Token": token} if token else {})


def algorithms() -> None:
    """Every algorithm works at every member, and no forged, misdirected or untimely token does."""
    members = start()
    keys = [SigningKey(f"{kind}{bits}") for kind in ("RS", "PS", "ES") for bits in (256, 384, 512)]
    keys.append(SigningKey("EdDSA"))
    set_rule(members[0], *from_file(*keys))
    for key in keys:
        token = key.sign()
        equal([status(member, token) // 100 for member in members], [2] * 3, key.algorithm)
        forged = SigningKey(key.algorithm, key.name).sign()
        equal(status(members[0], forged), 401, f"another key for {key.algorithm}")
    key, now = keys[0], int(time.time())
    head, claims, signature = key.sign().split(".")
    shared = f"{encoded({'alg': 'HS256', 'kid': key.name})}.{claims}"
    public = openssl("pkey", "-in", key.file, "-pubout")
    as_pss, own = SigningKey("PS256", key.name), SigningKey()
    as_pss.file = key.file
    refused = {
        "issuer": key.sign(iss=ISSUER + "/"), "no issuer": key.sign(iss=None), "audience": key.sign(aud="other"),
        "no audience": key.sign(aud=None), "subject": key.sign(sub="bank:shop:billing"), "algorithm": as_pss.sign(),
        "the public key as a secret": f"{shared}.{encoded(hmac.digest(public, shared.encode(), hashlib.sha256))}",
        "none": f"{encoded({'alg': 'none'})}.{claims}.", "no signature": f"{head}.{claims}.",
        "other claims": f"{head}.{key.sign(sub='shop:other').split('.')[1]}.{signature}",
        "a key in the header": own.sign({"jwk": own.public}), "an extension": key.sign({"crit": ["b64"]}),
        "early": key.sign(nbf=now + 300), "late": key.sign(exp=now - 1), "endless": key.sign(exp=None)}
    for what, token in refused.items():
        equal(status(members[1], token), 401, what)
        equal(consul(members[1], "POST", "acl/login", {"BearerToken": token}).status, 403, f"{what}, for Consul")
    for cause in "'shop:billing' lacks the audience", "has expired":
        until(lambda: cause in members[1].process.err, f"the log says: {cause}")  # noqa: B023
    equal(len(members[0].get("/v1/auth/tokens")["tokens"]), 2, "the tokens, after thirty logins of one subject")
    until(lambda: "subject shop:billing" in Path("a.audit").read_text(), "the audit log has the login")
    end = int(time.time()) + 8
    short = key.sign(exp=end)
    with contextlib.closing(members[2].connect(trusting())) as connection:
        def read() -> int:
            return ask(connection, "GET", "/v1/kv/shop/x", None, {"Authorization": f"Bearer {short}"}).status

        equal(read(), 200, "a short token")
        watch = members[2].connect(trusting())
        watch.request("GET", "/v1/watch?path=/shop/x", headers={"Authorization": f"Bearer {short}"})
        stream = watch.getresponse()
        equal(stream.status, 200, "a watch")
        time.sleep(max(0, end - time.time()))
        equal(read(), 401, "an expired token on its connection, while others of its subject last")
        with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
            stream.read()
        check(time.time() < end + PATIENCE, "a watch has outlasted its token")
    equal(status(members[0], key.sign(id=10 ** 22)), 200, "a token with a large number")


def renewals() -> None:
    """Holders keep their locks through renewals of their file and a change of leader, and lose them with the rule."""
    def renew() -> None:
        Path("next").write_text(key.sign(exp=int(time.time()) + 16))
        Path("next").replace("projected")

    members, key = start(), SigningKey()
    set_rule(members[0], *from_file(key))
    renew()
    variables = ENVIRONMENT | client_settings(members) | {"CONCORD_TOKEN_FILE": "projected",
                                                          "PYTHONPATH": str(ROOT / "Sources/Client/python/src")}
    job = ["sh", "-c", "echo held; sleep 600"]
    tool = Process("tool", [PROGRAMS / "concord", "lock", "/shop/tool", "--ttl", "10s", "--", *job], variables)
    watcher = Process("watcher", [PROGRAMS / "concord", "watch", "/shop/late"], variables)
    python = Process("python", [sys.executable, "-c", HOLDER], variables)
    until(lambda: "held" in tool.out and "held" in python.out, lambda: f"the locks are held: {tool.err} {python.err}")
    for turn in range(7):
        renew()
        time.sleep(4)
        if turn == 1:
            head = next(member for member in members if member.leads())
            head.stop()
            renew()
            head.start()
    members[0].put("/shop/late", "news")
    until(lambda: "news" in watcher.out, lambda: f"the watch goes on: {watcher.err}")
    Path("done").touch()
    check(python.wait() == 0 and tool.is_running(), f"a lock is lost: {tool.err} {python.err}")
    check("login" not in typed(members, "doctor").stdout, "the doctor warns of a login's expiry")
    renew()
    members[0].concord("login-rule", "delete", "shop")
    equal([status(member, Path("projected").read_text()) for member in members], [401] * 3, "a deleted rule's token")
    check(tool.wait() != 0, "the holder has outlasted its rule")


def rules() -> None:
    """The rule with the most claims counts, a change takes effect at once, and mistakes are named."""
    members, key, successor = start(), SigningKey(), SigningKey("ES256")
    first, source = members[0], from_file(key)
    first.concord("role", "set", "reader", "--allow", "kv:read:/")
    set_rule(first, *source, name="all", claim="sub=*", role="reader")
    set_rule(first, *source, "--claim", "/k8s.io/team=pay", name="shop")
    token = key.sign(**{"k8s.io": {"team": ["web", "pay"]}})  # type: ignore[arg-type]
    equal([whoami(members[1], one)["roles"] for one in (token, key.sign())], [["shop"], ["reader"]], "the roles")
    check("login rule" in typed(members, "token", "revoke", whoami(first, token)["id"]).stderr, "it is revoked")
    set_rule(first, *source, "--claim", "/k8s.io/team=pay", name="shop", role="reader")
    equal(status(members[1], token), 403, "a write after the loss of its role")
    for name in "all", "shop":
        set_rule(first, *from_file(successor), name=name)
    until(lambda: status(members[1], token) == 401, "a withdrawn key is refused")
    Path("private.json").write_text(json.dumps({"keys": [key.public | {"d": "AQAB"}]}))
    words = ["login-rule", "set", "x", "--audience", "a", "--role", "shop"]
    for flags, cause in [(["--claim", "sub=*", "--keys", "private.json"], "private"), (source, "sub=*"),
                         (["--claim", "sub=*", "--keys", key.file], "JSON Web Key Set"),
                         (["--claim", "sub=*", "--keys-url", "http://issuer.example/keys"], "https")]:
        check(cause in typed(members, *words, *flags).stderr, f"{flags} is not refused for: {cause}")


def issuer() -> None:
    """Members follow a rotation at the issuer, and need no issuer for a key that one of them has seen."""
    class Publisher(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            answers.wait()
            body = json.dumps({"keys": [key.public for key in published]}).encode()
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    members, (old, new, unknown), answers = start(), [SigningKey() for _ in range(3)], threading.Event()
    published, port, context = [old], free_port(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    concord("tls", "init", "site")
    concord("tls", "member", "site", "issuer", "--host", LOOPBACK)
    context.load_cert_chain("site/members/issuer/server.crt", "site/members/issuer/server.key")
    server = http.server.ThreadingHTTPServer((LOOPBACK, port), Publisher)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    answers.set()
    url = ["--keys-url", f"https://{LOOPBACK}:{port}/keys"]
    set_rule(members[0], *url, "--keys-ca", "pki/ca.crt")
    equal(status(members[0], old.sign()), 503, "a login while the issuer's certificate is not trusted")
    check("certificate" in members[0].logged("login_keys_unread")[0]["reason"], "the log does not name the cause")
    until(lambda: "login_keys_unread" in typed(members, "doctor").stdout, "the doctor names the rule's URL")
    set_rule(members[0], *from_file(old), name="any")
    set_rule(members[0], *url, "--keys-ca", "site/ca.crt", "--claim", "jti=*")
    earlier = old.sign()
    check(whoami(members[0], earlier)["id"].startswith("login:shop:"), "a rule with unread keys is skipped")
    members[0].concord("login-rule", "delete", "any")
    equal([status(members[0], earlier), status(members[0], unknown.sign())], [201, 401], "the first logins")
    published[:] = [new]
    equal([status(members[0], new.sign()), status(members[0], earlier)], [200, 401], "the logins after a rotation")

    answers.clear()
    for member in members:
        member.stop()
    start_all(members)
    stranger, statuses = unknown.sign(), []
    waiting = threading.Thread(target=lambda: statuses.append(status(members[1], stranger)))
    waiting.start()
    equal(status(members[1], new.sign(sub="shop:new")), 200, "a login while the issuer is silent")
    check(waiting.is_alive(), "a known key has waited for the issuer")
    waiting.join()
    equal(statuses, [503], "an unknown key while the issuer is silent")
    published.clear()
    answers.set()
    until(lambda: status(members[1], stranger) == status(members[1], new.sign()) == 401, "the last key is withdrawn")


def consul_logins() -> None:
    """Each allocation gets its own secret, which outlasts its web token and ends with its logout or its rule."""
    def write(token: str) -> int:
        return consul(members[1], "PUT", "kv/shop/x", "1", token).status

    members, key = start(), SigningKey()
    set_rule(members[0], *from_file(key))
    end = int(time.time()) + 10
    shown = [key.sign(nomad_allocation_id=name, exp=end) for name in "ab"]
    one, two = (consul(members[0], "POST", "acl/login", {"AuthMethod": "any", "BearerToken": token}).body
                for token in shown)
    own = consul(members[2], "GET", "acl/token/self", token=one["SecretID"]).body
    equal(own["AccessorID"], one["AccessorID"], "the token's id")
    time.sleep(max(0, end - time.time()))
    equal([write(token) for token in (one["SecretID"], shown[0], key.sign())], [200, 403, 200], "the writes")
    leaving = [one["SecretID"], members[0].token]
    equal([consul(members[2], "POST", "acl/logout", token=token).status for token in leaving], [200, 403], "logouts")
    equal([write(one["SecretID"]), write(two["SecretID"])], [403, 200], "the writes after a logout")
    others = [consul(members[0], "POST", "acl/login", {"BearerToken": key.sign()}).body["SecretID"] for _ in range(3)]
    consul(members[0], "POST", "acl/logout", token=others[2])
    equal([write(token) for token in others], [200, 200, 403], "the logins of one subject outside Nomad")
    members[0].concord("login-rule", "delete", "shop")
    equal(write(two["SecretID"]), 403, "a write after the rule's end")


CASES = [algorithms, renewals, rules, issuer, consul_logins]
