#pragma once

// Runs one child command in its own process group, as a shell would, and forwards signals to it. Unless noted
// otherwise, functions return a non-negative value on success and -errno on failure.

#include <stdint.h>

// Installs handlers for the signals that are forwarded to the child. Signals inherited as ignored stay ignored.
int concord_command_catch_signals(void);
// Returns the next signal, or 0 on timeout, on SIGCHLD and after `concord_command_wake`.
int concord_command_next_signal(int timeout_ms);
void concord_command_wake(void);

void concord_command_add_argument(const char *word);
// Adds `NAME=value` to the child's environment, overriding any inherited value.
void concord_command_add_variable(const char *entry);
// Starts the child and a watchdog process, which kills the child's group if this process dies or stalls. Call it only
// once per `concord_command_reset`. Returns -(10000 + errno) if `exec` fails.
int concord_command_start(void);
// Sets the watchdog's deadline, relative to now. The child's group is killed unless the deadline is extended in time.
void concord_command_allow(int64_t milliseconds);
// Like `concord_command_allow`, but only ever shortens the deadline.
void concord_command_limit(int64_t milliseconds);
// Sends a signal to the child's process group.
void concord_command_send(int signal);
// Returns 0 if the child is running, 1 if it exited with status `code`, or 2 if it was killed by signal `code`.
int concord_command_poll(int *code);
// Reaps the exited child and stops the watchdog. With `ends_group`, waits for the rest of the child's process group and
// kills it at the deadline.
void concord_command_finish(int ends_group);
// Forgets the finished child, its arguments and its variables, so that another can be started.
void concord_command_reset(void);

// Suspends this process, as Ctrl-Z does, until it receives SIGCONT.
void concord_stop_like_terminal(void);
// Terminates this process with `signal`. With `whole_job`, signals its entire process group, as a terminal would.
void concord_die_of(int signal, int whole_job);
// Whether the child was in the terminal's foreground, and therefore the only recipient of terminal signals.
int concord_command_had_terminal(void);

// Writes the local address that routes to `host` into `text`. No packet is sent to `host`.
int concord_local_address(const char *host, const char *port, char *text, int capacity);
