// Runs a program whose fsync and fdatasync calls can be delayed. The harness compiles this file when a run needs it.
//
//   slow-syncs FILE PROGRAM [ARGUMENT...]
//
// While FILE holds "MIN MAX", each sync first waits a random number of milliseconds in that range, and appends a byte to
// FILE.hits. A seccomp filter passes the calls to a child process, so this also works for programs that bypass the C
// library, as those written in Go do. It needs Linux 5.19, and no privileges.
#define _GNU_SOURCE
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// A server syncs from a few threads. Further calls wait in the kernel until there is room.
enum { held_max = 64 };

static void fail(const char *what) {
    perror(what);
    exit(1);
}

static int64_t now_milliseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int draw_delay(const char *control) {
    FILE *file = fopen(control, "r");
    if (!file) return 0;
    int min, max, fields = fscanf(file, "%d %d", &min, &max);
    fclose(file);
    if (fields != 2 || max < min) return 0;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s.hits", control);
    if ((file = fopen(path, "a"))) {
        fputc('.', file);
        fclose(file);
    }
    return min + rand() % (max - min + 1);
}

// Lets each call continue when its time has come.
static void supervise(int listener, const char *control) {
    struct {
        uint64_t id;
        int64_t due;
    } held[held_max];
    int count = 0;
    srand(getpid());
    for (;;) {
        int timeout = -1;
        for (int index = count - 1; index >= 0; index--) {
            int rest = (int)(held[index].due - now_milliseconds());
            if (rest > 0) {
                if (timeout < 0 || rest < timeout) timeout = rest;
                continue;
            }
            struct seccomp_notif_resp response = {.id = held[index].id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
            // This fails only if the caller was killed meanwhile.
            ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
            held[index] = held[--count];
        }
        struct pollfd entry = {.fd = listener, .events = count < held_max ? POLLIN : 0};
        if (poll(&entry, 1, timeout) <= 0) continue;
        if (!(entry.revents & POLLIN)) return;
        struct seccomp_notif call;
        memset(&call, 0, sizeof call);
        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) continue;
        held[count].id = call.id;
        held[count++].due = now_milliseconds() + draw_delay(control);
    }
}

static int install_filter(void) {
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog filter = {.len = sizeof steps / sizeof steps[0], .filter = steps};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return -1;
    // Without the second flag, each signal, such as those of Go's scheduler, would begin the delay anew.
    unsigned flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
}

int main(int count, char **arguments) {
    if (count < 3) {
        fputs("usage: slow-syncs FILE PROGRAM [ARGUMENT...]\n", stderr);
        return 2;
    }
    pid_t program = getpid();
    int listener = install_filter();
    if (listener < 0) fail("slow-syncs: seccomp");
    // The program keeps this process's ID, so that the harness can signal it.
    pid_t child = fork();
    if (child < 0) fail("slow-syncs: fork");
    if (child == 0) {
        // The child has the filter too, so the listener cannot tell it when the program has ended.
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != program) return 1;
        // Whoever started the program may wait for one of its descriptors to close.
        dup2(listener, 0);
        close_range(1, UINT_MAX, 0);
        supervise(0, arguments[1]);
        return 0;
    }
    close(listener);
    execvp(arguments[2], arguments + 2);
    fail(arguments[2]);
}
