/* proxy/block/nbd/activity.h - whether the clients of a disk still make requests. On the server's loop. */
#ifndef PROXY_BLOCK_NBD_ACTIVITY_H
#define PROXY_BLOCK_NBD_ACTIVITY_H

#include "proxy/block/nbd/nbd.h"

/* The requests of the disk's open connections. The count falls when a connection closes. */
uint64_t nbd_count_requests(const struct nbd_server *server, const struct disk_id *id);

/* Requests and opens that failed because storage was away or the disk was taken over. Clients only learn of an I/O error. */
uint64_t nbd_count_interruptions(const struct nbd_server *server);
void nbd_note_failure(struct nbd_server *server, int rc); /* On any loop. */

#endif
