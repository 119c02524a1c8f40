#ifndef CONCORD_TASKS_H
#define CONCORD_TASKS_H

typedef void (*concord_job_handler)(void *_Nonnull context, void *_Nonnull job);

/// Passes the jobs that the calling thread submits to Swift's global executor to `handler` instead. Other threads are
/// not affected.
void concord_capture_jobs(void *_Nonnull context, concord_job_handler _Nonnull handler);

/// Lets the calling thread's jobs go to the global executor again.
void concord_stop_capturing_jobs(void);

#endif
