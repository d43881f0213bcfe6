/* storage/disk_log/disk_record.c - see storage/disk_log/disk_record.h. All integers are little-endian. */
#include "storage/disk_log/disk_record.h"

#include "base/bytes.h"

void disk_record_encode(uint8_t out[DISK_RECORD_HEADER_BYTES], const struct disk_record *r)
{
    put_u64le(out, r->kind);
    put_u64le(out + 8, r->applied);
    memcpy(out + 16, r->disk, DISK_ID_BYTES);
    put_u64le(out + 32, r->epoch);
    put_u64le(out + 40, r->first);
    put_u64le(out + 48, r->last);
    put_u64le(out + 56, r->mark);
}

static bool plausible(const struct disk_record *r)
{
    if (r->epoch == 0 || r->first > r->last || r->payload.size > DISK_BATCH_MAX)
        return false;
    if (r->kind >= DISK_RECORD_STATE)
        return r->payload.size == 0;
    return r->first < r->last && r->last - r->first <= UINT32_MAX;
}

int disk_record_decode(struct slice in, struct disk_record *ret_record)
{
    struct disk_record r;
    const uint8_t     *p = in.data;

    if (in.size < DISK_RECORD_HEADER_BYTES || get_u64le(p) == 0)
        return -E_CORRUPT;
    if (get_u64le(p) >= DISK_RECORD_END_)
        return -E_TOO_NEW;
    r = (struct disk_record) { .kind = (enum disk_record_kind)get_u64le(p), .applied = get_u64le(p + 8), .disk = p + 16,
                               .epoch = get_u64le(p + 32), .first = get_u64le(p + 40), .last = get_u64le(p + 48),
                               .mark = get_u64le(p + 56), .payload = slice_from(in, DISK_RECORD_HEADER_BYTES) };
    if (!plausible(&r))
        return -E_CORRUPT;
    *ret_record = r;
    return 0;
}
