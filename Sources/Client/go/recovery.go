package concord

import "net/http"

// A recovery decides which errors a lasting call outlives, and logs them. Until the call has worked once, a refusal is
// taken for a mistake. After that it is more likely a token that comes late, or a proxy in trouble.
type recovery struct {
	log *logQueue
	// subject names the call in the log, as alternating keys and values.
	subject []any
	// trouble and relief are the messages for the start and the end of the trouble.
	trouble, relief       string
	hasWorked, isTroubled bool
}

func (c *Client) newRecovery(trouble, relief string, subject ...any) *recovery {
	return &recovery{log: c.log, subject: subject, trouble: trouble + "; still trying", relief: relief}
}

func (r *recovery) worked() {
	if r.isTroubled {
		r.note(Logger.Info, r.relief)
	}
	r.hasWorked = true
	r.isTroubled = false
}

// outlasts returns whether to try again after an error that is not transient.
func (r *recovery) outlasts(err *Error) bool {
	if !r.hasWorked || !err.mayPass() {
		return false
	}
	r.warn(err.Detail)
	return true
}

// warn logs only the first failure until the call works again.
func (r *recovery) warn(reason string) {
	if !r.isTroubled {
		r.note(Logger.Warn, r.trouble, "reason", reason)
	}
	r.isTroubled = true
}

func (r *recovery) note(level func(Logger, string, ...any), message string, more ...any) {
	r.log.add(level, message, append(append([]any{}, r.subject...), more...)...)
}

// isTurnedAway is whether the access token or a proxy has kept a request from being looked at. If the client has just
// been granted a lease, that cannot be a mistake in its settings.
func (e *Error) isTurnedAway() bool {
	return e.Status == http.StatusUnauthorized || e.isBare && !e.Is(ErrInvalid)
}

// mayPass is whether the same request may succeed later, if need be after an operator's help.
func (e *Error) mayPass() bool {
	return e.isTransient || e.isTurnedAway() || e.Is(ErrAccessDenied) || e.Status >= http.StatusInternalServerError
}
