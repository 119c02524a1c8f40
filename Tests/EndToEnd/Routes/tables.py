"""The routes of every protocol, taken from the server's tables, and those of them that read nothing."""
import re

from launcher import ROOT, check


def found(pattern: str, file: str, after: str = "", before: str = r"\Z") -> list:
    """Returns the matches in a part of a source file, of which there must be some."""
    [path] = (ROOT / "Sources/Protocols").rglob(file)
    part = re.search(f"{after}(.*?){before}", path.read_text(), re.DOTALL)
    matches = re.findall(pattern, part[1]) if part else []
    check(matches, f"{file} no longer has the table in which this test looks for {pattern}")
    return matches


def cases(enum: str, file: str) -> list[str]:
    """Returns the names of the cases at the start of an enum."""
    lines = found(r"(?m)^ +case (\w.*)", file, rf"enum {enum}\b", r"\n *(?:}|(?:\w+ )*(?:var|let|func|init)\b)")
    return [name for line in lines for name in re.findall(r"\b[a-z]\w*", re.sub(r"\(.*?\)", "", line))]


def concord_routes() -> list[str]:
    templates = dict(found(r'case \.(\w+): "(/.*)"', "Resource.swift"))
    endpoints = found(r"Endpoint\(\s*\.(\w+),\s*\.(\w+)", "EndpointTable.swift")
    return [f"{method.upper()} {templates[resource]}" for method, resource in endpoints]


def consul_routes() -> list[str]:
    named = {f"{name}.path": found(r'let path: StaticString = (".*")', file)[0]
             for name, file in [("AddressQuery", "AddressQuery.swift"), ("Passage", "MoveDocuments.swift")]}
    routes = found(r"Route\(\s*\.(\w+),\s*([^,]+),", "Route.swift")
    return [f"{method.upper()} {named.get(path, path)[1:-1]}" for method, path in routes]


def grpc_path(method: str) -> str:
    routes = dict(found(r'case \.(\w+): \("(\w+)', "EtcdMethod.swift"))
    services = dict(found(r'(?:case "(\w+)"|default): "(.*)"', "EtcdMethod.swift"))
    return f"/{services.get(routes[method], services[''])}/{method[0].upper()}{method[1:]}"


def routes() -> set[str]:
    tables = {
        "concord": concord_routes(),
        "consul": consul_routes(),
        "etcd": cases("EtcdMethod", "EtcdMethod.swift") + found(r'path\.equals\("(.*?)"\)', "EtcdProbe.swift"),
        "zookeeper": cases("OpCode", "OpCode.swift") + found(r'"([a-z]{4})"(?=[,\]]| \{)', "FourLetterWord.swift"),
        "dns": cases("Name", "DNSZone.swift") + cases("AddressQuery", "AddressQuery.swift"),
    }
    return {f"{protocol} {route}" for protocol, table in tables.items() for route in table}


def listed(protocol: str, text: str) -> set[str]:
    return {f"{protocol} {route.strip()}" for route in text.split(",")}


# These change the state, the cluster or a connection, or are refused.
NO_READS = listed("concord", """
    PUT /v1/kv/{path}, DELETE /v1/kv/{path}, POST /v1/kv/{path}, PATCH /v1/kv/{path}, POST /v1/kv, POST /v1/import,
    POST /v1/undo, POST /v1/topics/{name}, PUT /v1/topics/{name}, DELETE /v1/topics/{name}, POST /v1/cluster/leader,
    POST /v1/cluster/change, DELETE /v1/cluster/change, PUT /v1/cluster/settings, POST /v1/leases,
    DELETE /v1/leases/{id}, POST /v1/leases/{id}/evict, POST /v1/locks/{path}, DELETE /v1/locks/{path},
    PUT /v1/guards/{path}, DELETE /v1/guards/{path}, PUT /v1/services/{name}/{instance},
    DELETE /v1/services/{name}/{instance}, PUT /v1/services/{name}/{instance}/drain,
    PUT /v1/services/{name}/{instance}/checks/{check}, PUT /v1/quotas, DELETE /v1/quotas, POST /v1/auth/init,
    PUT /v1/auth/roles/{name}, DELETE /v1/auth/roles/{name}, PUT /v1/auth/tokens/{id}, PATCH /v1/auth/tokens/{id},
    DELETE /v1/auth/tokens/{id}, POST /v1/auth/tokens/{id}/rotate, POST /v1/schedules/{path},
    PATCH /v1/schedules/{path}, DELETE /v1/schedules/{path}, POST /v1/machines/{name}/leave, PUT /v1/machines/{name},
    POST /v1/machines/{name}, DELETE /v1/machines/{name}, PUT /v1/cluster/backup, PUT /v1/moves,
    PUT /v1/auth/login-rules/{name}, DELETE /v1/auth/login-rules/{name}
""") | listed("consul", """
    POST /v1/acl/login, POST /v1/acl/logout,
    PUT /v1/kv/, DELETE /v1/kv/, PUT /v1/session/create, PUT /v1/session/destroy/, PUT /v1/catalog/register,
    PUT /v1/catalog/deregister, PUT /v1/agent/service/register, PUT /v1/agent/service/deregister/,
    PUT /v1/agent/service/maintenance/, PUT /v1/agent/maintenance, PUT /v1/agent/check/register,
    PUT /v1/agent/check/deregister/, PUT /v1/agent/check/pass/, PUT /v1/agent/check/warn/, PUT /v1/agent/check/fail/,
    PUT /v1/agent/check/update/, PUT /v1/agent/leave, PUT /v1/agent/force-leave/, PUT /v1/agent/reload
""") | listed("etcd", """
    put, deleteRange, compact, leaseGrant, leaseRevoke, lock, unlock, campaign, proclaim, resign, memberAdd,
    memberRemove, memberUpdate, memberPromote, defragment, moveLeader, downgrade, authEnable, authDisable, authenticate,
    userAdd, userDelete, userChangePassword, userGrantRole, userRevokeRole, roleAdd, roleDelete, roleGrantPermission,
    roleRevokePermission, importStep
""") | listed("zookeeper", """
    create, create2, createContainer, createTTL, delete, setData, setACL, check, multi, reconfig, removeWatches, auth,
    sasl, closeSession
""")
