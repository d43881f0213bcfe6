/* base/progress.h - which long jobs of this process have stopped finishing work (docs/design/scheduling.md).
 *
 * A task brackets each attempt at a job with progress_begin() and progress_end(). Code below it, and the tasks
 * that it spawns, report finished work without knowing the job. Outside of a job those calls do nothing.
 * Attempts with the same name and subject are one job. Any loop. */
#ifndef BASE_PROGRESS_H
#define BASE_PROGRESS_H

#include "base/env.h"

enum {
    PROGRESS_STALLED_S = 15 * 60, /* Longer than any one step may take. */
    PROGRESS_RETRY_S = 150,       /* Longer than the usual pause between two attempts. */
    PROGRESS_FUTILE_MAX = 3,  /* After so many attempts that got no further, repeated work does not count. */
    PROGRESS_JOBS_MAX = 2048, /* Further jobs run unwatched, and are counted in progress_unwatched. */
    PROGRESS_SUBJECT_MAX = 160,
    PROGRESS_NAME_MAX = 257 /* The longest name of an account or container fits, with its NUL. */
};

/* 'job' is a literal, such as "backup". The subject is like "volume ID". */
void progress_begin(struct env *env, const char *job, const char *subject_format, ...) PRINTF_LIKE(3, 4);
/* 0, -ECANCELED and -EAGAIN (it waits for another job) end the job. After another code, the job is forgotten
 * unless an attempt begins within 'retry_s'. 'err' may be NULL. Returns whether the attempt did work that lasts. */
bool progress_end(int rc, const struct error *err, uint32_t retry_s);

/* Work that the next attempt may have to repeat. A small item, such as a row, counts as a byte. */
void progress_add_bytes(uint64_t bytes);
/* Work that lasts. */
void progress_finish_step(void);
/* All work before 'position' lasts. It is a step if no attempt came so far. */
void progress_reach(uint64_t position);

/* For a job that works on a container: what it does, such as "split", and to which. 'action' is a literal. */
void progress_describe(const char *action, struct slice account, struct slice container,
                       uint64_t rows_expected);
/* Rows of such a job. Once PROGRESS_FUTILE_MAX attempts have failed, they no longer count as work. */
void progress_add_rows(uint64_t rows);

/* These waits do not count as standing still: for an operator's limit or pause, and for a turn. */
WAITS int progress_sleep(int64_t ns);
WAITS int progress_await_turn(struct credit *turns);

/* For how long the task's job has finished nothing, in ns. */
int64_t progress_idle_time(void);

struct job_detail {
    const char *action;                                            /* NULL: the job was not described. */
    char account[PROGRESS_NAME_MAX], container[PROGRESS_NAME_MAX]; /* Printable; "": unknown. */
    uint64_t rows_done, rows_expected;
};

struct stalled_job {
    const char *job;
    char subject[PROGRESS_SUBJECT_MAX];
    char error[ERROR_TEXT_MAX]; /* "": no attempt has failed since the last progress. */
    int code;                   /* Of that error. */
    uint32_t seconds;
    struct job_detail detail;
};
/* The jobs of the env's node that have finished nothing for 'after_s'. Returns their number, at most 'max'. */
uint32_t progress_list_stalled(struct env *env, uint32_t after_s, struct stalled_job *ret, uint32_t max);
/* The node's described jobs that run or await another attempt, stalled or not. */
uint32_t progress_list_described(struct env *env, struct stalled_job *ret, uint32_t max);
/* When a node starts: a simulation runs its earlier lives in the same process. */
void progress_forget_failed(struct env *env);

#endif
