package concord

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
)

// A Check is a health check of an instance, which is listed only while none of its checks fails. Set one of TCP, HTTP,
// GRPC and Local. The members run the first three, against the addresses that their --probe-allow permits.
type Check struct {
	// Name is unique within the instance. The default is "tcp", "http", "grpc" or "local".
	Name string
	// TCP is a HOST:PORT that must accept a connection.
	TCP string
	// HTTP is a URL that must answer with 2xx.
	HTTP string
	// GRPC is HOST:PORT or HOST:PORT/SERVICE, whose standard health call must answer SERVING.
	GRPC string
	// Local runs in this process, and passes if it returns nil. The text of its error is the reason that all readers
	// see. After Timeout, the round fails and the context ends. Local is not called again until it has returned.
	Local func(context.Context) error

	// Interval is the time from one round to the next: from a second to an hour, or zero for ten seconds.
	Interval time.Duration
	// Timeout limits a round: from 50 milliseconds to a minute, or zero for two seconds.
	Timeout time.Duration
	// Fall bad rounds in a row unlist the instance, and Rise good ones list it again. They are at most 16, and by
	// default 3 and 2. The first result counts at once. Rise doubles if the check fails within five minutes of recovering.
	Fall, Rise int

	// Method is GET or HEAD, and goes with HTTP, as Headers do.
	Method  string
	Headers map[string]string
	// TLS goes with GRPC.
	TLS bool
	// TLSServerName is the name that the certificate must bear, if that is not the target's host.
	TLSServerName string
	// SkipVerify accepts any certificate.
	SkipVerify bool
}

// A CheckWarning is an error of Check.Local that marks the instance as in trouble, but leaves it listed.
type CheckWarning string

func (w CheckWarning) Error() string { return string(w) }

// complete fills in the defaults. The members judge the rest, but never see the schedule of a local check.
func (c Check) complete() (Check, *Error) {
	var kinds []string
	for kind, isSet := range map[string]bool{"tcp": c.TCP != "", "http": c.HTTP != "", "grpc": c.GRPC != "", "local": c.Local != nil} {
		if isSet {
			kinds = append(kinds, kind)
		}
	}
	if len(kinds) != 1 {
		return c, invalid("a check needs exactly one of TCP, HTTP, GRPC and Local")
	}
	c.Name = orDefault(c.Name, kinds[0])
	c.Interval = orDefault(c.Interval, checkIntervalDefault)
	c.Timeout = orDefault(c.Timeout, checkTimeoutDefault)
	c.Fall = orDefault(c.Fall, checkFallDefault)
	c.Rise = orDefault(c.Rise, checkRiseDefault)
	if c.Interval < time.Second || c.Interval > time.Hour || c.Timeout < 50*time.Millisecond || c.Timeout > time.Minute ||
		c.Fall < 1 || c.Fall > checkRoundsMax || c.Rise < 1 || c.Rise > checkRoundsMax {
		return c, invalid("the check %s needs an Interval from 1s to 1h, a Timeout from 50ms to 1m, and a Fall and Rise from 1 to 16", c.Name)
	}
	return c, nil
}

func (c Check) probeDocument() object {
	document := object{
		"name": c.Name, "interval": milliseconds(c.Interval), "timeout": milliseconds(c.Timeout), "fall": c.Fall, "rise": c.Rise,
	}
	for name, text := range (fields{"tcp": c.TCP, "http": c.HTTP, "grpc": c.GRPC, "method": c.Method, "tls_server_name": c.TLSServerName}) {
		if text != "" {
			document[name] = text
		}
	}
	if len(c.Headers) > 0 {
		document["headers"] = c.Headers
	}
	if c.TLS {
		document["tls"] = true
	}
	if c.SkipVerify {
		document["tls_verify"] = false
	}
	return document
}

const passing, warning, failing = "passing", "warning", "failing"

type checkResult struct{ status, reason string }

func resultOf(err error) checkResult {
	if err == nil {
		return checkResult{status: passing}
	}
	result := checkResult{failing, strings.ToValidUTF8(err.Error(), "?")}
	if errors.As(err, new(CheckWarning)) {
		result.status = warning
	}
	if len(result.reason) > checkReasonBytesMax {
		result.reason = strings.ToValidUTF8(result.reason[:checkReasonBytesMax], "")
	}
	return result
}

// A checkSet has the checks of one registration, and runs the local ones.
type checkSet struct {
	client *Client
	checks []Check
	once   sync.Once
	// changed gets a signal when a local check has a new status.
	changed chan struct{}

	mu sync.Mutex
	// results has the result that last changed each local check's status, by name.
	results map[string]checkResult
}

func (c *Client) newCheckSet(checks []Check) (*checkSet, *Error) {
	s := &checkSet{client: c, changed: make(chan struct{}, 1), results: map[string]checkResult{}}
	for _, check := range checks {
		check, err := check.complete()
		if err != nil {
			return nil, err
		}
		s.checks = append(s.checks, check)
	}
	return s, nil
}

// start begins the rounds, unless they have begun before. They end with the context.
func (s *checkSet) start(ctx context.Context) {
	s.once.Do(func() {
		for _, check := range s.checks {
			if check.Local != nil {
				go s.repeat(ctx, check)
			}
		}
	})
}

func (s *checkSet) result(name string) checkResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.results[name]
}

// documents starts each local check with a status that keeps the instance listed or unlisted under a new lease.
func (s *checkSet) documents() []object {
	var documents []object
	for _, check := range s.checks {
		if check.Local == nil {
			documents = append(documents, check.probeDocument())
			continue
		}
		// A warning is left to the report, which would otherwise be a repetition and lose its reason.
		status := failing
		if latest := s.result(check.Name).status; latest == passing || latest == warning {
			status = passing
		}
		documents = append(documents, object{"name": check.Name, "report": true, "status": status})
	}
	return documents
}

func (s *checkSet) repeat(ctx context.Context, check Check) {
	status := damper{fall: check.Fall, firstRise: check.Rise, rise: check.Rise}
	rounds := localRounds{check: check}
	for ctx.Err() == nil {
		begun := time.Now()
		result := resultOf(rounds.next(ctx))
		if ctx.Err() == nil && status.changes(result.status, s.client.now()) {
			s.mu.Lock()
			s.results[check.Name] = result
			s.mu.Unlock()
			signal(s.changed)
		}
		sleep(ctx, check.Interval-time.Since(begun))
	}
}

type localRounds struct {
	check Check
	// overdue gets the result of a call that has outlasted its timeout. It is nil if there is none.
	overdue chan error
}

func (r *localRounds) next(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.check.Timeout)
	defer cancel()
	if r.overdue == nil || len(r.overdue) > 0 {
		ended := make(chan error, 1)
		go func() { ended <- recovering(func() error { return r.check.Local(ctx) }) }()
		select {
		case err := <-ended:
			r.overdue = nil
			return err
		case <-ctx.Done():
			r.overdue = ended
		}
	}
	return fmt.Errorf("no result within %v", r.check.Timeout)
}

// A damper turns the results of rounds into a status that does not flap, by the rules of the members' own probes.
type damper struct {
	fall, firstRise, rise int
	status                string
	// flappingEnd is the time until which a failure doubles rise.
	flappingEnd instant
	// opposing counts the rounds in a row that disagree with the status about being listed, and differing those that
	// warn while it is passing, or the reverse.
	opposing, differing int
}

// changes counts a round, and returns whether its result becomes the status.
func (d *damper) changes(result string, now instant) bool {
	if d.status != "" {
		isOpposing := (result == failing) != (d.status == failing)
		d.opposing = streak(d.opposing, isOpposing)
		d.differing = streak(d.differing, !isOpposing && result != d.status)
		needed := d.fall
		if d.status == failing {
			needed = d.rise
		} else if result == passing {
			needed = d.firstRise
		}
		switch {
		case d.opposing < needed && d.differing < needed:
			return false
		case d.status == failing:
			d.flappingEnd = now + checkFlapping
		case result == failing && now >= d.flappingEnd:
			d.rise = d.firstRise
		case result == failing && 2*d.rise > checkRoundsMax:
			d.rise = checkRoundsMax
		case result == failing:
			d.rise *= 2
		}
	}
	d.status = result
	d.opposing = 0
	d.differing = 0
	return true
}

func streak(count int, goesOn bool) int {
	if goesOn {
		return count + 1
	}
	return 0
}
