/* tools/sim/meter.c - see meter.h. Records are recognised as docs/formats/volume.md and journal.md describe them. */
#include "tools/sim/meter.h"

#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"

enum { PAGE_BYTES = 4096, HEADER_BYTES_MIN = 512, JOURNAL_COPIES = 3, SEEN_SLOTS = 16384 };
enum {
    AT_BLOB = 8,
    AT_K = 25,
    AT_M = 26,
    AT_UNIT = 32,
    AT_SEGMENT_BYTES = 40,
    AT_SUM_COUNT = 44,
    AT_SUMS = 72
};

static struct meter meter;
static uint64_t seen[SEEN_SLOTS]; /* Hashes of chunks. A collision can only count a chunk twice. */

void meter_reset(void)
{
    meter = (struct meter){0};
    memset(seen, 0, sizeof seen);
}

struct meter meter_get(void)
{
    return meter;
}

enum meter_file meter_classify_file(const char *path)
{
    if (strstr(path, "/disks/"))
        return METER_DISK_JOURNAL;
    if (strstr(path, "journal"))
        return METER_ROW_JOURNAL;
    return strstr(path, "/volumes/") ? METER_DATA : METER_OTHER;
}

void meter_count_read(enum meter_file file, uint64_t size)
{
    if (file == METER_OTHER)
        return;
    meter.reads++;
    meter.read_bytes += (int64_t)size;
}

static void count_chunk(const uint8_t header[HEADER_BYTES_MIN])
{
    uint32_t owner = AT_SUMS + 8U * get_u16le(header + AT_SUM_COUNT);

    if (memcmp(header, "RSCK", 4) != 0 || owner + 2 > HEADER_BYTES_MIN ||
        memcmp(header + owner, "\0b", 2) != 0)
        return;
    uint64_t hash = XXH3_64bits(header + AT_BLOB, AT_UNIT - AT_BLOB);
    if (seen[hash % SEEN_SLOTS] != hash)
        meter.disk_bytes += get_u32le(header + AT_SEGMENT_BYTES) / (header[AT_K] + header[AT_M]);
    seen[hash % SEEN_SLOTS] = hash;
}

void meter_count_write(enum meter_file file, const struct iovec *iov, int count, uint64_t offset)
{
    size_t size = 0;

    if (file == METER_OTHER)
        return;
    for (int i = 0; i < count; i++) {
        size_t at = -(offset + size) % PAGE_BYTES;

        for (; file == METER_DATA && at + HEADER_BYTES_MIN <= iov[i].iov_len; at += PAGE_BYTES)
            count_chunk((const uint8_t *)iov[i].iov_base + at);
        size += iov[i].iov_len;
    }
    meter.writes++;
    meter.written_bytes += (int64_t)size;
    if (file == METER_DISK_JOURNAL && count > 0 && iov->iov_len >= 4 && memcmp(iov->iov_base, "RSJL", 4) == 0)
        meter.disk_bytes += (int64_t)(size / JOURNAL_COPIES);
}

void meter_count_guest_write(uint64_t offset, uint64_t size)
{
    uint64_t pages = (offset % PAGE_BYTES + size + PAGE_BYTES - 1) / PAGE_BYTES;

    meter.guest_bytes += (int64_t)(pages * PAGE_BYTES);
}

void meter_count_guest_discard(uint64_t offset, uint64_t size)
{
    if (offset % PAGE_BYTES)
        meter.guest_bytes += PAGE_BYTES;
    if ((offset + size) % PAGE_BYTES)
        meter.guest_bytes += PAGE_BYTES;
}
