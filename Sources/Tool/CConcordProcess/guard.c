#define _GNU_SOURCE
#include "CConcordProcess.h"
#include "internal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

// The only descriptors that the watchdog keeps.
enum { DEADLINES, REPORTS, DESCRIPTORS_COUNT };

static pid_t parent, command;

int64_t concord_clock_ms(void) {
    struct timespec time;
    clock_gettime(CLOCK_BOOTTIME, &time);
    return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static void signal_parent(int number) {
    if (getppid() == parent) kill(parent, number);
}

// The pipe does not block, so a frozen `concord` cannot hold the watchdog up.
static void report(int reports, enum report_kind kind, int value) {
    struct report message = {.kind = kind, .value = value};
    if (write(reports, &message, sizeof message) == sizeof message) signal_parent(SIGCHLD);
}

// Starts the command, or reports why not and exits.
static void launch(int reports, void (*become)(int failure)) {
    int failure[2], error;
    pid_t guard = getpid();
    if (pipe2(failure, O_CLOEXEC) < 0 || (command = fork()) < 0) {
        report(reports, NOT_STARTED, errno);
        _exit(1);
    }
    if (command == 0) {
        // This is all that can be done if both `concord` and the watchdog are killed.
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != guard) _exit(1);
        become(failure[1]);
    }
    close(failure[1]);
    if (read(failure[0], &error, sizeof error) != sizeof error) return;
    waitpid(command, NULL, 0);
    report(reports, NOT_FOUND, error);
    _exit(1);
}

void concord_close_from(int first) {
    if (syscall(SYS_close_range, first, ~0u, 0) == 0) return;
    for (int number = first; number < 4096; number += 1) close(number);
}

// Closes everything else, so that the watchdog does not delay EOF for readers of the command's output.
static void keep_only(int deadlines, int reports) {
    reports = fcntl(reports, F_DUPFD, DESCRIPTORS_COUNT);
    dup2(deadlines, DEADLINES);
    dup2(reports, REPORTS);
    concord_close_from(DESCRIPTORS_COUNT);
}

// Reaps the children that have ended, and exits after the last.
static void reap(void) {
    int status;
    for (pid_t child; (child = waitpid(-1, &status, WNOHANG | WUNTRACED)) != 0;) {
        if (child < 0) {
            report(REPORTS, ALL_ENDED, 0);
            _exit(0);
        }
        if (child != command) continue;
        if (WIFSTOPPED(status)) report(REPORTS, STOPPED, WSTOPSIG(status));
        else if (WIFEXITED(status)) report(REPORTS, EXITED, WEXITSTATUS(status));
        else report(REPORTS, KILLED, WTERMSIG(status));
    }
}

// A command that signals its parent means `concord`, also from a subshell that has exited since. A service manager
// signals both processes, so its signal is not passed on.
static void pass_on_signals(int signals) {
    struct signalfd_siginfo info;
    while (read(signals, &info, sizeof info) == sizeof info) {
        if (info.ssi_code != SI_USER || (pid_t)info.ssi_pid == getpid()) continue;
        pid_t group = getpgid((pid_t)info.ssi_pid);
        if (group == command || group < 0) signal_parent((int)info.ssi_signo);
    }
}

void concord_guard(int deadlines, int reports, int64_t deadline, void (*become)(int failure)) {
    parent = getppid();
    // In a group of its own, the watchdog survives a signal to the group of `concord` or of the command.
    setpgid(0, 0);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    prctl(PR_SET_NAME, GUARD_NAME);
    launch(reports, become);
    keep_only(deadlines, reports);
    report(REPORTS, STARTED, command);
    sigset_t all;
    sigfillset(&all);
    struct pollfd entries[] = {
        {.fd = DEADLINES, .events = POLLIN}, {.fd = signalfd(-1, &all, SFD_NONBLOCK), .events = POLLIN}};
    for (int kills = 0;;) {
        pass_on_signals(entries[1].fd);
        reap();
        int64_t next;
        ssize_t count = -1;
        while (entries[0].fd >= 0 && (count = read(DEADLINES, &next, sizeof next)) == sizeof next)
            if (kills == 0) deadline = next;
        if (count == 0) {
            // `concord` has died.
            entries[0].fd = -1;
            concord_terminate_rest(getpid(), command, 0, 0);
            next = concord_clock_ms() + ORPHAN_GRACE_MS;
            if (next < deadline) deadline = next;
        }
        int64_t left = deadline - concord_clock_ms();
        if (left <= 0) {
            // Another client may soon acquire the lock. A process that forks meanwhile is found by the next round.
            concord_signal_descendants(getpid(), command, SIGKILL);
            if (kills < 1000) kills += 1;
            left = kills;
        }
        // The poll timeout pauses during system suspend but the clock does not, so recheck the clock every second.
        poll(entries, 2, left < 1000 ? (int)left : 1000);
    }
}
