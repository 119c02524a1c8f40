package concord

import "time"

// A Schedule says when a job is due, by the leader's clock.
type Schedule struct {
	isCron             bool
	period, cron, zone string
	late               time.Duration
	// shortest is the least length of a period.
	shortest, offset time.Duration
}

// Every has periods of one length, from a second to 31 days. They count from Monday, 5 January 1970, in UTC.
func Every(period time.Duration) Schedule {
	return Schedule{period: milliseconds(period), shortest: period}
}

// Monthly has the calendar months in UTC as its periods.
func Monthly() Schedule { return Schedule{period: "month", shortest: 28 * 24 * time.Hour} }

// Cron has the times of an expression such as "0 7 * * 1-5", in a zone such as "Europe/London". An empty zone is UTC.
// Each time begins a period.
func Cron(expression, zone string) Schedule {
	return Schedule{isCron: true, cron: expression, zone: zone}
}

// Late returns a Cron schedule whose runs may start, and are retried, up to this long after their time. The default is
// an hour.
func (s Schedule) Late(late time.Duration) Schedule {
	s.late = late
	return s
}

// Offset returns a schedule whose periods begin that much later, or earlier if the offset is negative. It is not for Cron.
func (s Schedule) Offset(offset time.Duration) Schedule {
	s.offset = offset
	return s
}

func (s Schedule) check() *Error {
	if !s.isCron && (s.period == "" || s.late != 0) || s.isCron && s.offset != 0 {
		return invalid("a schedule is Every or Monthly, with Offset if need be, or else Cron, with Late if need be")
	}
	return nil
}

// earlyMargin is at least the time before a period in which a start counts for that period. It is zero for Cron.
func (s Schedule) earlyMargin() time.Duration { return shorter(s.shortest/10, time.Minute) }

func (s Schedule) document() object {
	if !s.isCron {
		return object{"period": s.period, "offset": milliseconds(s.offset)}
	}
	document := object{"cron": s.cron}
	if s.zone != "" {
		document["zone"] = s.zone
	}
	if s.late != 0 {
		document["late"] = milliseconds(s.late)
	}
	return document
}

// RunOptions are the settings of RunOnce and RunEach.
type RunOptions struct {
	// TTL is that of the lock, as in LockOptions. With Cron, the default is 150 seconds.
	TTL time.Duration
	// Retry also runs the job if the period has had runs, but none has succeeded. Work may then repeat.
	//
	// After its own failure, a process tries again with pauses that grow from a second to a minute, until the period
	// ends or a Cron schedule's run is Late. RunOnce starts no retry later than Wait, or else ten minutes, after its call.
	Retry bool
	// Stop ends the call gracefully when it is closed: the waiting ends, and a run that has started goes on with its
	// context intact. The Done channel of signal.NotifyContext suits it.
	Stop <-chan struct{}
	// Wait limits the wait for the lock, which ends with the period at the latest. It is also how long to wait for a
	// cluster that is unavailable, instead of Config.Timeout or, with Cron, ten minutes.
	Wait time.Duration
	// For names a past time, such as "2027-03-04T07:00", whose run is to be made up for.
	For string
}

func (o RunOptions) isStopped() bool { return isClosed(o.Stop) }

// A Run is one start of a scheduled job.
type Run struct {
	*Lock
	// PeriodStart can serve as the key that makes the job idempotent.
	PeriodStart, PeriodEnd time.Time
	// Occurrence is PeriodStart as a time of a Cron schedule's zone, such as "2027-03-04T07:00", and otherwise empty.
	Occurrence string
}
