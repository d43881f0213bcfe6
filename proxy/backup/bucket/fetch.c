/* proxy/backup/bucket/fetch.c - see fetch.h. */
#include "proxy/backup/bucket/fetch.h"

#include <stdlib.h>

void fetches_init(struct fetches *list, struct series *s)
{
    *list = (struct fetches){.series = s, .end = &list->first};
    transfer_init(&list->transfer, s->env, s->pool);
}

WAITS static int get_object(void *arg, struct error *err)
{
    struct fetch *f = arg;

    (void)err;
    assert(!f->done.set);
    f->rc = series_get(f->series, f->id, &f->arena, &f->plain, &f->err);
    event_set(&f->done);
    return 0;
}

int fetches_add(struct fetches *list, const uint8_t id[BUCKET_ID_BYTES], uint64_t size, struct error *err)
{
    struct fetch *f = malloc(sizeof *f);

    if (f == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    *f = (struct fetch){.series = list->series};
    memcpy(f->id, id, BUCKET_ID_BYTES);
    arena_init(&f->arena, SERIES_ARENA);
    int rc = transfer_start(&list->transfer, size, get_object, f, err);
    if (rc) {
        free(f);
        return rc;
    }
    assert(*list->end == NULL && (list->count == 0) == (list->first == NULL));
    *list->end = f;
    list->end = &f->next;
    list->count++;
    return 0;
}

struct fetch *fetches_find(const struct fetches *list, ProtobufCBinaryData id)
{
    struct fetch *f = list->first;

    while (f && !slice_equal(slice_of(f->id, BUCKET_ID_BYTES), pb_slice(id)))
        f = f->next;
    return f;
}

int fetch_wait(struct fetch *f, struct slice *ret_plain, struct error *err)
{
    int rc = event_wait(&f->done, TASK_FOREVER);

    if (rc || f->rc)
        return rc ? rc : error_set(err, f->rc, "%s", f->err.text[0] ? f->err.text : error_text(f->rc));
    *ret_plain = f->plain;
    return 0;
}

void fetches_drop_first(struct fetches *list)
{
    struct fetch *f = list->first;

    assert(f && f->done.set);
    list->first = f->next;
    if (--list->count == 0)
        list->end = &list->first;
    arena_done(&f->arena);
    free(f);
}

void fetches_done(struct fetches *list)
{
    (void)transfer_finish(&list->transfer, -ECANCELED, NULL);
    while (list->first)
        fetches_drop_first(list);
    assert(list->count == 0);
}
