/* admin/health/finding.c - see finding.h. */
#include "admin/health/finding.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/printable.h"

enum { LISTED_MAX = 10 /* Of one check, kind and node. */ };

#define NAME(id, name) [id] = (name),
#define IS_SET(id, name) [id] = true,
const char *const health_level_names[HEALTH_ERROR + 1] = {"OK", "WARN", "ERROR"};
const char *const health_check_names[HEALTH_CHECK_COUNT] = {HEALTH_CHECKS(NAME)};
const char *const subject_kind_names[SUBJECT_KINDS] = {"", CLUSTER_KINDS(NAME) TENANT_KINDS(NAME)};
static const bool is_of_tenant[SUBJECT_KINDS] = {TENANT_KINDS(IS_SET)};

enum subject_kind subject_kind_parse(const char *name)
{
    for (enum subject_kind kind = KIND_CLUSTER; kind < SUBJECT_KINDS; kind++)
        if (strcmp(subject_kind_names[kind], name) == 0)
            return kind;
    return KIND_NONE;
}

enum health_check health_check_parse(const char *name)
{
    enum health_check check = 0;

    while (check < HEALTH_CHECK_COUNT && strcmp(health_check_names[check], name) != 0)
        check++;
    return check;
}

struct health_subject subject_named(enum subject_kind kind, const char *format, ...)
{
    struct health_subject subject = {.kind = kind};
    va_list args;

    va_start(args, format);
    vsnprintf(subject.id, sizeof subject.id, format, args);
    va_end(args);
    printable_copy(subject.id, sizeof subject.id, slice_str(subject.id));
    return subject;
}

struct health_subject subject_on(uint32_t node, struct health_subject subject)
{
    subject.node = node;
    return subject;
}

struct health_subject subject_node(uint32_t node)
{
    return subject_on(node, subject_named(KIND_NODE, "%u", node));
}

struct health_subject subject_drive(uint32_t drive, uint32_t node)
{
    return subject_on(node, subject_named(KIND_DRIVE, "%u", drive));
}

bool subject_equal(const struct health_subject *a, const struct health_subject *b)
{
    return a->kind == b->kind && strcmp(a->id, b->id) == 0;
}

const char *subject_format(const struct health_subject *subject, char text[SUBJECT_TEXT_MAX])
{
    snprintf(text, SUBJECT_TEXT_MAX, "%s%s%s", subject_kind_names[subject->kind],
             subject->kind != KIND_NONE && subject->id[0] ? " " : "", subject->id);
    return text;
}

/* --- Lists. --- */

/* Users choose names, and other servers word errors. Neither may begin a line of its own or steer a terminal. */
static struct health_finding *copy_finding(const struct health_finding *finding)
{
    size_t cause_bytes = finding->cause ? strnlen(finding->cause, FINDING_TEXT_MAX - 1) + 1 : 0;
    size_t fix_bytes = finding->fix ? strnlen(finding->fix, FINDING_TEXT_MAX - 1) + 1 : 0;
    struct health_finding *copy = malloc(sizeof *copy + cause_bytes + fix_bytes);

    if (!copy)
        return NULL;
    char *texts = (char *)(copy + 1);
    *copy = *finding;
    if (finding->cause)
        copy->cause = printable_copy(texts, cause_bytes, slice_str(finding->cause));
    if (finding->fix)
        copy->fix = printable_copy(texts + cause_bytes, fix_bytes, slice_str(finding->fix));
    if (!finding->name)
        copy->name = health_check_names[finding->check];
    return copy;
}

/* 'before' NULL: at the start. */
static void add_after(struct finding_list *list, struct health_finding *before,
                      const struct health_finding *finding)
{
    struct health_finding *copy = copy_finding(finding), **link = before ? &before->next : &list->first;

    list->failed |= !copy;
    if (!copy)
        return;
    copy->next = *link;
    *link = copy;
    list->count++;
    if (!copy->next)
        list->last = copy;
    if (copy->level == HEALTH_ERROR)
        list->last_error = copy;
}

void finding_list_append(struct finding_list *list, const struct health_finding *finding)
{
    add_after(list, list->last, finding);
}

void finding_list_insert(struct finding_list *list, const struct health_finding *finding)
{
    add_after(list, finding->level == HEALTH_ERROR ? list->last_error : list->last, finding);
}

struct health_finding *finding_list_remove(struct finding_list *list, struct health_finding *finding)
{
    struct health_finding *before = NULL, **link = &list->first;

    for (; *link != finding; link = &before->next)
        before = *link;
    *link = finding->next;
    list->count--;
    if (list->last == finding)
        list->last = before;
    if (list->last_error == finding)
        list->last_error = before;
    free(finding);
    return *link;
}

bool finding_list_has(const struct finding_list *list, enum health_check check)
{
    for (const struct health_finding *f = list->first; f; f = f->next)
        if (f->check == check)
            return true;
    return false;
}

void finding_list_done(struct finding_list *list)
{
    for (struct health_finding *f = list->first, *next; f; f = next) {
        next = f->next;
        free(f);
    }
    *list = (struct finding_list){0};
}

void health_report_done(struct health_report *report)
{
    finding_list_done(&report->findings);
    finding_list_done(&report->near);
}

/* --- JSON. --- */

static json_t *encode_finding(const struct health_finding *f)
{
    const struct health_subject *subject = &f->subject;
    bool has_kind = subject->kind != KIND_NONE;
    char text[SUBJECT_TEXT_MAX];

    return json_pack(
        "{s:s, s:s, s:s*, s:s*, s:o*, s:s, s:s*, s:s*, s:o*}", "name", f->name, "subject",
        subject_format(subject, text), "subject_kind", has_kind ? subject_kind_names[subject->kind] : NULL,
        "subject_id", has_kind ? subject->id : NULL, "node",
        subject->node ? json_integer(subject->node) : NULL, "status", health_level_names[f->level], "cause",
        f->cause, "fix", f->fix, "grace_seconds", f->grace_s ? json_integer(f->grace_s) : NULL);
}

json_t *finding_list_encode(const struct finding_list *list)
{
    json_t *array = json_array();

    for (const struct health_finding *f = list->first; f; f = f->next)
        json_array_append_new(array, encode_finding(f));
    return array;
}

/* The findings of one check, kind and node. */
struct group {
    const struct health_finding *first;
    size_t count;
};

/* Returns the size of the finding's group so far. 'groups' ends with an empty one. */
static size_t count_in_group(struct group *groups, const struct health_finding *f)
{
    struct group *g = groups;

    while (g->first && (g->first->check != f->check || g->first->subject.kind != f->subject.kind ||
                        g->first->subject.node != f->subject.node))
        g++;
    if (!g->first)
        g->first = f;
    return ++g->count;
}

json_t *health_report_encode(const struct health_report *report)
{
    static const char *const room_losses[] = {
        [ROOM_LOSS_TOLERATED] = "tolerated", [ROOM_LOSS_TOLERATED_IN_PART] = "tolerated in part"};
    struct group *groups = calloc(report->findings.count + 1, sizeof *groups);
    json_int_t left_out[HEALTH_CHECK_COUNT] = {0};

    if (!groups)
        return NULL;
    json_t *listed = json_array(), *unlisted = NULL;
    for (const struct health_finding *f = report->findings.first; f; f = f->next) {
        if (!is_of_tenant[f->subject.kind] || count_in_group(groups, f) <= LISTED_MAX) {
            json_array_append_new(listed, encode_finding(f));
            continue;
        }
        unlisted = unlisted ? unlisted : json_object();
        json_object_set_new(unlisted, f->name, json_integer(++left_out[f->check]));
    }
    free(groups);
    return json_pack("{s:s, s:o, s:o*, s:s*}", "status", health_level_names[report->level], "checks", listed,
                     "unlisted", unlisted, "room_loss", room_losses[report->room_loss]);
}
