/* control/sealed_dump.c - see sealed_dump.h. */
#include "control/sealed_dump.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/version.h"

#define MAGIC "RSCBSEAL"
#define HOUR_US (UINT64_C(3600) * 1000000)
#define TIME_US_MAX (UINT64_C(253402300800) * 1000000) /* The year 10000. */

enum {
    VERSION = 1,
    HEADER_BYTES = 32,
    LENGTH_BYTES = 4,
    SECTION_MAX = DUMP_FRAME_BYTES + DUMP_PIECE_MAX + RECOVERY_SEAL_BYTES,
    NAME_TIME_AT = 17,
    NAME_KEY_AT = 34
};

/* --- Names. --- */

static void write_name(struct sealed_dump *d)
{
    char t[TIME_ISO_MAX];

    time_iso(d->time_us, t);
    snprintf(d->name, sizeof d->name, "%016" PRIx64 "-%.4s%.2s%.2sT%.2s%.2s%.2sZ-%.16s", d->cluster, t, t + 5,
             t + 8, t + 11, t + 14, t + 17, d->key_id);
}

bool sealed_dump_parse_name(const char *name, struct sealed_dump *ret)
{
    struct sealed_dump d = {0};
    char time[32];

    if (strlen(name) != SEALED_DUMP_NAME_MAX - 1 ||
        strspn(name + NAME_KEY_AT, "0123456789abcdef") != RECOVERY_ID_MAX - 1)
        return false;
    const char *t = name + NAME_TIME_AT;
    snprintf(time, sizeof time, "%.4s-%.2s-%.2sT%.2s:%.2s:%.2sZ", t, t + 4, t + 6, t + 9, t + 11, t + 13);
    if (!time_parse(slice_str(time), &d.time_us))
        return false;
    d.cluster = strtoull(name, NULL, 16);
    memcpy(d.key_id, name + NAME_KEY_AT, RECOVERY_ID_MAX);
    write_name(&d);
    *ret = d;
    return strcmp(d.name, name) == 0;
}

bool sealed_dump_describe(struct slice file, struct sealed_dump *ret)
{
    if (file.size < HEADER_BYTES + LENGTH_BYTES || !slice_starts(file, SLICE(MAGIC)))
        return false;
    *ret = (struct sealed_dump){
        .cluster = get_u64le(file.data + 16), .time_us = get_u64le(file.data + 24), .size = file.size};
    if (ret->time_us >= TIME_US_MAX ||
        !recovery_sealed_id(slice_from(file, HEADER_BYTES + LENGTH_BYTES), ret->key_id))
        return false;
    write_name(ret);
    return true;
}

/* --- Making and opening. --- */

static int add_section(const struct recovery_sealer *sealer, struct slice header, enum dump_kind kind,
                       uint32_t number, struct slice piece, struct text *file)
{
    size_t size = DUMP_FRAME_BYTES + piece.size, sealed_size = size + RECOVERY_SEAL_BYTES;
    uint8_t *plain = malloc(size), *section = malloc(LENGTH_BYTES + sealed_size);
    int rc = -ENOMEM;

    if (plain && section && piece.data) {
        dump_frame(kind, number, piece, plain);
        slice_put(plain + DUMP_FRAME_BYTES, piece);
        put_u32le(section, (uint32_t)sealed_size);
        rc = recovery_seal(sealer, header, slice_of(plain, size), section + LENGTH_BYTES);
    }
    if (rc == 0)
        text_add(file, slice_of(section, LENGTH_BYTES + sealed_size));
    free(plain);
    free(section);
    return rc == 0 && file->failed ? -E_LIMIT : rc;
}

int sealed_dump_make(struct control *control, uint64_t cluster, uint64_t time_us,
                     const struct recovery_sealer *sealer, struct text *file, struct sealed_dump *ret,
                     uint64_t *ret_revision)
{
    uint8_t header[HEADER_BYTES] = MAGIC;
    struct arena arena[2]; /* In turn: where a piece begins is in the arena of the one before. */
    struct dump_place place = {0};
    enum dump_kind kind = DUMP_HEAD;
    int rc = 0;

    put_u32le(header + 8, VERSION);
    put_u64le(header + 16, cluster);
    put_u64le(header + 24, time_us);
    text_add(file, slice_of(header, sizeof header));
    arena_init(&arena[0], DUMP_ARENA);
    arena_init(&arena[1], DUMP_ARENA);
    for (uint32_t number = 0; rc == 0 && kind != DUMP_END; number++) {
        struct arena *own = &arena[number % 2];
        struct slice piece = SLICE_NONE;

        arena_reset(own);
        if (number == 0)
            piece = dump_head(own, cluster, time_us, RINGSTACK_VERSION);
        else
            rc = dump_next(control, &place, own, &kind, &piece);
        if (rc == 0)
            rc = add_section(sealer, slice_of(header, sizeof header), kind, number, piece, file);
    }
    arena_done(&arena[0]);
    arena_done(&arena[1]);
    *ret_revision = place.after;
    return rc == 0 && !sealed_dump_describe(text_slice(file), ret) ? -ERANGE : rc;
}

/* The dump's own frames tell whether sections are missing or out of order. */
int sealed_dump_open(const struct recovery_key *key, struct slice file, struct text *plain, struct error *err)
{
    struct sealed_dump about;

    if (!sealed_dump_describe(file, &about))
        return error_set(err, -E_CORRUPT, "this is not an encrypted backup of a control store");
    if (get_u32le(file.data + 8) > VERSION)
        return error_set(err, -E_TOO_NEW, "the backup has format %u; this program knows %u",
                         get_u32le(file.data + 8), VERSION);
    for (struct slice rest = slice_from(file, HEADER_BYTES); rest.size;) {
        size_t size = rest.size < LENGTH_BYTES ? 0 : get_u32le(rest.data);

        if (size <= RECOVERY_SEAL_BYTES || size > SECTION_MAX || size > rest.size - LENGTH_BYTES)
            return error_set(err, -E_CORRUPT, "the backup is damaged: it is truncated");
        uint8_t *piece = malloc(size);
        if (!piece)
            return error_set(err, -ENOMEM, "no memory");
        int rc = recovery_open(key, slice_of(file.data, HEADER_BYTES),
                               slice_of(rest.data + LENGTH_BYTES, size), piece, err);
        if (rc == 0)
            text_add(plain, slice_of(piece, size - RECOVERY_SEAL_BYTES));
        free(piece);
        if (rc)
            return rc;
        rest = slice_from(rest, LENGTH_BYTES + size);
    }
    return plain->failed ? error_set(err, -ENOMEM, "no memory") : 0;
}

/* --- Lists. --- */

int sealed_dumps_add(struct sealed_dumps *list, const char *name, uint64_t size)
{
    struct sealed_dump d;
    uint32_t at = 0;

    if (!sealed_dump_parse_name(name, &d))
        return 0;
    d.size = size;
    for (; at < list->count && list->item[at].time_us >= d.time_us; at++)
        if (strcmp(list->item[at].name, name) == 0)
            return 0;
    if (list->count == SEALED_DUMPS_MAX)
        return -E_LIMIT;
    struct sealed_dump *more = reallocarray(list->item, list->count + 1, sizeof d);
    if (!more)
        return -ENOMEM;
    memmove(more + at + 1, more + at, (list->count++ - at) * sizeof d);
    more[at] = d;
    list->item = more;
    return 0;
}

void sealed_dumps_set_dates(struct sealed_dumps *list)
{
    for (uint32_t i = 0; i < list->count; i++) {
        struct sealed_dump *d = &list->item[i];
        bool follows = i + 1 < list->count && d[1].cluster == d->cluster;
        uint64_t hour = d->time_us / HOUR_US, hour_before = follows ? d[1].time_us / HOUR_US : UINT64_MAX;
        uint64_t hours = SEALED_DUMPS_KEEP_HOURS;

        if (hour / 24 != hour_before / 24)
            hours = SEALED_DUMPS_KEEP_DAILY_HOURS;
        else if (hour != hour_before)
            hours = SEALED_DUMPS_KEEP_HOURLY_HOURS;
        d->keep_until = (int64_t)(d->time_us + hours * HOUR_US);
    }
}

/* Hours and days count only if they have a backup, so a pause or a leap of the clock expires nothing. */
void sealed_dumps_expired(struct sealed_dumps *list, const struct sealed_dump *latest, uint32_t days,
                          uint64_t bytes_max)
{
    uint32_t expired = 0, seen = 0, hours_seen = 0, days_seen = 0;
    uint64_t last_hour = UINT64_MAX, bytes = 0;

    for (uint32_t i = 0; i < list->count; i++) {
        const struct sealed_dump *d = &list->item[i];
        uint64_t hour = d->time_us / HOUR_US;

        if (d->cluster != latest->cluster)
            continue;
        bool keep = seen++ < SEALED_DUMPS_LATEST;
        keep |= hour != last_hour && hours_seen++ < SEALED_DUMPS_HOURS;
        keep |= hour / 24 != last_hour / 24 && days_seen++ < days;
        last_hour = hour;
        bytes += keep ? latest->size : 0;
        if ((!keep || bytes > bytes_max) && strcmp(d->name, latest->name) != 0)
            list->item[expired++] = *d;
    }
    list->count = expired;
}
