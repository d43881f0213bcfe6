/* proxy/kms/upkeep.c - the hourly round: keys that nobody uses are deleted and rotated, too, when it is time. */
#include "base/log.h"
#include "control/pages.h"
#include "proxy/kms/private.h"

enum { PAGE = 200, PAGE_ARENA_MAX = 8 * 1024 * 1024 };

WAITS static int look(struct kms *kms, const struct control_entry *entry, struct arena *arena, struct error *err)
{
    ProtobufCAllocator allocator = arena_allocator_of(arena);
    Rs__KmsKey        *record;
    struct kms_key     key;
    int                rc;

    if (!memmem(entry->key.data, entry->key.size, "/key/", 5))
        return 0;
    record = rs__kms_key__unpack(&allocator, entry->value.size, entry->value.data);
    if (!record || !kms_due(kms, record))
        return 0;   /* What cannot be read is told to who uses it. */
    rc = kms_key_read(kms, slice_str(record->project), slice_str(record->id), true, arena, &key, err);
    return rc < 0 ? rc : 0;
}

int kms_upkeep(struct kms *kms, struct error *err)
{
    struct arena         arena;
    struct control_pages pages = { kms->options.control, SLICE(KMS_PREFIX), SLICE("kms0"), PAGE, .arena = &arena };
    int                  rc = 0, listing_rc = 0;

    arena_init(&arena, PAGE_ARENA_MAX);
    while (rc == 0 && control_next_page(&pages, &listing_rc))
        for (uint32_t i = 0; rc == 0 && i < pages.count; i++)
            rc = look(kms, &pages.entries[i], &arena, err);
    arena_done(&arena);
    return listing_rc ? kms_trouble(err, listing_rc, "the keys cannot be listed") : rc;
}

WAITS static void upkeep_task(void *arg)
{
    struct kms *kms = arg;

    while (task_sleep(KMS_UPKEEP_S * NS_PER_S) == 0) {
        struct error err = { 0 };
        int          rc = kms_upkeep(kms, &err);

        if (rc && rc != -ECANCELED)
            log_warn("kms.upkeep", "code=%s why=\"%s\"", error_name(rc), err.text);
    }
}

int kms_start(struct kms *kms, struct error *err)
{
    int rc = env_spawn(kms->options.env, "kms.upkeep", upkeep_task, kms);

    return rc ? kms_trouble(err, rc, "the upkeep of keys cannot start") : 0;
}
