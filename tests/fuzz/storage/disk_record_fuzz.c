/* tests/fuzz/storage/disk_record_fuzz.c - records of virtual disks' journals as a rotten or foreign drive may show them: one by
 * one, and in any order to the replay, which must refuse them or end with logs that hold together. */
#include <assert.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "storage/disk_log/disk_log_private.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ITEM_BYTES = 8 };

static int64_t now(struct env *env)
{
    (void)env;
    return 5;
}

static void decode(struct slice in)
{
    struct disk_record r, again;
    uint8_t           *out;

    if (disk_record_decode(in, &r))
        return;
    out = malloc(in.size);
    if (!out)
        return;
    disk_record_encode(out, &r);
    memcpy(out + DISK_RECORD_HEADER_BYTES, r.payload.data, r.payload.size);
    assert(disk_record_decode(slice_of(out, in.size), &again) == 0);
    assert(again.kind == r.kind && again.last == r.last && again.payload.size == r.payload.size);
    free(out);
}

/* A record from a few bytes, so that neighbours often fit together. */
static size_t make(const uint8_t *item, const uint8_t *id, uint8_t *out)
{
    struct disk_record r = { .kind = (enum disk_record_kind)(item[0] % DISK_RECORD_END_), .disk = id, .epoch = item[2] % 8,
                             .first = item[3], .last = (uint64_t)item[3] + item[4] % 8, .mark = item[5] };

    memset(out + DISK_RECORD_HEADER_BYTES, 1, UINT8_MAX);
    disk_record_encode(out, &r);
    return DISK_RECORD_HEADER_BYTES + (r.kind < DISK_RECORD_STATE ? item[6] : 0);
}

static void check(const struct disk_log *log)
{
    uint64_t bytes = 0;
    uint32_t kept = 0, counted = 0;

    for (uint32_t i = 0; i < DISK_BUCKETS; i++)
        for (const struct dlog *disk = log->bucket[i]; disk; disk = disk->next) {
            uint64_t last = disk->first;

            for (uint32_t e = disk->begin; e < disk->end; e++) {
                const struct dlog_entry *entry = &disk->entries[e];

                assert(entry->last > last && entry->last - entry->span <= last);
                last = entry->last;
            }
            assert(last == disk->last);
            bytes += disk->bytes;
            kept += 1 + disk->end - disk->begin;
        }
    for (uint32_t i = 0; i < JOURNAL_SEGMENTS_TOP; i++)
        counted += log->life[i].kept;
    assert(bytes == log->bytes && kept == counted);
}

static void replay(const uint8_t *data, size_t size)
{
    static const struct env_ops ops = { .now = now };
    struct env                  env = { .ops = &ops };
    struct disk_log            *log = calloc(1, sizeof *log);
    struct journal_place        place = { .life = 1, .offset = 512 };
    uint64_t                    lsn = 1;
    int                         rc = 0;

    if (!log)
        return;
    log->env = &env;
    log->replaying = true;
    for (; size >= ITEM_BYTES && rc == 0; data += ITEM_BYTES, size -= ITEM_BYTES) {
        uint8_t            id[DISK_ID_BYTES] = { data[1] % 4 }, record[DISK_RECORD_HEADER_BYTES + UINT8_MAX];
        struct disk_record r;

        place.bytes = (uint32_t)make(data, id, record);
        if (disk_record_decode(slice_of(record, place.bytes), &r))
            continue;
        place.life += data[7] > 200 ? data[7] - 200 : 0;
        place.offset += 64;
        rc = dlog_replay(log, &r, &place, lsn++);
    }
    if (rc == 0 && dlog_replayed(log) == 0) {
        log->replaying = false;
        check(log);
        assert(dlog_applied(log) < lsn);
    }
    dlog_remove_all(log);
    free(log);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    decode(slice_of(data, size));
    replay(data, size);
    return 0;
}
