#define _GNU_SOURCE
#include "CConcordProcess.h"
#include "internal.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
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
static int guard_writer = -1;
static int terminal = -1;
static int had_terminal;
static int64_t kill_time = INT64_MAX;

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

static void tell_guard(int64_t kind, int64_t value) {
    struct guard_message message = {.kind = kind, .value = value};
    // The watchdog drains the pipe continuously. If it has exited, the message can be dropped.
    if (guard_writer >= 0 && write(guard_writer, &message, sizeof message) < 0) return;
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
static void become(int report) {
    setpgid(0, 0);
    tell_guard(GUARD_GROUP, getpid());
    if (had_terminal) give_terminal(getpid());
    // `exec` resets caught signals but not ignored ones, and the command must not inherit an ignored SIGPIPE.
    signal(SIGPIPE, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execvp(arguments.list[0], arguments.list);
    int error = errno;
    if (write(report, &error, sizeof error) < 0) _exit(126);
    _exit(127);
}

static int make_pipe(int *ends) {
    if (pipe(ends) < 0) return -errno;
    fcntl(ends[0], F_SETFD, FD_CLOEXEC);
    fcntl(ends[1], F_SETFD, FD_CLOEXEC);
    return 0;
}

static int start_guard(void) {
    int ends[2];
    int result = make_pipe(ends);
    if (result < 0) return result;
    guard = fork();
    if (guard == 0) {
        close(ends[1]);
        concord_guard(ends[0]);
    }
    int error = errno;
    close(ends[0]);
    guard_writer = ends[1];
    return guard < 0 ? -error : 0;
}

int concord_command_start(void) {
    for (char **entry = environ; *entry; entry += 1)
        if (!is_replaced(*entry)) add(&variables, *entry);
    int result = start_guard();
    if (result < 0) return result;
    int report[2];
    result = make_pipe(report);
    if (result < 0) return result;
    terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
    // Other processes in a pipeline may need the terminal, so there the child only gets it when it tries to use it.
    had_terminal = terminal >= 0 && isatty(0) && isatty(1) && tcgetpgrp(terminal) == getpgrp();
    char **own = environ;
    // `execvp` takes the child's environment from `environ`.
    environ = variables.list;
    pid_t child = fork();
    if (child == 0) become(report[1]);
    int error = errno;
    environ = own;
    close(report[1]);
    if (child < 0) return -error;
    command = child;
    ssize_t count;
    do count = read(report[0], &error, sizeof error);
    while (count < 0 && errno == EINTR);
    close(report[0]);
    if (count != sizeof error) return 0;
    concord_command_finish(0);
    return -(10000 + error);
}

void concord_command_allow(int64_t milliseconds) {
    kill_time = concord_clock_ms() + milliseconds;
    tell_guard(GUARD_DEADLINE, kill_time);
}

void concord_command_limit(int64_t milliseconds) {
    int64_t now = concord_clock_ms();
    if (now + milliseconds < kill_time) kill_time = now + milliseconds;
    tell_guard(GUARD_DEADLINE, kill_time);
    // The deadline may already have passed if this process was suspended.
    if (kill_time <= now) concord_command_send(SIGKILL);
}

void concord_command_send(int number) {
    if (command > 0) kill(-command, number);
}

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

// When running as PID 1, this process inherits orphans and must reap them.
static void reap_orphans(void) {
    for (;;) {
        siginfo_t child = {0};
        if (waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) < 0 || child.si_pid == 0) return;
        if (child.si_pid == command) return;
        waitpid(child.si_pid, NULL, WNOHANG);
        if (child.si_pid == guard) guard = 0;
    }
}

int concord_command_poll(int *code) {
    reap_orphans();
    siginfo_t child = {0};
    if (waitid(P_PID, (id_t)command, &child, WSTOPPED | WNOHANG) == 0 && child.si_pid == command)
        stopped(child.si_status);
    child.si_pid = 0;
    // WNOWAIT keeps the PID reserved until `concord_command_finish`, so a signal cannot hit a reused PID.
    if (waitid(P_PID, (id_t)command, &child, WEXITED | WNOHANG | WNOWAIT) < 0 || child.si_pid != command) return 0;
    *code = child.si_status;
    return child.si_code == CLD_EXITED ? 1 : 2;
}

void concord_command_finish(int ends_group) {
    pid_t group = command;
    if (terminal >= 0 && tcgetpgrp(terminal) == group) give_terminal(getpgrp());
    while (waitpid(group, NULL, 0) < 0 && errno == EINTR) {}
    // A process group's id is not reused until its last process has exited.
    if (ends_group) concord_end_group(group, kill_time);
    command = 0;
    tell_guard(GUARD_DONE, 0);
    if (guard > 0) while (waitpid(guard, NULL, 0) < 0 && errno == EINTR) {}
}

static void clear(struct words *words) {
    for (size_t index = 0; index < words->count; index += 1) free(words->list[index]);
    free(words->list);
    *words = (struct words){0};
}

void concord_command_reset(void) {
    clear(&arguments);
    clear(&variables);
    if (guard_writer >= 0) close(guard_writer);
    if (terminal >= 0) close(terminal);
    guard_writer = terminal = -1;
    guard = had_terminal = 0;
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
