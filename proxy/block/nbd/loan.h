/* proxy/block/nbd/loan.h - a client's socket that the relay has lent to this node.
 *
 * The node reads and writes the socket itself, through a journal (journal.h). The loan ends when the node ends its
 * connection to the relay, so that connection must outlive every use of the socket. One task reads, and one sends. */
#ifndef PROXY_BLOCK_NBD_LOAN_H
#define PROXY_BLOCK_NBD_LOAN_H

#include "base/conn.h"

struct nbd_loan;

/* After the handshake. '*ret_loan' is NULL if there is no loan: then requests come over 'relay'. */
WAITS int nbd_loan_take(struct env *env, struct conn *relay, int64_t deadline, struct nbd_loan **ret_loan);
struct nbd_loan *nbd_loan_free(struct nbd_loan *loan); /* Accepts NULL. The client stays connected. */
void nbd_loan_cut(struct nbd_loan *loan);              /* Makes reading and sending fail. */
void nbd_loan_drop(struct nbd_loan *loan);             /* Tells the relay not to resume this client. */
bool nbd_loan_hung_up(const struct nbd_loan *loan);    /* As conn_hung_up(), of the client. */
/* Gives unused memory back, until the relay has ended (0) or the task is cancelled. */
WAITS int nbd_loan_watch(struct nbd_loan *loan);

WAITS int nbd_loan_read(void *loan, void *data, size_t capacity, int64_t deadline,
                        size_t *ret_size); /* As conn_read(). */
/* Receives into the journal until the next 'size' bytes can be read without waiting. -E_CLOSED: the stream ended. */
WAITS int nbd_loan_read_ahead(struct nbd_loan *loan, size_t size, int64_t deadline);
/* The next 'size' bytes that were read are one request. -ECANCELED: too many were left without a reply. */
int nbd_loan_note(struct nbd_loan *loan, uint64_t size, uint32_t *ret_entry);
/* A whole reply, for the next nbd_loan_send(). After an error of either, nothing more may be sent. */
WAITS int nbd_loan_add_reply(struct nbd_loan *loan, uint32_t entry, const struct iovec *iov, uint32_t count);
/* The first call sends what the previous server has left, and must come before any reply is added. */
WAITS int nbd_loan_send(struct nbd_loan *loan, int64_t deadline);

#endif
