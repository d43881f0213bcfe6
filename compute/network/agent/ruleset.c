/* compute/network/agent/ruleset.c - see ruleset.h. */
#include "compute/network/agent/ruleset.h"

#include <arpa/inet.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <nftables/libnftables.h>
#include <pthread.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/log.h"
#include "compute/network/agent/delta.h"
#include "compute/network/agent/monitor.h"
#include "compute/network/agent/want.h"

enum { MESSAGE_BYTES = 512, COMMAND_BYTES = 256 };

/* libnftables is not thread-safe, and the gate is set beside the agent's other jobs. */
static pthread_mutex_t library = PTHREAD_MUTEX_INITIALIZER;
/* A transaction and its count are one step. Taken before the lock above. */
static pthread_mutex_t counting = PTHREAD_MUTEX_INITIALIZER;

void ruleset_close(struct nft_ctx *nft)
{
    nft_ctx_free(nft);
    pthread_mutex_unlock(&library);
}

struct nft_ctx *ruleset_open(unsigned output_flags)
{
    pthread_mutex_lock(&library);
    struct nft_ctx *nft = nft_ctx_new(NFT_CTX_DEFAULT);
    if (!nft) {
        pthread_mutex_unlock(&library);
        return NULL;
    }
    nft_ctx_buffer_output(nft);
    nft_ctx_buffer_error(nft);
    nft_ctx_output_set_flags(nft, output_flags);
    return nft;
}

int ruleset_run(struct slice commands, struct error *err)
{
    if (commands.size == 0)
        return 0;
    struct nft_ctx *nft = ruleset_open(0);
    if (!nft)
        return -ENOMEM;
    char *text = strndup((const char *)commands.data, commands.size);
    int rc = text ? 0 : -ENOMEM;
    if (text && nft_run_cmd_from_buffer(nft, text) != 0) {
        const char *why = nft_ctx_get_error_buffer(nft);
        rc = error_set(err, -EPROTO, "nftables refuses the rules: %.*s", (int)strcspn(why, "\n"), why);
    }
    free(text);
    ruleset_close(nft);
    return rc;
}

int ruleset_run_counted(struct slice commands, atomic_uint *uncounted, struct error *err)
{
    pthread_mutex_lock(&counting);
    int rc = ruleset_run(commands, err);
    if (rc == 0 && uncounted)
        atomic_fetch_add(uncounted, 1);
    pthread_mutex_unlock(&counting);
    return rc;
}

json_t *ruleset_list(const char *command)
{
    struct nft_ctx *nft = ruleset_open(NFT_CTX_OUTPUT_JSON);

    if (!nft)
        return NULL;
    json_t *root = nft_run_cmd_from_buffer(nft, command) == 0
                       ? json_loads(nft_ctx_get_output_buffer(nft), 0, NULL)
                       : NULL;
    json_t *items = json_incref(json_object_get(root, "nftables"));
    json_decref(root);
    ruleset_close(nft);
    return items;
}

static int read_generation(const struct nlmsghdr *header, void *ret)
{
    const struct nlattr *first = mnl_nlmsg_get_payload_offset(header, sizeof(struct nfgenmsg));

    if (mnl_attr_get_type(first) == NFTA_GEN_ID)
        *(uint32_t *)ret = ntohl(mnl_attr_get_u32(first));
    return MNL_CB_STOP;
}

/* 0: unknown. */
static uint32_t kernel_generation(void)
{
    uint32_t message[MESSAGE_BYTES / sizeof(uint32_t)], generation = 0;
    struct mnl_socket *socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC);
    struct nlmsghdr *header = mnl_nlmsg_put_header(message);

    if (!socket)
        return 0;
    header->nlmsg_type = NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETGEN;
    header->nlmsg_flags = NLM_F_REQUEST;
    mnl_nlmsg_put_extra_header(header, sizeof(struct nfgenmsg));
    if (mnl_socket_sendto(socket, header, header->nlmsg_len) > 0) {
        ssize_t size = mnl_socket_recvfrom(socket, message, sizeof message);
        if (size > 0)
            mnl_cb_run(message, (size_t)size, 0, 0, read_generation, &generation);
    }
    mnl_socket_close(socket);
    return generation;
}

/* The result includes every transaction that was counted. One that counted again later would hide a foreign change. */
static uint32_t count_and_read_generation(struct ruleset *ruleset)
{
    pthread_mutex_lock(&counting);
    if (ruleset->uncounted)
        ruleset->generation += atomic_exchange(ruleset->uncounted, 0);
    uint32_t generation = kernel_generation();
    pthread_mutex_unlock(&counting);
    return generation;
}

/* The order of rules counts; that of chains and sets, which depends on when they were added, does not. */
static uint64_t hash_table(const char *line)
{
    static const char dynamic_flag[] = "\t\tflags dynamic";
    uint64_t sum = 0, block = 0;
    bool dynamic = false; /* Packets fill such a set. */

    while (*line) {
        size_t size = strcspn(line, "\n");
        bool inside = strncmp(line, "\t\t", 2) == 0;

        dynamic = inside && (dynamic || strncmp(line, dynamic_flag, strlen(dynamic_flag)) == 0);
        block = XXH3_64bits_withSeed(line, size, inside ? block : 0);
        sum += dynamic ? 0 : block;
        line += size + strspn(line + size, "\n");
    }
    return sum;
}

static uint64_t hash_listing(const struct text *rules)
{
    static const char mark[] = "\ndelete ";
    const char *at = rules->data, *end = at + rules->size;
    char command[COMMAND_BYTES];
    uint64_t sum = 1;

    while ((at = memmem(at, (size_t)(end - at), mark, strlen(mark))) != NULL) {
        at += strlen(mark);
        const char *line_end = memchr(at, '\n', (size_t)(end - at));
        struct nft_ctx *nft = line_end ? ruleset_open(NFT_CTX_OUTPUT_STATELESS) : NULL;
        if (!nft)
            return 0;
        snprintf(command, sizeof command, "list %.*s", (int)(line_end - at), at);
        if (nft_run_cmd_from_buffer(nft, command) == 0)
            sum += hash_table(nft_ctx_get_output_buffer(nft));
        ruleset_close(nft);
    }
    return sum;
}

static int load_whole(struct ruleset *ruleset, struct slice rules, struct error *err)
{
    uint32_t before = count_and_read_generation(ruleset);
    int rc = ruleset_run(rules, err);

    ruleset->generation = rc == 0 ? before + 1 : 0;
    return rc;
}

/* With hundreds of ports the kernel's time matters, so only what differs is sent, unless that is refused. */
int ruleset_load(struct ruleset *ruleset, const char *space, struct slice rules, struct error *err)
{
    struct text delta = {.limit = WANT_TEXT_MAX};
    struct error why = {0};
    int rc = rules_delta(text_slice(&ruleset->loaded), rules, &delta);

    if (rc == 0 && delta.size) {
        rc = ruleset_run(text_slice(&delta), &why);
        ruleset->generation++;
    }
    if (rc == -EPROTO)
        log_warn("network.delta", "space=%s why=\"%s\"", space, why.text);
    if (rc)
        rc = load_whole(ruleset, rules, err);
    text_done(&delta);
    if (rc)
        return rc; /* The previous rules stay in force, and stay guarded. */
    text_done(&ruleset->loaded);
    ruleset->loaded = (struct text){.limit = WANT_TEXT_MAX};
    ruleset->listing = 0;
    text_add(&ruleset->loaded, rules);
    return ruleset->loaded.failed ? -ENOMEM : 0;
}

int ruleset_verify(struct ruleset *ruleset, const char *space, bool *ret_repaired, struct error *err)
{
    *ret_repaired = false;
    if (ruleset->loaded.size == 0)
        return 0;
    uint32_t generation = count_and_read_generation(ruleset);
    if (generation && generation == ruleset->generation)
        return 0;
    uint64_t found = hash_listing(&ruleset->loaded);
    if (found && found == ruleset->listing) { /* The change was to somebody else's table. */
        ruleset->generation = generation;
        return 0;
    }
    /* Only the kernel can say how it lists our rules: load them again, and see whether that differs. */
    int rc = load_whole(ruleset, text_slice(&ruleset->loaded), err);
    if (rc)
        return rc;
    uint64_t restored = hash_listing(&ruleset->loaded);
    ruleset->listing = kernel_generation() == ruleset->generation ? restored : 0;
    *ret_repaired = restored != found;
    if (*ret_repaired)
        monitor_repaired(space, "nftables");
    return 0;
}
