"""Uses the package `generated` with the fewest arguments that each call takes. Usage: use_generated.py URL CA TOKEN"""

import io
import ssl
import sys
from pathlib import Path

from generated import AuthenticatedClient, models
from generated.api.cluster import change_settings, read_settings, read_usage
from generated.api.leases import end_lease, grant_lease, keep_lease_alive, keep_leases_alive, list_leases, read_lease
from generated.api.locks import acquire_lock, list_guards, list_locks, read_lock, release_lock, set_guard
from generated.api.services import deregister_instance, drain_instance, list_services, read_service, register_instance
from generated.api.tree import create_sequential, delete_node, increment, put_node, read_node, read_root, transact
from generated.types import File

CLIENT = AuthenticatedClient(sys.argv[1], Path(sys.argv[3]).read_text().strip(), raise_on_unexpected_status=True,
                             verify_ssl=ssl.create_default_context(cafile=sys.argv[2]))


def call(operation, *names, status=200, **options):
    response = operation.sync_detailed(*names, client=CLIENT, **options)
    assert response.status_code == status, f"{operation.__name__}: {response.status_code} {response.content}"
    return response.parsed


def put(path, value, **options):
    return call(put_node, path, body=File(io.BytesIO(value)), **options)


def keys():
    written = put("shop/colour", b"blue", parents=True, if_none_match=models.PutNodeIfNoneMatch("*"), status=201)
    assert call(read_node, "shop/colour").value == "blue"
    assert put("shop/colour", b"red", if_match='"1000"', status=412).code == "revision_mismatch"
    for _ in range(2):
        assert put("shop/colour", b"\xff", if_match=f'"{written.revision}"', idempotency_key="a").version == 2
    assert call(read_node, "shop/colour", wait="10s", after=written.revision).value_base64 == "/w=="
    assert [node.path for node in call(read_node, "shop", children=True).nodes] == ["/shop/colour"]
    assert call(read_node, "shop", children=True, count=True).count == 1
    assert len(call(read_node, "shop/colour", history=True).events) == 2
    assert call(read_root).path == "/"
    job = call(create_sequential, "shop", sequential="job-", body=File(io.BytesIO(b"1")), status=201)
    assert call(increment, job.path[1:], body=models.Increment(2)).value == "3"
    transaction = models.Transaction(if_=[models.Comparison(path=job.path, exists=True)],
                                     then=[models.Step(models.StepOp.DELETE, job.path)])
    assert call(transact, body=transaction).succeeded
    assert call(delete_node, "shop", recursive=True).deleted_count == 2
    assert call(read_node, "shop", status=404).code == "not_found"


def leases():
    response = grant_lease.sync_detailed(client=CLIENT, body=models.LeaseRequest("1h"), concord_process="program=test")
    lease, cluster = response.parsed.lease, response.headers["Concord-Cluster"]
    assert call(keep_lease_alive, lease, concord_cluster=cluster).lease == lease
    assert call(keep_lease_alive, lease, concord_cluster="1" * 32, status=409).code == "other_cluster"
    assert call(keep_leases_alive, body=models.KeepAliveRequest([lease])).leases[0].ttl_ms == 3_600_000
    assert call(read_lease, lease).process.program == "test"
    assert [listed.lease for listed in call(list_leases).leases] == [lease]
    return lease


def locks(lease):
    token = call(acquire_lock, "billing/run", body=models.LockRequest(lease)).token
    assert call(read_lock, "billing/run").holder.token == token
    assert [lock.path for lock in call(list_locks).locks] == ["/billing/run"]
    call(set_guard, "invoices", body=models.GuardRequest("/billing/run"))
    assert len(call(list_guards).guards) == 1
    fence = f'{token}; lock="/billing/run"'
    assert put("invoices", b"open", status=403).code == "guarded"
    put("invoices", b"open", concord_fencing_token=fence, status=201)
    call(release_lock, "billing/run", lease=lease, token=token)
    assert call(read_lock, "billing/run").holder is None
    call(acquire_lock, "billing/run", body=models.LockRequest(lease))
    assert put("invoices", b"late", concord_fencing_token=fence, status=409).code == "stale_token"


def services(lease):
    checks = [models.CheckDefinition("ready", report=True, status=models.CheckDefinitionStatus.PASSING)]
    call(register_instance, "web", "one", body=models.Registration(lease, "127.0.0.1", 80, checks=checks), status=201)
    assert [instance.id for instance in call(read_service, "web").instances] == ["one"]
    assert [service.name for service in call(list_services).services] == ["web"]
    call(drain_instance, "web", "one", lease=lease, body=models.Draining(True))
    assert call(read_service, "web").instances == []
    call(deregister_instance, "web", "one", lease=lease)
    assert call(read_service, "web", changes=True).changes[0].change == "removed"


def settings():
    for change in [models.SettingValues(value_bytes_max=4096), models.SettingValues(path_levels_max=9)]:
        call(change_settings, body=models.SettingsChange(change))
    assert call(read_settings).settings.value_bytes_max == 4096, "changing one setting has reset another"
    assert call(read_usage).rows


keys()
granted = leases()
locks(granted)
services(granted)
settings()
call(end_lease, granted)
assert call(keep_lease_alive, granted, status=410).code == "lease_expired"
print("openapi: a generated client works")
