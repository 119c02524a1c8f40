"""Runs a simulator that has bugs built in, and tells how it failed."""

import os
import re
import resource
import signal
import subprocess

# The limit is on processor time, so a busy machine causes no false alarm. A seed normally takes about 0.1 s.
SECONDS_FOR_ONE_SEED = 20
# These signals come from a user or the OOM killer and do not indicate a bug.
FROM_OUTSIDE = [-signal.SIGINT, -signal.SIGTERM, -signal.SIGKILL]


def confine(seconds):
    """A bug may loop, or allocate, without end."""
    resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds + 10))
    resource.setrlimit(resource.RLIMIT_DATA, (3 << 30, 3 << 30))


def simulate(program, number, first, last, backtrace=False, seconds=SECONDS_FOR_ONE_SEED):
    """Runs a range of seeds. Returns `None` if all pass; otherwise the kind of failure, the message, and the
    failing seed if it is known. `number` may also list several bugs, as PLANTED_BUG does."""
    limit = seconds + 2 * (last - first)
    trace = "enable=yes,color=no,interactive=no" if backtrace else "enable=no"
    run = subprocess.run(
        [program, "--seeds", f"{first}..{last}", "--jobs", "1", "--stop-at-first"], capture_output=True, text=True,
        env={**os.environ, "PLANTED_BUG": str(number), "SWIFT_BACKTRACE": trace}, check=False,
        preexec_fn=lambda: confine(limit))
    if run.returncode == 0:
        return None
    if run.returncode in FROM_OUTSIDE:
        raise SystemExit(f"a simulation was ended by signal {-run.returncode}: nothing is known of bug {number}")
    said = (run.stdout + run.stderr).strip()
    named = re.search(r"\bseed (\d+)\b", said)
    seed = int(named.group(1)) if named else None
    if run.returncode == -signal.SIGXCPU:
        return "hung", f"no end after {limit} s", seed
    if run.returncode > 0:
        return "reported", said or f"exit status {run.returncode}", seed
    frame = re.search(r"0x\w+ (.*) \+ \d+ in .*/(\w+\.swift:\d+)", said)
    return "died", f"{frame.group(1)} at {frame.group(2)}" if frame else f"signal {-run.returncode}", seed


def reached(program, seed, seconds):
    """Returns the numbers of the bugs whose code a seed runs. The seed must pass without them, and in time."""
    run = subprocess.run(
        [program, "--seeds", f"{seed}..{seed}", "--jobs", "1"], capture_output=True, text=True, check=False,
        env={**os.environ, "PLANTED_BUG": "0", "PLANTED_REACH": "1"}, preexec_fn=lambda: confine(seconds))
    if run.returncode == -signal.SIGXCPU:
        raise SystemExit(f"the original needs more than {seconds} s for seed {seed}; allow more seconds")
    pattern = re.compile(r"(?m)^reached bug (\d+)\n")
    if run.returncode != 0:
        raise SystemExit(f"the original fails with seed {seed}: {pattern.sub('', run.stdout)}{run.stderr}")
    return set(map(int, pattern.findall(run.stdout)))
