#pragma once

#include <stdint.h>
#include <sys/types.h>

// Messages to the watchdog (the "guard" process). At 16 bytes, each is written to the pipe atomically.
enum { GUARD_GROUP, GUARD_DEADLINE, GUARD_DONE };
struct guard_message {
    int64_t kind;
    int64_t value;
};

// Returns monotonic time in milliseconds, including time spent in system suspend.
int64_t concord_clock_ms(void);
void concord_pause_ms(int milliseconds);
// Waits for a process group to exit, and kills it at `deadline`.
void concord_end_group(pid_t group, int64_t deadline);
// The main loop of the watchdog process. Never returns.
void concord_guard(int reader);
