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
// Starts the child below a watchdog process, which ends all its descendants if this process dies or stalls. Call it
// only once per `concord_command_reset`. Returns -(10000 + errno) if `exec` fails.
int concord_command_start(void);
// Returns monotonic time in milliseconds, including time spent in system suspend.
int64_t concord_clock_ms(void);
// Sets the time on that clock at which the watchdog kills all descendants. It may be called before the start.
void concord_command_allow(int64_t deadline);
// Moves the deadline forward to at most `milliseconds` from now.
void concord_command_limit(int64_t milliseconds);
// Sends SIGTERM, SIGINT, SIGQUIT, SIGKILL and SIGCONT to all descendants, and other signals to the child's group.
void concord_command_send(int signal);
// Returns 0 while the job is running, 1 if the child exited with status `code`, or 2 if it was killed by signal `code`.
// Unless the child exited of its own accord, the job runs until its last descendant has ended.
int concord_command_poll(int *code);
// Forgets the finished child, its arguments and its variables, so that another can be started.
void concord_command_reset(void);

// Runs `command` with /bin/sh below a watchdog of its own, and blocks until all its descendants have ended. They are
// killed when the shell exits, or after the timeout. `output` gets the first `count` bytes of both output streams.
// Returns the exit code as a shell would, or -ETIMEDOUT. Any number of threads may call it at once.
int concord_check_run(const char *command, int64_t timeout_ms, char *output, int capacity, int *count);

// If this process is PID 1, on which signals have no default action, makes those that usually end a process end it.
void concord_obey_signals_as_init(void);
// Blocks until standard output has lost its reader and `delay_ms` have passed, and raises SIGPIPE. Returns 0 if the
// process survives that, and -1 at once if the output is no pipe or socket.
int concord_await_broken_output(int delay_ms);

// Suspends this process, as Ctrl-Z does, until it receives SIGCONT.
void concord_stop_like_terminal(void);
// Terminates this process with `signal`. With `whole_job`, signals its entire process group, as a terminal would.
void concord_die_of(int signal, int whole_job);
// Makes the job last until all descendants have ended, even if the command exits of its own accord.
void concord_command_await_descendants(void);
// Whether the command has done so, and descendants remain that nobody has asked to stop.
int concord_command_lingers(void);
// Whether the child was in the terminal's foreground, and therefore the only recipient of terminal signals.
int concord_command_had_terminal(void);

// Writes the local address that routes to `host` into `text`. No packet is sent to `host`.
int concord_local_address(const char *host, const char *port, char *text, int capacity);

// Syncs all files of the file system that holds `directory`. Returns 0 or an errno.
int concord_sync_file_system(const char *directory);
