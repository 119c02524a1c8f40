#define _GNU_SOURCE
#include "CConcordProcess.h"
#include "internal.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

extern char **environ;

struct words {
    char **list;
    size_t count;
};

static struct words arguments, variables;
static pid_t command, guard;
static int deadlines = -1, reports = -1;
static int terminal = -1;
static int had_terminal;
static int64_t kill_time = INT64_MAX;
// The latest signal to stop that was sent to all descendants, and whether SIGTERM was among them.
static int stop_signal, is_terminated;
// The signal by which a terminal or a user may have asked the command's group alone to stop.
static int group_signal;
// How the command has ended. Its descendants may still be running.
static struct report ending = {.kind = STARTED};
static int awaits_descendants, lingers;

static void add(struct words *words, const char *word) {
    char **list = realloc(words->list, (words->count + 2) * sizeof *list);
    char *copy = strdup(word);
    if (!list || !copy) abort();
    list[words->count] = copy;
    list[words->count + 1] = NULL;
    words->list = list;
    words->count += 1;
}

void concord_command_add_argument(const char *word) { add(&arguments, word); }
void concord_command_add_variable(const char *entry) { add(&variables, entry); }

static int is_replaced(const char *entry) {
    for (size_t index = 0; index < variables.count; index += 1) {
        size_t name = strcspn(variables.list[index], "=") + 1;
        if (strncmp(variables.list[index], entry, name) == 0) return 1;
    }
    return 0;
}

static void tell_guard(void) {
    // The watchdog drains the pipe continuously. If it has exited or is frozen, the deadline can be dropped.
    if (deadlines >= 0 && write(deadlines, &kill_time, sizeof kill_time) < 0) return;
}

// Blocks SIGTTOU, which `tcsetpgrp` raises when called from a background process group.
static void give_terminal(pid_t group) {
    sigset_t one, before;
    sigemptyset(&one);
    sigaddset(&one, SIGTTOU);
    pthread_sigmask(SIG_BLOCK, &one, &before);
    tcsetpgrp(terminal, group);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

// Runs in the child between fork and exec, so it may only call functions that are safe after a fork.
static void become(int failure) {
    setpgid(0, 0);
    if (had_terminal) give_terminal(getpid());
    // `exec` resets caught signals but not ignored ones, and the command must not inherit an ignored SIGPIPE.
    signal(SIGPIPE, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    // `execvp` takes the child's environment from `environ`.
    environ = variables.list;
    execvp(arguments.list[0], arguments.list);
    int error = errno;
    if (write(failure, &error, sizeof error) < 0) _exit(126);
    _exit(127);
}

static int start_guard(void) {
    int down[2], up[2];
    if (pipe2(down, O_CLOEXEC | O_NONBLOCK) < 0 || pipe2(up, O_CLOEXEC | O_NONBLOCK) < 0) return -errno;
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    guard = fork();
    if (guard == 0) concord_guard(down[0], up[1], kill_time, become);
    int error = errno;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    close(down[0]);
    close(up[1]);
    deadlines = down[1];
    reports = up[0];
    return guard < 0 ? -error : 0;
}

// Ends the watchdog. Any descendants that remain are left alone.
static void dismiss_guard(void) {
    if (guard > 0) {
        kill(guard, SIGKILL);
        while (waitpid(guard, NULL, 0) < 0 && errno == EINTR) {}
    }
    guard = 0;
}

// Ends the descendants of a watchdog that was killed, which have become those of this process.
static void end_orphans(void) {
    dismiss_guard();
    concord_witness_finish();
    dprintf(2, "concord: its watchdog was killed, so it ends the command\n");
    int64_t end = concord_clock_ms() + ORPHAN_GRACE_MS;
    if (!is_terminated) concord_terminate_rest(getpid(), command, 0, 0);
    for (pid_t child; (child = waitpid(-1, NULL, WNOHANG)) >= 0;) {
        if (child > 0) continue;
        int64_t now = concord_clock_ms();
        if (now >= end || now >= kill_time) concord_signal_descendants(getpid(), command, SIGKILL);
        poll(NULL, 0, 10);
    }
}

// Takes the terminal from the command's group, which may be empty by now.
static void take_terminal(void) {
    if (terminal >= 0 && had_terminal && (command == 0 || tcgetpgrp(terminal) == command)) give_terminal(getpgrp());
}

int concord_command_start(void) {
    for (char **entry = environ; *entry; entry += 1)
        if (!is_replaced(*entry)) add(&variables, *entry);
    terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
    // Other processes in a pipeline may need the terminal, so there the child only gets it when it tries to use it.
    had_terminal = terminal >= 0 && isatty(0) && isatty(1) && tcgetpgrp(terminal) == getpgrp();
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    int result = start_guard();
    if (result < 0) return result;
    struct pollfd entry = {.fd = reports, .events = POLLIN};
    while (poll(&entry, 1, -1) < 0 && errno == EINTR) {}
    struct report report;
    if (read(reports, &report, sizeof report) != sizeof report) {
        end_orphans();
        report = (struct report){.kind = NOT_STARTED, .value = ECHILD};
    }
    if (report.kind == STARTED) {
        command = report.value;
        if (terminal >= 0) concord_witness_start(command);
        return 0;
    }
    dismiss_guard();
    take_terminal();
    return report.kind == NOT_FOUND ? -(10000 + report.value) : -report.value;
}

void concord_command_allow(int64_t deadline) {
    kill_time = deadline;
    tell_guard();
}

void concord_command_limit(int64_t milliseconds) {
    int64_t now = concord_clock_ms();
    if (now + milliseconds < kill_time) kill_time = now + milliseconds;
    tell_guard();
    // The deadline may already have passed if this process was suspended.
    if (kill_time <= now) concord_command_send(SIGKILL);
}

// Makes sure that all descendants have been asked to stop. Many programs abort their shutdown on a second signal.
static void stop_rest(void) {
    if (is_terminated) return;
    if (stop_signal) concord_terminate_rest(guard, command, stop_signal, 0);
    // To many programs, SIGHUP means "reload".
    else concord_terminate_rest(guard, command, group_signal == SIGHUP ? 0 : group_signal, command);
}

void concord_command_send(int number) {
    if (guard <= 0) return;
    int stops = number == SIGTERM || number == SIGINT || number == SIGQUIT || number == SIGKILL;
    if (stops) stop_signal = number;
    if (number == SIGHUP) group_signal = number;
    if (number == SIGTERM || number == SIGKILL) is_terminated = 1;
    if (stops || number == SIGCONT) concord_signal_descendants(guard, command, number);
    else if (ending.kind == STARTED) kill(-command, number);
    if (lingers && (stop_signal || group_signal)) {
        lingers = 0;
        stop_rest();
    }
}

void concord_command_await_descendants(void) { awaits_descendants = 1; }
int concord_command_lingers(void) { return lingers; }

int concord_command_had_terminal(void) { return had_terminal; }

// Handles a child that was stopped by Ctrl-Z or by accessing the terminal from the background.
static void stopped(int number) {
    if (terminal < 0 || (number != SIGTSTP && number != SIGTTIN && number != SIGTTOU)) return;
    pid_t foreground = tcgetpgrp(terminal);
    if (number == SIGTSTP || foreground != getpgrp()) {
        // The shell gets its terminal back and shows the whole job as stopped.
        if (foreground == command) give_terminal(getpgrp());
        concord_stop_like_terminal();
        foreground = tcgetpgrp(terminal);
    }
    if (foreground == getpgrp()) {
        give_terminal(command);
        had_terminal = 1;
    }
    kill(-command, SIGCONT);
}

// As PID 1, and as the subreaper of an earlier command, this process inherits orphans and must reap them.
static void reap_orphans(void) {
    for (;;) {
        siginfo_t child = {0};
        if (waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) < 0 || child.si_pid == 0) return;
        if (child.si_pid == guard) return;
        waitpid(child.si_pid, NULL, WNOHANG);
    }
}

// Returns whether the job is over: all descendants have ended, or those that remain are not awaited.
static int take(struct report report) {
    if (report.kind == ALL_ENDED) return 1;
    if (report.kind == STOPPED) {
        stopped(report.value);
        return 0;
    }
    ending = report;
    take_terminal();
    int witnessed = concord_witness_finish();
    if (witnessed) group_signal = witnessed;
    lingers = report.kind == EXITED && !stop_signal && !group_signal;
    if (!lingers) stop_rest();
    return lingers && !awaits_descendants;
}

int concord_command_poll(int *code) {
    reap_orphans();
    struct report report;
    ssize_t count;
    while ((count = read(reports, &report, sizeof report)) == sizeof report && !take(report)) {}
    if (count < 0) return 0;
    if (count == 0) {
        if (lingers) ending.kind = STARTED;
        end_orphans();
        take_terminal();
        if (ending.kind == STARTED) ending = (struct report){.kind = KILLED, .value = SIGKILL};
    }
    dismiss_guard();
    lingers = 0;
    *code = ending.value;
    return ending.kind == EXITED ? 1 : 2;
}

static void clear(struct words *words) {
    for (size_t index = 0; index < words->count; index += 1) free(words->list[index]);
    free(words->list);
    *words = (struct words){0};
}

void concord_command_reset(void) {
    clear(&arguments);
    clear(&variables);
    if (deadlines >= 0) close(deadlines);
    if (reports >= 0) close(reports);
    if (terminal >= 0) close(terminal);
    deadlines = reports = terminal = -1;
    command = guard = had_terminal = stop_signal = is_terminated = group_signal = 0;
    ending.kind = STARTED;
    kill_time = INT64_MAX;
}

int concord_local_address(const char *host, const char *port, char *text, int capacity) {
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM}, *found;
    if (getaddrinfo(host, port, &hints, &found) != 0) return -EHOSTUNREACH;
    int result = -EHOSTUNREACH;
    for (struct addrinfo *next = found; next && result < 0; next = next->ai_next) {
        int number = socket(next->ai_family, SOCK_DGRAM, 0);
        if (number < 0) continue;
        struct sockaddr_storage own;
        socklen_t size = sizeof own;
        // Connecting a datagram socket selects a route without sending anything.
        if (connect(number, next->ai_addr, next->ai_addrlen) == 0
            && getsockname(number, (struct sockaddr *)&own, &size) == 0
            && getnameinfo((struct sockaddr *)&own, size, text, (socklen_t)capacity, NULL, 0, NI_NUMERICHOST) == 0)
            result = 0;
        close(number);
    }
    freeaddrinfo(found);
    return result;
}
