/* admin/alerts/news.c - see news.h. */
#include "admin/alerts/news.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    GATHER_LEAST_S = 6, /* Health learns some facts only every 5 seconds. */
    GATHER_PART = 4,    /* Changes within this part of the delay share a message. */
    /* The next are multiples of the delay. */
    CAUSE_WAIT_DELAYS =
        10, /* A consequence waits so long for a cause that comes and goes, as in a rolling restart. */
    EFFECT_WAIT_DELAYS = 5,  /* The end of a cause waits so long for that of its consequences. */
    RELAPSE_HOLD_DELAYS = 10 /* A problem that has relapsed must stay away so long. */
};

/* While 'cause' has an open alert that is no milder, 'effect' gets no message of its own, and joins the next one.
 * That holds only for ALERT_GROUP_S after the cause's message or its end, since the effect may have another cause.
 * A check that is its own cause has many subjects for one fault. */
static const struct consequence {
    enum health_check effect, cause;
} consequences[] = {
    {CHECK_DRIVES_FILLING, CHECK_DRIVE_NEARLY_FULL},
    {CHECK_DRIVES_FILLING, CHECK_DRIVE_FULL},
    {CHECK_OUTAGE_CAPACITY, CHECK_DRIVES_FILLING},
    {CHECK_OUTAGE_CAPACITY, CHECK_DRIVE_NEARLY_FULL},
    {CHECK_OUTAGE_CAPACITY, CHECK_DRIVE_FULL},
    {CHECK_OUTAGE_CAPACITY, CHECK_NODE_DOWN}, /* The check is silent while a drive is away. */
    {CHECK_OUTAGE_CAPACITY, CHECK_DRIVE_DOWN},
    {CHECK_DRIVE_NEARLY_FULL, CHECK_DRIVE_NEARLY_FULL},
    {CHECK_DRIVE_NEARLY_FULL, CHECK_DRIVE_FULL},
    {CHECK_DRIVE_FULL, CHECK_DRIVE_FULL},
    {CHECK_GC_BACKLOG_GROWING, CHECK_NODE_DOWN},
    {CHECK_GC_BACKLOG_GROWING, CHECK_DRIVE_DOWN},
    {CHECK_GC_BACKLOG_GROWING, CHECK_DRIVE_FULL},

    {CHECK_DATA_DEGRADED, CHECK_DATA_DEGRADED},
    {CHECK_DATA_DEGRADED, CHECK_NODE_DOWN},
    {CHECK_DATA_DEGRADED, CHECK_DRIVE_DOWN},
    {CHECK_DATA_DEGRADED, CHECK_DRIVE_FULL},
    {CHECK_DATA_ENDANGERED, CHECK_DATA_ENDANGERED},
    {CHECK_DATA_ENDANGERED, CHECK_DATA_UNAVAILABLE},
    {CHECK_DATA_ENDANGERED, CHECK_NODE_DOWN},
    {CHECK_DATA_ENDANGERED, CHECK_DRIVE_DOWN},
    {CHECK_REBUILD_HELD_BACK, CHECK_REBUILD_HELD_BACK},
    {CHECK_REBUILD_HELD_BACK, CHECK_NODE_DOWN},
    {CHECK_DISPERSION, CHECK_NODE_DOWN},
    {CHECK_DISPERSION, CHECK_DRIVE_DOWN},
    {CHECK_SERVERS_UNREACHABLE, CHECK_NODE_DOWN},
    {CHECK_SERVERS_UNREACHABLE, CHECK_LINK_DOWN},
    {CHECK_SERVERS_UNREACHABLE, CHECK_DATA_UNAVAILABLE},
    {CHECK_FAILOVER_CAPACITY, CHECK_NODE_DOWN},

    {CHECK_PROBE_FAILING, CHECK_PROBE_FAILING},
    {CHECK_PROBE_FAILING, CHECK_DRIVE_FULL},
    {CHECK_PROBE_FAILING, CHECK_DATA_UNAVAILABLE},
    {CHECK_PROBE_FAILING, CHECK_CONTROL_STORE_DOWN},
    {CHECK_REQUESTS_FAILING, CHECK_REQUESTS_FAILING},
    {CHECK_REQUESTS_FAILING, CHECK_PROBE_FAILING},
    {CHECK_REQUESTS_FAILING, CHECK_NODE_DOWN},
    {CHECK_REQUESTS_FAILING, CHECK_DRIVE_FULL},
    {CHECK_REQUESTS_FAILING, CHECK_DATA_UNAVAILABLE},
    {CHECK_REQUESTS_FAILING, CHECK_CONTROL_STORE_DOWN},
    {CHECK_CONTROL_BACKUP_FAILING, CHECK_DRIVE_FULL},
    {CHECK_CONTROL_BACKUP_FAILING, CHECK_DATA_UNAVAILABLE},
    {CHECK_UNPROTECTED, CHECK_DRIVE_FULL},
    {CHECK_UNPROTECTED, CHECK_DATA_UNAVAILABLE},
};
enum { CONSEQUENCES = sizeof consequences / sizeof *consequences };

enum move { MOVE_NONE, MOVE_TELL, MOVE_CLEAR };

/* A problem that is watched, or was told, or both. */
struct item {
    struct item *next;                     /* Of the same check. */
    const struct watched_problem *watched; /* NULL: this process has not seen the problem lately. */
    struct told_problem told;              /* The level HEALTH_OK: nothing was told. */
    enum move move;
};

struct check {
    struct check *next; /* In the order in which the checks got their first items. */
    struct item *items, *last;
    /* The sums of the items. */
    enum health_level told;    /* The worst of the open alerts. */
    int64_t told_at;           /* The latest of the open alerts. */
    int64_t ended_s;           /* When the last of their problems ended. */
    int64_t gone_s;            /* Likewise, though the subject may be near the threshold still. */
    enum health_level active;  /* The worst of the problems that are present, or have only just gone. */
    enum health_level pending; /* The worst of those that were not told. */
    bool routine;              /* Routine work causes one of those. */
};

/* One call of news_gather(). */
struct round {
    const struct alert_watch *watch;
    int64_t wall_s, delay_s, gather_s;
    struct item *spare;
    struct check by_id[HEALTH_CHECK_COUNT], *checks, **end;
    /* The rows of 'consequences' of which both checks have items. */
    struct link {
        const struct check *effect, *cause;
    } links[CONSEQUENCES];
    size_t link_count;
};

#define EACH_ITEM(check, item, round)                                                                        \
    for (struct check * (check) = (round)->checks; (check); (check) = (check)->next)                         \
        for (struct item * (item) = (check)->items; (item); (item) = (item)->next)

static enum health_level worse_of(enum health_level a, enum health_level b)
{
    return a > b ? a : b;
}

static bool is_present(const struct item *item)
{
    return item->watched && item->watched->finding;
}

static bool stays_open(const struct item *item)
{
    return item->told.level != HEALTH_OK && item->move != MOVE_CLEAR;
}

static int64_t seconds_since(const struct round *r, int64_t time_s)
{
    return r->watch->now_s - time_s;
}

/* Since when an absent problem has been neither present nor near its threshold. */
static int64_t ended_s(const struct round *r, const struct item *item)
{
    const struct watched_problem *w = item->watched;

    if (!w)
        return r->watch->began_s;
    return w->gone_s > w->near_s ? w->gone_s : w->near_s;
}

static bool is_routine(const struct round *r, const struct item *item)
{
    return !r->watch->ungrouped && item->watched &&
           seconds_since(r, item->watched->since_s) < item->watched->grace_s;
}

/* Is the problem present, or was it so lately that it may return? */
static bool is_active(const struct round *r, const struct item *item)
{
    const struct watched_problem *w = item->watched;

    if (!w || w->level == HEALTH_OK)
        return false;
    return w->finding ||
           seconds_since(r, w->gone_s) < (item->told.relapsed ? RELAPSE_HOLD_DELAYS : 1) * r->delay_s;
}

static void sum_up(struct round *r)
{
    for (struct check *check = r->checks; check; check = check->next)
        check->told = check->active = check->pending = HEALTH_OK;
    EACH_ITEM(check, item, r) {
        check->told = worse_of(check->told, item->told.level);
        if (item->told.level != HEALTH_OK && item->told.at > check->told_at)
            check->told_at = item->told.at;
        if (item->told.level != HEALTH_OK && ended_s(r, item) > check->ended_s)
            check->ended_s = ended_s(r, item);
        if (item->told.level != HEALTH_OK && item->watched && item->watched->gone_s > check->gone_s)
            check->gone_s = item->watched->gone_s;
        if (!is_active(r, item))
            continue;
        if (item->told.level == HEALTH_OK && is_routine(r, item)) {
            check->routine = true;
            continue;
        }
        check->active = worse_of(check->active, item->watched->level);
        if (item->told.level == HEALTH_OK)
            check->pending = worse_of(check->pending, item->watched->level);
    }
}

static void link_checks(struct round *r)
{
    for (size_t i = 0; i < CONSEQUENCES && !r->watch->ungrouped; i++) {
        struct link link = {&r->by_id[consequences[i].effect], &r->by_id[consequences[i].cause]};

        if (link.effect->items && link.cause->items)
            r->links[r->link_count++] = link;
    }
}

/* --- Problems to tell. --- */

/* Does the recipient lack this problem, or its present level? */
static bool is_untold(const struct round *r, const struct item *item)
{
    if (!is_present(item) || is_routine(r, item))
        return false;
    return item->watched->level > (item->told.eased ? HEALTH_WARN : item->told.level);
}

/* A problem that comes and goes counts once it has been present for half of the delay in all. */
static bool has_lasted(const struct round *r, const struct item *item)
{
    const struct watched_problem *w = item->watched;

    return seconds_since(r, item->told.level == HEALTH_OK ? w->since_s : w->level_since_s) >= r->delay_s &&
           2 * w->present_s >= r->delay_s;
}

/* The end of a cause counts too, since a repair follows it. */
static bool is_recent(const struct round *r, const struct check *cause)
{
    return llabs(r->wall_s - cause->told_at) < ALERT_GROUP_S ||
           (cause->active == HEALTH_OK && cause->gone_s && seconds_since(r, cause->gone_s) < ALERT_GROUP_S);
}

static bool is_explained(const struct round *r, const struct check *check, const struct item *item)
{
    for (const struct link *link = r->links; link < r->links + r->link_count; link++)
        if (link->effect == check && link->cause->told >= item->watched->level && is_recent(r, link->cause))
            return true;
    return false;
}

static bool awaits_cause(const struct round *r, const struct check *check, const struct item *item)
{
    enum health_level level = item->watched->level;
    bool may_wait = seconds_since(r, item->watched->since_s) < CAUSE_WAIT_DELAYS * r->delay_s;

    for (const struct link *link = r->links; link < r->links + r->link_count; link++) {
        if (link->effect != check || link->cause == check)
            continue;
        if ((may_wait && link->cause->pending >= level) || (link->cause->routine && level == HEALTH_WARN))
            return true;
    }
    return false;
}

static bool is_due(const struct round *r, const struct check *check, const struct item *item)
{
    if (!is_present(item) || !has_lasted(r, item))
        return false;
    if (item->told.level != HEALTH_OK && llabs(r->wall_s - item->told.at) >= ALERT_REPEAT_S)
        return true;
    return is_untold(r, item) && !is_explained(r, check, item) && !awaits_cause(r, check, item);
}

static uint32_t count_open(const struct check *check)
{
    uint32_t count = 0;

    for (const struct item *item = check->items; item; item = item->next)
        count += stays_open(item);
    return count;
}

/* A path that drops large packets makes a node seem down some time before a probe finds the true cause. */
static bool awaits_path(const struct round *r, int64_t first_s)
{
    if (r->watch->ungrouped || seconds_since(r, first_s) >= 2 * r->delay_s + r->gather_s)
        return false;
    for (const struct item *item = r->by_id[CHECK_LARGE_PACKETS_DROPPED].items; item; item = item->next)
        if (is_untold(r, item) && !has_lasted(r, item))
            return true;
    return false;
}

/* Has a problem begun so soon after 'first_s' that the message should wait for it? */
static bool awaits_neighbour(const struct round *r, int64_t first_s)
{
    if (seconds_since(r, first_s) >= r->delay_s + r->gather_s)
        return false;
    EACH_ITEM(check, item, r)
        if (is_untold(r, item) && !has_lasted(r, item) && item->watched->since_s <= first_s + r->gather_s)
            return true;
    return false;
}

/* Marks the due problems, or those that 'join' a message because their cause has an alert. Returns whether any was. */
static bool mark_problems(struct round *r, bool join)
{
    bool any = false;

    for (struct check *check = r->checks; check; check = check->next) {
        uint32_t open = count_open(check);

        for (struct item *item = check->items; item; item = item->next) {
            if (!(join ? is_untold(r, item) && is_explained(r, check, item) : is_due(r, check, item)))
                continue;
            if (item->told.level == HEALTH_OK && open++ >= ALERT_SUBJECTS_MAX)
                continue;
            /* A consequence returns with every new cause, which is no flapping of its own. */
            if (item->told.level == HEALTH_OK)
                item->told.relapsed = item->watched->relapsed && !join && !r->watch->ungrouped;
            item->move = MOVE_TELL;
            item->told.unnamed = 0;
            item->told.eased = item->told.level > item->watched->level;
            item->told.level = worse_of(item->told.level, item->watched->level);
            item->told.at = r->wall_s;
            any = true;
        }
    }
    return any;
}

static void choose_problems(struct round *r)
{
    int64_t first_s = INT64_MAX;

    EACH_ITEM(check, item, r) {
        if (is_due(r, check, item) && item->watched->since_s < first_s)
            first_s = item->watched->since_s;
        if (item->told.level == HEALTH_ERROR && is_present(item) && item->watched->level == HEALTH_WARN &&
            seconds_since(r, item->watched->level_since_s) >= RELAPSE_HOLD_DELAYS * r->delay_s)
            item->told.eased = true;
    }
    if (first_s == INT64_MAX || awaits_neighbour(r, first_s) || awaits_path(r, first_s) ||
        !mark_problems(r, false))
        return;
    sum_up(r);
    mark_problems(r, true);
    sum_up(r);
}

/* --- Problems that have ended. --- */

/* Health cannot see what is on a node that is down, nor the state of a drive that is down. Servers and routers move on. */
static bool hides(const struct item *other, const struct item *item)
{
    const struct health_subject *subject = &item->told.subject;
    bool same = subject_equal(subject, &other->told.subject);

    if (other->told.check == CHECK_DRIVE_DOWN)
        return same;
    if (other->told.check == CHECK_WEBHOOK_FULL)
        return same && item->told.check == CHECK_WEBHOOK_BEHIND;
    if (other->told.check != CHECK_NODE_DOWN || subject->kind == KIND_SERVER ||
        subject->kind == KIND_ROUTER || subject->kind == KIND_SHARE)
        return false;
    return subject->node ? subject->node == other->told.subject.node : subject->kind == KIND_DRIVE;
}

static bool is_hidden(const struct round *r, const struct item *item)
{
    static const enum health_check hiding[] = {CHECK_NODE_DOWN, CHECK_DRIVE_DOWN, CHECK_WEBHOOK_FULL};

    for (size_t i = 0; i < sizeof hiding / sizeof *hiding; i++)
        for (const struct item *other = r->by_id[hiding[i]].items; other; other = other->next)
            if (hiding[i] != item->told.check && is_active(r, other) && hides(other, item))
                return true;
    return false;
}

static bool has_active_cause(const struct round *r, const struct check *effect)
{
    for (const struct link *link = r->links; link < r->links + r->link_count; link++)
        if (link->effect == effect && link->cause != effect && link->cause->active != HEALTH_OK)
            return true;
    return false;
}

/* Has the check just passed again, while a consequence goes on that nothing else explains? */
static bool awaits_effects(const struct round *r, const struct check *cause)
{
    if (cause->told == HEALTH_OK || cause->active != HEALTH_OK ||
        seconds_since(r, cause->ended_s) >= EFFECT_WAIT_DELAYS * r->delay_s)
        return false;
    for (const struct link *link = r->links; link < r->links + r->link_count; link++)
        if (link->cause == cause && link->effect->active != HEALTH_OK && !has_active_cause(r, link->effect))
            return true;
    return false;
}

/* A cause and its consequences end in one message. A problem that has only turned into a worse one has not ended. */
static bool awaits_relative(const struct round *r, const struct check *check, const struct item *item)
{
    int64_t ended_for_s = seconds_since(r, ended_s(r, item));

    for (const struct link *link = r->links; link < r->links + r->link_count; link++) {
        if (link->effect != check)
            continue;
        if (link->cause->active >= item->told.level && (link->cause != check || ended_for_s < ALERT_GROUP_S))
            return true;
        if (awaits_effects(r, link->cause))
            return true;
    }
    /* The check must not be called cleared just before its next subject is told. */
    if (ended_for_s < EFFECT_WAIT_DELAYS * r->delay_s && check->pending != HEALTH_OK &&
        count_open(check) == 1)
        return true;
    return awaits_effects(r, check);
}

static bool is_gone(const struct item *item)
{
    return item->told.level != HEALTH_OK && !is_present(item) && !(item->watched && item->watched->near);
}

static bool has_ended(const struct round *r, const struct check *check, const struct item *item)
{
    return is_gone(item) && !is_active(r, item) && seconds_since(r, ended_s(r, item)) >= r->delay_s &&
           !is_hidden(r, item) && !awaits_relative(r, check, item);
}

static void choose_endings(struct round *r)
{
    int64_t last_s = INT64_MIN, first_s = INT64_MAX;

    EACH_ITEM(check, item, r)
        if (has_ended(r, check, item) && ended_s(r, item) < first_s)
            first_s = ended_s(r, item);
    if (first_s == INT64_MAX)
        return;
    EACH_ITEM(check, item, r)
        if (is_gone(item) && ended_s(r, item) <= first_s + r->gather_s && ended_s(r, item) > last_s)
            last_s = ended_s(r, item);
    if (seconds_since(r, last_s) < r->delay_s)
        return;
    EACH_ITEM(check, item, r)
        if (has_ended(r, check, item))
            item->move = MOVE_CLEAR;
}

/* --- The items. --- */

static struct item *add_item(struct round *r, enum health_check id, const struct health_subject *subject)
{
    struct check *check = &r->by_id[id];
    struct item *item = r->spare++;

    item->told = (struct told_problem){.check = id, .subject = *subject};
    if (check->last) {
        check->last->next = item;
    } else {
        check->items = item;
        *r->end = check;
        r->end = &check->next;
    }
    check->last = item;
    return item;
}

/* Lets the check's present problems count as told, unless there are more than were counted. Returns whether they do. */
static bool adopt_unnamed(struct check *check, const struct told_problem *told)
{
    uint32_t present = 0;

    for (const struct item *item = check->items; item; item = item->next)
        present += is_present(item);
    if (present == 0 || present > told->unnamed)
        return false;
    for (struct item *item = check->items; item; item = item->next) {
        if (!is_present(item))
            continue;
        item->told.level = item->watched->level == HEALTH_WARN ? HEALTH_WARN : told->level;
        item->told.at = told->at;
    }
    return true;
}

static void add_told(struct round *r, const struct told_problem *told)
{
    struct item *item = r->by_id[told->check].items;

    if (told->unnamed && adopt_unnamed(&r->by_id[told->check], told))
        return;
    while (item && !subject_equal(&item->told.subject, &told->subject))
        item = item->next;
    if (!item)
        item = add_item(r, told->check, &told->subject);
    uint32_t node = item->told.subject.node;
    item->told = *told;
    if (node)
        item->told.subject.node = node;
}

/* --- The message. --- */

static void list_findings(const struct item *item, struct news *news)
{
    for (const struct health_finding *f = item->watched->finding; f; f = f->next)
        if (f->check == item->told.check && subject_equal(&f->subject, &item->told.subject))
            finding_list_insert(&news->problems, f);
}

/* One finding stands for the subjects that have no room in the record. Returns whether there are such subjects. */
static bool list_overflow(const struct round *r, const struct check *check, bool was_told, struct news *news)
{
    enum health_level worst = HEALTH_OK;
    bool repeats = false;
    uint32_t count = 0;
    char cause[48];

    for (const struct item *item = check->items; item; item = item->next) {
        repeats |= item->move == MOVE_TELL;
        if (item->told.level != HEALTH_OK || !is_untold(r, item) || !has_lasted(r, item))
            continue;
        count++;
        worst = worse_of(worst, item->watched->level);
    }
    if (count == 0 || count_open(check) < ALERT_SUBJECTS_MAX)
        return false;
    snprintf(cause, sizeof cause, "%u more have this problem", count);
    if (!was_told || repeats)
        finding_list_insert(&news->problems,
                            &(struct health_finding){(enum health_check)(check - r->by_id), worst,
                                                     SUBJECT_CLUSTER, "they are named as the others clear",
                                                     .cause = cause});
    return true;
}

static void list_ending(const struct check *check, const struct item *item, struct news *news)
{
    const struct health_finding ending = {item->told.check, item->told.level,
                                          .subject = subject_on(0, item->told.subject)};

    finding_list_append(&news->resolved, &ending);
    if (count_open(check))
        finding_list_append(&news->recovered, &ending);
    else if (!finding_list_has(&news->cleared, ending.check))
        finding_list_append(&news->cleared, &ending);
}

/* Returns what the recipient knows after the news. 'settled': the watch has had the time to see every problem. */
static struct told list_news(const struct round *r, const struct told *before, bool settled,
                             struct news *news)
{
    struct told after = {.failed = before->failed};

    EACH_ITEM(check, item, r) {
        /* A mere count gives way to the problems that are named. */
        if (item->told.unnamed && count_open(check) > stays_open(item))
            item->told.level = HEALTH_OK;
        else if (item->move == MOVE_TELL)
            list_findings(item, news);
        else if (item->move == MOVE_CLEAR)
            list_ending(check, item, news);
        if (stays_open(item))
            told_add(&after, &item->told);
    }
    for (const struct check *check = r->checks; check; check = check->next) {
        bool was_told = before->overflowed[check - r->by_id];

        after.overflowed[check - r->by_id] =
            list_overflow(r, check, was_told, news) || (was_told && !settled);
    }
    return after;
}

static int64_t gather_seconds(int64_t delay_s)
{
    int64_t least_s = delay_s < GATHER_LEAST_S ? delay_s : GATHER_LEAST_S;

    return delay_s / GATHER_PART > least_s ? delay_s / GATHER_PART : least_s;
}

int news_gather(struct news *news, const struct alert_watch *watch, struct told *told, int64_t wall_s,
                int64_t delay_s)
{
    struct item *items = calloc(watch->count + told->count + 1, sizeof *items);
    struct round r = {watch, wall_s, delay_s, gather_seconds(delay_s), items, .end = &r.checks};
    bool settled = !watch->blind && watch->now_s - watch->began_s >= delay_s;

    if (!items)
        return -ENOMEM;
    for (size_t i = 0; i < watch->count; i++)
        add_item(&r, watch->problems[i].check, &watch->problems[i].subject)->watched = &watch->problems[i];
    for (size_t i = 0; i < told->count; i++)
        add_told(&r, &told->problems[i]);
    link_checks(&r);
    sum_up(&r);
    choose_problems(&r);
    if (settled)
        choose_endings(&r);
    struct told after = list_news(&r, told, settled, news);
    free(items);
    if (after.failed || news->problems.failed || news->resolved.failed || news->recovered.failed ||
        news->cleared.failed) {
        told_done(&after);
        return -ENOMEM;
    }
    told_done(told);
    *told = after;
    return 0;
}

/* Keeps the errors. With 'open', keeps only those of the open checks. */
static void keep_errors(struct finding_list *list, const bool *open)
{
    for (struct health_finding *f = list->first; f;)
        f = f->level == HEALTH_ERROR && (!open || open[f->check]) ? f->next : finding_list_remove(list, f);
}

bool news_filter(struct news *news, enum health_level least, bool open[HEALTH_CHECK_COUNT])
{
    if (least == HEALTH_ERROR) {
        keep_errors(&news->problems, NULL);
        keep_errors(&news->resolved, open);
        keep_errors(&news->recovered, open);
    }
    for (struct health_finding *f = news->cleared.first; f;) {
        bool wanted = open[f->check] || least < HEALTH_ERROR;

        open[f->check] = false;
        f = wanted ? f->next : finding_list_remove(&news->cleared, f);
    }
    for (const struct health_finding *f = news->problems.first; f; f = f->next)
        open[f->check] = true;
    return news->problems.count || news->cleared.count || news->recovered.count;
}

void news_done(struct news *news)
{
    finding_list_done(&news->problems);
    finding_list_done(&news->resolved);
    finding_list_done(&news->recovered);
    finding_list_done(&news->cleared);
}
