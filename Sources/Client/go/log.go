package concord

import (
	"fmt"
	"log"
	"sync"
)

// A Logger receives a message with alternating keys and values. A *slog.Logger is one. It is called on a goroutine of
// its own, so a slow logger cannot delay a renewal.
type Logger interface {
	Debug(message string, fields ...any)
	Info(message string, fields ...any)
	Warn(message string, fields ...any)
	Error(message string, fields ...any)
}

type standardLogger struct{}

func (standardLogger) Debug(string, ...any)                  {}
func (standardLogger) Info(string, ...any)                   {}
func (l standardLogger) Warn(message string, fields ...any)  { l.print(message, fields) }
func (l standardLogger) Error(message string, fields ...any) { l.print(message, fields) }

func (standardLogger) print(message string, fields []any) {
	for i := 0; i+1 < len(fields); i += 2 {
		message += fmt.Sprintf(" %v=%q", fields[i], fmt.Sprint(fields[i+1]))
	}
	log.Print(message)
}

// A logQueue passes messages to the logger in order. It has a goroutine only while it has messages.
type logQueue struct {
	logger Logger

	mu       sync.Mutex
	backlog  []func()
	isOutage bool
}

func (q *logQueue) add(level func(Logger, string, ...any), message string, fields ...any) {
	q.enqueue(logBacklogMax, func() { level(q.logger, "concord: "+message, fields...) })
}

// flushed returns a channel that is closed once the logger has seen all earlier messages.
func (q *logQueue) flushed() chan struct{} {
	done := make(chan struct{})
	q.enqueue(logBacklogMax, func() { close(done) })
	return done
}

func (q *logQueue) enqueue(backlogMax int, entry func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.backlog) < backlogMax {
		q.backlog = append(q.backlog, entry)
	}
	if len(q.backlog) == 1 {
		go q.drain(entry)
	}
}

func (q *logQueue) drain(entry func()) {
	for entry != nil {
		entry()
		q.mu.Lock()
		q.backlog = q.backlog[1:]
		entry = nil
		if len(q.backlog) > 0 {
			entry = q.backlog[0]
		}
		q.mu.Unlock()
	}
}

// failed reports one attempt, and warns once per outage.
func (q *logQueue) failed(m *member, err *Error, haveAllFailed bool) {
	q.enqueue(logBacklogMax/2, func() { q.logger.Debug("concord: an attempt has failed", "endpoint", m.url, "error", err) })
	if haveAllFailed && q.setOutage(true) {
		q.add(Logger.Warn, "no member can serve requests; still trying", "endpoint", m.url, "error", err.withOutcome(false))
	}
}

func (q *logQueue) answered(m *member) {
	if q.setOutage(false) {
		q.add(Logger.Info, "the cluster answers again", "endpoint", m.url)
	}
}

// setOutage returns whether that is a change.
func (q *logQueue) setOutage(isOutage bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	isChange := q.isOutage != isOutage
	q.isOutage = isOutage
	return isChange
}
