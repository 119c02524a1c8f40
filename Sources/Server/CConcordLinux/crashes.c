#include "CConcordLinux.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

static _Thread_local char crash_message[256];
static struct sigaction earlier[NSIG];

// Prints this thread's crash message and re-raises the signal with its previous disposition.
static void die(int number) {
    sigaction(number, &earlier[number], NULL);
    if (write(STDERR_FILENO, crash_message, strlen(crash_message)) < 0) return;
    // The signal is delivered as soon as this handler returns.
    raise(number);
}

void concord_set_crash_message(const char *message) {
    strncpy(crash_message, message, sizeof crash_message - 1);
}

void concord_install_crash_handler(void) {
    // Fault signals, which are delivered to the faulting thread, and the CPU time limit.
    int numbers[] = {SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGABRT, SIGXCPU};
    for (size_t index = 0; index < sizeof numbers / sizeof *numbers; index += 1) {
        struct sigaction action = {.sa_handler = die, .sa_flags = SA_ONSTACK};
        sigemptyset(&action.sa_mask);
        sigaction(numbers[index], &action, &earlier[numbers[index]]);
    }
}
