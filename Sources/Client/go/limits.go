package concord

import "time"

// An instant is a reading of a clock that keeps running while the machine is suspended.
type instant = time.Duration

// never is later than any instant, and leaves room to add a duration.
const never instant = 1 << 62

// Calls.
const (
	timeoutDefault = 30 * time.Second
	// The cluster remembers a write's outcome for ten minutes, so every retry finds it.
	timeoutMax = time.Minute
	// A member gets this long for one attempt, and its own report of a timeout gets replyGrace to arrive.
	attemptTimeout = 2 * time.Second
	replyGrace     = 500 * time.Millisecond
	// A healthy member answers much sooner, so one that has left its callers waiting this long is not asked first.
	silenceMax = 100 * time.Millisecond
	// A call that a caller's wait cuts short still has time to get past a frozen member.
	shortCallMin = 3 * time.Second
	// The pause after all members have failed doubles from backoffMin to backoffMax.
	backoffMin = 20 * time.Millisecond
	backoffMax = time.Second
	// A lasting call that is refused asks again after this time.
	refusalPause = 500 * time.Millisecond
	// Each call in flight takes a connection, and each write a record in the cluster. Further calls wait.
	callsMax = 128
	// The cluster forgets a writer after ten idle minutes.
	writerIdleMax = 5 * time.Minute
	// Members hang up on a larger body, which would look like an outage with an unknown outcome.
	bodyBytesMax = 1_114_112
	txnBytesMax  = 4 << 20
	// A page holds 4 MiB, and JSON expands a byte to at most six.
	replyBytesMax = 64 << 20
	membersMax    = 64
	// A connection waits this long for a name server if the name has known addresses.
	lookupPatience = 100 * time.Millisecond
	// A replaced token file may go unnoticed this long while the old token still works.
	tokenRereadInterval = 10 * time.Second
	tokenFileBytesMax   = 8192
	// Further messages are dropped while the logger is this far behind, and debug messages from half as far.
	logBacklogMax = 1000
)

// Leases and locks.
const (
	ttlDefault = 10 * time.Second
	ttlMax     = 24 * time.Hour
	// The API renews at most this many leases in one request.
	renewalsMax = 10000
	// With a long TTL, the next member is asked after this time instead of a tenth of the TTL.
	renewalPatienceMax = 5 * time.Second
	// Timers stop while the machine is suspended, so the clock is read at least this often.
	keeperPauseMax = 100 * time.Millisecond
	// The caller waits this long for a release, which then goes on in the background.
	releaseWait = 3 * time.Second
	// Members take no longer Concord-Lock.
	lockHeaderBytesMax = 4096
	// With this many unanswered grants to clean up after, further ones take no lock, so an outage cannot pile them up.
	orphansMax = 16
	// A lock request asks to wait for lockWait, and is repeated well before that in case its connection is dead.
	lockWait      = time.Minute
	lockRepeatMax = 20 * time.Second
	// A lock request that is cut off after this long has been waiting, so its member is not to blame.
	lockWaitedMin = time.Second
	// The cluster lets clocks differ by at least a minute, so the time in a request may grow this stale.
	runStartTimeout = 30 * time.Second
	// A job on a calendar is rare and often long, so a short outage must neither stop nor skip it.
	cronTTLDefault = 150 * time.Second
	cronOutageWait = 10 * time.Minute
	// A job that sleeps reads the clocks this often.
	scheduleTick = 250 * time.Millisecond
	// The cluster lets an occurrence start this long after its time.
	lateDefault = time.Hour
	lateMax     = 366 * 24 * time.Hour
	// The pause between the runs of a failing job doubles from retryPauseMin to retryPauseMax.
	retryPauseMin = time.Second
	retryPauseMax = time.Minute
	// RunOnce may be called every minute, so the callers of a job that always fails must not pile up.
	retryWaitDefault = 10 * time.Minute
	// RunEach asks about a calendar at least this often, in case it was changed or forgotten, and this often while
	// enough others wait for its lock.
	scheduleSleepMax = 10 * time.Minute
	schedulePause    = 5 * time.Second
	// For the last scheduleSleepMax before its time a call asks this often, in case a new leader has another clock.
	scheduleNearSleep = 20 * time.Second
)

// Streams and services.
const (
	// A member sends a line at least this often, so three intervals of silence mean that it is gone.
	streamProgress = 2 * time.Second
	streamSilence  = 3 * streamProgress
	// A stream that catches up takes this much with each system call.
	streamBufferBytes = 32 << 10

	registrationTTLDefault = 15 * time.Second
	drainDefault           = 7 * time.Second
	portCheckInterval      = 100 * time.Millisecond
	// Most servers listen within this time, so a longer wait suggests a wrong port.
	portWarningDelay = 30 * time.Second

	cacheBytesDefault = 256 << 20
	// A balancer avoids an instance for this long after a failure.
	instanceRest = 10 * time.Second
	// A request that breaks its server must not reach every instance.
	sendsMax = 3
)

// Health checks, with the figures of the members' own probes.
const (
	checkIntervalDefault = 10 * time.Second
	checkTimeoutDefault  = 2 * time.Second
	checkFallDefault     = 3
	checkRiseDefault     = 2
	checkRoundsMax       = 16
	checkFlapping        = 5 * time.Minute
	checkReasonBytesMax  = 256
)
