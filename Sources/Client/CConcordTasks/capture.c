#include "CConcordTasks.h"

#include <pthread.h>
#include <stddef.h>

typedef __attribute__((swiftcall)) void (*enqueue_function)(void *job);
typedef __attribute__((swiftcall)) void (*enqueue_hook)(void *job, enqueue_function original);

// The Swift runtime exports this variable so that programs can replace its global executor.
extern enqueue_hook swift_task_enqueueGlobal_hook;

static pthread_mutex_t installation = PTHREAD_MUTEX_INITIALIZER;
static enqueue_hook previous_hook;

static _Thread_local concord_job_handler thread_handler;
static _Thread_local void *thread_context;

__attribute__((swiftcall)) static void enqueue(void *job, enqueue_function original) {
    enqueue_hook previous = __atomic_load_n(&previous_hook, __ATOMIC_ACQUIRE);
    if (thread_handler != NULL) {
        thread_handler(thread_context, job);
    } else if (previous != NULL) {
        previous(job, original);
    } else {
        original(job);
    }
}

// The hook is never removed: the runtime tests and calls it without a lock, so another thread could call null.
void concord_capture_jobs(void *context, concord_job_handler handler) {
    pthread_mutex_lock(&installation);
    if (swift_task_enqueueGlobal_hook != enqueue) {
        __atomic_store_n(&previous_hook, swift_task_enqueueGlobal_hook, __ATOMIC_RELEASE);
        __atomic_store_n(&swift_task_enqueueGlobal_hook, enqueue, __ATOMIC_RELEASE);
    }
    pthread_mutex_unlock(&installation);
    thread_context = context;
    thread_handler = handler;
}

void concord_stop_capturing_jobs(void) {
    thread_handler = NULL;
    thread_context = NULL;
}
