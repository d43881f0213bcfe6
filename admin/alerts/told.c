/* admin/alerts/told.c - see told.h. */
#include "admin/alerts/told.h"

#include <stdlib.h>

#include "base/json.h"
#include "base/printable.h"

void told_add(struct told *told, const struct told_problem *problem)
{
    if (told->count == told->capacity) {
        size_t capacity = 2 * told->capacity + 4;
        struct told_problem *grown = realloc(told->problems, capacity * sizeof *grown);

        told->failed |= !grown;
        if (!grown)
            return;
        told->problems = grown;
        told->capacity = capacity;
    }
    told->problems[told->count++] = *problem;
}

void told_done(struct told *told)
{
    free(told->problems);
    *told = (struct told){0};
}

struct sent_state sent_state_copy(const struct sent_state *state)
{
    struct sent_state copy = *state;

    copy.told.problems = NULL;
    copy.told.count = copy.told.capacity = 0;
    for (size_t i = 0; i < state->told.count; i++)
        told_add(&copy.told, &state->told.problems[i]);
    return copy;
}

/* -1: the problem has no open alert. */
static int64_t find_told_at(const struct told *told, const struct told_problem *problem)
{
    for (size_t i = 0; i < told->count; i++)
        if (told->problems[i].check == problem->check &&
            subject_equal(&told->problems[i].subject, &problem->subject))
            return told->problems[i].at;
    return -1;
}

/* What 'base' had and 'mine' lacks, this node has cleared. To take that back would clear it again, and two proxies could
 * go on so without end. */
void sent_state_merge(struct sent_state *mine, const struct sent_state *stored, const struct sent_state *base,
                      uint32_t node)
{
    if (stored->by == node || strcmp(mine->to, stored->to) != 0)
        return;
    mine->told.failed |= stored->told.failed || base->told.failed;
    for (enum health_check check = 0; check < HEALTH_CHECK_COUNT; check++) {
        mine->open[check] |= stored->open[check] && !base->open[check];
        mine->told.overflowed[check] |= stored->told.overflowed[check] && !base->told.overflowed[check];
    }
    for (size_t i = 0; i < stored->told.count; i++) {
        const struct told_problem *theirs = &stored->told.problems[i];

        if (find_told_at(&mine->told, theirs) < 0 && theirs->at > find_told_at(&base->told, theirs))
            told_add(&mine->told, theirs);
    }
}

/* --- Reading. --- */

/* Release 0.4 stored a count for each check. For these checks it also stored the subjects, as in "node 2" or "policy p:". */
static const enum subject_kind old_kinds[HEALTH_CHECK_COUNT] = {
    [CHECK_STARTING] = KIND_NODE,
    [CHECK_NODE_DOWN] = KIND_NODE,
    [CHECK_ETCD_MEMBER_DOWN] = KIND_NODE,
    [CHECK_DRIVE_DOWN] = KIND_DRIVE,
    [CHECK_DRIVE_FULL] = KIND_DRIVE,
    [CHECK_DRIVE_NEARLY_FULL] = KIND_DRIVE,
    [CHECK_DATA_UNAVAILABLE] = KIND_POLICY,
    [CHECK_DATA_ENDANGERED] = KIND_POLICY,
    [CHECK_DATA_DEGRADED] = KIND_POLICY,
    [CHECK_DISPERSION] = KIND_POLICY,
    [CHECK_SERVERS_STRANDED] = KIND_SERVER,
    [CHECK_SERVERS_CRASHED] = KIND_SERVER,
    [CHECK_SERVERS_UNREACHABLE] = KIND_SERVER,
    [CHECK_HYPERVISOR_DOWN] = KIND_HOST,
    [CHECK_REPLICATION_BEHIND] = KIND_TARGET,
    [CHECK_BACKUPS_UNKNOWN] = KIND_TARGET,
    [CHECK_BACKUPS_BEHIND] = KIND_TARGET,
};

static void decode_old_check(struct told *told, enum health_check check, const json_t *record)
{
    struct told_problem problem = {check, SUBJECT_CLUSTER,
                                   json_number_of(record, "errors") ? HEALTH_ERROR : HEALTH_WARN,
                                   .at = json_number_of(record, "at")};
    json_t *subjects = json_object_get(record, "subjects");
    enum subject_kind kind = old_kinds[check];
    size_t before = told->count, suffix = kind == KIND_POLICY ? strlen(":") : 0;

    for (void *at = json_object_iter(subjects); at && kind != KIND_NONE;
         at = json_object_iter_next(subjects, at)) {
        struct slice id = slice_str(json_object_iter_key(at));

        if (!slice_is(slice_cut(&id, ' '), subject_kind_names[kind]) || id.size <= suffix)
            continue;
        problem.subject = subject_named(kind, "%.*s", SLICE_ARG(slice_of(id.data, id.size - suffix)));
        told_add(told, &problem);
    }
    problem.unnamed = (uint32_t)json_number_of(record, "count");
    if (told->count == before)
        told_add(told, &problem);
}

static void decode_check(struct told *told, enum health_check check, const json_t *record)
{
    const json_t *list = json_object_get(record, "told");

    if (!list)
        decode_old_check(told, check, record);
    told->overflowed[check] = json_is_true(json_object_get(record, "more"));
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct told_problem p = {.check = check};
        const char *kind = "", *id = "";
        json_int_t at = 0, node = 0;
        int error = 0, eased = 0, relapsed = 0;

        json_unpack(json_array_get(list, i), "{s:s, s:s, s:I, s?I, s?b, s?b, s?b}", "kind", &kind, "id", &id,
                    "at", &at, "node", &node, "error", &error, "eased", &eased, "relapsed", &relapsed);
        p.subject = subject_on((uint32_t)node, subject_named(subject_kind_parse(kind), "%s", id));
        p.level = error ? HEALTH_ERROR : HEALTH_WARN;
        p.at = at;
        p.eased = eased;
        p.relapsed = relapsed;
        if (p.subject.kind != KIND_NONE)
            told_add(told, &p);
    }
}

struct sent_state sent_state_decode(const json_t *record)
{
    struct sent_state state = {.partly = json_is_true(json_object_get(record, "partly")),
                               .by = (uint32_t)json_number_of(record, "by"),
                               .turn = (uint32_t)json_number_of(record, "turn"),
                               .delivery_id = (uint64_t)json_number_of(record, "delivery_id")};
    json_t *checks = json_object_get(record, "checks"), *open = json_object_get(record, "open");

    printable_copy(state.to, sizeof state.to, slice_str(json_text_of(record, "to")));
    printable_copy(state.error, sizeof state.error, slice_str(json_text_of(record, "error")));
    for (enum health_check check = 0; check < HEALTH_CHECK_COUNT; check++)
        state.open[check] = json_object_get(open, health_check_names[check]) != NULL;
    for (void *at = json_object_iter(checks); at; at = json_object_iter_next(checks, at)) {
        enum health_check check = health_check_parse(json_object_iter_key(at));

        if (check < HEALTH_CHECK_COUNT)
            decode_check(&state.told, check, json_object_iter_value(at));
    }
    return state;
}

/* --- Writing. --- */

static json_t *true_or_none(bool flag)
{
    return flag ? json_true() : NULL;
}

static json_t *encode_problem(const struct told_problem *p)
{
    return json_pack("{s:s, s:s, s:I, s:o*, s:o*, s:o*, s:o*}", "kind", subject_kind_names[p->subject.kind],
                     "id", p->subject.id, "at", (json_int_t)p->at, "node",
                     p->subject.node ? json_integer(p->subject.node) : NULL, "error",
                     true_or_none(p->level == HEALTH_ERROR), "eased", true_or_none(p->eased), "relapsed",
                     true_or_none(p->relapsed));
}

/* 'first' is the check's first problem. Problems whose subjects are not known yet stay a count. */
static json_t *encode_check(const struct told *told, const struct told_problem *first)
{
    json_t *list = json_array();
    json_int_t at = 0;

    for (const struct told_problem *p = first; p < told->problems + told->count; p++) {
        if (p->check != first->check)
            continue;
        json_array_append_new(list, encode_problem(p));
        at = p->at > at ? p->at : at;
    }
    if (!first->unnamed || json_array_size(list) > 1)
        return json_pack("{s:I, s:o, s:o*}", "at", at, "told", list, "more",
                         true_or_none(told->overflowed[first->check]));
    json_decref(list);
    return json_pack("{s:I, s:I, s:i}", "at", at, "count", (json_int_t)first->unnamed, "errors",
                     first->level == HEALTH_ERROR);
}

json_t *sent_state_encode(const struct sent_state *state)
{
    if (state->told.failed)
        return NULL;
    json_t *checks = json_object(), *open = json_object();
    bool encoded[HEALTH_CHECK_COUNT] = {0};

    for (size_t i = 0; i < state->told.count; i++) {
        const struct told_problem *p = &state->told.problems[i];

        if (!encoded[p->check])
            json_object_set_new(checks, health_check_names[p->check], encode_check(&state->told, p));
        encoded[p->check] = true;
    }
    for (enum health_check check = 0; check < HEALTH_CHECK_COUNT; check++)
        if (state->open[check])
            json_object_set_new(open, health_check_names[check], json_true());
    return json_pack("{s:o, s:o, s:s, s:b, s:s, s:I, s:I, s:o*}", "checks", checks, "open", open, "error",
                     state->error, "partly", state->partly, "to", state->to, "by", (json_int_t)state->by,
                     "turn", (json_int_t)state->turn, "delivery_id",
                     state->delivery_id ? json_integer((json_int_t)state->delivery_id) : NULL);
}
