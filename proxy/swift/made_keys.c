/* proxy/swift/made_keys.c - see made_keys.h. */
#include "proxy/swift/made_keys.h"

#include "base/hex.h"
#include "identity/maker.h"
#include "proxy/object/links.h"
#include "proxy/object/replication.h"

#define MAKER "_maker"
#define LINK_KEY "link-key/"

enum { LINK_KEY_BYTES_MIN = 32, LINK_KEY_BYTES_MAX = 128, LINK_KEY_ID_BYTES = 8 };

static const char *const temp_url_keys[] = {"temp-url-key", "temp-url-key-2", NULL};

static struct slice cut_maker_suffix(struct slice name)
{
    if (!name.data || name.size <= strlen(MAKER))
        return SLICE_NONE;
    size_t size = name.size - strlen(MAKER);
    return slice_is(slice_from(name, size), MAKER) ? slice_of(name.data, size) : SLICE_NONE;
}

struct slice made_key_name(const Rs__MetaItem *item)
{
    return cut_maker_suffix(pb_slice(item->name));
}

struct slice made_key_maker(Rs__MetaItem *const *items, size_t count, struct slice name)
{
    for (size_t i = 0; i < count; i++)
        if (slice_equal(made_key_name(items[i]), name))
            return pb_slice(items[i]->value);
    return SLICE_NONE;
}

bool made_key_is_link_key(struct slice name)
{
    return slice_starts(name, SLICE(LINK_KEY)) && !cut_maker_suffix(name).size;
}

/* Data NULL: the token has ended since the request was authorized. */
static struct slice find_caller(struct call *c)
{
    bool present;
    const struct identity_context *who = identity_of_request(c->swift->identity, c->rq, &present);
    struct maker maker;

    if (!who)
        return SLICE_NONE;
    maker_of(c->swift->identity, who, &maker);
    return arena_dup(c->arena, slice_str(maker.text));
}

/* A copy of the list with room for 'more'. */
static struct meta_change *extend_changes(struct arena *arena, const struct meta_change **list,
                                          uint32_t count, size_t more)
{
    struct meta_change *all = arena_array(arena, struct meta_change, count + more + 1);

    for (uint32_t i = 0; all && i < count; i++)
        all[i] = (*list)[i];
    if (all)
        *list = all;
    return all;
}

static bool is_temp_url_key(struct slice name)
{
    return slice_is_one_of(name, temp_url_keys);
}

static bool is_key_document(struct slice name)
{
    return made_key_is_link_key(name) || slice_equal(name, SYNC_KEY_DOCUMENT);
}

static int add_makers(struct call *c, const struct meta_change **list, uint32_t *count,
                      bool (*is_key)(struct slice name))
{
    uint32_t given = *count;
    struct meta_change *all = extend_changes(c->arena, list, given, given);

    for (uint32_t i = 0; all && i < given; i++) {
        if (!is_key(all[i].name))
            continue;
        const char *name = arena_printf(c->arena, "%.*s" MAKER, SLICE_ARG(all[i].name));
        struct slice maker = all[i].value.size ? find_caller(c) : SLICE("");
        if (!name)
            return -ENOMEM;
        if (!maker.data)
            return 401;
        all[(*count)++] = (struct meta_change){slice_str(name), maker};
    }
    return all ? 0 : -ENOMEM;
}

int made_keys_add_makers(struct call *c, struct config_changes *changes)
{
    int rc = add_makers(c, &changes->meta, &changes->meta_count, is_temp_url_key);

    return rc ? rc : add_makers(c, &changes->documents, &changes->document_count, is_key_document);
}

/* --- Link keys --- */

static int refuse(struct call *c, int status, const char *why)
{
    c->why = why;
    return status;
}

static int add_link_key(struct call *c, const Rs__ContainerConfig *config, struct slice key,
                        struct config_changes *changes)
{
    uint8_t id[LINK_KEY_ID_BYTES];
    char hex[2 * LINK_KEY_ID_BYTES + 1];
    size_t count = 0;

    if (key.size < LINK_KEY_BYTES_MIN || key.size > LINK_KEY_BYTES_MAX)
        return refuse(c, 400, LINK_KEY_HEADER " has 32 to 128 bytes.");
    for (size_t i = 0; i < config->n_documents; i++)
        count += made_key_is_link_key(pb_slice(config->documents[i]->name));
    if (count >= LINK_KEYS_MAX)
        return refuse(c, 409, "The container has too many link keys. Revoking its links removes them.");
    env_random(c->rq->env, id, sizeof id);
    hex_encode(hex, id, sizeof id);
    const char *name = arena_printf(c->arena, LINK_KEY "%s", hex);
    struct meta_change *all = extend_changes(c->arena, &changes->documents, changes->document_count, 1);
    if (!name || !all)
        return -ENOMEM;
    all[changes->document_count++] = (struct meta_change){slice_str(name), key};
    return 0;
}

static int revoke_links(struct call *c, const Rs__ContainerConfig *config, struct config_changes *changes)
{
    const char *next_s = arena_printf(c->arena, "%jd", (intmax_t)(env_wall(c->rq->env) / NS_PER_S + 1));
    struct meta_change *meta = extend_changes(c->arena, &changes->meta, changes->meta_count, 2);
    struct meta_change *documents =
        extend_changes(c->arena, &changes->documents, changes->document_count, config->n_documents + 1);

    if (!next_s || !meta || !documents)
        return -ENOMEM;
    for (uint32_t i = 0; i < changes->meta_count; i++)
        if (is_temp_url_key(meta[i].name) && meta[i].value.size)
            return refuse(c, 400,
                          REVOKE_LINKS_HEADER " removes the keys. Set a new one in the next request.");
    for (const char *const *name = temp_url_keys; *name; name++)
        meta[changes->meta_count++] = (struct meta_change){.name = slice_str(*name)};
    for (size_t i = 0; i < config->n_documents; i++) {
        if (!made_key_is_link_key(pb_slice(config->documents[i]->name)))
            continue;
        struct slice name = arena_dup(c->arena, pb_slice(config->documents[i]->name));
        if (!name.data)
            return -ENOMEM;
        documents[changes->document_count++] = (struct meta_change){.name = name};
    }
    documents[changes->document_count++] = (struct meta_change){LINKS_REVOKED_DOCUMENT, slice_str(next_s)};
    return 0;
}

int link_key_changes(struct call *c, const struct container *container, struct config_changes *changes)
{
    static const Rs__ContainerConfig empty = RS__CONTAINER_CONFIG__INIT;
    const Rs__ContainerConfig *config = container ? container->config : &empty;
    struct slice key = http_header(c->rq, LINK_KEY_HEADER), revoke = http_header(c->rq, REVOKE_LINKS_HEADER);

    if (!key.data && !revoke.data)
        return 0;
    if (!c->owner)
        return refuse(c, 403, "Only an owner of the account may make and revoke links.");
    if (revoke.data && !header_true(revoke))
        return refuse(c, 400, REVOKE_LINKS_HEADER " can only be true.");
    int rc = revoke.data ? revoke_links(c, config, changes) : 0;
    return rc == 0 && key.data ? add_link_key(c, config, key, changes) : rc;
}

void link_keys_changed(struct call *c)
{
    if (http_header(c->rq, REVOKE_LINKS_HEADER).data)
        (void)task_sleep(NS_PER_S - env_wall(c->rq->env) % NS_PER_S);
}

void reply_link_key(struct call *c, const struct container *container)
{
    const Rs__ContainerConfig *config = container->config;
    struct slice caller = SLICE_NONE;

    for (size_t i = 0; c->owner && i < config->n_documents; i++) {
        struct slice name = made_key_name(config->documents[i]);

        if (!made_key_is_link_key(name))
            continue;
        if (!caller.data)
            caller = find_caller(c);
        if (slice_equal(caller, pb_slice(config->documents[i]->value))) {
            http_reply_header(c->rq, LINK_KEY_HEADER, container_document(container, name));
            return;
        }
    }
}
