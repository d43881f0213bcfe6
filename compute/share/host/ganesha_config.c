/* The configuration of a share's Ganesha. A user's text gets into it only as a parsed address. */
#include <stdio.h>

#include "base/ip.h"
#include "compute/share/host/process.h"
#include "proto/share.pb-c.h"

/* A client that is silent for a lease loses its locks. After a move, new opens wait until every client has reclaimed
 * its state, and an idle client comes only when it renews its lease. The grace period outlasts TCP's back-off.
 * Ganesha ends that period only at a multiple of half a lease. Linux asks again after about 10 s, and then after 17.
 * Ganesha 6 ends if it may not mark itself as an I/O flusher, and the jail withholds that right. It also keeps a
 * silent client for a day, so that a move would wait for that client. Ganesha 4 only warns of these two options. */
#define CORE                                                                                                 \
    "NFS_CORE_PARAM { Protocols = 4; Enable_NLM = false; Enable_RQUOTA = false; Enable_UDP = false;\n"       \
    "    RPC_Ioq_ThrdMax = 64; Enable_NFS_Stats = false; Clustered = false;\n"                               \
    "    Allow_Set_Io_Flusher_Fail = true; }\n"                                                              \
    "MDCACHE { Entries_HWMark = 50000; Chunks_HWMark = 2000; }\n"                                            \
    "NFS_KRB5 { Active_krb5 = false; }\n"                                                                    \
    "EXPORT_DEFAULTS { Access_Type = None; }\n"                                                              \
    "NFSv4 { Minor_Versions = 0, 1, 2; Lease_Lifetime = 16; Grace_Period = 60; Only_Numeric_Owners = "       \
    "true;\n"                                                                                                \
    "    Expired_Client_Threshold = 0;\n"                                                                    \
    "    Delegations = false; RecoveryBackend = fs; RecoveryRoot = \"" JAIL_CLIENTS "/"
#define EXPORT                                                                                               \
    "\"; }\n"                                                                                                \
    "EXPORT { Export_Id = 1; Path = " JAIL_EXPORT                                                            \
    "; Pseudo = /; Protocols = 4; Transports = TCP; SecType = sys;\n"                                        \
    "    Access_Type = None; Squash = No_Root_Squash; FSAL { Name = VFS; }\n"

enum {
    BITS_MAX = 128
}; /* Ganesha reads only two digits of a length, so such a prefix is written as its address. */

static void add_clients(struct text *out, struct prefix prefix, bool read_only)
{
    char text[PREFIX_TEXT_MAX];

    if (prefix.bits == 0) { /* Ganesha does not take a prefix of no bits, so it gets both halves. */
        struct ip last = prefix_last(prefix);
        last.number ^= last.number >> 1;
        add_clients(out, (struct prefix){prefix.first, 1}, read_only);
        add_clients(out, (struct prefix){last, 1}, read_only);
        return;
    }
    text_lit(out, "    CLIENT { Protocols = 4; Clients = ");
    text_add(out,
             slice_str(prefix.bits == BITS_MAX ? ip_text(prefix.first, text) : prefix_text(prefix, text)));
    text_add(out, read_only ? SLICE("; Access_Type = RO; }\n") : SLICE("; Access_Type = RW; }\n"));
}

void ganesha_configure(const Rs__ShareServer *server, struct text *out)
{
    struct prefix prefix;

    text_lit(out, CORE);
    text_add(out, slice_str(server->port_id));
    text_lit(out, EXPORT);
    for (int bits = BITS_MAX; bits >= 0;
         bits--) /* The first block that fits a client counts, so the narrowest comes first. */
        for (size_t i = 0; i < server->n_rules; i++)
            if (prefix_or_ip_parse(server->rules[i]->access_to, &prefix) && prefix.bits == bits)
                add_clients(out, prefix, server->rules[i]->read_only);
    text_lit(out, "}\n");
}
