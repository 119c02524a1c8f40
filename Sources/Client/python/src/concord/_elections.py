"""Decides when `lead` campaigns again."""

import asyncio
from collections.abc import Callable

from ._caller import Caller
from ._errors import AccessDenied, ConcordError, LeaseLost, is_turned_away
from ._leases import KeptLease
from ._locks import Contender
from ._trouble import Stopped, Trouble, until_stopped
from ._values import Duration, Value


class Campaign:
    """Surrounds each try for an election, and swallows the exceptions after which there is another."""

    def __init__(self, path: str, value: Value, ttl: Duration, is_stopped: Callable[[], bool]) -> None:
        self._path = path
        self._value = value
        self._ttl = ttl
        self._is_stopped = is_stopped
        self._has_worked = False
        self._has_written = False
        self._term: KeptLease | None = None
        # The refusal that has ended the work of the last term.
        self._refusal: ConcordError | None = None
        self.has_result = False

    @property
    def goes_on(self) -> bool:
        return not (self.has_result or self._is_stopped())

    async def win(self, caller: Caller) -> KeptLease:
        """Raises Stopped, or a failure that comes before the cluster has first admitted this candidate."""
        return await until_stopped(self._win(caller), self._is_stopped)

    async def _win(self, caller: Caller) -> KeptLease:
        trouble = Trouble(caller.cluster.runtime, f"the campaign for {self._path}")
        if refusal := self._refusal:
            self._refusal = None
            await asyncio.sleep(trouble.note(refusal))
        while True:
            contender = Contender(caller, self._path, self._ttl, None)
            try:
                term = await contender.acquire(self._value)
            except ConcordError as error:
                caller.check()
                self._has_worked = self._has_worked or contender.was_admitted
                if not self._has_worked or error.code == "closed":
                    raise
                await asyncio.sleep(trouble.note(error))
                continue
            # The last leader may have resigned because of the same event.
            if self._is_stopped():
                raise Stopped
            trouble.end()
            self._has_worked = True
            return term

    def __enter__(self) -> None:
        self._term = None

    def begin_term(self, term: KeptLease) -> None:
        self._term = term

    def end_term(self, term: KeptLease) -> None:
        """Work that has ended while it led is not repeated, even if the release then reveals a loss."""
        self.has_result = term.failure() is None

    def __exit__(self, kind: object, raised: BaseException | None, traceback: object) -> bool:
        if self._term is None or self.has_result:
            return isinstance(raised, Stopped)
        # A write can meet a refusal before the next renewal does. A right that has never worked is a mistake.
        self._has_written = self._has_written or self._term.has_written
        is_refused = is_turned_away(raised) or (isinstance(raised, AccessDenied) and self._has_written)
        if is_refused and isinstance(raised, ConcordError):
            self._refusal = raised
        return is_refused or (isinstance(raised, LeaseLost) and self._term.was_lost)
