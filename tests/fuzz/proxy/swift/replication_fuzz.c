/* What replication and container sync parse. Every parser gets every input. */
#include <assert.h>
#include <stdlib.h>

#include "proxy/object/brought_back.h"
#include "proxy/s3/replication.h"
#include "proxy/swift/sync.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ARENA_BYTES = 64 * 1024 * 1024 };

/* What is shown can be stored again, and is then shown in the same way. */
static void check_rules(struct arena *arena, struct slice text)
{
    struct text shown = {.limit = ARENA_BYTES}, again = {.limit = ARENA_BYTES};
    Rs__ReplicationRules *rules;
    const char *role;
    struct error err = {0};
    int rc = replication_parse(arena, text, &rules, &role, &shown, &err);

    assert(rc <= 0 || (rc < S3_CODE_END_ && err.text[0]));
    if (rc == 0) {
        for (size_t i = 0; i < rules->n_rules; i++)
            assert(rules->rules[i]->target[0] && s3_bucket_name_valid(slice_str(rules->rules[i]->bucket)));
        rc = replication_parse(arena, text_slice(&shown), &rules, &role, &again, &err);
        assert(rc == 0 && slice_equal(text_slice(&shown), text_slice(&again)));
    }
    text_done(&shown);
    text_done(&again);
}

static void check_manifest(struct arena *arena, struct slice text)
{
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    struct slice packed;
    uint64_t total = 0;

    if (sync_manifest_parse(arena, text, &meta, &packed) != 0)
        return;
    const Rs__SegmentList *list = RECORD_UNPACK(arena, rs__segment_list, packed);
    for (size_t i = 0; i < list->n_segments; i++) {
        assert(list->segments[i]->first + list->segments[i]->length <= list->segments[i]->size);
        total += list->segments[i]->length;
    }
    assert(total == meta.manifest_size && meta.manifest_etag.len == 32);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice text = slice_of(data, size);
    uint8_t version[VERSION_BYTES];
    struct arena arena;
    struct migrated_from origin;
    struct sync_to to;
    uint64_t us;

    arena_init(&arena, ARENA_BYTES);
    check_rules(&arena, text);
    check_manifest(&arena, text);
    (void)replica_header_parse(text, version, &us);
    if (migrated_from_parse(text, &origin))
        assert(origin.version[0] && strlen(origin.version) <= MIGRATED_VERSION_MAX && origin.etag.size);
    if (sync_timestamp_parse(text, &us))
        assert(us % 10 == 0);
    if (sync_to_parse(text, &to))
        assert(to.target[0] && strlen(to.target) <= REPLICATION_TARGET_MAX && to.container.size);
    arena_done(&arena);
    return 0;
}
