/* tests/bench/nbd_bench.c - an NBD server whose disk is memory, to measure the server itself and to try clients on it.
 * Usage: nbd_bench MIB ADDR:PORT [SOCKET [CERT KEY [CA]]]. Exports "disk", "read-only" and "slow" (1000 requests and 64 MiB a
 * second) of one disk. Ends at SIGTERM or SIGINT. */
#include <signal.h>
#include <stdio.h>

#include "base/env_kernel.h"
#include "base/log.h"
#include "proxy/block/nbd/nbd.h"
#include "tests/proxy/block/nbd/disk_double.h"

static struct disk_service disks;
static struct nbd_server  *server;

static int find(void *ctx, struct slice name, struct nbd_export *ret, struct error *err)
{
    (void)ctx;
    if (!slice_equal(name, SLICE("disk")) && !slice_equal(name, SLICE("read-only")) && !slice_equal(name, SLICE("slow")))
        return error_set(err, -ENOENT, "there is no export of this name");
    *ret = (struct nbd_export) { .disk = disks.disks[0].id, .read_only = name.data[0] == 'r' };
    if (name.data[0] == 's')
        ret->limits = (struct nbd_limits) { .total_iops = 1000, .total_bytes = 64 << 20 };
    return 0;
}

static int list(void *ctx, struct arena *arena, struct slice **ret_names, uint32_t *ret_count)
{
    static struct slice names[3];

    (void)ctx;
    (void)arena;
    names[0] = SLICE("disk");
    names[1] = SLICE("read-only");
    names[2] = SLICE("slow");
    *ret_names = names;
    *ret_count = 3;
    return 0;
}

static void end(void *arg)
{
    struct env *env = arg;

    server = nbd_stop(server, env_now(env) + 5 * NS_PER_S);
    kernel_stop(env);
}

static void on_signal(void *arg)
{
    struct env *env = arg;

    if (env_spawn(env, "end", end, env) != 0)
        kernel_stop(env);
}

int main(int argc, char **argv)
{
    struct env        *env;
    struct error       err = { 0 };
    struct tls        *tls = NULL;
    struct tls_options files = { .cert_file = argc > 5 ? argv[4] : NULL, .key_file = argc > 5 ? argv[5] : NULL,
                                 .ca_file = argc > 6 ? argv[6] : NULL };
    uint64_t           mib = argc > 2 ? strtoull(argv[1], NULL, 10) : 0;

    if (mib == 0 || kernel_new(&(struct kernel_options) { 0 }, &env, &err) != 0 ||
        (files.key_file && tls_new_server(&files, &tls, &err) != 0)) {
        fprintf(stderr, "nbd_bench: %s\n", mib == 0 ? "usage: nbd_bench MIB ADDR:PORT [SOCKET [CERT KEY [CA]]]" : err.text);
        return 2;
    }
    disks.env = env;
    double_add(&disks, 0xd1, mib << 20);
    double_snapshot(&disks.disks[0], 0x5a);
    struct nbd_options options = { .env = env, .disks = &disks, .tcp = argv[2], .unix_path = argc > 3 ? argv[3] : NULL, .tls = tls,
                                   .tls_required = tls != NULL, .find = find, .list = list };
    if (nbd_start(&options, &server, &err) != 0) {
        fprintf(stderr, "nbd_bench: %s\n", err.text);
        return 1;
    }
    kernel_on_signal(env, SIGTERM, on_signal, env);
    kernel_on_signal(env, SIGINT, on_signal, env);
    printf("ready\n");
    fflush(stdout);
    log_gather(true);
    kernel_run(env);
    kernel_free(env);
    tls_free(tls);
    double_done(&disks);
    return 0;
}
