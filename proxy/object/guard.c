/* See guard.h. Documents are stored as our own writers make them, so they are searched and not parsed. */
#include "proxy/object/guard.h"

#include "base/record.h"
#include "base/text.h"

static struct slice item(Rs__MetaItem *const *items, size_t count, struct slice name)
{
    for (size_t i = 0; i < count; i++)
        if (slice_equal(pb_slice(items[i]->name), name))
            return pb_slice(items[i]->value);
    return SLICE_NONE;
}

static bool contains(struct slice document, const char *text)
{
    return document.size && memmem(document.data, document.size, text, strlen(text)) != NULL;
}

struct public_access_block guard_public_block(const Rs__ContainerConfig *config)
{
    struct slice document = item(config->documents, config->n_documents, SLICE("public-access-block"));

    return (struct public_access_block){
        .block_acls = contains(document, "<BlockPublicAcls>true<"),
        .ignore_acls = contains(document, "<IgnorePublicAcls>true<"),
        .block_policy = contains(document, "<BlockPublicPolicy>true<"),
        .restrict_buckets = contains(document, "<RestrictPublicBuckets>true<"),
    };
}

bool guard_acls_disabled(const Rs__ContainerConfig *config)
{
    return contains(item(config->documents, config->n_documents, SLICE("ownership")), "BucketOwnerEnforced");
}

bool guard_public_acls_count(const Rs__ContainerConfig *config)
{
    return !guard_acls_disabled(config) && !guard_public_block(config).ignore_acls;
}

bool guard_list_is_public(struct slice list)
{
    while (list.size) {
        struct slice entry = slice_cut(&list, ',');
        if (slice_equal(entry, SLICE("*:*")))
            return true;
        if (slice_starts(entry, SLICE(".r:")) && !slice_starts(entry, SLICE(".r:-")))
            return true;
    }
    return false;
}

int guard_check_list(const Rs__ContainerConfig *config, struct slice list, struct error *err)
{
    if (list.size && guard_acls_disabled(config))
        return error_set(err, -E_FORBIDDEN,
                         "This container takes no ACLs: its object ownership is BucketOwnerEnforced.");
    if (guard_list_is_public(list) && guard_public_block(config).block_acls)
        return error_set(err, -E_FORBIDDEN,
                         "Public ACLs are blocked by this container's Block Public Access settings.");
    return 0;
}

static uint64_t limit_of(struct slice text)
{
    uint64_t limit;

    return text.size && text.size <= 18 && slice_u64(text, &limit) ? limit : UINT64_MAX;
}

uint64_t guard_quota(const Rs__ContainerConfig *config, struct slice name)
{
    uint64_t own = limit_of(item(config->meta, config->n_meta, name));
    uint64_t imposed = limit_of(item(config->documents, config->n_documents, name));

    return own < imposed ? own : imposed;
}

bool guard_has_imposed_quota(const Rs__ContainerConfig *config)
{
    return item(config->documents, config->n_documents, SLICE(GUARD_QUOTA_BYTES)).size ||
           item(config->documents, config->n_documents, SLICE(GUARD_QUOTA_COUNT)).size;
}
