/* tests/fuzz/proxy/rest/rest_body_fuzz.c - bodies against a table, and filters by pairs. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "proxy/rest/rest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct rest_field inner_fields[] = { { .name = "n", REST_NUMBER, REST_REQUIRED, -5, 5 } };
static const struct rest_object inner = { REST_TABLE(inner_fields) };
static const struct rest_field fields[] = {
    { .name = "t", REST_TEXT, REST_REQUIRED, 1, 9 }, { .name = "u", REST_UUID, REST_NULL }, { .name = "n", REST_NUMBER, 0 },
    { .name = "b", REST_BOOL, 0 }, { .name = "p", REST_PAIRS, REST_NULL }, { .name = "o", REST_OBJECT, 0, .object = &inner },
    { .name = "w", REST_TEXT, 0, .words = "rw ro" },
};
static const struct rest_object object = { REST_TABLE(fields) };
static const struct rest_api api = { .name = "fuzz" };
static struct rest rest = { .api = &api };

/* What passes the table can be taken by its accessors. */
static void check_body(struct slice text)
{
    struct rest_call *call = calloc(1, sizeof *call);
    struct arena      arena;

    assert(call);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    call->arena = &arena;
    call->rest = &rest;
    if (json_parse(text, REST_BODY_MAX, &call->root, NULL) == 0) {
        call->body = call->root;
        if (rest_check(call, &object, call->body, "thing") == 0) {
            const char *t = rest_text(call, "t"), *w = rest_text(call, "w");
            struct rest_pairs pairs = { 0 };
            assert(t[0] && (w[0] == '\0' || strcmp(w, "rw") == 0 || strcmp(w, "ro") == 0));
            assert(rest_number(call, "n", INT64_MIN) != INT64_MIN || !rest_has(call, "n") || json_is_integer(json_object_get(call->body, "n")));
            if (rest_has(call, "p"))
                assert(rest_pairs_merge(call, pairs, json_object_get(call->body, "p"), &pairs) == 0);
        } else {
            assert(call->status == 400 && call->message[0] && http_valid_utf8(slice_str(call->message)));
        }
        json_decref(call->root);
    }
    arena_done(&arena);
    free(call);
}

static void check_dict(struct slice text)
{
    struct http_query pairs[4];
    struct arena      arena;
    uint32_t          count;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (rest_dict_parse(&arena, text, pairs, 4, &count)) {
        assert(count <= 4);
        for (uint32_t i = 0; i < count; i++)
            assert(pairs[i].name.size + pairs[i].value.size < text.size);
    }
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *copy = malloc(size + (size == 0));   /* Ends where the bytes end. */
    uint64_t us;
    bool     yes;

    if (!copy)
        return 0;
    memcpy(copy, data, size);
    check_body(slice_of(copy, size));
    check_dict(slice_of(copy, size));
    uuid_parse(slice_of(copy, size), NULL);
    rest_bool_parse(slice_of(copy, size), &yes);
    time_parse(slice_of(copy, size), &us);
    free(copy);
    return 0;
}
