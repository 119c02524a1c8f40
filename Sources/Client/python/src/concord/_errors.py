"""The exceptions. A wrong argument raises ValueError or TypeError instead."""


class ConcordError(Exception):
    """A call has failed. Codes without a subclass of their own, such as `no_space`, raise this class itself."""

    code: str
    """The HTTP API's name for the error, or one of `unreachable`, `invalid_reply`, `http_STATUS` and `closed`."""
    detail: str
    status: int | None
    """The HTTP status, if there was a reply."""
    outcome_unknown: bool
    """Whether the write may have taken effect, or may still do so."""

    def __init__(self, code: str, detail: str, *, status: int | None = None, outcome_unknown: bool = False) -> None:
        super().__init__(code, detail)
        self.code = code
        self.detail = detail
        self.status = status
        self.outcome_unknown = outcome_unknown

    def __str__(self) -> str:
        return f"{self.code}: {self.detail}" + (" (the write may have taken effect)" if self.outcome_unknown else "")


class Unavailable(ConcordError):
    """No member could serve the call in time. Starting over may succeed."""


class LeaseLost(ConcordError):
    """The lease or its lock may belong to somebody else, so the work under it must stop."""


class LockTimeout(ConcordError):
    """Somebody else held the lock for as long as the caller would wait."""


class NotFound(ConcordError):
    """The key, its parent or the guard does not exist."""


class Conflict(ConcordError):
    """The request does not fit the current state."""


class AlreadyExists(Conflict):
    """The key to create exists."""


class RevisionMismatch(Conflict):
    """The key is not at the revision in `if_revision`."""


class Fenced(ConcordError):
    """The write lacks the token that a guard requires, or carries an outdated one."""


class AccessDenied(ConcordError):
    """The access token is not valid, or lacks a right."""


class Compacted(ConcordError):
    """The history no longer has the revision."""


NO_ROOM = ("no_space", "limit_exceeded")

BY_CODE: dict[str, type[ConcordError]] = {
    "already_exists": AlreadyExists,
    "compacted": Compacted,
    "conflict": Conflict,
    "forbidden": AccessDenied,
    "guarded": Fenced,
    "lease_expired": LeaseLost,
    "lease_not_found": LeaseLost,
    "lock_held": LockTimeout,
    "lock_timeout": LockTimeout,
    "not_empty": Conflict,
    "not_found": NotFound,
    "other_cluster": LeaseLost,
    "parent_not_found": NotFound,
    "revision_mismatch": RevisionMismatch,
    "stale_token": Fenced,
    "unauthenticated": AccessDenied,
}


def is_turned_away(error: BaseException | None) -> bool:
    """Whether the token was not accepted, or a proxy has answered. Neither says anything about the request itself."""
    return isinstance(error, ConcordError) and (error.code == "unauthenticated" or error.code.startswith("http_"))


def closed(subject: str = "the client") -> ConcordError:
    return ConcordError("closed", f"{subject} is closed")
