"""Registers instances of services, and looks them up."""

import asyncio
import contextlib
import logging
from collections.abc import Coroutine, Iterable, Mapping
from typing import Any
from urllib.parse import quote

from . import _limits as limits
from ._caller import Caller, Core, Session
from ._checks import Check, Health, Result
from ._cluster import Request
from ._errors import NO_ROOM, ConcordError, Conflict, LeaseLost, Unavailable, closed
from ._http import Host
from ._leases import KeptLease, Tenure, while_alive
from ._runtime import now
from ._trouble import Trouble
from ._values import Document, Duration, Instance, authority, instances_of, seconds, take


def service_url(*names: str) -> str:
    for name in names:
        if not isinstance(name, str) or name in ("", ".", "..") or "/" in name:
            raise ValueError(f"{name!r} cannot name a service or an instance: it must be one part of a path")
    return "/".join(["/v1/services", *map(quote, names)])


async def instances(
    caller: Caller, /, service: str, *, tag: str | None = None, zone: str | None = None
) -> tuple[Instance, ...]:
    """Returns the instances that are healthy and not draining, sorted by id."""
    request = Request("GET", service_url(service), {"tag": tag, "zone": zone})
    return await caller.send(request, lambda reply: instances_of(reply.document))


def register(
    caller: Caller,
    /,
    service: str,
    address: str,
    port: int,
    *,
    id: str | None = None,
    tags: Iterable[str] = (),
    zone: str | None = None,
    weight: int = 1,
    metadata: Mapping[str, str] | None = None,
    checks: Iterable[Check] = (),
    ttl: Duration = 15,
    drain: Duration = 7,
    wait_for_port: bool = True,
) -> Coroutine[Any, Any, "Registrar"]:
    """Keeps an instance registered for the block, through any outage. Its id is ADDRESS:PORT by default.

    With `wait_for_port`, it is registered once its port accepts connections, so the block may start the server. At the
    end it is unlisted, and removed after `drain`. The server should serve until then, for callers with old lists.
    It is listed only while all `checks` pass: see `concord.Check`.

    A refusal of the first registration, or Conflict after another process has taken the id over, cancels an asyncio
    task, and is raised by `check` and by the end of the block. Other refusals are logged and outlasted. `ttl` is how
    long the instance stays listed after a crash.
    """
    if isinstance(tags, str):
        raise TypeError("tags must be a collection of strings, not one string")
    if not (isinstance(port, int) and 0 < port < 65536):
        raise ValueError(f"port must be a number from 1 to 65535, not {port!r}")
    if address in ("", "0.0.0.0", "::") or address.startswith("[") or address.count(":") == 1:
        raise ValueError(f"{address!r} is not a host name or IP address that others can connect to")
    fields = {
        "address": address,
        "port": port,
        "tags": sorted(tags),
        "weight": weight,
        "metadata": {**(metadata or {})},
    }
    if zone is not None:
        fields["zone"] = zone
    caller.check()
    times = (seconds(ttl, "ttl", least=0.001), seconds(drain, "drain"))
    health = Health(checks, caller.cluster.runtime)

    async def begin() -> Registrar:
        name = id or authority(address, port)
        registrar = Registrar(caller.session, service, name, fields, health, *times, wait_for_port)
        caller.own(registrar)
        # The usual outcomes are known at once, and the block need not wait for the others.
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(limits.PATIENCE_MAX):
                await registrar.has_tried.wait()
        registrar.check()
        return registrar

    return begin()


class Registrar(Tenure):
    """Registers one instance, and does so again under a new lease whenever the last one is lost."""

    def __init__(
        self,
        session: Session,
        service: str,
        id: str,
        fields: Document,
        health: Health,
        ttl: float,
        drain: float,
        probes: bool,
    ) -> None:
        super().__init__(session.cluster)
        self.id = id
        self.has_tried = asyncio.Event()
        self._session = session
        self._service = service
        self._url = service_url(service, id)
        self._fields = fields
        self._health = health
        Request("PUT", self._url, body={**fields, **health.fields()}).check()
        self._ttl = ttl
        self._drain_time = drain
        self._host = Host(fields["address"]) if probes else None
        self._lease: KeptLease | None = None
        # The leases of the last registration that was sent, and of the last that was answered. A lost one is not
        # revoked, so that the list has no gap until the next has the instance.
        self._sent_under: KeptLease | None = None
        self._listed_under: KeptLease | None = None
        self._refusal: ConcordError | None = None
        self._trouble = Trouble(self.cluster.runtime, f"the registration of {id} of {service}")
        self._draining: asyncio.Task[None] | None = None
        self._task = self.cluster.runtime.spawn(self._run())
        session.closers.add(self._close)

    @property
    def is_registered(self) -> bool:
        lease = self._listed_under
        return lease is not None and not lease.failure() and not self._draining and not self._refusal

    def failure(self) -> ConcordError | None:
        return self._refusal

    async def _run(self) -> None:
        while True:
            try:
                if not self._lease or self._lease.failure():
                    await self._wait_for_port()
                    self._health.start(self._note_check)
                    self._lease = await self._session.keeper.grant(self._ttl)
                async with while_alive([self._lease]):
                    await self._keep(self._lease)
            except ConcordError as error:
                if isinstance(error, LeaseLost) and self._lease:
                    self._lease.lose(error.detail)
                elif self._is_final(error):
                    self._log(logging.ERROR, f"cannot be registered: {error}")
                    return self._fail(error)
                await asyncio.sleep(self._trouble.note(error))

    def _is_final(self, error: ConcordError) -> bool:
        """Once the instance has been registered, only a successor ends that."""
        if isinstance(error, Conflict) or error.code == "closed":
            return True
        return not (self._listed_under or isinstance(error, Unavailable) or error.code in NO_ROOM)

    async def _keep(self, lease: KeptLease) -> None:
        """Registers again after every change by somebody else, which repairs a removal and reveals a takeover."""
        await self._require_no_successor(lease)
        self._sent_under = lease
        while True:
            body = {**self._fields, **self._health.fields(), "lease": lease.id}
            request = Request("PUT", self._url, body=body, cluster=lease.cluster_id)
            known = await self.cluster.send(
                request, lambda reply: take(reply.document, "revision", int), patience=lease.patience
            )
            if not self._listed_under:
                self._log(logging.INFO, "is registered")
            self._trouble.end()
            self._listed_under = lease
            self.has_tried.set()
            known = max(known, lease.revision)
            while lease.revision <= known:
                lease.changed.clear()
                await self._report(lease)
                await lease.changed.wait()

    async def _report(self, lease: KeptLease) -> None:
        """A report that repeats a check's status writes nothing."""
        for name, result in self._health.results().items():
            body = {"status": result.status, "reason": result.reason}
            target = f"{self._url}/checks/{quote(name)}"
            request = Request("PUT", target, {"lease": lease.id}, body, cluster=lease.cluster_id)
            await self.cluster.send(request, lambda _: None, patience=lease.patience)

    def _note_check(self, name: str, result: Result) -> None:
        level = logging.INFO if result.status == "passing" else logging.WARNING
        self._log(level, f"is {result.status} in its check {name}{result.reason and ': '}{result.reason}")
        if self._lease:
            self._lease.changed.set()

    async def _require_no_successor(self, lease: KeptLease) -> None:
        """A new lease would displace a process that took the id over during an outage. Lease ids rise."""
        former = self._sent_under
        if not former or former is lease or former.cluster_id != lease.cluster_id:
            return
        request = Request("GET", service_url(self._service), {"all": True}, cluster=lease.cluster_id)
        owners = await self.cluster.send(
            request,
            lambda reply: [take(it, "lease", str) for it in reply.document["instances"] if it["id"] == self.id],
            patience=lease.patience,
        )
        if any(owner > former.id for owner in owners):
            raise Conflict("conflict", f"another process has registered {self.id} of {self._service} in the meantime")

    async def _wait_for_port(self) -> None:
        reminder = now() + limits.PORT_REMINDER
        while not await self._is_listening():
            self.has_tried.set()
            if now() >= reminder:
                self._trouble.note(ConcordError("port_closed", "its port accepts no connections"))
            await asyncio.sleep(limits.PORT_POLL)

    async def _is_listening(self) -> bool:
        if not self._host:
            return True
        with contextlib.suppress(OSError):
            for address in await self._host.resolve():
                with contextlib.suppress(OSError):
                    async with asyncio.timeout(limits.PATIENCE_MAX):
                        loop = self.cluster.runtime.loop
                        transport, _ = await loop.create_connection(asyncio.Protocol, address, self._fields["port"])
                    transport.close()
                    return True
        return False

    async def drain(self) -> None:
        """Later calls wait for the first."""
        self._task.cancel()
        self._draining = self._draining or self.cluster.runtime.spawn(self._drain())
        await asyncio.wait([self._draining])

    async def _drain(self) -> None:
        if not (lease := self._sent_under) or self._refusal:
            return
        self._log(logging.INFO, "is draining")
        request = Request(
            "PUT", f"{self._url}/drain", {"lease": lease.id}, {"draining": True}, cluster=lease.cluster_id
        )
        try:
            await self.cluster.send(request, lambda _: None, timeout=self._ttl, patience=lease.patience)
        except ConcordError as error:
            if isinstance(error, Unavailable):
                self._log(logging.WARNING, f"could not be drained: {error}")
            # That unlists the instance too, and voids a registration that is still on its way.
            await self._revoke_and_wait()
        if await self._is_listening():
            await asyncio.sleep(self._drain_time)

    async def finish(self, succeeded: bool) -> None:
        try:
            await self.drain()
            await self._revoke_and_wait()
            self.check()
        finally:
            self.abandon()

    def abandon(self) -> None:
        self._session.closers.discard(self._close)
        self._health.stop()
        self._task.cancel()
        if self._draining:
            self._draining.cancel()
        self._revoke()

    def _revoke(self) -> list[asyncio.Task[ConcordError | None]]:
        return [lease.revoke() for lease in {self._lease, self._sent_under, self._listed_under} if lease]

    async def _revoke_and_wait(self) -> None:
        if revocations := self._revoke():
            await asyncio.wait(revocations, timeout=limits.RELEASE_WAIT)

    def _close(self) -> None:
        self._fail(closed())

    def _fail(self, refusal: ConcordError) -> None:
        self._refusal = self._refusal or refusal
        self.has_tried.set()
        self.notify()
        self.abandon()

    def _log(self, level: int, predicate: str) -> None:
        self.cluster.runtime.log(level, "%s of %s %s", self.id, self._service, predicate)


class _Registration:
    def __init__(self, _: Core, registrar: Registrar) -> None:
        self._tenure = registrar

    @property
    def id(self) -> str:
        return self._tenure.id

    @property
    def registered(self) -> bool:
        """Whether the instance is known to be registered, and is not being drained by this process."""
        return self._tenure.is_registered

    def check(self) -> None:
        """Raises the refusal that has ended the registration, if there is one. An outage is none."""
        self._tenure.check()


class Registration(_Registration):
    """A registered instance of a service."""

    def drain(self) -> None:
        """Unlists the instance, and waits for the drain period. The end of the block then does not wait again."""
        if not (runtime := self._tenure.cluster.runtime).is_inherited:
            runtime.run(self._tenure.drain())


class AsyncRegistration(_Registration):
    """A registered instance of a service."""

    async def drain(self) -> None:
        """Unlists the instance, and waits for the drain period. The end of the block then does not wait again."""
        if not (runtime := self._tenure.cluster.runtime).is_inherited:
            await runtime.run_async(self._tenure.drain())
