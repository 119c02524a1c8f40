"""Requests to a cluster: which member is asked, what is tried again, and when a write's outcome is unknown."""

import asyncio
import functools
import json
import logging
import math
import os
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Generic, TypeVar
from urllib.parse import quote, urlencode

from . import _limits as limits
from ._errors import BY_CODE, ConcordError, Unavailable
from ._http import Connection, Pool
from ._runtime import Runtime, now
from ._settings import Settings
from ._trouble import backoff
from ._values import Document, authority, milliseconds

T = TypeVar("T")

# What reading a document of the wrong shape raises.
MALFORMED = (ValueError, LookupError, TypeError, AttributeError, OverflowError, RecursionError)

# The state machine stores these refusals under the write's id, so they hold for all of its attempts.
_VERDICTS = {
    *("not_found", "parent_not_found", "not_empty", "conflict", "revision_mismatch", "already_exists"),
    *("limit_exceeded", "guarded", "stale_token"),
}
_FULL_RETRY_TABLE = "the table of clients and idempotency keys is full"


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    query: Mapping[str, object] = field(default_factory=dict)
    """Parameters that are None or False are left out."""
    body: Document | bytes | None = None
    headers: Mapping[str, str] = field(default_factory=dict)
    cluster: str | None = None
    """The cluster that the request is meant for. A rebuilt one reuses lease ids, tokens and revisions."""
    is_write: bool = False
    """Whether the request needs an id to take effect only once. All others are safe to repeat."""
    is_release: bool = False
    """A release goes without an id if the cluster has no room for one."""
    is_renewal: bool = False
    """A renewal has a connection of its own, and only a member's refusal of the lease ends its attempts."""
    waits: bool = False
    """Whether the member holds the request until something happens."""
    on_doubt: Callable[[str], object] | None = None
    """Takes over the `Concord-Client` of a write that fails or is cancelled while its outcome is unknown."""

    @functools.cached_property
    def encoded(self) -> tuple[str, bytes]:
        """The target, to which a last parameter is added, and the body."""
        query = {
            name: "" if it is True else it for name, it in self.query.items() if it is not None and it is not False
        }
        body = json.dumps(self.body).encode() if isinstance(self.body, dict) else self.body or b""
        return f"{self.path}?{urlencode(query, quote_via=quote)}{'&' if query else ''}", body

    def check(self) -> None:
        """Raises the error of a wrong argument, which in an attempt would look like a member's failure."""
        _ = self.encoded


@dataclass(frozen=True)
class Reply:
    status: int
    headers: Mapping[str, str]
    document: Document
    cluster: str | None


class Retry(Exception):
    """An attempt has failed, and another may succeed."""

    def __init__(self, error: ConcordError, after: float = 0) -> None:
        self.error = error
        self.after = after


@dataclass
class _Writer:
    """An id for `Concord-Client`. It has one write at a time, so each write completes those before it."""

    id: str = field(default_factory=lambda: os.urandom(16).hex())
    sequence: int = 0
    used_at: float = 0

    @property
    def header(self) -> str:
        return f"{self.id}; seq={self.sequence}; done={self.sequence - 1}"


class Cluster:
    """A client's connections in one process. Only the runtime's thread uses them."""

    def __init__(self, settings: Settings, runtime: Runtime) -> None:
        self.settings = settings
        self.runtime = runtime
        self.pools = [Pool(endpoint, settings.tls) for endpoint in settings.endpoints]
        # A turn counts through the endpoints, and with each round through the addresses of their names.
        self.turn = 0
        self._answered_at = -math.inf
        self.id: str | None = None
        # The newest cluster that has answered and has taken over from another. Its ancestors refuse this client.
        self._successor = ""
        if settings.inheritance.is_certain:
            self._note_successor(settings.inheritance.cluster or "")
        self.is_out = False
        self.writers: list[_Writer] = []
        self._calls = asyncio.Semaphore(limits.CALLS_MAX)

    @property
    def addresses_count(self) -> int:
        return sum(pool.addresses_count for pool in self.pools)

    def member(self, turn: int) -> tuple[Pool, int]:
        address, index = divmod(turn, len(self.pools))
        return self.pools[index], address

    async def send(
        self, request: Request, parse: Callable[[Reply], T], *, timeout: float = math.inf, patience: float = math.inf
    ) -> T:
        """Asks one member after another until one gives a final answer, or raises Unavailable.

        After `patience` without an answer, the next member is asked as well, so a frozen one costs only that long.
        """
        request.check()
        if request.waits or request.is_renewal:
            return await _Call(self, request, parse, timeout, patience).run()
        timeout = min(timeout, self.settings.timeout)
        call = _Call(
            self, request, parse, timeout, min(max(patience, limits.PATIENCE_MIN), limits.PATIENCE_MAX, timeout / 3)
        )
        try:
            async with asyncio.timeout(timeout if self._calls.locked() else None):
                await self._calls.acquire()
        except TimeoutError:
            raise Unavailable("timeout", f"{limits.CALLS_MAX} earlier calls are still unanswered") from None
        try:
            return await call.run()
        finally:
            self._calls.release()

    async def ask(self, connection: Connection, pool: Pool, request: Request, timeout: float, writer: str = "") -> None:
        """Sends one attempt, and returns at the body of a success. Otherwise raises Retry, OSError or the refusal."""
        token = self.settings.token.current()
        await connection.ask(_encode(request, pool, timeout, token, writer, self._successor))
        cluster = cluster_of(connection)
        self._note_successor(cluster or "")
        self.settings.inheritance.note_reply(cluster)
        if 200 <= connection.status < 300:
            return
        body = await connection.read_all()
        if connection.status == 401 and self.settings.token.current(rereads=True) != token:
            raise Retry(ConcordError("unauthenticated", "the access token has been replaced", status=401))
        raise _refusal(request, connection.status, body)

    def _note_successor(self, cluster: str) -> None:
        """Such an id has 12 digits of its family, a mark, and then its time."""
        if cluster[12:18] == "5ecce5" and (cluster[:12] != self._successor[:12] or cluster > self._successor):
            self._successor = cluster

    def note_answer(self, turn: int, connection: Connection) -> None:
        self.turn = turn
        self._answered_at = now()
        self.id = cluster_of(connection) or self.id
        if self.is_out:
            self.is_out = False
            self.runtime.log(logging.INFO, "the cluster answers again, at %s", self.member(turn)[0].endpoint)

    def note_silence(self, turn: int, since: float) -> None:
        """A caller's deadline may be shorter than the patience with a member, so the next call starts at another."""
        if self._answered_at < since:
            self.turn = turn + 1

    def close_idle(self) -> None:
        for pool in self.pools:
            pool.close()


def cluster_of(connection: Connection) -> str | None:
    named = connection.headers.get("concord-cluster", "")
    return named if re.fullmatch(r"[0-9a-f]{1,64}", named) else None


class Backoff:
    """Paces the attempts of one call or stream, and reports an outage once for the whole client."""

    def __init__(self, cluster: Cluster, request: Request) -> None:
        self._cluster = cluster
        self._request = request
        self._failures = 0
        self._since = now()

    def recover(self) -> None:
        """Notes that a stream works. Its next round of failures still pauses, in case it breaks again at once."""
        self._failures %= self._cluster.addresses_count
        self._since = now()

    def pause(self, turn: int, retry: Retry) -> float:
        cluster, request = self._cluster, self._request
        endpoint = cluster.member(turn)[0].endpoint
        cluster.runtime.log(
            logging.DEBUG, "%s %s failed at %s: %s", request.method, request.path, endpoint, retry.error
        )
        self._failures += 1
        rounds, rest = divmod(self._failures, cluster.addresses_count)
        if rounds and not request.waits and not cluster.is_out and now() - self._since > limits.OUTAGE_MIN:
            cluster.is_out = True
            cluster.runtime.log(logging.WARNING, "no member serves requests; still trying: %s", retry.error)
        if rest:
            return 0
        return max(retry.after, backoff(rounds + 1, limits.BACKOFF_MIN, limits.BACKOFF_MAX))


def as_retry(failure: Exception, pool: Pool) -> Retry:
    if isinstance(failure, Retry):
        return failure
    if isinstance(failure, TimeoutError):
        return Retry(ConcordError("timeout", f"{pool.endpoint} did not answer in time"))
    if isinstance(failure, OSError):
        reason = os.strerror(failure.errno) if isinstance(failure, ConnectionError) and failure.errno else str(failure)
        return Retry(ConcordError("unreachable", f"{pool.endpoint}: {reason or 'the connection was closed'}"))
    return Retry(ConcordError("invalid_reply", f"{pool.endpoint} did not answer like a member: {failure!r}"))


class _Call(Generic[T]):
    def __init__(
        self, cluster: Cluster, request: Request, parse: Callable[[Reply], T], timeout: float, patience: float
    ) -> None:
        self._cluster = cluster
        self._request = request
        self._parse = parse
        self._deadline = now() + timeout
        self._patience = patience
        self._writer: _Writer | None = None
        # The turns of the attempts that were sent and may have taken effect.
        self._doubts: set[int] = set()
        self._failure: ConcordError | None = None

    async def run(self) -> T:
        if self._request.is_write:
            writers = self._cluster.writers
            is_fresh = writers and now() - writers[-1].used_at < limits.WRITER_IDLE_MAX
            self._writer = writers.pop() if is_fresh else _Writer()
            self._writer.sequence += 1
        while True:
            try:
                result = await self._until_answered()
            except ConcordError as error:
                is_settled = self._writer is not None and error.code in _VERDICTS and not isinstance(error, Unavailable)
                error.outcome_unknown = self._request.is_write and bool(self._doubts) and not is_settled
                if self._writer and error.code == "client_expired" and self._writer.sequence > 1 and not self._doubts:
                    self._writer = _Writer(sequence=1)
                elif self._goes_without_id(error):
                    self._writer = None
                else:
                    if not is_settled:
                        self._hand_over_writer()
                    self._return_writer(is_known=is_settled)
                    raise
            except asyncio.CancelledError:
                self._hand_over_writer()
                raise
            else:
                self._return_writer(is_known=True)
                return result

    def _goes_without_id(self, error: ConcordError) -> bool:
        return self._request.is_release and self._writer is not None and _FULL_RETRY_TABLE in error.detail

    def _hand_over_writer(self) -> None:
        """A later write of the same id would make the cluster forget this one's outcome."""
        if self._writer and self._doubts and self._request.on_doubt:
            self._request.on_doubt(self._writer.header)
            self._writer = None

    def _return_writer(self, *, is_known: bool) -> None:
        """The cluster refuses later writes of an id unless it has seen the first."""
        if self._writer and (is_known or self._writer.sequence > 1):
            self._writer.used_at = now()
            self._cluster.writers.append(self._writer)
            del self._cluster.writers[: -limits.CALLS_MAX]

    async def _until_answered(self) -> T:
        attempts: dict[asyncio.Task[tuple[T] | Retry | ConcordError], int] = {}
        backoff = Backoff(self._cluster, self._request)
        turn = self._cluster.turn
        began = now()
        due = began
        try:
            while (time := now()) < self._deadline:
                if time >= due:
                    if len(attempts) == limits.ATTEMPTS_MAX:
                        oldest = next(iter(attempts))
                        oldest.cancel()
                        backoff.pause(attempts.pop(oldest), as_retry(TimeoutError(), self._cluster.member(turn)[0]))
                    attempts[asyncio.create_task(self._attempt(turn))] = turn
                    turn += 1
                    due = time + self._patience_with(len(attempts))
                rest = min(due, self._deadline) - time
                if not attempts:
                    await asyncio.sleep(rest)
                    continue
                for task in (await asyncio.wait(attempts, timeout=rest, return_when=asyncio.FIRST_COMPLETED))[0]:
                    outcome = task.result()
                    if isinstance(outcome, tuple):
                        return outcome[0]
                    if isinstance(outcome, ConcordError):
                        raise outcome
                    # A member's own words say more than a connection that failed later.
                    if outcome.error.status or not (self._failure and self._failure.status):
                        self._failure = outcome.error
                    due = min(due, now() + min(backoff.pause(attempts.pop(task), outcome), self._patience))
        except asyncio.CancelledError:
            if attempts and not self._request.waits:
                self._cluster.note_silence(min(attempts.values()), began)
            raise
        finally:
            for task in attempts:
                task.cancel()
        asked = ", ".join(str(pool.endpoint) for pool in self._cluster.pools)
        last = self._failure or ConcordError("timeout", f"no answer in time from {asked}")
        raise Unavailable(last.code, last.detail, status=last.status)

    def _patience_with(self, unanswered: int) -> float:
        """Several silent members suggest a slow cluster, which more attempts would slow down further."""
        if self._request.is_renewal or self._request.waits:
            return self._patience
        return min(self._patience * (1 << (unanswered - 1)), limits.PATIENCE_MAX)

    async def _attempt(self, turn: int) -> tuple[T] | Retry | ConcordError:
        cluster, request, writer = self._cluster, self._request, self._writer
        pool, address = cluster.member(turn)
        left = self._deadline - now()
        timeout = min(max(left - limits.REPLY_GRACE, left / 2), limits.ATTEMPT_MAX)
        identity = writer.header if writer else ""
        connection = None
        try:
            async with asyncio.timeout(None if request.waits else limits.ATTEMPT_MAX + limits.REPLY_GRACE):
                connection = await pool.take(address, request.is_renewal)
                self._doubts.add(turn)
                await cluster.ask(connection, pool, request, timeout, identity)
            connection.silence_max = limits.ATTEMPT_MAX
            document = json.loads(await connection.read_all())
            result = self._parse(Reply(connection.status, connection.headers, document, cluster_of(connection)))
            cluster.note_answer(turn, connection)
            return (result,)
        except (Retry, ConcordError) as refusal:
            error = refusal.error if isinstance(refusal, Retry) else refusal
            # A proxy may put its page in place of an answer, and a needless clean-up does no harm.
            if not error.outcome_unknown and not (request.on_doubt and error.code.startswith("http_")):
                self._doubts.discard(turn)
            if self._goes_without_id(error):
                return error
            if connection and error is refusal:
                cluster.note_answer(turn, connection)
            return refusal
        except (OSError, *MALFORMED) as failure:
            return as_retry(failure, pool)
        finally:
            if connection:
                connection.silence_max = None
                pool.give_back(connection, address, request.is_renewal)
                if cluster.settings.is_closed:
                    pool.close()


def _encode(request: Request, pool: Pool, timeout: float, token: str | None, writer: str, successor: str) -> bytes:
    target, body = request.encoded
    headers = {
        "Host": authority(pool.endpoint.host, pool.endpoint.port),
        "Content-Length": None if request.method == "GET" else str(len(body)),
        "Authorization": token and f"Bearer {token}",
        "Concord-Cluster": request.cluster,
        "Concord-Successor": successor,
        "Concord-Client": writer,
        **request.headers,
    }
    lines = [f"{request.method} {pool.endpoint.prefix}{target}timeout={milliseconds(max(timeout, 0.001))} HTTP/1.1"]
    lines += [f"{name}: {value}" for name, value in headers.items() if value]
    return "\r\n".join([*lines, "", ""]).encode() + body


def _refusal(request: Request, status: int, body: bytes) -> Retry | ConcordError:
    try:
        problem = json.loads(body)
        code, detail = problem["code"], str(problem.get("detail", ""))
        kind = BY_CODE.get(code, ConcordError)
        after = min(int(problem.get("retry_after_ms", 0)) / 1000, limits.CALL_MAX)
    except MALFORMED:
        # A proxy may have forwarded the request before it failed.
        detail = f"HTTP status {status} is not from a member; check the endpoint and any proxy before it"
        error = ConcordError(f"http_{status}", detail, status=status, outcome_unknown=status >= 500)
        return Retry(error) if request.is_renewal or status in (408, 429, 500, 502, 503, 504) else error
    error = kind(str(code), detail, status=status, outcome_unknown=problem.get("outcome") == "unknown" or status == 500)
    # A full disk (507) needs an operator, so a call does not wait for it.
    is_passing = status in (408, 504) or (status in (409, 429, 503) and problem.get("retryable"))
    # A lease outlives a refused access token, whose successor may be on its way.
    if is_passing or (request.is_renewal and (status in (401, 403, 429) or status >= 500 or problem.get("retryable"))):
        return Retry(error, after)
    return error
