/* storage/blob/blob_recopy.c - makes up for fragments that drives did not take, before their blob is acknowledged.
 *
 * The writer no longer has the bytes, so they are read back from the other drives. Leaving it to repair would not do:
 * the blob would tolerate less than is promised meanwhile, and a drive that is full stays full. */
#include "storage/blob/blob_rooms.h"

enum { ROUNDS_MAX = 8 };

WAITS static int pump(struct blob_reader *reader, struct blob_writer *writer, struct error *err)
{
    for (;;) {
        struct buf_part part;
        int rc = blob_read(reader, &part, err);

        if (rc || part.size == 0)
            return rc;
        rc = blob_write(writer, part.buf, part.offset, part.size, err);
        buf_unref(part.buf);
        if (rc)
            return rc;
    }
}

WAITS static int copy_to(const struct blob_recopy *job, uint64_t slots, struct error *err)
{
    struct blob_reader *reader = NULL;
    struct blob_writer *writer = NULL;
    struct arena arena;
    Rs__Extent **extents;
    size_t count;
    int rc = blob_writer_new(job->client, job->places->policy, &job->owner_shard, job->owner_name,
                             job->deadline, &writer, err);

    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    blob_writer_slots(writer, job->extent->blob.data, job->places, slots);
    rc = blob_reader_new(job->client, &job->extent, 1, 0, job->extent->size, job->deadline, &reader, err);
    if (rc == 0)
        rc = pump(reader, writer, err);
    if (rc == 0)
        rc = blob_writer_finish(writer, &arena, &extents, &count, err);
    blob_reader_free(reader);
    blob_writer_free(writer);
    arena_done(&arena);
    return rc;
}

static bool lacks_room(const struct blob_places *places)
{
    struct blob_places ideal = *places;

    for (uint32_t i = 0; i < places->failures; i++)
        if (places->failed[i].code == -ENOSPC)
            return true;
    ideal.use_reserve = true;
    return !blob_places_suffice(&ideal) && blob_places_complete(&ideal);
}

/* Gives a drive to what the blob lacks. False: there is none. */
static bool plan(const struct blob_recopy *job)
{
    struct blob_places *places = job->places;

    for (uint32_t f = 0; f < POLICY_FRAGMENTS_MAX; f++)
        if ((job->refused & ~places->alive) >> f & 1 && !blob_place_anew(places, f, NULL))
            return false;
    return blob_places_suffice(places) || blob_places_complete(places);
}

WAITS static bool plan_in_time(const struct blob_recopy *job)
{
    struct blob_places durable = *job->places;

    if (plan(job))
        return true;
    if (lacks_room(job->places) || !blob_await_verdict(job->client, job->deadline))
        return false;
    *job->places = durable;
    return plan(job);
}

WAITS int blob_recopy(const struct blob_recopy *job, struct error *err)
{
    struct blob_places *places = job->places;

    for (int round = 0; round <= ROUNDS_MAX; round++) {
        uint64_t durable = places->alive;
        uint32_t failures = places->failures;
        struct error why = {0};

        blob_places_list(places, job->extent->devices);
        if (!plan_in_time(job))
            break;
        if (places->alive == durable)
            return 0;
        if (round == ROUNDS_MAX)
            break;
        int rc = copy_to(job, places->alive & ~durable, &why);
        if (rc && places->failures == failures)
            return error_set(err, rc, "%s", why.text[0] ? why.text : error_text(rc));
        if (rc)
            places->alive = durable;
    }
    if (lacks_room(places))
        return error_set(err, -ENOSPC, "too many devices are full for this storage policy");
    return error_set(err, -E_UNAVAILABLE,
                     "too few devices took the data to survive the losses that its policy tolerates");
}
