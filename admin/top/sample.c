/* admin/top/sample.c - see sample.h. docs/formats/top-sample.md describes the message. */
#include "admin/top/sample.h"

#include <inttypes.h>
#include <stdlib.h>

enum { FIRST_CAPACITY = 64 };

const char *top_list_name(enum top_list list)
{
    static const char *const names[TOP_LISTS] = {"projects", "volumes", "buckets", "images", "jobs"};

    return names[list];
}

const char *top_key_text(uint64_t key, char out[TOP_KEY_TEXT_MAX])
{
    snprintf(out, TOP_KEY_TEXT_MAX, "%" PRIx64, key);
    return out;
}

struct top_sample *top_sample_new(void)
{
    struct top_sample *sample = calloc(1, sizeof *sample);

    if (!sample)
        return NULL;
    sample->names = json_object();
    sample->sharding = json_array();
    return sample->names && sample->sharding ? sample : top_sample_free(sample);
}

struct top_sample *top_sample_free(struct top_sample *sample)
{
    if (!sample)
        return NULL;
    for (uint32_t list = 0; list < TOP_LISTS; list++)
        free(sample->lists[list].at);
    json_decref(sample->names);
    json_decref(sample->sharding);
    free(sample);
    return NULL;
}

static void append_user(struct top_sample *sample, enum top_list list, struct top_user user)
{
    struct top_users *users = &sample->lists[list];

    if (users->count == users->capacity) {
        size_t capacity = users->capacity ? 2 * users->capacity : FIRST_CAPACITY;
        struct top_user *larger = reallocarray(users->at, capacity, sizeof *larger);
        if (!larger) {
            sample->failed = true;
            return;
        }
        users->at = larger;
        users->capacity = capacity;
    }
    users->at[users->count++] = user;
}

void top_sample_add_user(void *sample, enum flow_group group, uint64_t key, const struct flow_counts *counts)
{
    static const enum top_list list_of_kind[FLOW_SUBJECT_KINDS] = {[FLOW_SUBJECT_VOLUME] = TOP_VOLUMES,
                                                                   [FLOW_SUBJECT_BUCKET] = TOP_BUCKETS,
                                                                   [FLOW_SUBJECT_IMAGE] = TOP_IMAGES};
    struct top_user user = {key, *counts};

    if (group == FLOW_BY_PROJECT)
        append_user(sample, TOP_PROJECTS, user);
    else if (group == FLOW_BY_JOB)
        append_user(sample, TOP_JOBS, user);
    else if (flow_subject_kind(key) != FLOW_SUBJECT_NONE)
        append_user(sample, list_of_kind[flow_subject_kind(key)], user);
}

static int compare_keys(const void *a, const void *b)
{
    const struct top_user *x = a, *y = b;

    return (x->key > y->key) - (x->key < y->key);
}

static int compare_costs(const void *a, const void *b)
{
    const struct top_user *x = a, *y = b;
    uint64_t x_cost = flow_counts_cost(&x->counts), y_cost = flow_counts_cost(&y->counts);

    if (x_cost == y_cost)
        return compare_keys(a, b);
    return x_cost > y_cost ? -1 : 1;
}

void top_sample_rank(struct top_sample *sample, size_t rows)
{
    for (struct top_users *users = sample->lists; users < sample->lists + TOP_LISTS; users++) {
        size_t distinct = 1;

        if (users->count == 0)
            continue;
        qsort(users->at, users->count, sizeof *users->at, compare_keys);
        for (size_t i = 1; i < users->count; i++) {
            if (users->at[i].key == users->at[distinct - 1].key)
                flow_counts_add(&users->at[distinct - 1].counts, &users->at[i].counts);
            else
                users->at[distinct++] = users->at[i];
        }
        qsort(users->at, distinct, sizeof *users->at, compare_costs);
        users->count = distinct < rows ? distinct : rows;
    }
}

/* --- The message. --- */

/* Leaves out the zeros at the end. */
static json_t *encode_numbers(const uint64_t *numbers, size_t count)
{
    json_t *array = json_array();

    while (count > 0 && numbers[count - 1] == 0)
        count--;
    for (size_t i = 0; i < count; i++)
        json_array_append_new(array, json_integer((json_int_t)numbers[i]));
    return array;
}

static void add_numbers(uint64_t *sums, size_t count, const json_t *array)
{
    for (size_t i = 0; i < count; i++)
        sums[i] += (uint64_t)json_integer_value(json_array_get(array, i));
}

static json_t *encode_counts(const struct flow_counts *counts)
{
    return json_pack("[o, o]", encode_numbers(counts->operations, FLOW_RESOURCES),
                     encode_numbers(counts->bytes, FLOW_RESOURCES));
}

static void add_counts(struct flow_counts *sum, const json_t *encoded)
{
    add_numbers(sum->operations, FLOW_RESOURCES, json_array_get(encoded, 0));
    add_numbers(sum->bytes, FLOW_RESOURCES, json_array_get(encoded, 1));
}

static json_t *encode_waits(const struct flow_waits *waits)
{
    return json_pack("[I, o]", (json_int_t)waits->sum_ns, encode_numbers(waits->buckets, FLOW_WAIT_BUCKETS));
}

static void add_waits(struct flow_waits *sum, const json_t *encoded)
{
    add_numbers(&sum->sum_ns, 1, encoded);
    add_numbers(sum->buckets, FLOW_WAIT_BUCKETS, json_array_get(encoded, 1));
}

json_t *top_sample_encode(const struct top_sample *sample)
{
    json_t *message =
        json_pack("{s:[], s:O, s:O}", "classes", "names", sample->names, "sharding", sample->sharding);
    bool failed = sample->failed;
    char key[TOP_KEY_TEXT_MAX];

    for (const struct flow_class_usage *c = sample->classes; c < sample->classes + FLOW_CLASSES; c++) {
        json_t *encoded = json_pack("{s:o, s:o, s:o}", "counts", encode_counts(&c->counts), "drives",
                                    encode_waits(&c->waits[FLOW_AT_DRIVES]), "links",
                                    encode_waits(&c->waits[FLOW_AT_LINKS]));
        failed |= json_array_append_new(json_object_get(message, "classes"), encoded) != 0;
    }
    for (enum top_list list = 0; list < TOP_LISTS; list++) {
        json_t *users = json_object();
        for (size_t i = 0; i < sample->lists[list].count; i++) {
            const struct top_user *user = &sample->lists[list].at[i];
            failed |=
                json_object_set_new(users, top_key_text(user->key, key), encode_counts(&user->counts)) != 0;
        }
        failed |= json_object_set_new(message, top_list_name(list), users) != 0;
    }
    if (!failed)
        return message;
    json_decref(message);
    return NULL;
}

void top_add_message_classes(struct flow_class_usage classes[FLOW_CLASSES], const json_t *message)
{
    for (uint32_t c = 0; c < FLOW_CLASSES; c++) {
        const json_t *encoded = json_array_get(json_object_get(message, "classes"), c);

        add_counts(&classes[c].counts, json_object_get(encoded, "counts"));
        add_waits(&classes[c].waits[FLOW_AT_DRIVES], json_object_get(encoded, "drives"));
        add_waits(&classes[c].waits[FLOW_AT_LINKS], json_object_get(encoded, "links"));
    }
}

void top_sample_add_message(struct top_sample *sample, const json_t *message)
{
    top_add_message_classes(sample->classes, message);
    json_object_update_missing(sample->names, json_object_get(message, "names"));
    const json_t *moves = json_object_get(message, "sharding");
    for (size_t i = 0; i < json_array_size(moves) && i < TOP_SAMPLE_MOVES_MAX; i++)
        sample->failed |= json_array_append(sample->sharding, json_array_get(moves, i)) != 0;
    for (enum top_list list = 0; list < TOP_LISTS; list++) {
        json_t *users = json_object_get(message, top_list_name(list));
        void *at = json_object_iter(users);

        for (size_t i = 0; at && i < TOP_SAMPLE_ROWS_MAX; i++, at = json_object_iter_next(users, at)) {
            struct top_user user = {.key = strtoull(json_object_iter_key(at), NULL, 16)};
            add_counts(&user.counts, json_object_iter_value(at));
            if (list != TOP_JOBS || user.key < FLOW_JOBS)
                append_user(sample, list, user);
        }
    }
}
