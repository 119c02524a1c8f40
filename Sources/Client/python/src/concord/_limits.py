"""The limits of the library. Times are in seconds."""

# The cluster remembers a write for ten minutes, so every retry within this time finds the first outcome.
CALL_MAX = 60.0
# A client id that has been unused for longer may be forgotten before its next write ends.
WRITER_IDLE_MAX = 300.0
# The calls that are under way at once; further ones wait. A process often has only 1,024 file descriptors.
CALLS_MAX = 64
# After a silence between these bounds, the next member is asked too. Only renewals ask sooner.
PATIENCE_MIN = 0.5
PATIENCE_MAX = 3.0
# The unanswered attempts of one call. A further one replaces the oldest.
ATTEMPTS_MAX = 8
# How long a member may work on one attempt.
ATTEMPT_MAX = 10.0
# The member's time ends this much before the client's, so that its definite answer arrives first.
REPLY_GRACE = 0.5
# The pause after a round of failures doubles from the first to the second.
BACKOFF_MIN = 0.02
BACKOFF_MAX = 1.0
# The same for work that goes on after a refusal, which members log.
REFUSAL_PAUSE_MIN = 0.2
REFUSAL_PAUSE_MAX = 3.0
# Failures that last longer than an election are logged as an outage.
OUTAGE_MIN = 2.0

# A page has 4 MiB of keys and values, and JSON expands a byte to at most six.
REPLY_BYTES_MAX = 64 << 20
HEAD_BYTES_MAX = 64 << 10
# A connection stops reading while this much is unread.
BUFFER_BYTES_MAX = 1 << 20
# Firewalls drop idle connections without telling either side.
CONNECTION_IDLE_MAX = 60.0
# How long a connection waits for a lookup if the name has known addresses. A healthy name server is faster.
LOOKUP_PATIENCE = 0.1
# How long a replaced token file may go unnoticed while the old token still works.
TOKEN_REREAD = 10.0
TOKEN_FILE_BYTES_MAX = 8192

# The part of the TTL in which work may begin. The rest is the margin in which it must end.
USABLE = 0.8
# The cluster logs renewals of leases with a longer TTL, so they can wait for its disks.
UNLOGGED_TTL_MAX = 300.0
RENEWALS_PER_REQUEST = 10_000
# Timers stop while the machine is suspended, so the deadlines of leases are looked at this often.
KEEPER_TICK = 0.25
# How long the end of a block waits for its release. The revocation then goes on in the background.
RELEASE_WAIT = 3.0
# How long `close` and the end of the process wait for revocations and log handlers.
EXIT_WAIT = 2.0
# How long a daemon thread stays away from a lock after the process has begun to end. That outlasts both such waits.
EXIT_PAUSE = 2 * EXIT_WAIT + 1
# Members take no longer `Concord-Lock`.
LOCK_HEADER_BYTES_MAX = 4096
# With this many unanswered grants to clean up after, further ones take no lock, so an outage cannot pile them up.
ORPHANS_MAX = 16
# A waiter whose token is refused asks again this often, which gives a new token ten seconds to come.
REFUSED_CLAIMS_MAX = 10
REFUSED_CLAIM_PAUSE = 1.0
# A waiting lock request asks for the first time and is repeated after the second, in case its connection has died.
LOCK_WAIT = 60.0
LOCK_REPEAT = 20.0

# The start of a run names the time, which the leader requires to be within a minute of its own.
START_MAX = 30.0
# No member grants a run earlier than this before its period.
EARLY_MAX = 60.0
# With these, a calendar's job outlasts a restart of the whole cluster.
CALENDAR_TTL = 150.0
CALENDAR_OUTAGE_MAX = 600.0
# A long wait for an occurrence asks again after this time, in case a zone's rules have changed.
CALENDAR_PAUSE_MAX = 600.0
# For the last such time it asks this often, in case a new leader has another clock.
CALENDAR_NEAR_PAUSE = 20.0
CALENDAR_ERROR_PAUSE = 5.0
# A calendar's occurrence may start for this long, unless the job names another time. The members use the same.
CALENDAR_LATE = 3600.0
# The pause before a failed run is tried again doubles from the first to the second.
RERUN_PAUSE_MIN = 1.0
RERUN_PAUSE_MAX = 60.0

# Members send a line this often on an idle stream. Three missing lines mean that the connection is dead.
PROGRESS = 2.0
# The updates that wait for a slow reader. Then the watch stops reading, and later resumes.
UPDATES_MAX = 64
# The members take 100 watches and 64 KiB in one request. The rest of those bytes is for the fields around the paths.
SHARED_WATCHES_MAX = 100
SHARED_PATH_BYTES_MAX = 50_000
# Keys that are followed within this time are requested together.
SHARE_GATHER = 0.002
# How long streams that work stay apart before they are merged, and how long after a merged one was refused.
MERGE_PAUSE = 0.1
MERGE_PAUSE_AFTER_SPLIT = 5.0
CACHE_BYTES_MAX = 256 << 20
# A revision copies only the buckets of a cache that it changes.
CACHE_BUCKETS = 256
PORT_POLL = 0.1
# Most servers listen within this time, so a longer wait suggests a wrong port.
PORT_REMINDER = 30.0
# The members apply the same to their probes: a check that fails again this soon needs more good rounds, up to the most.
CHECK_FLAPPING = 300.0
CHECK_ROUNDS_MAX = 16
# The members keep no more of a check's reason.
CHECK_REASON_MAX = 256
# How long a balancer avoids an instance after a failed call.
INSTANCE_REST = 10.0
# How many instances an HTTP request tries.
HTTP_ATTEMPTS = 3
# The records that wait for a slow log handler. Further ones are dropped.
LOG_RECORDS_MAX = 1000
