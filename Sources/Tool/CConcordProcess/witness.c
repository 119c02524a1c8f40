#define _GNU_SOURCE
#include "internal.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

// A terminal signals only its foreground group, which is the command's. If the command catches Ctrl-C and exits, that
// looks like an exit of its own accord. The witness is an idle member of that group, in which such signals stay pending.

static pid_t witness;
static int dismissal = -1;

void concord_witness_start(pid_t group) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0) return;
    sigset_t signals, before;
    sigfillset(&signals);
    pthread_sigmask(SIG_SETMASK, &signals, &before);
    if ((witness = fork()) == 0) {
        prctl(PR_SET_NAME, "concord-witness");
        dup2(ends[0], 0);
        concord_close_from(1);
        char byte;
        while (read(0, &byte, 1) < 0 && errno == EINTR) {}
        sigpending(&signals);
        int numbers[] = {SIGHUP, SIGINT, SIGQUIT};
        for (int index = 0; index < 3; index += 1)
            if (sigismember(&signals, numbers[index])) _exit(numbers[index]);
        _exit(0);
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (witness > 0) setpgid(witness, group);
    close(ends[0]);
    dismissal = ends[1];
}

int concord_witness_finish(void) {
    if (dismissal < 0) return 0;
    close(dismissal);
    dismissal = -1;
    int status = 0;
    // It may have been killed with its group and reaped, or stopped with it.
    if (witness <= 0) return 0;
    pid_t found = waitpid(witness, &status, WNOHANG);
    if (found == 0) {
        kill(witness, SIGCONT);
        while ((found = waitpid(witness, &status, 0)) < 0 && errno == EINTR) {}
    }
    return found == witness && WIFEXITED(status) ? WEXITSTATUS(status) : 0;
}
