/* admin/alerts/message.c - see message.h. */
#include "admin/alerts/message.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unicode/utf8.h>

#include "base/printable.h"

#define ZERO_WIDTH_SPACE "\xe2\x80\x8b"
#define FENCE "```"
#define FILLER "This line fills the test to the size of a long alert.\n"

enum {
    TITLE_CHECKS = 3,
    FIELD_BYTES_MAX = 2048,
    NAME_BYTES_MAX = 100,
    OMITTED_BYTES_MAX = 160 /* Of the line that counts what does not fit. */
};

/* Text that is being written, and the size that the service will count for it. */
struct draft {
    const struct message_style *style;
    struct text text;
    size_t lines;
};

struct alert *alert_new(struct env *env, uint64_t cluster_id, enum health_level status, bool test)
{
    struct alert *alert = malloc(sizeof *alert);

    if (!alert)
        return NULL;
    *alert =
        (struct alert){.references = 1, .status = status, .time_s = env_wall(env) / NS_PER_S, .test = test};
    snprintf(alert->cluster, sizeof alert->cluster, "%016" PRIx64, cluster_id);
    return alert;
}

void alert_unref(struct alert *alert)
{
    if (!alert || --alert->references)
        return;
    news_done(&alert->news);
    free(alert->project);
    free(alert->project_id);
    free(alert);
}

void alert_identify(struct env *env, struct alert *alert, uint64_t *pending)
{
    if (*pending == 0)
        *pending = env_random64(env) >> 11 | 1; /* 53 bits, which every reader of JSON keeps. */
    alert->delivery_id = *pending;
}

json_t *alert_encode(const struct alert *alert)
{
    const struct news *news = &alert->news;
    json_t *cleared = json_array();

    for (const struct health_finding *f = news->cleared.first; f; f = f->next)
        json_array_append_new(cleared, json_string(f->name));
    return json_pack("{s:s, s:s, s:I, s:b, s:o, s:o, s:o, s:o*, s:o*, s:s*, s:s*}", "cluster", alert->cluster,
                     "status", health_level_names[alert->status], "time", (json_int_t)alert->time_s, "test",
                     alert->test, "problems", finding_list_encode(&news->problems), "cleared", cleared,
                     "recovered", finding_list_encode(&news->recovered), "node",
                     alert->project ? NULL : json_integer(alert->node), "resolved",
                     alert->project || alert->test ? NULL : finding_list_encode(&news->resolved),
                     "project_id", alert->project_id, "project", alert->project);
}

/* --- The title. --- */

/* Does a problem from 'first' on, and before 'problem', belong to the same check? */
static bool repeats_check(const struct health_finding *first, const struct health_finding *problem)
{
    while (strcmp(first->name, problem->name) != 0)
        first = first->next;
    return first != problem;
}

static void append(char *line, size_t capacity, const char *first, const char *second)
{
    size_t size = strlen(line);

    snprintf(line + size, capacity - size, "%s%s", first, second);
}

/* Appends ": a, b, c" for the first checks of the problems from 'first' on. */
static void append_checks(char *line, size_t capacity, const struct health_finding *first)
{
    size_t named = 0;

    for (const struct health_finding *f = first; f && named < TITLE_CHECKS; f = f->next)
        if (!repeats_check(first, f))
            append(line, capacity, named++ ? ", " : ": ", f->name);
}

const char *message_write_title(const struct alert *alert, char title[MESSAGE_TITLE_MAX])
{
    const struct news *news = &alert->news;

    snprintf(title, MESSAGE_TITLE_MAX, "Ringstack %s%s", health_level_names[alert->status],
             alert->test ? ": test" : "");
    append_checks(title, MESSAGE_TITLE_MAX, news->problems.first);
    if (!news->problems.count && (news->cleared.count || news->recovered.count))
        append(title, MESSAGE_TITLE_MAX, ": ", "a problem has cleared");
    for (char *c = title; *c; c++)
        if (!isalnum((uint8_t)*c) && !strchr(" :,_-", *c))
            *c = '?';
    return title;
}

/* --- Lines. --- */

static size_t size_of(const struct draft *d)
{
    return d->text.size + d->lines * d->style->line_bytes;
}

static void add(struct draft *d, const char *words)
{
    text_add(&d->text, slice_str(words));
    for (const char *c = words; *c; c++)
        d->lines += *c == '\n';
}

/* The @ of a mail address stays, so that the address can be copied. */
static bool begins_mention(const char *text, const char *at)
{
    static const char *const crowds[] = {"@all", "@channel", "@everyone", "@here", "@room"};

    for (size_t i = 0; i < sizeof crowds / sizeof *crowds; i++)
        if (slice_starts_nocase(slice_str(at), slice_str(crowds[i])))
            return true;
    return at == text || !isalnum((uint8_t)at[-1]);
}

/* Markdown reads "&#64;all" as a mention. */
static bool begins_entity(const char *at)
{
    const char *end = at + 1;

    while (*end == '#' || isalnum((uint8_t)*end))
        end++;
    return end > at + 1 && *end == ';';
}

/* A '<' begins Slack's links and mentions, and HTML. Mattermost makes a link of <ANYTHING|words>, even with a
 * zero-width space in it. */
static const char *escape_bracket(enum message_markup markup, const char *at)
{
    if (markup == MARKUP_SLACK || (markup == MARKUP_UNKNOWN && strchr(at, '|')))
        return "&lt;";
    return at[1] == ' ' ? NULL : "<" ZERO_WIDTH_SPACE;
}

/* NULL: the character stands for itself. */
static const char *escape_character(enum message_markup markup, const char *text, const char *at)
{
    if (markup == MARKUP_NONE)
        return NULL;
    switch (*at) {
    case '@':
        return begins_mention(text, at) ? "@" ZERO_WIDTH_SPACE : NULL;
    case '<':
        return escape_bracket(markup, at);
    case '>':
        return markup == MARKUP_SLACK ? "&gt;" : NULL;
    case '&':
        if (markup == MARKUP_SLACK)
            return "&amp;";
        return begins_entity(at) ? "&" ZERO_WIDTH_SPACE : NULL;
    case '`':
        return markup == MARKUP_CODE ? "'" : NULL;
    case ']': /* Markdown's [words](URL). */
        return at[1] == '(' ? "]" ZERO_WIDTH_SPACE : NULL;
    default:
        return NULL;
    }
}

/* Adds text that may hold a user's words: on one line, escaped, and cut between characters to about 'bytes_max'. */
static void add_escaped(struct draft *d, struct slice words, size_t bytes_max)
{
    char text[FIELD_BYTES_MAX + 8];
    bool roomy = d->style->bytes_max > MESSAGE_TEST_MAX;
    size_t end = d->text.size + (bytes_max < FIELD_BYTES_MAX && !roomy ? bytes_max : FIELD_BYTES_MAX);

    printable_copy(text, sizeof text, words);
    for (const char *at = text; *at; at++) {
        const char *escape = escape_character(d->style->markup, text, at);

        if (d->text.size >= end && !U8_IS_TRAIL(*at)) {
            add(d, "...");
            return;
        }
        text_add(&d->text, escape ? slice_str(escape) : slice_of(at, 1));
    }
}

static void add_field(struct draft *d, const char *before, const char *words, size_t bytes_max)
{
    add(d, before);
    add_escaped(d, slice_str(words), bytes_max);
}

/* Takes back what was added since 'before' if the draft has grown past 'limit'. */
static bool keep_if_fits(struct draft *d, const struct draft *before, size_t limit)
{
    if (size_of(d) <= limit)
        return true;
    d->text.size = before->text.size;
    d->lines = before->lines;
    return false;
}

/* Returns the first problem that does not fit, or NULL. Without 'all_fixes', only the first problem of each check has its fix. */
static const struct health_finding *add_problems(struct draft *d, const struct health_finding *first,
                                                 bool all_fixes, size_t limit)
{
    size_t field_max = (limit - size_of(d)) / 3;

    for (const struct health_finding *f = first; f; f = f->next) {
        const struct draft before = *d;

        add(d, health_level_names[f->level]);
        add_field(d, " ", f->name, NAME_BYTES_MAX);
        add_field(d, ": ", f->cause, field_max);
        if (all_fixes || !repeats_check(first, f))
            add_field(d, "\n  fix: ", f->fix, field_max);
        add(d, "\n");
        if (!keep_if_fits(d, &before, limit))
            return f;
    }
    return NULL;
}

static void fit_problems(struct draft *d, const struct alert *alert, size_t limit)
{
    const struct health_finding *first = alert->news.problems.first;
    const struct draft before = *d;
    char line[OMITTED_BYTES_MAX - 16];
    size_t count = 0;

    if (!add_problems(d, first, true, limit))
        return;
    keep_if_fits(d, &before, 0);
    const struct health_finding *omitted =
        add_problems(d, first, false, limit - OMITTED_BYTES_MAX - d->style->line_bytes);
    if (!omitted)
        return;
    for (const struct health_finding *f = omitted; f; f = f->next)
        count++;
    snprintf(line, sizeof line, "and %zu more%s", count, alert->project ? "" : " (see 'ringstack health')");
    append_checks(line, sizeof line, omitted);
    add_field(d, "", line, sizeof line);
    add(d, "\n");
}

static void fit_recoveries(struct draft *d, const struct news *news, size_t limit)
{
    const struct finding_list *lists[] = {&news->cleared, &news->recovered};
    size_t left = news->cleared.count + news->recovered.count;
    char subject[SUBJECT_TEXT_MAX], line[48];

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        for (const struct health_finding *f = lists[i]->first; f; f = f->next, left--) {
            const struct draft before = *d;

            if (lists[i] == &news->cleared) {
                add_field(d, "cleared: ", f->name, NAME_BYTES_MAX);
            } else {
                add_field(d, "cleared for ", subject_format(&f->subject, subject), NAME_BYTES_MAX);
                add_field(d, " only: ", f->name, NAME_BYTES_MAX);
            }
            add(d, "\n");
            if (keep_if_fits(d, &before, limit - sizeof line - d->style->line_bytes))
                continue;
            snprintf(line, sizeof line, "cleared: %zu more\n", left);
            add(d, line);
            return;
        }
    }
}

static void add_origin(struct draft *d, const struct alert *alert)
{
    if (alert->project) {
        assert(!alert->node); /* Tenants learn of no node. */
        add_field(d, "This alert is for the project ", alert->project, NAME_BYTES_MAX);
        add(d, ".\n");
        return;
    }
    add_field(d, "The health of cluster ", alert->cluster, NAME_BYTES_MAX);
    add_field(d, " is ", health_level_names[alert->status], NAME_BYTES_MAX);
    add(d, ", as node ");
    text_number(&d->text, alert->node);
    add(d, " sees it.\n");
}

/* A short test would pass where the alert that matters is refused for its size. */
static void fill_test(struct draft *d, size_t limit)
{
    while (!d->text.failed && size_of(d) + d->style->line_bytes + 1 < limit) {
        size_t room = limit - size_of(d) - d->style->line_bytes;

        text_add(&d->text, slice_of(FILLER, (room < strlen(FILLER) ? room : strlen(FILLER)) - 1));
        add(d, "\n");
    }
}

json_t *message_write_text(const struct alert *alert, const struct message_style *style)
{
    struct draft d = {style, .text = {.limit = style->bytes_max + 8 * FIELD_BYTES_MAX}}, end = d;
    const char *fence = style->markup == MARKUP_CODE ? FENCE : "";
    char title[MESSAGE_TITLE_MAX];

    assert(style->bytes_max >= MESSAGE_BYTES_MIN);
    if (style->titled) {
        add(&d, message_write_title(alert, title));
        add(&d, "\n");
    }
    add(&d, fence[0] ? FENCE "\n" : "");
    /* The end is written first, since what has cleared is told only once and must not be crowded out. */
    fit_recoveries(&end, &alert->news, style->bytes_max / (alert->news.problems.count ? 5 : 2));
    add_origin(&end, alert);
    size_t others = size_of(&end) + strlen(fence);
    fit_problems(&d, alert, style->bytes_max - others);
    text_add(&d.text, text_slice(&end.text));
    d.lines += end.lines;
    if (alert->test)
        fill_test(&d, (style->bytes_max < MESSAGE_TEST_MAX ? style->bytes_max : MESSAGE_TEST_MAX) -
                          strlen(fence));
    add(&d, fence);
    json_t *text = d.text.failed || end.text.failed ? NULL : json_stringn(d.text.data, d.text.size);
    text_done(&end.text);
    text_done(&d.text);
    return text;
}
