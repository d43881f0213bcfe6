/* Finds the candidates for one page of a list through the mirror's indexes.
 *
 * A list offers covers: sets of (field, value) such that every record that it can show has one of them. The scan walks
 * the smallest cover. In an order that indexes keep, it starts at the marker and stops when the page is full. The list
 * still checks, sorts and cuts what it is given. */
#ifndef PROXY_REST_SCAN_H
#define PROXY_REST_SCAN_H

#include "proxy/rest/rest.h"

struct rest_cover {
    struct rest_cover_part *parts;
    uint64_t cost;
};

enum { REST_SORTS_MAX = 8 };

struct rest_sort {
    ptrdiff_t offset; /* In the record. */
    ProtobufCType type;
    bool down;
};

/* Zero-initialise, then call rest_scan_sort() and rest_scan_start() in this order. */
struct rest_scan {
    struct rest_call *call;
    struct index_query query;
    enum { SCAN_UNSORTED, SCAN_BY_AGE_SO_FAR, SCAN_INDEX_ORDER, SCAN_OTHER_ORDER } sorting;
    struct rest_cover best, offered;
    struct rest_sort sort[REST_SORTS_MAX + 2]; /* Two more break ties. */
    uint32_t sorts;
};

/* Call it for each sort key, most significant first. */
void rest_scan_sort(struct rest_scan *scan, const ProtobufCFieldDescriptor *field, bool descending);
int rest_scan_compare(const struct rest_scan *scan, const ProtobufCMessage *a, const ProtobufCMessage *b);
void rest_scan_start(struct rest_scan *scan, struct rest_call *call, int kind);

/* Adds to the cover that is being offered. False: that cover is already too large to be chosen. */
bool rest_scan_add(struct rest_scan *scan, const char *field, struct slice value);
void rest_scan_offer(struct rest_scan *scan); /* The cover is complete. */
/* Offers a cover of one value, if the field is text. */
void rest_scan_narrow(struct rest_scan *scan, const char *field, struct slice value);
bool rest_scan_is_text(const struct rest_scan *scan, const char *field);

/* What a scan found; the caller frees `message`. */
struct rest_found {
    const ProtobufCMessage **message;
    size_t count, capacity;
};
int rest_found_add(struct rest_call *call, struct rest_found *found, const ProtobufCMessage *message);
/* Sorts by the scan's keys, which must be a total order, and drops what was found twice. */
void rest_found_sort(struct rest_found *found, struct rest_scan *scan);

/* Adds to `found` at least the first `wanted` records after `marker` (may be NULL) for which fits() holds; with
 * SIZE_MAX, all. It may also pass fits() records before the marker. Returns 0 or call->status. */
int rest_scan_run(struct rest_scan *scan, const struct mirror_record *marker, size_t wanted,
                  bool (*fits)(void *arg, const struct mirror_record *record), void *arg,
                  struct rest_found *found);

/* In select.c, for both kinds of list. */
const struct rest_field *rest_find_field(const struct rest_list *list, struct slice name);
/* The n-th value of a parameter that may be repeated; data NULL: there are fewer. */
struct slice rest_nth_query(const struct http_request *rq, const char *name, uint32_t n);

#endif
