/* A multipart upload on an object_cluster. */
#ifndef TESTS_PROXY_OBJECT_UPLOAD_FIXTURE_H
#define TESTS_PROXY_OBJECT_UPLOAD_FIXTURE_H

#include "proxy/object/upload.h"
#include "tests/lib/object_cluster.h"
#include "tests/lib/test.h"

enum { PARTS_MAX = 300 };

struct upload {
    struct object_cluster *f;
    struct container *c;
    const char *name;
    uint8_t id[UPLOAD_ID_BYTES];
    struct complete_part parts[PARTS_MAX];
    uint32_t count;
};

static inline void begin(struct object_cluster *f, struct container *c, const char *name,
                         uint32_t checksum_kind, bool composite, struct upload *ret)
{
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    Rs__Upload upload = RS__UPLOAD__INIT;

    *ret = (struct upload){.f = f, .c = c, .name = name};
    meta.content_type = pb_data(SLICE("text/x"));
    meta.checksum_kind = checksum_kind;
    meta.checksum_composite = composite;
    upload.meta = &meta;
    f->service->options.part_size_min = 1000;
    assert_int_equal(
        upload_create(f->service, c, slice_str(name), &upload, f->soon, &f->arena, ret->id, NULL), 0);
}

static inline int commit_part(struct upload *u, const struct upload_row *row, uint32_t number,
                              struct object_put *put)
{
    Rs__Part part = RS__PART__INIT;

    part.checksum_kind = row->upload->meta->checksum_kind;
    part.checksum = pb_data(object_put_checksum_value(put));
    int rc = upload_put_commit(put, u->c, &part, u->f->soon, NULL);
    if (rc == 0) {
        struct complete_part *p = &u->parts[u->count++];
        p->number = number;
        memcpy(p->etag, object_put_md5(put), 16);
    }
    return rc;
}

/* Bytes [offset, offset + size) of the value 'seed'. */
static inline int send_part(struct upload *u, uint32_t number, uint64_t seed, uint64_t offset, uint32_t size)
{
    struct object_cluster *f = u->f;
    struct object_put *put = NULL;
    struct upload_row row;
    uint8_t bytes[4096];
    int rc = upload_read(f->service, u->c, slice_str(u->name), u->id, f->soon, &f->arena, &row, NULL);

    if (rc)
        return rc;
    rc = upload_put_new(f->service, u->c, &row, number, size, f->soon, &f->arena, &put, NULL);
    if (rc)
        return rc;
    if (row.upload->meta->checksum_kind)
        assert_int_equal(object_put_checksum(put, row.upload->meta->checksum_kind, NULL), 0);
    for (uint32_t at = 0; rc == 0 && at < size; at += sizeof bytes) {
        size_t n = size - at < sizeof bytes ? size - at : sizeof bytes;
        object_cluster_fill(seed, offset + at, bytes, n);
        rc = object_put_bytes(put, slice_of(bytes, n), NULL);
    }
    if (rc == 0)
        rc = object_put_end(put, NULL);
    rc = rc ? rc : commit_part(u, &row, number, put);
    object_put_free(put);
    return rc;
}

static inline int complete_as(struct upload *u, const struct object_condition *condition,
                              Rs__ObjectMeta **ret_meta, uint32_t *ret_wrong)
{
    struct complete_request rq = {
        .parts = u->parts, .count = u->count, .condition = condition, .size = UINT64_MAX};
    struct object_cluster *f = u->f;
    Rs__ObjectMeta *meta = NULL;
    uint32_t wrong = 0;
    int rc = upload_complete(f->service, u->c, slice_str(u->name), u->id, &rq, f->soon, &f->arena, &meta,
                             &wrong, NULL);

    if (ret_meta)
        *ret_meta = meta;
    if (ret_wrong)
        *ret_wrong = wrong;
    return rc;
}

static inline int complete(struct upload *u)
{
    return complete_as(u, NULL, NULL, NULL);
}

static inline int abort_upload(struct upload *u)
{
    return upload_abort(u->f->service, u->c, slice_str(u->name), u->id, u->f->soon, NULL);
}

#endif
