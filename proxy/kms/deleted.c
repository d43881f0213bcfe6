/* proxy/kms/deleted.c - see deleted.h. */
#include "proxy/kms/deleted.h"

#include "base/log.h"
#include "control/pages.h"
#include "proxy/kms/private.h"

enum { PAGE = 200, PAGE_ARENA_MAX = 32 * 1024 * 1024 };

int kms_find_for_restore(struct kms *kms, struct slice blob, struct arena *arena, struct kms_key *ret_key,
                         struct error *err)
{
    struct slice id = kms_id_of_blob(blob);

    /* A deleted key never returns, and only a record that exists is cached. */
    if (id.size && kms_deleted_read(kms, id, true, arena, ret_key) == 0)
        return 0;
    int rc = kms_find_by_blob(kms, blob, arena, ret_key, err);
    if (rc != KMS_NOT_FOUND)
        return rc;
    rc = kms_deleted_read(kms, id, false, arena, ret_key);
    if (rc == -ENOENT)
        return error_set(err, KMS_NOT_FOUND, "its KMS key %.*s is deleted", SLICE_ARG(id));
    return rc ? kms_trouble(err, rc, "the key cannot be read") : 0;
}

WAITS static int destroy_key(struct kms *kms, const struct control_entry *entry, const Rs__KmsKey *key,
                             struct arena *arena)
{
    struct kms_write write;

    kms_write_begin(&write, kms, arena);
    kms_write_record(&write, entry->key, entry->mod_revision, NULL);
    int rc = kms_write_commit(&write);
    if (rc == 0)
        log_info("kms.destroyed", "id=%s project=%s", key->id, key->project);
    return rc == -E_CONDITION ? 0 : rc;
}

int kms_destroy_deleted(struct kms *kms, bool (*is_needed)(void *ctx, const Rs__KmsKey *key), void *ctx)
{
    struct arena arena;
    struct control_pages pages = {kms->options.control, SLICE(KMS_DELETED "/"), SLICE(KMS_DELETED "0"), PAGE,
                                  .arena = &arena};
    int rc = 0;

    arena_init(&arena, PAGE_ARENA_MAX);
    while (rc == 0 && control_next_page(&pages, &rc)) {
        for (uint32_t i = 0; rc == 0 && i < pages.count; i++) {
            const Rs__KmsKey *key = record_unpack(&arena, &rs__kms_key__descriptor, pages.entries[i].value);

            if (key && !is_needed(ctx, key))
                rc = destroy_key(kms, &pages.entries[i], key, &arena);
        }
    }
    arena_done(&arena);
    return rc;
}
