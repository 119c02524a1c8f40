#pragma once

#include <stdint.h>
#include <sys/types.h>

// The watchdog (the "guard" process) is the command's parent and a subreaper. Every process that the command starts
// therefore stays its descendant, whichever group or session it moves to, and even if `concord` is killed.
//
//     concord ── deadlines ──▶ concord-guard ── command ── …
//             ◀── reports ────
#define GUARD_NAME "concord-guard"

// How long the command gets to shut down after `concord` or the watchdog has died.
enum { ORPHAN_GRACE_MS = 2000 };

// Each report is written to its pipe atomically. The value is a process id, an `errno`, a signal or an exit code.
enum report_kind { STARTED, NOT_STARTED, NOT_FOUND, STOPPED, EXITED, KILLED, ALL_ENDED };
struct report {
    int kind;
    int value;
};

// The main loop of the watchdog, which never returns. It runs `become` in a child, which must exec or exit.
void concord_guard(int deadlines, int reports, int64_t deadline, void (*become)(int failure));

// Sends a signal once to each descendant of `root`, among them the process group `group`. Only SIGKILL reaches the
// command of a nested `concord`, which passes the other signals on itself.
void concord_signal_descendants(pid_t root, pid_t group, int number);
// Sends SIGTERM to the descendants of `root`, except those that are handling the signal `earlier`. That signal went to
// the process group `reached`, or to all if that is 0.
void concord_terminate_rest(pid_t root, pid_t group, int earlier, pid_t reached);

// Starts a process in `group` that notes the signals of the terminal.
void concord_witness_start(pid_t group);
// Ends that process, if there is one. Returns SIGHUP, SIGINT or SIGQUIT if the group got one, and otherwise 0.
int concord_witness_finish(void);

// Closes all descriptors from `first` on.
void concord_close_from(int first);
