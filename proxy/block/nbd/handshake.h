/* proxy/block/nbd/handshake.h - the handshake with one client, without I/O: bytes in, bytes out, and what the caller has to do.
 *
 *   client flags -> option -> option -> ... -> GO: requests follow
 *                     |- FIND: which export is 'name'? ---- nbd_handshake_found()
 *                     |- LIST: which exports are there? --- nbd_handshake_listed()
 *                     |- TLS:  begin it, then ------------- nbd_handshake_secured()
 *                     '- END:  close, after what is in 'out'
 *
 * The caller sends 'out' after each call, before it does what the step says. */
#ifndef PROXY_BLOCK_NBD_HANDSHAKE_H
#define PROXY_BLOCK_NBD_HANDSHAKE_H

#include "base/text.h"
#include "proxy/block/nbd/nbd.h"

enum {
    NBD_OPTION_BYTES_MAX = 16 * 1024,      /* Data of one option; of a longer one ... */
    NBD_OPTION_SKIP_MAX = 1024 * 1024,     /* ... so much is read away before it is refused; past it the connection ends. */
    NBD_OPTIONS_MAX = 256,                 /* Of one handshake. */
    NBD_CONTEXTS_MAX = 8,                  /* Metadata contexts of a connection. */
    NBD_CONTEXT_NAME_MAX = 64,
    NBD_LIST_MAX = 4096,                   /* Exports in an answer to LIST. */
    NBD_HANDSHAKE_OUT_MAX = 2 * 1024 * 1024
};

/* What BLOCK_STATUS tells of; its place in the list is its number on the wire. */
struct nbd_context {
    char           name[NBD_CONTEXT_NAME_MAX];   /* As the client wrote it. */
    bool           dirty;                        /* Changes since a snapshot; else what is allocated. */
    struct disk_id since;
};

/* What was agreed on. */
struct nbd_terms {
    uint16_t           flags;         /* enum nbd_export_flag */
    bool               structured;    /* Replies in chunks, ... */
    bool               extended;      /* ... or with headers for 64-bit lengths, which goes before 'structured'. */
    uint32_t           context_count;
    struct nbd_context contexts[NBD_CONTEXTS_MAX];
};

enum nbd_step { NBD_MORE, NBD_FIND, NBD_LIST, NBD_TLS, NBD_GO, NBD_END };

struct nbd_name {
    uint32_t size;
    uint8_t  bytes[NBD_EXPORT_NAME_MAX];
};

struct nbd_handshake {
    bool     may_list, has_tls, needs_tls;   /* The caller's, before the first step. */
    struct nbd_terms terms;
    struct nbd_name name;                    /* Of the option that asks for an export. */

    /* Private. */
    bool     flags_known, fixed, no_zeroes, secured;
    uint32_t option, options;
    uint32_t skip;                           /* Bytes of an option that is too long. */
    bool     wants_name;                     /* INFO and GO: tell it again. */
    struct nbd_name context_name;            /* Whose contexts 'terms' has. */
    uint32_t asked_count;                    /* Contexts of the option at hand. */
    bool     asks_dirty;                     /* All of the kind that follows snapshots. */
    struct nbd_context asked[NBD_CONTEXTS_MAX];
};

void nbd_handshake_greet(uint16_t more_flags, struct text *out);
/* Takes what it can of 'in'. NBD_MORE: it waits for bytes after '*ret_taken'; an option needs to be there as a whole. */
enum nbd_step nbd_handshake_step(struct nbd_handshake *h, struct slice in, size_t *ret_taken, struct text *out);

/* Does the option at hand begin the use of the export, so that it has to be opened? Else the client only asks. */
bool nbd_handshake_opens(const struct nbd_handshake *h);
struct nbd_found {
    uint64_t size;
    bool     read_only, has_snapshots;
};
/* With 'rc' (-ENOENT, -EACCES, -EBUSY, -ECANCELED, ...) a refusal, which 'why' explains. */
enum nbd_step nbd_handshake_found(struct nbd_handshake *h, int rc, const char *why, const struct nbd_found *found,
                                  struct text *out);
void nbd_handshake_listed(struct nbd_handshake *h, int rc, const struct slice *names, uint32_t count, struct text *out);
void nbd_handshake_secured(struct nbd_handshake *h);

#endif
