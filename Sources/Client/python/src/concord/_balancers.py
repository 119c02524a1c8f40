"""Picks an instance of a service for each call."""

import contextlib
import itertools
import math
import os
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, Self, TypeVar

from . import _adapters
from . import _limits as limits
from ._caller import Caller
from ._errors import NotFound
from ._runtime import now
from ._streams import AsyncView, View
from ._values import Instance
from ._watches import follow_instances

T = TypeVar("T")
Policy = Literal["least_busy", "round_robin"]


@dataclass
class _Load:
    calls: set[int] = field(default_factory=set)
    rests_until: float = -math.inf
    # Round robin adds the weight in each turn, and takes the total weight from the instance that it picks.
    credit: int = 0
    last_turn: int = -1


class _Table:
    """Takes no lock, which a fork or a signal handler could find held. A race only blurs the balance."""

    def __init__(self, service: str, policy: Policy, zone: str | None) -> None:
        if policy not in ("least_busy", "round_robin"):
            raise ValueError(f'by must be "least_busy" or "round_robin", not {policy!r}')
        self._service = service
        self._policy = policy
        self._zone = zone
        self._loads: dict[tuple[str, str], _Load] = {}
        self._turns = itertools.count()
        self._pid = os.getpid()

    def tries(self, listed: Sequence[Instance], attempts: int) -> Iterator[tuple[Instance, _Load, bool]]:
        """Yields different instances, each with whether it is the last."""
        if not listed:
            raise NotFound("not_found", f"no instance of {self._service} is listed")
        # The calls of a parent do not end in its forked child.
        known = self._loads if self._pid == os.getpid() else {}
        self._pid = os.getpid()
        loads = {(it.id, it.authority): known.get((it.id, it.authority)) or _Load() for it in listed}
        self._loads = loads
        left = dict(zip(listed, loads.values(), strict=True))
        for remaining in reversed(range(min(max(attempts, 1), len(left)))):
            instance = self._pick(left)
            yield instance, left.pop(instance), not remaining

    def _pick(self, loads: dict[Instance, _Load]) -> Instance:
        time = now()
        rested = [it for it, load in loads.items() if load.rests_until <= time] or list(loads)
        near = [it for it in rested if self._zone is not None and it.zone == self._zone] or rested
        if self._policy == "least_busy":
            return min(near, key=lambda it: ((len(loads[it].calls) + 1) / it.weight, loads[it].last_turn))
        for instance in near:
            loads[instance].credit += instance.weight
        chosen = max(near, key=lambda it: loads[it].credit)
        loads[chosen].credit -= sum(it.weight for it in near)
        return chosen

    @contextlib.contextmanager
    def calling(self, load: _Load, is_last: bool, may_retry: Callable[[Exception], bool] | None) -> Iterator[None]:
        """Swallows a failure after which there is another try. A cancellation is no failure of the instance."""
        turn = next(self._turns)
        load.last_turn = turn
        load.calls.add(turn)
        try:
            yield
            load.rests_until = -math.inf
        except Exception as error:
            load.rests_until = now() + limits.INSTANCE_REST
            if is_last or (may_retry and not may_retry(error)):
                raise
        finally:
            load.calls.discard(turn)


class _Base:
    _view: View[tuple[Instance, ...]] | AsyncView[tuple[Instance, ...]]

    def __init__(self, service: str, by: Policy, same_zone: str | None) -> None:
        self.service = service
        self._table = _Table(service, by, same_zone)

    @property
    def stale(self) -> bool:
        """Whether the list of instances may be out of date, as for a view."""
        return self._view.stale

    def close(self) -> None:
        """Stops following the instances. Dropping the last reference does so too."""
        self._view.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Balancer(_Base):
    """Spreads calls over the instances of a service, and keeps its last list during an outage.

    Its HTTP adapters send requests whose host is the service's name to an instance, and leave others alone. A request
    tries up to three instances if it could not connect, or if it failed and is a GET, HEAD or OPTIONS without a body.
    With https, a certificate must name the instance's address.
    """

    _view: View[tuple[Instance, ...]]

    def __init__(self, caller: Caller, service: str, tag: str | None, by: Policy, same_zone: str | None) -> None:
        super().__init__(service, by, same_zone)
        self._view = View(follow_instances(caller, service, tag=tag))

    def with_instance(
        self, call: Callable[[Instance], T], *, attempts: int = 1, may_retry: Callable[[Exception], bool] | None = None
    ) -> T:
        """Returns what `call` returns for an instance. One for which it raises is avoided for 10 s.

        It tries up to `attempts` instances, unless `may_retry` says no. It raises NotFound if none is listed.
        """
        for instance, load, is_last in self._table.tries(self._view.latest(), attempts):
            with self._table.calling(load, is_last, may_retry):
                return call(instance)
        raise AssertionError("the last try returns or raises")

    def urllib_handler(self) -> Any:
        """For `urllib.request.build_opener(web.urllib_handler())`."""
        return _adapters.URLLibHandler(self)

    def requests_adapter(self, inner: Any = None) -> Any:
        """For `session.mount("http://web/", web.requests_adapter())`. It sends with `inner`, an `HTTPAdapter`."""
        return _adapters.RequestsAdapter(self, inner)

    def httpx_transport(self, inner: Any = None) -> Any:
        """For `httpx.Client(transport=web.httpx_transport())`. It sends with `inner`, an `HTTPTransport`."""
        return _adapters.HTTPXTransport(self, inner)


class AsyncBalancer(_Base):
    """Like `Balancer`, for asyncio."""

    _view: AsyncView[tuple[Instance, ...]]

    def __init__(self, caller: Caller, service: str, tag: str | None, by: Policy, same_zone: str | None) -> None:
        super().__init__(service, by, same_zone)
        self._view = AsyncView(follow_instances(caller, service, tag=tag))

    async def with_instance(
        self,
        call: Callable[[Instance], Awaitable[T]],
        *,
        attempts: int = 1,
        may_retry: Callable[[Exception], bool] | None = None,
    ) -> T:
        """Like `Balancer.with_instance`."""
        for instance, load, is_last in self._table.tries(await self._view.latest(), attempts):
            with self._table.calling(load, is_last, may_retry):
                return await call(instance)
        raise AssertionError("the last try returns or raises")

    def httpx_transport(self, inner: Any = None) -> Any:
        """For `httpx.AsyncClient(transport=web.httpx_transport())`. It sends with `inner`, an `AsyncHTTPTransport`."""
        return _adapters.AsyncHTTPXTransport(self, inner)
