/* proxy/kms/project.c - see project.h. */
#include "proxy/kms/project.h"

#include <stdio.h>

#include "control/pages.h"
#include "proxy/kms/private.h"

enum { PAGE = 200, PAGE_ARENA_MAX = 16 * 1024 * 1024, WAITING_DAYS = 30 };

WAITS static int schedule(struct kms *kms, const Rs__KmsKey *record, struct arena *arena, struct error *err)
{
    struct kms_write write;
    struct kms_key key;
    int rc = kms_key_read(kms, slice_str(record->project), slice_str(record->id), true, arena, &key, err);

    if (rc != 0)
        return rc == KMS_NOT_FOUND ? 0 : rc;
    key.record->state = RS__KMS_KEY__STATE__PENDING_DELETION;
    key.record->deletion_s = kms_now_s(kms) + (int64_t)WAITING_DAYS * KMS_DAY_S;
    kms_write_begin(&write, kms, arena);
    kms_write_key(&write, &key);
    return kms_write_commit(&write);
}

WAITS static int each_key(struct kms *kms, const char *project, bool deletes, uint64_t *ret_keys,
                          struct error *err)
{
    char from[CONTROL_KEY_MAX], to[CONTROL_KEY_MAX];
    struct arena arena;
    int rc = 0;

    snprintf(from, sizeof from, KMS_PREFIX "%.100s/key/", project);
    snprintf(to, sizeof to, KMS_PREFIX "%.100s/key0", project);
    arena_init(&arena, PAGE_ARENA_MAX);
    struct control_pages pages = {kms->options.control, slice_str(from), slice_str(to), PAGE,
                                  .arena = &arena};
    while (rc == 0 && control_next_page(&pages, &rc)) {
        for (uint32_t i = 0; rc == 0 && i < pages.count; i++) {
            const Rs__KmsKey *record =
                record_unpack(&arena, &rs__kms_key__descriptor, pages.entries[i].value);
            if (!record || record->state == RS__KMS_KEY__STATE__PENDING_DELETION)
                continue;
            ++*ret_keys;
            rc = deletes ? schedule(kms, record, &arena, err) : 0;
        }
    }
    arena_done(&arena);
    return rc != 0 ? kms_trouble(err, rc < 0 ? rc : -E_UNAVAILABLE, "the project's KMS keys") : 0;
}

int kms_project_count(struct kms *kms, const char *project, uint64_t *ret_keys, struct error *err)
{
    *ret_keys = 0;
    return each_key(kms, project, false, ret_keys, err);
}

int kms_project_delete(struct kms *kms, const char *project, struct error *err)
{
    uint64_t keys = 0;

    return each_key(kms, project, true, &keys, err);
}

void kms_set_backups(struct kms *kms, bool (*has_backups)(void *ctx, const char *project), void *ctx)
{
    kms->has_backups = has_backups;
    kms->backups = ctx;
}

uint64_t kms_waiting_days(const struct kms *kms, const char *project, uint64_t requested)
{
    return kms->has_backups && kms->has_backups(kms->backups, project) ? WAITING_DAYS : requested;
}
