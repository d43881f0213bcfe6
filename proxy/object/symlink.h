/* Symbolic links: empty objects whose stored x-symlink-target* headers name another object. A static link also
 * pins the target's ETag. Pure functions; the dialects and manifest.h follow links. */
#ifndef PROXY_OBJECT_SYMLINK_H
#define PROXY_OBJECT_SYMLINK_H

#include "proxy/object/object.h"

enum { SYMLINK_HOPS_MAX = 2 };

struct object_path {
    struct slice account, container, object;
};

/* As stored: `target` ("container/object") and `account` are percent-encoded. No link if `target` is empty. */
struct symlink {
    struct slice target, account;
    struct slice etag, bytes, slo_etag; /* Of a static link's target. */
};
struct symlink symlink_of(const Rs__ObjectMeta *meta);
/* Gives `meta` these link headers in place of its own. */
int symlink_store(struct arena *arena, const struct symlink *link, Rs__ObjectMeta *meta);
/* Undoes percent-encoding. As in a request's path, a '%' that begins no escape is itself. -ENOMEM. */
int stored_name_decode(struct arena *arena, struct slice text, struct slice *ret_name);
/* Replaces the names of a link by those of its target. -E_SYNTAX with *ret_why. */
int symlink_target(struct arena *arena, const struct symlink *link, struct object_path *path,
                   const char **ret_why);
/* Does the object have the ETag that a static link wants? */
bool symlink_pins(struct slice wanted, const Rs__ObjectMeta *meta);

#endif
