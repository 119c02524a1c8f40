#define _GNU_SOURCE
#include "internal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <time.h>
#include <unistd.h>

#ifdef __linux__
#include <sys/prctl.h>
#include <sys/syscall.h>
#endif

// How long the command gets to shut down after the parent `concord` process has died.
static const int64_t grace_ms = 2000;

int64_t concord_clock_ms(void) {
    struct timespec time;
#ifdef CLOCK_BOOTTIME
    clock_gettime(CLOCK_BOOTTIME, &time);
#else
    clock_gettime(CLOCK_MONOTONIC, &time);
#endif
    return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

void concord_pause_ms(int milliseconds) { poll(NULL, 0, milliseconds); }

void concord_end_group(pid_t group, int64_t deadline) {
    while (concord_clock_ms() < deadline) {
        if (kill(-group, 0) < 0) return;
        concord_pause_ms(20);
    }
    kill(-group, SIGKILL);
}

// Closes everything but the pipe, so that the watchdog does not delay EOF for readers of the command's output.
static void close_all_but(int reader) {
    dup2(reader, 0);
#ifdef __linux__
    if (syscall(SYS_close_range, 1, ~0u, 0) == 0) return;
#endif
    for (int number = 1; number < 4096; number += 1) close(number);
}

void concord_guard(int reader) {
    // Detach from the session, so that job control and terminal signals do not reach the watchdog.
    setsid();
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    close_all_but(reader);
    if (chdir("/") < 0) _exit(1);
#ifdef __linux__
    prctl(PR_SET_NAME, "concord-guard");
#endif
    pid_t group = 0;
    int64_t deadline = INT64_MAX;
    for (;;) {
        struct pollfd entry = {.fd = 0, .events = POLLIN};
        // The poll timeout pauses during system suspend but the clock does not, so recheck the clock every second.
        int64_t left = deadline - concord_clock_ms();
        int ready = poll(&entry, 1, deadline == INT64_MAX ? -1 : left < 0 ? 0 : left < 1000 ? (int)left : 1000);
        if (ready < 0 && errno == EINTR) continue;
        if (ready == 0) {
            if (concord_clock_ms() < deadline) continue;
            // The parent did not extend the deadline, so another client may soon acquire the lock.
            if (group > 0) kill(-group, SIGKILL);
            _exit(0);
        }
        struct guard_message message;
        ssize_t count = read(0, &message, sizeof message);
        if (count != sizeof message) break;
        if (message.kind == GUARD_GROUP) group = (pid_t)message.value;
        if (message.kind == GUARD_DEADLINE) deadline = message.value;
        if (message.kind == GUARD_DONE) _exit(0);
    }
    int64_t end = concord_clock_ms() + grace_ms;
    if (group > 0) {
        // A stopped process only handles SIGTERM after it is continued.
        kill(-group, SIGTERM);
        kill(-group, SIGCONT);
    }
    if (group > 0) concord_end_group(group, end < deadline ? end : deadline);
    _exit(0);
}
