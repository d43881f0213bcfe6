/* proxy/block/nbd/journal.h - the state of a client's stream while a node has borrowed its socket (loan.h).
 *
 * The journal is memory that the relay shares with the node. Only the node writes it, in an order that leaves it
 * consistent after every store, so the node may be killed at any instruction. The relay reads it when the loan has
 * ended. The node may be of a later release than the relay: another layout needs another NBD_LOAN_MAGIC. */
#ifndef PROXY_BLOCK_NBD_JOURNAL_H
#define PROXY_BLOCK_NBD_JOURNAL_H

#include "base/conn_pass.h"
#include "base/text.h"

enum {
    NBD_JOURNAL_BLOCK_BYTES = 64 * 1024,
    NBD_JOURNAL_BLOCKS = 768, /* The largest request, and 16 MiB of others. */
    NBD_JOURNAL_ENTRIES = 128,
    NBD_JOURNAL_OUT_BYTES = 33 * 1024 * 1024 /* The largest reply. */
};

/* A whole request. Positions count the bytes of one direction of the stream, from the loan's beginning. */
struct nbd_journal_entry {
    _Atomic uint64_t start, size; /* Size 0: unused. */
    _Atomic uint64_t reply_end;   /* Answered, if this is neither 0 nor beyond 'out_end'. */
};

struct nbd_journal_head {
    struct conn_tally received, sent;
    _Atomic uint64_t parsed;             /* Unanswered requests before this position have an entry. */
    _Atomic uint64_t out_begin, out_end; /* The replies in 'out'. */
    _Atomic uint64_t dropped;            /* Not 0: the client broke the protocol or a time limit. */
    struct nbd_journal_entry entries[NBD_JOURNAL_ENTRIES];
    _Atomic uint64_t numbers[NBD_JOURNAL_BLOCKS]; /* Which block of the stream each has, from 1; 0: none. */
};

struct nbd_journal {
    union {
        struct nbd_journal_head head;
        uint8_t head_room[NBD_JOURNAL_BLOCK_BYTES];
    };
    uint8_t blocks[NBD_JOURNAL_BLOCKS][NBD_JOURNAL_BLOCK_BYTES]; /* What the client has sent. */
    uint8_t out[NBD_JOURNAL_OUT_BYTES];
};

/* What one server leaves to the next. */
struct nbd_backlog {
    struct text requests; /* The unanswered ones in their order. The last may continue in the socket. */
    struct text replies;  /* The bytes that the client must get before any other. */
};

void nbd_backlog_init(struct nbd_backlog *backlog);
void nbd_backlog_clear(struct nbd_backlog *backlog);

/* A journal that begins with 'backlog', and its file, which the caller closes. NULL: no memory, or too much. */
struct nbd_journal *nbd_journal_new(const struct nbd_backlog *backlog, int *ret_fd);
struct nbd_journal *nbd_journal_map(int fd); /* NULL: no memory, or no journal. */
void nbd_journal_unmap(struct nbd_journal *journal);
bool nbd_journal_owes(const struct nbd_journal *journal); /* Also while the node writes it. */
/* Fills an empty backlog. -ENOMEM. -EBADMSG: the journal is inconsistent. */
int nbd_journal_recover(const struct nbd_journal *journal, struct nbd_backlog *backlog);

#endif
