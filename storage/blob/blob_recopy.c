/* storage/blob/blob_recopy.c - replaces a fragment that a full drive refused while its blob was streamed.
 *
 * The writer no longer has the bytes, so they are read back from the other drives. Leaving it to repair
 * would not do: the drive that the fragment belongs on stays full. */
#include "storage/blob/blob_private.h"

enum { HANDOFFS_TRIED_MAX = 8 };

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

WAITS static int copy_to(const struct blob_recopy *job, uint32_t fragment, struct error *err)
{
    struct blob_reader *reader = NULL;
    struct blob_writer *writer = NULL;
    struct arena arena;
    Rs__Extent **extents;
    size_t count;
    int rc = blob_writer_new(job->client, job->policy, &job->owner_shard, job->owner_name, job->deadline,
                             &writer, err);

    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    blob_writer_mend(writer, job->extent->blob.data, UINT32_C(1) << fragment, job->places->device);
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

WAITS int blob_recopy(const struct blob_recopy *job, uint32_t fragment, struct error *err)
{
    for (int i = 0; i < HANDOFFS_TRIED_MAX && blob_place_anew(job->client, job->places, fragment); i++) {
        struct error why = {0};
        int rc = copy_to(job, fragment, &why);

        if (rc == 0) {
            job->extent->devices[fragment] = job->places->device[fragment];
            return 0;
        }
        if (rc != -ENOSPC)
            return error_set(err, rc, "%s", why.text[0] ? why.text : error_text(rc));
    }
    return error_set(err, -ENOSPC, "too many devices are full for this storage policy");
}
