#define _GNU_SOURCE
#include "CConcordProcess.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

static int arrivals[2] = {-1, -1};

static void arrive(int number) {
    int error = errno;
    unsigned char byte = number == SIGCHLD ? 0 : (unsigned char)number;
    // If the pipe is full, plenty of signals are already pending and this one is dropped.
    if (write(arrivals[1], &byte, 1) < 0) errno = error;
    errno = error;
}

static int catch(int number) {
    struct sigaction action = {.sa_handler = arrive, .sa_flags = SA_RESTART}, before;
    sigemptyset(&action.sa_mask);
    if (sigaction(number, NULL, &before) < 0) return -errno;
    // Leave ignored signals ignored, so that `nohup` also applies to the child.
    if (before.sa_handler == SIG_IGN && number != SIGCHLD) return 0;
    return sigaction(number, &action, NULL) < 0 ? -errno : 0;
}

int concord_command_catch_signals(void) {
    if (pipe(arrivals) < 0) return -errno;
    for (int index = 0; index < 2; index += 1) {
        fcntl(arrivals[index], F_SETFD, FD_CLOEXEC);
        fcntl(arrivals[index], F_SETFL, O_NONBLOCK);
    }
    // Writing to the pipe of an exited process should fail with EPIPE rather than kill this process.
    signal(SIGPIPE, SIG_IGN);
    int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH, SIGTSTP, SIGCONT, SIGCHLD};
    for (size_t index = 0; index < sizeof numbers / sizeof *numbers; index += 1) {
        int result = catch(numbers[index]);
        if (result < 0) return result;
    }
    return 0;
}

int concord_command_next_signal(int timeout_ms) {
    struct pollfd entry = {.fd = arrivals[0], .events = POLLIN};
    if (poll(&entry, 1, timeout_ms) <= 0) return 0;
    unsigned char byte;
    return read(arrivals[0], &byte, 1) == 1 ? byte : 0;
}

void concord_command_wake(void) { arrive(SIGCHLD); }

// Swift runtime threads block all signals, so unblock the signal on this thread before raising it.
static void raise_here(int number) {
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, number);
    pthread_sigmask(SIG_UNBLOCK, &one, NULL);
    raise(number);
}

static void leave(int number) { _exit(128 + number); }

void concord_obey_signals_as_init(void) {
    if (getpid() != 1) return;
    int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
    for (size_t index = 0; index < sizeof numbers / sizeof *numbers; index += 1) {
        if (signal(numbers[index], leave) == SIG_IGN) signal(numbers[index], SIG_IGN);
    }
}

int concord_await_broken_output(int delay_ms) {
    struct stat facts;
    if (fstat(1, &facts) < 0 || !(S_ISFIFO(facts.st_mode) || S_ISSOCK(facts.st_mode))) return -1;
    // Errors and hang-ups are reported although no event is asked for.
    struct pollfd entry = {.fd = 1};
    while (poll(&entry, 1, -1) < 0) {
        if (errno != EINTR) return -1;
    }
    if (!(entry.revents & (POLLERR | POLLHUP))) return -1;
    poll(NULL, 0, delay_ms);
    raise_here(SIGPIPE);
    return 0;
}

void concord_stop_like_terminal(void) {
    struct sigaction ignored = {.sa_handler = SIG_IGN}, standard = {.sa_handler = SIG_DFL}, before;
    sigemptyset(&ignored.sa_mask);
    sigemptyset(&standard.sa_mask);
    // Stop the job's other processes first. The kernel discards SIGTSTP if the process group is orphaned.
    sigaction(SIGTSTP, &ignored, &before);
    kill(0, SIGTSTP);
    sigaction(SIGTSTP, &standard, NULL);
    raise_here(SIGTSTP);
    sigaction(SIGTSTP, &before, NULL);
}

void concord_die_of(int number, int whole_job) {
    struct sigaction standard = {.sa_handler = SIG_DFL};
    sigemptyset(&standard.sa_mask);
    sigaction(number, &standard, NULL);
    if (whole_job) kill(0, number);
    raise_here(number);
    // PID 1 is not killed by a signal's default action, so exit explicitly.
    _exit(128 + number);
}
