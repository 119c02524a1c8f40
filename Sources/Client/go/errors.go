package concord

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// The kinds of errors, for errors.Is. One error can be of several kinds.
var (
	// ErrUnavailable means that no member could serve the call in time. Starting over may succeed.
	ErrUnavailable = errors.New("concord: the cluster is unavailable")
	// ErrOutcomeUnknown means that a write may have taken effect, or may still do so. Without it, a failed write has not.
	ErrOutcomeUnknown = errors.New("concord: the write may have taken effect")
	// ErrLeaseLost means that a lease or its lock may have passed to somebody else.
	ErrLeaseLost = errors.New("concord: the lease is lost")
	// ErrLockTimeout means that somebody else held the lock for as long as the caller would wait.
	ErrLockTimeout = errors.New("concord: the lock is held")
	// ErrNotFound means that a node or its parent does not exist.
	ErrNotFound = errors.New("concord: not found")
	// ErrConflict means that the cluster's state does not allow the write. It includes the next two.
	ErrConflict = errors.New("concord: conflict")
	// ErrAlreadyExists means that a node to be created exists.
	ErrAlreadyExists = errors.New("concord: the node exists")
	// ErrRevisionMismatch means that a node is not at the revision of IfRevision.
	ErrRevisionMismatch = errors.New("concord: the node is at another revision")
	// ErrFenced means that a write lacks the fencing token that a guard requires, or has an outdated one.
	ErrFenced = errors.New("concord: the write is fenced off")
	// ErrAccessDenied means that the access token is not valid, or lacks a right.
	ErrAccessDenied = errors.New("concord: access is denied")
	// ErrCompacted means that the cluster no longer has the changes that a watch asks for.
	ErrCompacted = errors.New("concord: the history is compacted")
	// ErrInvalid means that an argument or setting is wrong or too large.
	ErrInvalid = errors.New("concord: invalid argument")
	// ErrClosed means that the client has been closed.
	ErrClosed = errors.New("concord: the client is closed")
)

var kinds = map[string]error{
	"lease_expired": ErrLeaseLost, "lease_not_found": ErrLeaseLost, "other_cluster": ErrLeaseLost,
	"lock_held": ErrLockTimeout, "lock_timeout": ErrLockTimeout,
	"not_found": ErrNotFound, "parent_not_found": ErrNotFound,
	"conflict": ErrConflict, "not_empty": ErrConflict,
	"already_exists": ErrAlreadyExists, "revision_mismatch": ErrRevisionMismatch,
	"guarded": ErrFenced, "stale_token": ErrFenced,
	"unauthenticated": ErrAccessDenied, "forbidden": ErrAccessDenied,
	"compacted":        ErrCompacted,
	"invalid_argument": ErrInvalid, "invalid_request": ErrInvalid, "invalid_path": ErrInvalid, "too_large": ErrInvalid,
	"http_413": ErrInvalid,
	"closed":   ErrClosed,
}

// Error is the type of every error that this package makes. An error of a callback is returned as it is. If a context
// has ended the call, errors.Is also finds the context's error.
type Error struct {
	// Code is the API's name for the error, such as "not_found", or one of the client's own, such as "unreachable".
	Code string
	// Detail says what is wrong and what to do.
	Detail string
	// Status is the HTTP status, or 0 if there was no reply.
	Status int
	// OutcomeUnknown is whether a write may have taken effect anyway.
	OutcomeUnknown bool

	// isTransient is whether the same request may succeed later, or at another member.
	isTransient bool
	// isBare is whether the reply lacks a problem document, as a proxy's does.
	isBare     bool
	retryAfter time.Duration
	cause      error
}

func (e *Error) Error() string {
	if e.OutcomeUnknown {
		return fmt.Sprintf("concord: %s: %s (the write may have taken effect)", e.Code, e.Detail)
	}
	return fmt.Sprintf("concord: %s: %s", e.Code, e.Detail)
}

// Is reports whether the error is of the given kind.
func (e *Error) Is(target error) bool {
	kind := kinds[e.Code]
	switch target {
	case ErrUnavailable:
		return e.isTransient
	case ErrOutcomeUnknown:
		return e.OutcomeUnknown
	case ErrConflict:
		return kind == ErrConflict || kind == ErrAlreadyExists || kind == ErrRevisionMismatch
	}
	return kind != nil && kind == target
}

// Unwrap returns the error of the context, the connection or the work that lies behind this one.
func (e *Error) Unwrap() error { return e.cause }

// withOutcome returns a copy, because several calls may share an error.
func (e *Error) withOutcome(isUnknown bool) *Error {
	copied := *e
	copied.OutcomeUnknown = isUnknown
	return &copied
}

// isVerdict is whether the replicated state has refused a write, which settles its earlier attempts too.
func (e *Error) isVerdict() bool {
	return e.Status != 0 && !e.isTransient && (e.Is(ErrNotFound) || e.Is(ErrConflict) || e.Is(ErrFenced))
}

// asError keeps a nil pointer from becoming an error that is not nil.
func asError(err *Error) error {
	if err == nil {
		return nil
	}
	return err
}

func invalid(format string, arguments ...any) *Error {
	return &Error{Code: "invalid_argument", Detail: fmt.Sprintf(format, arguments...)}
}

// refusal interprets a reply that is not a success.
func refusal(status int, body []byte) *Error {
	var problem struct {
		Code, Detail, Outcome string
		Retryable             bool
		RetryAfter            uint32 `json:"retry_after_ms"`
	}
	isBusy := status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
	if json.Unmarshal(body, &problem) != nil || problem.Code == "" {
		return &Error{
			Code: fmt.Sprintf("http_%d", status), Status: status, isBare: true,
			Detail:      fmt.Sprintf("the reply %q is not from a member; check the endpoint and its proxy", http.StatusText(status)),
			isTransient: isBusy || status >= 500, OutcomeUnknown: status >= 500,
		}
	}
	// A full disk needs an operator, so it is not waited for.
	isRetryable := problem.Retryable && status != http.StatusInsufficientStorage
	return &Error{
		Code: problem.Code, Detail: problem.Detail, Status: status,
		OutcomeUnknown: problem.Outcome == "unknown",
		isTransient:    isRetryable || status == http.StatusRequestTimeout || status == http.StatusGatewayTimeout,
		retryAfter:     shorter(time.Duration(problem.RetryAfter)*time.Millisecond, timeoutMax),
	}
}

func nilCallback() *Error { return invalid("the callback is nil") }
