/* admin/activity/search.c - a search of the activity log: each node finds its newest matches, and the asker merges them. */
#include <inttypes.h>
#include <stdio.h>

#include "admin/activity/private.h"
#include "admin/node_ask.h"
#include "admin/proxy_call.h"
#include "base/typed.h"

enum { ASK_MS = 30000, PAGE_DEFAULT = 100, PAGE_BYTES_MAX = RPC_HEAD_MAX * 3 / 4 };

/* --- One node. --- */

struct search {
    const char *directory;
    struct activity_query query;
    json_t *page;
    int rc;
};

static void search(void *arg)
{
    struct search *s = arg;

    s->rc = activity_search(s->directory, &s->query, s->page);
}

/* Drops the oldest entries of a page that would not fit an answer. Returns whether it did. */
static bool cut_page(json_t *page)
{
    size_t count = 0, bytes = 0, had = json_array_size(page);

    while (count < had &&
           (bytes += json_dumpb(json_array_get(page, count), NULL, 0, JSON_COMPACT)) < PAGE_BYTES_MAX)
        count++;
    while (json_array_size(page) > count)
        json_array_remove(page, count);
    return count < had;
}

int activity_call_here(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct activity *a = cloud->services->activity;
    const json_t *words = json_object_get(request, "words");
    json_int_t limit = json_number_of(request, "limit");

    if (!a)
        return error_set(err, -E_UNAVAILABLE, "the node is starting");
    struct search s = {.directory = a->directory,
                       .query = {.from = json_text_of(request, "from"),
                                 .before = json_text_of(request, "before"),
                                 .project = json_text_of(request, "project"),
                                 .tenant = json_is_true(json_object_get(request, "tenant")),
                                 .limit = (uint32_t)limit}};
    if (limit < 1 || limit > ACTIVITY_PAGE_MAX || json_array_size(words) > ACTIVITY_WORDS_MAX ||
        (s.query.tenant && !s.query.project[0]))
        return error_set(err, -E_SYNTAX, "the search is malformed");
    const char **slot = activity_begin_search(&a->searches, s.query.tenant ? s.query.project : "");
    if (!slot)
        return error_set(err, -E_OVERLOAD, "too many searches are running; try again");
    for (size_t i = 0; i < json_array_size(words); i++)
        s.query.words[i] = json_string_value(json_array_get(words, i));

    activity_flush(a);
    s.page = json_array();
    int rc = s.page ? env_work(cloud->env, WORK_IO, search, &s) : -ENOMEM;
    *slot = NULL;
    rc = rc ? rc : s.rc;
    if (rc == 0)
        *ret_answer = json_pack("{s:O, s:b}", "entries", s.page, "cut", cut_page(s.page));
    json_decref(s.page);
    return rc ? error_set(err, rc, "the activity log: %s", error_text(rc)) : 0;
}

/* --- All nodes. --- */

/* Turns the member 'name', a time or an age, into the beginning of an ID. */
static int set_bound(struct cloud *cloud, const json_t *request, const char *name, json_t *query,
                     const char *bound, struct error *err)
{
    const char *text = json_text_of(request, name);
    uint64_t us, now_s = (uint64_t)(env_wall(cloud->env) / NS_PER_S), age_s;

    if (!text[0])
        return 0;
    if (typed_seconds(text, &age_s))
        us = age_s < now_s ? (now_s - age_s) * 1000000 : 0;
    else if (!time_parse(slice_str(text), &us))
        return error_set(err, -E_SYNTAX,
                         "'%s' must be an age such as 2h, a date, or a time such as 2030-01-31T12:00:00Z",
                         name);
    us = us < (UINT64_C(1) << 56) ? us : (UINT64_C(1) << 56) - 1;
    return json_object_set_new(query, bound, json_sprintf(ACTIVITY_TIME_FORMAT, us)) ? -ENOMEM : 0;
}

static int set_words(const json_t *request, json_t *query, struct error *err)
{
    struct slice rest = slice_str(json_text_of(request, "find"));
    json_t *words = json_array();
    size_t bars = 0;

    if (json_object_set_new(query, "words", words))
        return -ENOMEM;
    if (rest.size > ACTIVITY_FIND_BYTES_MAX)
        return error_set(err, -E_SYNTAX, "a search has at most %d bytes", ACTIVITY_FIND_BYTES_MAX);
    for (size_t i = 0; i < rest.size; i++)
        bars += rest.data[i] == '|';
    while (rest.size) {
        struct slice word = slice_cut(&rest, ' ');

        if (word.size && json_array_append_new(words, json_stringn((const char *)word.data, word.size)))
            return -ENOMEM;
    }
    if (json_array_size(words) > ACTIVITY_WORDS_MAX)
        return error_set(err, -E_SYNTAX, "a search has at most %d words", ACTIVITY_WORDS_MAX);
    if (json_array_size(words) + bars > ACTIVITY_ALTERNATIVES_MAX)
        return error_set(err, -E_SYNTAX, "a search has at most %d alternatives", ACTIVITY_ALTERNATIVES_MAX);
    return 0;
}

static int set_page(const json_t *request, json_t *query, struct error *err)
{
    const char *marker = json_text_of(request, "marker"), *text = json_text_of(request, "limit");
    const char *before = json_text_of(query, "before");
    uint64_t limit = PAGE_DEFAULT;

    if (text[0] && (!slice_u64(slice_str(text), &limit) || limit < 1 || limit > ACTIVITY_PAGE_MAX))
        return error_set(err, -E_SYNTAX, "'limit' must be from 1 to %d", ACTIVITY_PAGE_MAX);
    if (marker[0] && (strlen(marker) != ACTIVITY_ID_CHARS || marker[strspn(marker, "0123456789abcdef")]))
        return error_set(err, -E_SYNTAX, "'marker' must be the 'next' of an earlier answer");
    if (marker[0] && (!before[0] || strcmp(marker, before) < 0) &&
        json_object_set_new(query, "before", json_string(marker)))
        return -ENOMEM;
    return json_object_set_new(query, "limit", json_integer((json_int_t)limit)) ? -ENOMEM : 0;
}

struct merge {
    json_t *page;
    uint32_t limit, answers;
    char cut[ACTIVITY_ID_CHARS + 1]; /* Some node has left out entries before this ID. */
};

static void take_page(void *arg, uint32_t node, const json_t *answer)
{
    const json_t *entries = json_object_get(answer, "entries");
    struct merge *merge = arg;

    (void)node;
    merge->answers++;
    const char *last = json_text_of(json_array_get(entries, json_array_size(entries) - 1), "id");
    if (json_is_true(json_object_get(answer, "cut")) && strcmp(last, merge->cut) > 0)
        snprintf(merge->cut, sizeof merge->cut, "%s", last);
    for (size_t i = 0; i < json_array_size(entries); i++)
        activity_page_add(merge->page, json_array_get(entries, i), merge->limit);
}

WAITS static int ask_nodes(struct cloud *cloud, json_t *query, json_t **ret_answer, struct error *err)
{
    struct merge merge = {.page = json_array(), .limit = (uint32_t)json_number_of(query, "limit")};
    json_t *silent = node_ask_all(cloud, "activity", ASK_MS, query, take_page, &merge);
    size_t count = json_array_size(merge.page);

    while (count && strcmp(json_text_of(json_array_get(merge.page, count - 1), "id"), merge.cut) < 0)
        json_array_remove(merge.page, --count);
    const json_t *last = json_array_get(merge.page, (merge.cut[0] ? count : merge.limit) - 1);
    json_t *answer = json_pack(
        "{s:o, s:O?, s:o, s:b}", "entries", merge.page, "next", json_object_get(last, "id"), "running",
        activity_running(cloud, json_text_of(query, "project")), "complete", json_array_size(silent) == 0);

    if (!json_is_true(json_object_get(query, "tenant")))
        json_object_set(answer, "silent_nodes", silent);
    json_decref(silent);
    if (!merge.answers) {
        json_decref(answer);
        return error_set(err, -E_UNAVAILABLE, "no node could search its activity log; try again");
    }
    *ret_answer = answer;
    return answer ? 0 : -ENOMEM;
}

WAITS static int run(struct cloud *cloud, const json_t *request, const char *project, bool tenant,
                     json_t **ret_answer, struct error *err)
{
    json_t *query = json_pack("{s:s, s:b}", "project", project, "tenant", tenant);
    int rc = query ? set_words(request, query, err) : -ENOMEM;

    if (rc == 0)
        rc = set_bound(cloud, request, "since", query, "from", err);
    if (rc == 0)
        rc = set_bound(cloud, request, "until", query, "before", err);
    if (rc == 0)
        rc = set_page(request, query, err);
    if (rc == 0)
        rc = ask_nodes(cloud, query, ret_answer, err);
    json_decref(query);
    return rc;
}

int activity_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *project = json_text_of(request, "project");
    /* An ID is taken as it is, since the project may be deleted. */
    bool is_id = strlen(project) == 32 && !project[strspn(project, "0123456789abcdef")];

    if (project[0] && !is_id) {
        if (!cloud->services->identity)
            return error_set(err, -E_CONFLICT,
                             "give the project's ID, or run the command on a proxy that serves");
        int rc = proxy_call_project(cloud, project, &project, err);
        if (rc)
            return rc;
    }
    return run(cloud, request, project, false, ret_answer, err);
}

int activity_call_project(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    assert(json_text_of(request, "project")[0]);
    return run(cloud, request, json_text_of(request, "project"), true, ret_answer, err);
}
