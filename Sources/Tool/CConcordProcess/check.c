#define _GNU_SOURCE
#include "CConcordProcess.h"
#include "internal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

// Both are set only in the watchdog's copy of the memory, so several checks can run at once.
static const char *script;
static int script_output;

// Runs in the child between fork and exec, so it may only call functions that are safe after a fork.
static void become(int failure) {
    setpgid(0, 0);
    signal(SIGPIPE, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    dup2(script_output, STDOUT_FILENO);
    dup2(script_output, STDERR_FILENO);
    // The standard input belongs to the service's own command.
    close(STDIN_FILENO);
    if (open("/dev/null", O_RDONLY) == STDIN_FILENO) execl("/bin/sh", "sh", "-c", script, (char *)NULL);
    int error = errno;
    if (write(failure, &error, sizeof error) < 0) _exit(126);
    _exit(127);
}

// Keeps the beginning of the output and discards the rest, so that the script never blocks. Returns 0 at the end.
static int collect(int descriptor, char *output, int capacity, int *count) {
    char chunk[4096];
    ssize_t length = read(descriptor, chunk, sizeof chunk);
    if (length <= 0) return length < 0 && errno == EINTR;
    int kept = length < capacity - *count ? (int)length : capacity - *count;
    memcpy(output + *count, chunk, (size_t)kept);
    *count += kept;
    return 1;
}

// Follows the watchdog until it exits, which it does after the last descendant.
static int follow(int deadlines, int reports, int text, int64_t deadline, char *output, int capacity, int *count) {
    int result = -ECHILD;
    struct pollfd entries[] = {{.fd = reports, .events = POLLIN}, {.fd = text, .events = POLLIN}};
    while (entries[0].fd >= 0) {
        if (poll(entries, 2, -1) < 0) continue;
        if (entries[1].revents && !collect(text, output, capacity, count)) entries[1].fd = -1;
        if (!entries[0].revents) continue;
        struct report report;
        if (read(reports, &report, sizeof report) != sizeof report) break;
        if (report.kind == NOT_STARTED || report.kind == NOT_FOUND) result = -report.value;
        if (report.kind != EXITED && report.kind != KILLED) continue;
        if (report.kind == EXITED) result = report.value;
        else result = concord_clock_ms() >= deadline ? -ETIMEDOUT : 128 + report.value;
        // What the script leaves behind would pile up with every round.
        int64_t now = 0;
        if (write(deadlines, &now, sizeof now) < 0) continue;
    }
    return result;
}

int concord_check_run(const char *command, int64_t timeout_ms, char *output, int capacity, int *count) {
    // Each pipe's read end comes before its write end.
    int ends[6] = {-1, -1, -1, -1, -1, -1}, *down = ends, *up = ends + 2, *text = ends + 4;
    int64_t deadline = concord_clock_ms() + timeout_ms;
    pid_t guard = -1;
    *count = 0;
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    if (pipe2(down, O_CLOEXEC | O_NONBLOCK) == 0 && pipe2(up, O_CLOEXEC | O_NONBLOCK) == 0
        && pipe2(text, O_CLOEXEC) == 0 && (guard = fork()) == 0) {
        script = command;
        script_output = text[1];
        concord_guard(down[0], up[1], deadline, become);
    }
    int result = -errno;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (guard > 0) {
        close(up[1]);
        close(text[1]);
        up[1] = text[1] = -1;
        result = follow(down[1], up[0], text[0], deadline, output, capacity, count);
        // This fails if `concord_command_poll` has taken the watchdog for an orphan and reaped it.
        while (waitpid(guard, NULL, 0) < 0 && errno == EINTR) {}
    }
    for (int index = 0; index < 6; index += 1)
        if (ends[index] >= 0) close(ends[index]);
    return result;
}
