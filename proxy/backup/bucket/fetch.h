/* proxy/backup/bucket/fetch.h - reads pages, packs and chunks ahead of a restore. Only for this folder. */
#ifndef PROXY_BACKUP_BUCKET_FETCH_H
#define PROXY_BACKUP_BUCKET_FETCH_H

#include "proxy/backup/bucket/tree.h"

/* One object. Whoever uses it judges its error. */
struct fetch {
    struct fetch *next;
    struct series *series;
    uint8_t id[BUCKET_ID_BYTES];
    struct event done;
    int rc;
    struct error err;
    struct arena arena;
    struct slice plain;
};

/* Objects in the order in which they were asked for. It must stay where it is. */
struct fetches {
    struct series *series;
    struct transfer transfer;
    struct fetch *first, **end;
    uint32_t count;
};

void fetches_init(struct fetches *list, struct series *s);
WAITS int fetches_add(struct fetches *list, const uint8_t id[BUCKET_ID_BYTES], uint64_t size,
                      struct error *err);
struct fetch *fetches_find(const struct fetches *list, ProtobufCBinaryData id); /* Or NULL. */
WAITS int fetch_wait(struct fetch *fetch, struct slice *ret_plain, struct error *err);
void fetches_drop_first(struct fetches *list); /* After fetch_wait() has succeeded. */
WAITS void fetches_done(struct fetches *list);

#endif
