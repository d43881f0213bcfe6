/* proxy/block/nbd/handshake.c - the newstyle handshake: options and their answers. */
#include "proxy/block/nbd/handshake.h"

#include <assert.h>

#include "base/bytes.h"
#include "base/uuid.h"
#include "proxy/block/nbd/wire.h"

#define BASE_ALLOCATION "base:allocation"
#define DIRTY_PREFIX "qemu:dirty-bitmap:"

/* --- Writing. --- */

static void put_u16(struct text *out, uint16_t v)
{
    uint8_t b[2];
    put_u16be(b, v);
    text_add(out, slice_of(b, sizeof b));
}

static void put_u32(struct text *out, uint32_t v)
{
    uint8_t b[4];
    put_u32be(b, v);
    text_add(out, slice_of(b, sizeof b));
}

static void put_u64(struct text *out, uint64_t v)
{
    uint8_t b[8];
    put_u64be(b, v);
    text_add(out, slice_of(b, sizeof b));
}

void nbd_handshake_greet(uint16_t more_flags, struct text *out)
{
    put_u64(out, NBD_MAGIC);
    put_u64(out, NBD_OPTION_MAGIC);
    put_u16(out, NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES | more_flags);
}

/* The head of a reply; 'size' bytes follow. */
static void reply_head(const struct nbd_handshake *h, uint32_t type, size_t size, struct text *out)
{
    put_u64(out, NBD_OPTION_REPLY_MAGIC);
    put_u32(out, h->option);
    put_u32(out, type);
    put_u32(out, (uint32_t)size);
}

static enum nbd_step reply(const struct nbd_handshake *h, uint32_t type, const char *why, struct text *out)
{
    struct slice text = slice_str(why);

    reply_head(h, type, text.size, out);
    text_add(out, text);
    return NBD_MORE;
}

static enum nbd_step acknowledge(const struct nbd_handshake *h, struct text *out)
{
    return reply(h, NBD_REP_ACK, "", out);
}

/* --- Metadata contexts. --- */

bool nbd_disk_id(struct slice text, struct disk_id *ret_id)
{
    return uuid_parse(text, ret_id->bytes);
}

static bool name_equal(const struct nbd_name *a, const struct nbd_name *b)
{
    return slice_equal(slice_of(a->bytes, a->size), slice_of(b->bytes, b->size));
}

/* False: there is no room for another one. */
static bool ask_context(struct nbd_handshake *h, struct slice name, const struct disk_id *since)
{
    static_assert(sizeof DIRTY_PREFIX + 2 * DISK_ID_BYTES + 4 <= NBD_CONTEXT_NAME_MAX, "a name fits");
    for (uint32_t i = 0; i < h->asked_count; i++)
        if (slice_equal(slice_str(h->asked[i].name), name))
            return true;
    if (h->asked_count == NBD_CONTEXTS_MAX)
        return false;
    struct nbd_context *context = &h->asked[h->asked_count++];
    *context = (struct nbd_context) { .dirty = since != NULL };
    if (since)
        context->since = *since;
    memcpy(context->name, name.data, name.size);
    return true;
}

/* What is not known selects nothing. A name that ends after its colon stands for all of its kind, in a list only. */
static bool ask_query(struct nbd_handshake *h, struct slice query)
{
    struct disk_id since;
    bool           list = h->option == NBD_OPT_LIST_META_CONTEXT;

    if (slice_equal(query, SLICE(BASE_ALLOCATION)) || (list && slice_equal(query, SLICE("base:"))))
        return ask_context(h, SLICE(BASE_ALLOCATION), NULL);
    if (list && (slice_equal(query, SLICE("qemu:")) || slice_equal(query, SLICE(DIRTY_PREFIX))))
        h->asks_dirty = true;
    else if (slice_starts(query, SLICE(DIRTY_PREFIX)) && nbd_disk_id(slice_from(query, sizeof DIRTY_PREFIX - 1), &since))
        return ask_context(h, query, &since);
    return true;
}

static void send_context(const struct nbd_handshake *h, uint32_t number, const char *name, struct text *out)
{
    struct slice text = slice_str(name);

    reply_head(h, NBD_REP_META_CONTEXT, 4 + text.size, out);
    put_u32(out, number);
    text_add(out, text);
}

static enum nbd_step tell_contexts(struct nbd_handshake *h, const struct nbd_found *found, struct text *out)
{
    bool set = h->option == NBD_OPT_SET_META_CONTEXT;

    for (uint32_t i = 0; i < h->asked_count; i++)
        send_context(h, set ? i : 0, h->asked[i].name, out);
    if (h->asks_dirty && found->has_snapshots)
        send_context(h, 0, DIRTY_PREFIX, out);   /* Who wants one knows its snapshot. */
    if (set) {
        memcpy(h->terms.contexts, h->asked, sizeof h->asked);
        h->terms.context_count = h->asked_count;
        h->context_name = h->name;
    }
    return acknowledge(h, out);
}

/* --- Options. --- */

/* -E_LIMIT: no export has so long a name. */
static int take_name(struct nbd_handshake *h, struct slice name)
{
    if (name.size > sizeof h->name.bytes)
        return -E_LIMIT;
    h->name.size = (uint32_t)name.size;
    if (name.size)
        memcpy(h->name.bytes, name.data, name.size);
    return 0;
}

static enum nbd_step no_such_export(struct nbd_handshake *h, struct text *out)
{
    return reply(h, NBD_REP_ERR_UNKNOWN, "there is no export of this name", out);
}

static enum nbd_step on_export_name(struct nbd_handshake *h, struct slice data, struct text *out)
{
    (void)out;
    return h->terms.extended || take_name(h, data) != 0 ? NBD_END : NBD_FIND;   /* It knows no refusal but this. */
}

static enum nbd_step on_abort(struct nbd_handshake *h, struct slice data, struct text *out)
{
    (void)data;
    acknowledge(h, out);
    return NBD_END;
}

static enum nbd_step on_list(struct nbd_handshake *h, struct slice data, struct text *out)
{
    (void)data;
    if (!h->may_list)
        return reply(h, NBD_REP_ERR_POLICY, "exports are not listed here", out);
    return NBD_LIST;
}

static enum nbd_step on_tls(struct nbd_handshake *h, struct slice data, struct text *out)
{
    (void)data;
    if (h->secured)
        return reply(h, NBD_REP_ERR_INVALID, "TLS is on already", out);
    if (!h->has_tls)
        return reply(h, NBD_REP_ERR_POLICY, "this server has no certificate", out);
    acknowledge(h, out);
    return NBD_TLS;
}

static enum nbd_step on_info(struct nbd_handshake *h, struct slice data, struct text *out)
{
    struct bytes_reader r;

    bytes_reader_init(&r, data);
    struct slice name = bytes_take(&r, bytes_u32be(&r));
    uint32_t     count = bytes_u16be(&r);
    h->wants_name = false;
    for (uint32_t i = 0; i < count && !r.failed; i++)
        if (bytes_u16be(&r) == NBD_INFO_NAME)
            h->wants_name = true;
    if (!bytes_done(&r))
        return reply(h, NBD_REP_ERR_INVALID, "the option's lengths do not fit", out);
    return take_name(h, name) == 0 ? NBD_FIND : no_such_export(h, out);
}

static enum nbd_step on_structured(struct nbd_handshake *h, struct slice data, struct text *out)
{
    (void)data;
    if (h->terms.extended)
        return reply(h, NBD_REP_ERR_EXT_HEADER_REQD, "extended headers were agreed on", out);
    h->terms.structured = true;
    return acknowledge(h, out);
}

static enum nbd_step on_extended(struct nbd_handshake *h, struct slice data, struct text *out)
{
    (void)data;
    h->terms.extended = true;
    return acknowledge(h, out);
}

static enum nbd_step on_contexts(struct nbd_handshake *h, struct slice data, struct text *out)
{
    struct bytes_reader r;
    bool                room = true;

    h->asked_count = 0;
    h->asks_dirty = false;
    if (h->option == NBD_OPT_SET_META_CONTEXT)
        h->terms.context_count = 0;   /* Also when this fails. */
    if (!h->terms.structured && !h->terms.extended)
        return reply(h, NBD_REP_ERR_INVALID, "ask for structured replies first", out);
    bytes_reader_init(&r, data);
    struct slice name = bytes_take(&r, bytes_u32be(&r));
    uint32_t     count = bytes_u32be(&r);
    for (uint32_t i = 0; i < count && !r.failed; i++) {
        struct slice query = bytes_take(&r, bytes_u32be(&r));
        room = !r.failed && ask_query(h, query) && room;
    }
    if (!bytes_done(&r))
        return reply(h, NBD_REP_ERR_INVALID, "the option's lengths do not fit", out);
    if (!room)
        return reply(h, NBD_REP_ERR_TOO_BIG, "too many contexts", out);
    if (count == 0 && h->option == NBD_OPT_LIST_META_CONTEXT) {
        ask_query(h, SLICE(BASE_ALLOCATION));
        h->asks_dirty = true;
    }
    return take_name(h, name) == 0 ? NBD_FIND : no_such_export(h, out);
}

static const struct option {
    enum nbd_step (*run)(struct nbd_handshake *h, struct slice data, struct text *out);
    bool no_data;   /* Must come without. */
} options[] = {
    [NBD_OPT_EXPORT_NAME] = { on_export_name, false },
    [NBD_OPT_ABORT] = { on_abort, false },
    [NBD_OPT_LIST] = { on_list, true },
    [NBD_OPT_STARTTLS] = { on_tls, true },
    [NBD_OPT_INFO] = { on_info, false },
    [NBD_OPT_GO] = { on_info, false },
    [NBD_OPT_STRUCTURED_REPLY] = { on_structured, true },
    [NBD_OPT_LIST_META_CONTEXT] = { on_contexts, false },
    [NBD_OPT_SET_META_CONTEXT] = { on_contexts, false },
    [NBD_OPT_EXTENDED_HEADERS] = { on_extended, true },
};

static enum nbd_step on_option(struct nbd_handshake *h, struct slice data, struct text *out)
{
    const struct option *option = h->option < sizeof options / sizeof options[0] ? &options[h->option] : NULL;

    if (h->needs_tls && !h->secured && h->option != NBD_OPT_STARTTLS && h->option != NBD_OPT_ABORT) {
        if (h->option == NBD_OPT_EXPORT_NAME)
            return NBD_END;
        return reply(h, NBD_REP_ERR_TLS_REQD, "begin TLS first", out);
    }
    if (!option || !option->run)
        return reply(h, NBD_REP_ERR_UNSUP, "this option is not known", out);
    if (option->no_data && data.size > 0)
        return reply(h, NBD_REP_ERR_INVALID, "this option has no data", out);
    return option->run(h, data, out);
}

/* --- The stream. --- */

static bool take_flags(struct nbd_handshake *h, uint32_t flags)
{
    if (flags & ~(uint32_t)(NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES))
        return false;
    h->fixed = flags & NBD_FIXED_NEWSTYLE;
    h->no_zeroes = flags & NBD_NO_ZEROES;
    h->flags_known = true;
    return true;
}

/* One option, if it is there as a whole. */
static enum nbd_step take_option(struct nbd_handshake *h, struct slice in, size_t *ret_taken, struct text *out)
{
    if (in.size < NBD_OPTION_HEAD_BYTES)
        return NBD_MORE;
    uint32_t size = get_u32be(in.data + 12);
    h->option = get_u32be(in.data + 8);
    /* A client of the first newstyle knows but one option, and nobody needs so many. */
    if (get_u64be(in.data) != NBD_OPTION_MAGIC || size > NBD_OPTION_SKIP_MAX || h->options >= NBD_OPTIONS_MAX ||
        (!h->fixed && h->option != NBD_OPT_EXPORT_NAME))
        return NBD_END;
    if (size > NBD_OPTION_BYTES_MAX) {
        h->options++;
        h->skip = size;
        *ret_taken = NBD_OPTION_HEAD_BYTES;
        return h->option == NBD_OPT_EXPORT_NAME ? NBD_END : NBD_MORE;
    }
    if (in.size - NBD_OPTION_HEAD_BYTES < size)
        return NBD_MORE;
    h->options++;
    *ret_taken = NBD_OPTION_HEAD_BYTES + size;
    return on_option(h, slice_of(in.data + NBD_OPTION_HEAD_BYTES, size), out);
}

static size_t skip(struct nbd_handshake *h, struct slice in, struct text *out)
{
    uint32_t n = in.size < h->skip ? (uint32_t)in.size : h->skip;

    h->skip -= n;
    if (h->skip == 0)
        reply(h, NBD_REP_ERR_TOO_BIG, "the option is too long", out);
    return n;
}

enum nbd_step nbd_handshake_step(struct nbd_handshake *h, struct slice in, size_t *ret_taken, struct text *out)
{
    enum nbd_step step = NBD_MORE;
    size_t        at = 0, taken = 1;

    while (step == NBD_MORE && taken > 0 && at < in.size) {
        struct slice rest = slice_from(in, at);
        taken = 0;
        if (!h->flags_known) {
            if (rest.size >= NBD_CLIENT_FLAGS_BYTES) {
                taken = NBD_CLIENT_FLAGS_BYTES;
                step = take_flags(h, get_u32be(rest.data)) ? NBD_MORE : NBD_END;
            }
        } else if (h->skip > 0) {
            taken = skip(h, rest, out);
        } else {
            step = take_option(h, rest, &taken, out);
        }
        at += taken;
    }
    *ret_taken = at;
    return out->failed ? NBD_END : step;
}

/* --- What the caller found out. --- */

bool nbd_handshake_opens(const struct nbd_handshake *h)
{
    return h->option == NBD_OPT_GO || h->option == NBD_OPT_EXPORT_NAME;
}

static uint16_t flags_of(const struct nbd_terms *terms, const struct nbd_found *found)
{
    uint16_t flags = NBD_HAS_FLAGS | NBD_SEND_FLUSH | NBD_SEND_FUA | NBD_CAN_MULTI_CONN | NBD_SEND_CACHE;

    if (found->read_only)
        flags |= NBD_READ_ONLY;
    else
        flags |= NBD_SEND_TRIM | NBD_SEND_WRITE_ZEROES | NBD_SEND_FAST_ZERO;
    if (terms->structured || terms->extended)
        flags |= NBD_SEND_DF;
    if (terms->extended && terms->context_count > 0)
        flags |= NBD_BLOCK_STATUS_PAYLOAD;
    return flags;
}

static void send_infos(const struct nbd_handshake *h, const struct nbd_found *found, uint16_t flags, struct text *out)
{
    reply_head(h, NBD_REP_INFO, 12, out);
    put_u16(out, NBD_INFO_EXPORT);
    put_u64(out, found->size);
    put_u16(out, flags);
    reply_head(h, NBD_REP_INFO, 14, out);
    put_u16(out, NBD_INFO_BLOCK_SIZE);
    put_u32(out, DISK_SECTOR);
    put_u32(out, DISK_BLOCK);
    put_u32(out, DISK_REQUEST_MAX);
    if (h->wants_name) {
        reply_head(h, NBD_REP_INFO, 2 + h->name.size, out);
        put_u16(out, NBD_INFO_NAME);
        text_add(out, slice_of(h->name.bytes, h->name.size));
    }
}

static enum nbd_step refuse(const struct nbd_handshake *h, int rc, const char *why, struct text *out)
{
    uint32_t type = rc == -EACCES || rc == -EBUSY || rc == -E_FORBIDDEN ? NBD_REP_ERR_POLICY
                  : rc == -EINVAL                                       ? NBD_REP_ERR_INVALID
                  : rc == -ECANCELED                                    ? NBD_REP_ERR_SHUTDOWN
                                                                        : NBD_REP_ERR_UNKNOWN;

    return h->option == NBD_OPT_EXPORT_NAME ? NBD_END : reply(h, type, why, out);
}

enum nbd_step nbd_handshake_found(struct nbd_handshake *h, int rc, const char *why, const struct nbd_found *found,
                                  struct text *out)
{
    static const uint8_t zeroes[NBD_OLD_ZEROES_BYTES];

    if (rc != 0)
        return refuse(h, rc, why, out);
    if (h->option == NBD_OPT_SET_META_CONTEXT || h->option == NBD_OPT_LIST_META_CONTEXT)
        return tell_contexts(h, found, out);

    struct nbd_terms terms = h->terms;
    if (!name_equal(&h->name, &h->context_name))
        terms.context_count = 0;   /* They were another export's. */
    terms.flags = flags_of(&terms, found);
    if (nbd_handshake_opens(h))
        h->terms = terms;
    if (h->option == NBD_OPT_EXPORT_NAME) {
        put_u64(out, found->size);
        put_u16(out, terms.flags);
        if (!h->no_zeroes)
            text_add(out, slice_of(zeroes, sizeof zeroes));
        return NBD_GO;
    }
    send_infos(h, found, terms.flags, out);
    acknowledge(h, out);
    return h->option == NBD_OPT_GO ? NBD_GO : NBD_MORE;
}

void nbd_handshake_listed(struct nbd_handshake *h, int rc, const struct slice *names, uint32_t count, struct text *out)
{
    if (rc != 0) {
        refuse(h, rc, "exports cannot be listed now", out);
        return;
    }
    for (uint32_t i = 0; i < count && i < NBD_LIST_MAX; i++) {
        reply_head(h, NBD_REP_SERVER, 4 + names[i].size, out);
        put_u32(out, (uint32_t)names[i].size);
        text_add(out, names[i]);
    }
    acknowledge(h, out);
}

void nbd_handshake_secured(struct nbd_handshake *h)
{
    h->secured = true;   /* What was said in the open is worth nothing. */
    h->terms = (struct nbd_terms) { 0 };
}
