/* proxy/block/disk/columns.h - the settled segments of a group in little memory, by frame-of-reference coding.
 *
 * Each field is stored as its difference from the group's least value, in as few bits as the greatest needs. */
#ifndef PROXY_BLOCK_DISK_COLUMNS_H
#define PROXY_BLOCK_DISK_COLUMNS_H

#include "proxy/block/disk/table.h"

/* One allocation, for free(). NULL: no memory, or a segment is fresh. */
struct columns *columns_pack(const struct segment segments[GROUP_SEGMENTS]);
size_t columns_bytes(const struct columns *columns);
void columns_unpack(const struct columns *columns, struct segment ret_segments[GROUP_SEGMENTS]);
struct segment columns_get(const struct columns *columns, uint32_t slot);

/* As in a page of the table, which has no 'next'. */
size_t columns_stored_bytes(const struct columns *columns);
void columns_encode(const struct columns *columns, struct text *to);
int columns_decode(struct bytes_reader *from, uint64_t present,
                   struct columns **ret_columns); /* -E_CORRUPT, -ENOMEM. */

/* These changes need no memory, so they cannot fail. */
void columns_remove(struct columns *columns, uint64_t slots);
void columns_reset_counts(struct columns *columns);  /* 'next' becomes 'live'. */
void columns_commit_counts(struct columns *columns); /* 'live' becomes 'next'. */

#endif
