/* admin/alerts/watch.c - see watch.h. */
#include "admin/alerts/watch.h"

#include <stdlib.h>
#include <xxhash.h>

enum {
    WATCHED_MAX = 16384,
    RELAPSE_DELAYS = 30 /* A problem that returns within so many delays has relapsed. */
};

static bool make_room(struct alert_watch *watch)
{
    size_t capacity = watch->capacity ? 2 * watch->capacity : 16;

    if (watch->count < watch->capacity)
        return true;
    struct watched_problem *grown =
        capacity <= WATCHED_MAX ? realloc(watch->problems, capacity * sizeof *grown) : NULL;
    if (!grown)
        return false;
    watch->problems = grown;
    watch->capacity = capacity;
    return true;
}

/* Gives the place of a problem that is absent or routine to one that is neither. NULL: there is no such place. */
static struct watched_problem *evict_for(struct alert_watch *watch, const struct health_finding *finding)
{
    if (finding->grace_s || finding->level == HEALTH_OK)
        return NULL;
    /* The problems of the last look may still come in this one. */
    for (struct watched_problem *p = watch->problems; p < watch->problems + watch->count; p++)
        if (p->grace_s || (!p->finding && p->seen_s < watch->previous_s))
            return p;
    return NULL;
}

/* NULL: there is no room. Reports keep their order, so the search begins where the last one has ended. */
static struct watched_problem *find_or_add(struct alert_watch *watch, const struct health_finding *finding)
{
    const struct health_subject *subject = &finding->subject;
    uint64_t hash = XXH3_64bits_withSeed(subject->id, strlen(subject->id), finding->check);

    for (size_t i = 0, at = watch->last_found; i < watch->count; i++, at++) {
        at = at < watch->count ? at : 0;
        struct watched_problem *p = &watch->problems[at];
        if (p->hash == hash && p->check == finding->check && subject_equal(&p->subject, subject)) {
            watch->last_found = at;
            return p;
        }
    }
    struct watched_problem *added =
        make_room(watch) ? &watch->problems[watch->count++] : evict_for(watch, finding);
    if (added)
        *added = (struct watched_problem){hash, finding->check, *subject, .gone_s = watch->began_s,
                                          .near_s = watch->began_s};
    return added;
}

static void begin_anew(struct watched_problem *problem, int64_t now_s)
{
    problem->since_s = problem->level_since_s = now_s;
    problem->present_s = 0;
}

/* 'last_s' is the time of the look before. The report has the errors first, so a problem's first finding is its worst. */
static void follow_finding(struct watched_problem *problem, const struct health_finding *finding,
                           int64_t last_s, int64_t now_s, int64_t delay_s)
{
    if (problem->finding)
        return;
    bool seen_before = problem->level != HEALTH_OK;
    bool continues = seen_before && problem->seen_s == last_s;
    if (continues)
        problem->present_s += now_s - last_s;
    if (!continues && (!seen_before || now_s - problem->gone_s >= delay_s)) {
        problem->relapsed = seen_before && problem->present_s >= delay_s && !problem->grace_s &&
                            now_s - problem->gone_s < RELAPSE_DELAYS * delay_s;
        begin_anew(problem, now_s);
    }
    if (finding->grace_s < problem->grace_s)
        begin_anew(problem, now_s); /* The routine work has ended or failed, so a shorter wait begins. */
    if (finding->level != problem->level)
        problem->level_since_s = now_s;
    problem->finding = finding;
    problem->subject.node = finding->subject.node;
    problem->level = finding->level;
    problem->grace_s = finding->grace_s;
    problem->seen_s = now_s;
}

/* Dates the problems that have just gone, and forgets those that went long ago. */
static void follow_absences(struct alert_watch *watch, int64_t last_s, int64_t delay_s)
{
    int64_t kept_s = ALERT_GROUP_S + RELAPSE_DELAYS * delay_s;
    size_t kept = 0;

    for (size_t i = 0; i < watch->count; i++) {
        struct watched_problem *p = &watch->problems[i];

        if (!p->finding && p->level != HEALTH_OK && p->seen_s == last_s)
            p->gone_s = watch->now_s;
        if (p->finding || p->near || watch->now_s - p->gone_s < kept_s || watch->now_s - p->near_s < kept_s)
            watch->problems[kept++] = *p;
    }
    watch->count = kept;
}

void alert_watch_update(struct alert_watch *watch, struct health_report report, int64_t now_s,
                        int64_t delay_s)
{
    int64_t last_s = watch->now_s;
    struct watched_problem *problem;

    if (watch->blind || !watch->started)
        watch->began_s = now_s;
    health_report_done(&watch->report);
    watch->report = report;
    watch->started = true;
    watch->blind = false;
    watch->previous_s = last_s;
    watch->now_s = now_s;
    for (size_t i = 0; i < watch->count; i++) {
        problem = &watch->problems[i];
        if (problem->near)
            problem->near_s = now_s;
        problem->finding = NULL;
        problem->near = false;
    }
    for (const struct health_finding *f = report.findings.first; f; f = f->next) {
        problem = find_or_add(watch, f);
        if (problem)
            follow_finding(problem, f, last_s, now_s, delay_s);
        watch->blind |= !problem || f->check == CHECK_STARTING || f->check == CHECK_CONTROL_STORE_DOWN;
    }
    for (const struct health_finding *f = report.near.first; f; f = f->next)
        if ((problem = find_or_add(watch, f)))
            problem->near = true;
    if (watch->blind)
        watch->began_s = now_s;
    follow_absences(watch, last_s, delay_s);
}

void alert_watch_done(struct alert_watch *watch)
{
    health_report_done(&watch->report);
    free(watch->problems);
    *watch = (struct alert_watch){0};
}
