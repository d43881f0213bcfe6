/* proxy/swift/listing.h - what a listing asks for, and how its entries are written. */
#ifndef PROXY_SWIFT_LISTING_H
#define PROXY_SWIFT_LISTING_H

#include "base/text.h"
#include "proxy/swift/call.h"

enum list_format { LIST_PLAIN, LIST_JSON, LIST_XML };

struct list_request {
    struct row_range range;      /* 'limit' is set for each step. */
    uint32_t         limit;      /* Of the whole page. */
    enum list_format format;
    bool             path;       /* ?path=: what folds is only shown if it is an object itself. */
};
/* 0, or a status: 400, 406, 412. */
int         list_parse(struct call *c, struct list_request *ret_list);
/* "format=", or the Accept header. 0, 400 or 406. */
int         list_format_of(struct call *c, enum list_format *ret_format);
const char *list_type(const struct call *c, enum list_format format);
/* "Vary: Accept", unless the query names the format. */
void        list_vary(struct call *c);

struct list_entry {
    struct slice name, hash, content_type, slo_etag;
    struct slice symlink_path, symlink_etag, symlink_bytes, version;
    bool         folded, latest;
    uint64_t     count, bytes, modified_us;
};
/* Borrows 'meta', which it alters, 'hex' and memory of the arena. 'stored': the row's size. */
void list_entry_of(const struct call *c, struct slice name, uint64_t stored, Rs__ObjectMeta *meta, char hex[33], struct arena *arena,
                   struct list_entry *ret_entry);
void list_open(struct text *text, enum list_format format, bool of_account, struct slice name);
void list_object(struct text *text, enum list_format format, bool first, const struct list_entry *entry);
void list_container(struct text *text, enum list_format format, bool first, const struct list_entry *entry);
void list_close(struct text *text, enum list_format format, bool of_account);

#endif
