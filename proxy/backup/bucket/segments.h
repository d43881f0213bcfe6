/* proxy/backup/bucket/segments.h - finds all that reading a Swift large object needs in its account.
 *
 * Backups and recoveries both ask here whether a large object is whole. On the control loop. */
#ifndef PROXY_BACKUP_BUCKET_SEGMENTS_H
#define PROXY_BACKUP_BUCKET_SEGMENTS_H

#include <jansson.h>

#include "proxy/object/manifest.h"
#include "proxy/object/stored.h"

struct kms;

struct segment_search {
    struct object_service *objects;
    struct kms *kms;
    struct container *container; /* The manifest's. It may be the view of a cut. */
    /* Optional. For each segment, nested manifest and target of a symlink, once; from several tasks at a time.
     * 'linked': a symlink leads to it. */
    WAITS int (*visit)(void *ctx, const struct container *home, const struct stored_version *segment,
                       bool linked, struct arena *arena, struct error *err);
    void *ctx;

    uint32_t listed;  /* Results: the segments of a dynamic manifest, */
    uint64_t watched; /* and the name bits of the containers whose changes can change the result. */
};
/* For a manifest from stored_version_read(). -ENODATA, with a sentence: the object does not read whole.
 * -ENOKEY: the key of a manifest is gone. */
WAITS int segments_find(struct segment_search *search, const struct stored_version *manifest,
                        struct error *err);

/* The list of a static manifest of this container, from its stored bytes. '*ret_object' has those inline, with
 * their key. -ENOKEY: that key is gone, or is a customer's. */
WAITS int segments_read_list(struct object_service *objects, struct kms *kms,
                             const struct container *container, const struct stored_version *manifest,
                             struct slice bytes, struct arena *arena, struct object *ret_object,
                             Rs__SegmentList **ret_list, struct error *err);
WAITS int segments_read_all(struct stored_source source, uint64_t size, struct arena *arena,
                            struct slice *ret, struct error *err);
/* Takes the segments from '*io_at' on that are in one container: adds their ETags to 'wanted' by name, and tells the
 * prefix that the names share. */
int segments_take_run(const Rs__SegmentList *list, size_t *io_at, struct slice *ret_container,
                      struct slice *ret_prefix, json_t *wanted);
/* What a dynamic manifest names, in the arena. -E_SYNTAX. */
int segments_parse_where(const Rs__ObjectMeta *meta, struct arena *arena, struct slice *ret_container,
                         struct slice *ret_prefix);
/* The documents of a container that guard its objects: policy, encryption, ownership and Block Public Access.
 * In the arena, and borrowing from 'config'. NULL: no memory. */
Rs__ContainerConfig *segments_guards(const Rs__ContainerConfig *config, struct arena *arena);
/* Makes a private container with the documents of 'guards' that are not empty, beside that of the manifest. */
WAITS int segments_create_home(struct object_service *objects, const struct container *beside,
                               struct slice name, const Rs__ContainerConfig *guards, struct arena *arena,
                               struct error *err);
/* A Bloom filter of one name. */
uint64_t bucket_name_bits(struct slice name);

#endif
