/* proxy/object/segments.c - see segments.h.
 *
 * The other container of a pair is always read fresh, because no call on this one's rows notices that it has changed. */
#include "proxy/object/segments.h"

#include <assert.h>

#include "base/mutant.h"
#include "proxy/object/put_private.h"
#include "proxy/object/rename.h"

#define ENCRYPTION_DOCUMENT SLICE("encryption")

struct slice segments_owner(struct slice container)
{
    const struct slice suffix = SLICE(SEGMENTS_SUFFIX);

    if (container.data == NULL || container.size <= suffix.size ||
        !slice_equal(slice_from(container, container.size - suffix.size), suffix))
        return container;
    return slice_of(container.data, container.size - suffix.size);
}

/* '*ret' stays NULL if there is no such container. */
WAITS static int open_if_present(struct object_service *service, struct slice account, struct slice name,
                                 int64_t deadline, struct container **ret, struct error *err)
{
    int rc =
        name.size > CONTAINER_NAME_MAX ? 0 : container_open(service, account, name, true, deadline, ret, err);

    return rc == -ENOENT ? 0 : rc;
}

int segments_follow_encryption(struct object_service *service, struct slice account, struct slice name,
                               int64_t deadline, struct error *err)
{
    struct container *owner = NULL, *segments = NULL;

    if (segments_owner(name).size == name.size)
        return 0;
    int rc = open_if_present(service, account, segments_owner(name), deadline, &owner, err);
    if (owner && container_document(owner, ENCRYPTION_DOCUMENT).size)
        rc = open_if_present(service, account, name, deadline, &segments, err);
    if (segments) {
        const struct meta_change document = {ENCRYPTION_DOCUMENT,
                                             container_document(owner, ENCRYPTION_DOCUMENT)};
        const struct config_changes changes = {.documents = &document, .document_count = 1};

        if (container_encryption(segments).kind <= container_encryption(owner).kind &&
            !slice_equal(document.value, container_document(segments, ENCRYPTION_DOCUMENT)))
            rc = container_update(service, segments, &changes, deadline, err);
    }
    container_unref(owner);
    container_unref(segments);
    return rc;
}

WAITS static int check_pair(struct object_service *service, struct container *owner,
                            struct container *segments, uint64_t announced, uint64_t counted,
                            int64_t deadline, uint64_t *io_room, struct error *err)
{
    struct shard_stats of_owner, of_segments;

    if (owner == NULL || segments == NULL || owner->quota_bytes == UINT64_MAX)
        return 0;
    assert(slice_equal(segments_owner(segments->name), owner->name));
    int rc = container_stats_quick(service, owner, deadline, &of_owner, err);
    if (rc == 0)
        rc = container_stats_quick(service, segments, deadline, &of_segments, err);
    if (rc)
        return rc;
    uint64_t left = quota_room(owner->quota_bytes, of_owner.bytes + of_segments.bytes, counted);
    if (announced != UINT64_MAX && announced > left)
        return error_set(err, -EDQUOT,
                         "The upload exceeds the bucket's quota of %llu bytes, which includes %.*s.",
                         (unsigned long long)owner->quota_bytes, SLICE_ARG(segments->name));
    *io_room = left < *io_room ? left : *io_room;
    return 0;
}

int segments_check_quota(struct object_service *service, struct container *container, uint64_t announced,
                         uint64_t counted, int64_t deadline, uint64_t *io_room, struct error *err)
{
    uint8_t name[CONTAINER_NAME_MAX + sizeof SEGMENTS_SUFFIX];
    struct slice other_name = segments_owner(container->name);
    bool is_owner = other_name.size == container->name.size;
    struct container *other = NULL;

    if (container->quota_bytes == QUOTA_WAIVED || (is_owner && container->quota_bytes == UINT64_MAX) ||
        named_mutant("segments-unmetered"))
        return 0;
    if (is_owner)
        other_name = slice_of(
            name, (size_t)(slice_put(slice_put(name, container->name), SLICE(SEGMENTS_SUFFIX)) - name));
    int rc = open_if_present(service, container->account, other_name, deadline, &other, err);
    if (rc == 0)
        rc = check_pair(service, is_owner ? container : other, is_owner ? other : container, announced,
                        counted, deadline, io_room, err);
    container_unref(other);
    return rc;
}
