/* See quota.h. The object service enforces the quota (proxy/object/guard.h). */
#include "proxy/swift/quota.h"

#include "base/array.h"
#include "proxy/object/guard.h"

enum { QUOTA_DIGITS_MAX = 18 };

static const struct quota {
    const char *header, *remove, *document;
} quotas[] = {
    {"X-Container-Quota-Bytes", "X-Remove-Container-Quota-Bytes", GUARD_QUOTA_BYTES},
    {"X-Container-Quota-Count", "X-Remove-Container-Quota-Count", GUARD_QUOTA_COUNT},
};

static int add_document(struct call *c, struct config_changes *changes, struct meta_change change)
{
    return ARRAY_APPEND(c->arena, changes->documents, changes->document_count, change);
}

int quota_changes(struct call *c, struct config_changes *changes)
{
    for (const struct quota *quota = quotas; quota < quotas + sizeof quotas / sizeof *quotas; quota++) {
        struct slice value = http_header(c->rq, quota->header);
        uint64_t limit;

        if (!value.data && !http_header(c->rq, quota->remove).data)
            continue;
        if (!c->reseller) {
            c->why = arena_printf(c->arena, "Only an administrator can change %s.", quota->header);
            return 403;
        }
        if (value.size && (value.size > QUOTA_DIGITS_MAX || !slice_u64(value, &limit))) {
            c->why = arena_printf(c->arena, "%s must be a whole number of up to %d digits.", quota->header,
                                  QUOTA_DIGITS_MAX);
            return 400;
        }
        int rc = add_document(c, changes, (struct meta_change){slice_str(quota->document), value});
        if (rc)
            return rc;
    }
    return 0;
}

void reply_quota(struct call *c, const struct container *container)
{
    for (size_t i = 0; i < sizeof quotas / sizeof *quotas; i++) {
        struct slice value = container_document(container, slice_str(quotas[i].document));
        if (value.size)
            http_reply_header(c->rq, quotas[i].header, value);
    }
}
