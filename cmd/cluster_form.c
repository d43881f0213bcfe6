/* cmd/cluster_form.c - the commands that make a machine the first of a cluster, or one more.
 *
 * They run once, before `ringstack node`, and leave: DATA/tls (certificates), a configuration file, and records in the control store. The
 * configuration is written last: a machine that has one is a member. */
#include "cmd/cluster_form.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "base/version.h"
#include "base/conn.h"
#include "base/env_kernel.h"
#include "base/http/plain.h"
#include "base/text.h"
#include "cmd/client.h"
#include "cmd/cluster/cluster_classes.h"
#include "cmd/cluster/cluster_compute.h"
#include "cmd/backup/recovery_key_file.h"
#include "cmd/node/own_address.h"
#include "admin/public_link.h"
#include "cluster/file_system.h"
#include "cluster/members/cluster_etcd.h"
#include "admin/api/cluster_join.h"
#include "cluster/members/cluster_seed.h"
#include "cluster/ring_file.h"
#include "ring/rooms.h"

#define DEFAULT_DATA CLIENT_INSTALLED
#define DEFAULT_CONFIG "/etc/ringstack/node.conf"
#define BY_SIZE UINT64_MAX   /* No --weight was given. */
enum { RPC_PORT = 6200, CONFIG_TEXT_MAX = 64 * 1024 };

/* What both commands take. */
struct forming {
    const char     *data, *config, *address, *listen, *host;
    uint64_t        port_base, region, zone, weight;
    uint64_t        replace;                             /* Of join: the dead node; 0: none. */
    bool            json, force, witness;
    struct cli_list drives, classes;
    struct compute_setup compute;
    char            roles[128];                          /* As given, or inherited. */
    char            drive[CLI_LIST_MAX][ENV_PATH_MAX];   /* As absolute paths. */
    const char     *drive_at[CLI_LIST_MAX], *drive_class[CLI_LIST_MAX];
    char            own[TOKEN_ADDRESS_MAX];              /* 'address', or one that was found. */
};

#define FORMING_OPTIONS(f)                                                                                                              \
    { "data", CLI_STRING, "DIR", "data directory of this machine (default: " DEFAULT_DATA ")", &(f)->data, 0, 0 },                       \
    { "config", CLI_STRING, "FILE", "configuration file to write (default: " DEFAULT_CONFIG ")", &(f)->config, 0, 0 },                        \
    { "address", CLI_STRING, "HOST:PORT", "address for traffic between nodes (default: detected, port 6200)", &(f)->address, 0, 0 }, \
    { "listen", CLI_STRING, "ADDR", "listen address of the public APIs (default: the host of --address)", &(f)->listen, 0, 0 },                     \
    { "port-base", CLI_U64, "N", "use ports N (Keystone) to N+12 for the APIs (default: the well-known ports)", &(f)->port_base, 1, 65000 }, \
    { "drive", CLI_LIST, "PATH", "empty mount point of a drive; may be repeated", &(f)->drives, 0, 0 },                      \
    { "drive-class", CLI_LIST, "[PATH=]CLASS", DRIVE_CLASS_HELP, &(f)->classes, 0, 0 },                      \
    { "weight", CLI_U64, "N", "ring weight of each drive (default: in proportion to its size)", &(f)->weight, 0, 1000000 },     \
    { "host", CLI_STRING, "NAME", "failure domain of the drives (default: the machine's address)", &(f)->host, 0, 0 },                   \
    { "region", CLI_U64, "N", "region of this machine (default: 1)", &(f)->region, 1, 65535 },                                           \
    { "zone", CLI_U64, "N", "failure zone of this machine, such as its rack (default: 1)", &(f)->zone, 1, 65535 },                \
    COMPUTE_SETUP_OPTIONS(&(f)->compute), \
    { "json", CLI_BOOL, NULL, "print JSON", &(f)->json, 0, 0 }

/* --- This machine. --- */

/* 'towards' NULL: the first machine. */
static int find_address(struct forming *f, const char *towards, struct error *err)
{
    char ip[INET6_ADDRSTRLEN];

    if (f->address)
        snprintf(f->own, sizeof f->own, "%s", f->address);
    else if (towards ? own_address_towards(towards, ip) : own_address_first(ip))
        snprintf(f->own, sizeof f->own, strchr(ip, ':') ? "[%s]:%d" : "%s:%d", ip, RPC_PORT);
    else
        return error_set(err, -EINVAL, "cannot detect this machine's address; set it with --address HOST:PORT");
    if (f->address && !member_address_good(f->address))
        return error_set(err, -EINVAL, "--address %.100s is not HOST:PORT", f->address);
    return 0;
}

/* A drive is an empty directory: what is on it already is never taken for free space. */
int member_check_drive(const char *path, struct error *err)
{
    char  name[ENV_PATH_MAX + 16], line[128] = "";
    DIR  *directory;
    bool  empty = true;
    FILE *file;

    snprintf(name, sizeof name, "%s/device.id", path);
    if ((file = fopen(name, "re")) != NULL) {
        unsigned long long cluster = 0;
        if (fgets(line, sizeof line, file) && fgets(line, sizeof line, file))
            sscanf(line, "cluster %llx", &cluster);
        fclose(file);
        return error_set(err, -EEXIST, "%.120s is a drive of cluster %016llx already; if nothing on it is needed, empty it", path, cluster);
    }
    if (file_system_mount_blocking(path) == MOUNT_AWAITED)
        return error_set(err, -ENOENT, "%.150s is not mounted, although /etc/fstab lists it; mount the drive first", path);
    if (mkdir(path, 0700) != 0 && errno != EEXIST)
        return error_set(err, -errno, "%.150s: %s", path, strerror(errno));
    if ((directory = opendir(path)) == NULL)
        return error_set(err, -errno, "%.150s: %s", path, strerror(errno));
    for (struct dirent *e; (e = readdir(directory)) != NULL;)
        empty = empty && (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..") || !strcmp(e->d_name, "lost+found"));
    closedir(directory);
    return empty ? 0 : error_set(err, -ENOTEMPTY, "%.150s is not empty; a new drive must be an empty directory", path);
}

static int check_drives(struct forming *f, struct error *err)
{
    char here[ENV_PATH_MAX] = "";

    if (!getcwd(here, sizeof here))
        return error_set(err, -errno, "the current directory: %s", strerror(errno));
    for (uint32_t i = 0; i < f->drives.count; i++) {
        const char *path = f->drives.value[i];
        int         n = snprintf(f->drive[i], ENV_PATH_MAX, "%s%s%s", path[0] == '/' ? "" : here, path[0] == '/' ? "" : "/", path);
        f->drive_at[i] = f->drive[i];
        if (n >= ENV_PATH_MAX || !member_path_good(f->drive[i]))
            return error_set(err, -EINVAL, "--drive %.100s: the path is too long, or contains a quote, '#' or a control character", path);
        int rc = member_check_drive(f->drive[i], err);
        for (uint32_t j = 0; rc == 0 && j < i; j++)
            if (!strcmp(f->drive[i], f->drive[j]))
                rc = error_set(err, -EINVAL, "--drive %.100s is listed twice", path);
        if (rc)
            return rc;
    }
    return drive_class_options(&f->classes, f->drive_at, f->drives.count, f->drive_class, err);
}

/* Before anything is written. */
static int check_options(struct forming *f, const char *roles, const char *towards, struct error *err)
{
    uint32_t bits;
    int      rc = member_roles(roles, &bits, err);

    if (rc || (rc = find_address(f, towards, err)) != 0)
        return rc;
    f->compute.enabled = bits & NODE_COMPUTE;
    if ((size_t)snprintf(f->roles, sizeof f->roles, "%s", roles) >= sizeof f->roles)
        return error_set(err, -E_SYNTAX, "--roles is too long");
    return compute_setup_check(&f->compute, f->own, towards == NULL, err);
}

/* The directories, and that there is no configuration yet. */
static int prepare(struct forming *f, struct error *err)
{
    char path[ENV_PATH_MAX];
    char data[PATH_MAX];

    if (access(f->config, F_OK) == 0)
        return error_set(err, -EEXIST, "%.150s exists: this machine is a member of a cluster", f->config);
    umask(077);
    if ((mkdir(f->data, 0700) != 0 && errno != EEXIST) || !realpath(f->data, data))
        return error_set(err, -errno, "cannot create %.150s: %s", f->data, strerror(errno));
    f->data = strdup(data);   /* For as long as the command runs. */
    snprintf(path, sizeof path, "%.900s/tls", data);
    if (!f->data || !member_path_good(f->data) || (mkdir(path, 0700) != 0 && errno != EEXIST))
        return error_set(err, -EINVAL, "cannot create %.150s: %s", path, strerror(errno));
    snprintf(path, sizeof path, "%.1000s", f->config);
    char *slash = strrchr(path, '/');
    if (slash && slash != path) {
        *slash = '\0';
        if (mkdir(path, 0755) != 0 && errno != EEXIST)
            return error_set(err, -errno, "cannot create %.150s: %s", path, strerror(errno));
    }
    return check_drives(f, err);
}

static int write_tls(const struct forming *f, const char *name, const char *text, struct error *err)
{
    char path[ENV_PATH_MAX];

    snprintf(path, sizeof path, "%.900s/tls/%s", f->data, name);
    return ring_file_write_secret(path, slice_str(text), err);
}

/* --- The configuration. --- */

struct membership {
    uint64_t    cluster;
    uint32_t    node, control_node;
    const char *control_address, *etcd, *etcd_root, *etcd_ca, *etcd_cert, *etcd_key, *roles, *join_listen;
    int         etcd_own;
    json_int_t  mtu;   /* From the configuration of the node that was asked; 0: the cluster's settings hold. */
};

static void add(struct text *text, const char *format, ...) PRINTF_LIKE(2, 3);
static void add(struct text *text, const char *format, ...)
{
    char    line[2 * ENV_PATH_MAX];
    va_list list;

    va_start(list, format);
    int n = vsnprintf(line, sizeof line, format, list);
    va_end(list);
    text->failed |= n >= (int)sizeof line;
    text_add(text, slice_str(line));
}

static int write_config(const struct forming *f, const struct membership *m, struct error *err)
{
    struct text text = { .limit = CONFIG_TEXT_MAX };
    char        host[TOKEN_ADDRESS_MAX];

    member_host(f->own, host);
    add(&text, "# Written by 'ringstack cluster'. All keys are described in docs/reference/configuration.md.\n"
               "[cluster]\nid = %016" PRIx64 "\nmembers = stored\ncontrol-node = %u\n", m->cluster, m->control_node);
    if (m->mtu)
        add(&text, "mtu = %lld\n", m->mtu);
    if (m->control_address && m->control_node != m->node)
        add(&text, "\n[node %u]\naddress = %s\n", m->control_node, m->control_address);
    add(&text, "\n[node %u]\naddress = %s\n", m->node, f->own);
    if (m->etcd)
        add(&text, "\n[etcd]\nmembers = %s\nroot = %s\n", m->etcd, m->etcd_root);
    if (m->etcd_own)
        add(&text, "own = true\n");
    if (m->etcd && m->etcd_ca)
        add(&text, "ca = %s\ncert = %s\nkey = %s\n", m->etcd_ca, m->etcd_cert, m->etcd_key);
    add(&text, "\n[self]\nnode = %u\nroles = %s\ndata = %s\nlisten = %s\n", m->node, m->roles, f->data, f->listen ? f->listen : host);
    if (f->port_base)
        add(&text, "port-base = %u\n", (unsigned)f->port_base);
    if (m->join_listen)
        add(&text, "join-listen = %s\n", m->join_listen);
    compute_setup_write(&f->compute, &text);
    add(&text, "\n[tls]\nca = %s/tls/ca.pem\ncert = %s/tls/node.pem\nkey = %s/tls/node-key.pem\n", f->data, f->data, f->data);
    int rc = text.failed ? error_set(err, -ENOMEM, "the configuration is too long") : ring_file_write(f->config, text_slice(&text), true, err);
    text_done(&text);
    return rc;
}

static int print(const struct forming *f, const struct membership *m, const char *token, const char *recovery_key)
{
    if (f->json) {
        json_t *json = json_pack("{s:I, s:s, s:s*, s:s*, s:s*}", "node", (json_int_t)m->node, "config", f->config, "token", token, "host_name", f->compute.name,
                                 "recovery_key", recovery_key);
        print_json(json);
        json_decref(json);
        return 0;
    }
    compute_setup_print(&f->compute);
    printf("node %u of cluster %016" PRIx64 ": %s\n\nstart it:  systemctl enable --now --no-block ringstack     (or: ringstack node --config %s)\n", m->node, m->cluster,
           f->config, f->config);
    if (f->replace)
        printf("the data of node %" PRIu64 " is then rebuilt here; 'ringstack ring status' shows the progress\n", f->replace);
    if (token)
        printf("add other machines, within an hour (this token grants every role; see 'cluster token --roles'):\n           ringstack cluster join %s --drive PATH\n", token);
    if (recovery_key) {
        putchar('\n');
        recovery_key_print(recovery_key);
    }
    return 0;
}

/* --- init --- */

static int make_authority(const struct forming *f, uint8_t fingerprint[CA_FINGERPRINT_BYTES], char serial[TLS_SERIAL_MAX], struct error *err)
{
    char *ca_key = NULL, *ca = NULL, *key = NULL, *request = NULL, *cert = NULL, host[TOKEN_ADDRESS_MAX];

    member_host(f->own, host);
    int64_t           now_s = time(NULL);
    struct ca_subject subject = { .address = host, .node = 1, .usage = CA_CLIENT_AND_SERVER, .issued_s = now_s, .expires_s = now_s + CA_LIFETIME_S, .serial = serial };
    int               rc = member_roles(f->roles, &subject.roles, err);
    if (rc == 0)
        rc = ca_new_serial(serial, err);
    if (rc == 0)
        rc = ca_make("ringstack cluster", now_s, &ca_key, &ca, err);
    if (rc == 0)
        rc = ca_request(host, &key, &request, err);
    if (rc == 0)
        rc = ca_sign(ca_key, ca, request, &subject, &cert, err);
    if (rc == 0)
        rc = ca_fingerprint(ca, fingerprint, err);
    const char *const files[][2] = { { "ca-key.pem", ca_key }, { "ca.pem", ca }, { "node-key.pem", key }, { "node.pem", cert } };
    char stale[ENV_PATH_MAX];
    snprintf(stale, sizeof stale, "%.900s/tls/public.pem", f->data);
    unlink(stale);   /* The CA of `ringstack dev` has signed it. */
    for (int i = 0; i < 4 && rc == 0; i++)
        rc = write_tls(f, files[i][0], files[i][1], err);
    free(ca_key);
    free(ca);
    free(key);
    free(request);
    free(cert);
    return rc;
}

static int check_public_address(const Rs__ClusterSettings *settings, const char *roles, struct error *err)
{
    if (!settings->public_address[0])
        return 0;
    int rc = public_link_check(settings->public_address, settings, err);
    if (rc == 0 && !strstr(roles, "proxy"))
        return error_set(err, -E_CONFLICT, "--public-address needs the proxy role here; or run 'ringstack cluster set-address' on a proxy later");
    return rc ? rc : public_link_unused(settings->public_address, err);
}

int cluster_run_init(int argc, char **argv)
{
    static struct forming f = { .data = DEFAULT_DATA, .config = DEFAULT_CONFIG, .region = 1, .zone = 1, .weight = BY_SIZE, .compute.reserved_memory_mib = CLOUD_RESERVE_AUTO };
    struct seed           seed = { .classes = "", .etcd = "own", .settings = RS__CLUSTER_SETTINGS__INIT };
    uint64_t              mtu = 0;
    bool                  https = false, plain = false;
    const char           *roles = "control storage proxy", *join_listen = NULL;
    struct cli_option     options[] = {
        FORMING_OPTIONS(&f),
        { "roles", CLI_STRING, "ROLES", "any of control, storage, proxy and compute (default: control storage proxy)", &roles, 0, 0 },
        { "mtu", CLI_U64, "BYTES", "physical MTU between compute hosts, such as 9000 for jumbo frames (default: 1500)", &mtu, NEUTRON_PHYSICAL_MTU_MIN, NEUTRON_PHYSICAL_MTU_MAX },
        { "external-cidr", CLI_STRING, "CIDR", "create the external network 'public' with this IPv4 subnet", &seed.settings.external_cidr, 0, 0 },
        { "external-gateway", CLI_STRING, "IP", "upstream router of the external subnet (default: its first address)", &seed.settings.external_gateway, 0, 0 },
        { "external-range", CLI_STRING, "FIRST-LAST", "addresses for floating IPs and routers (default: a part of the external subnet where no machine answers)", &seed.settings.external_range, 0, 0 },
        { "policies", CLI_STRING, "NAMES", "storage policies, separated by spaces (default: replicated-3)", &seed.policies, 0, 0 },
        { "default-policy", CLI_STRING, "NAME", "storage policy of new containers (default: the first)", &seed.standard, 0, 0 },
        { "s3-class", CLI_WORDS, "CLASS=POLICY ...", "map S3 storage classes to storage policies", &seed.classes, 0, 0 },
        { "machines", CLI_U64, "N", "wait for N machines with drives before building the first rings (default: 1)", &seed.machines, 1, 256 },
        { "public-address", CLI_STRING, "IP", "unused IPv4 address in the proxies' subnet, which moves between them and is given to clients", &seed.settings.public_address, 0, 0 },
        { "plain-http", CLI_BOOL, NULL, "serve the APIs without TLS, for a reverse proxy or a lab (default: HTTPS, with certificates from the cluster's CA)", &plain, 0, 0 },
        { "https", CLI_BOOL, NULL, "refuse plain HTTP also on the loopback", &https, 0, 0 },
        { "join-listen", CLI_STRING, "HOST:PORT", "listen address for join requests (default: the port after that of --address)", &join_listen, 0, 0 },
        { "etcd", CLI_STRING, "URL ...", "control store: URLs of an external etcd, 'own' (control nodes run etcd) or 'none' (embedded, not replicated) (default: own)", &seed.etcd, 0, 0 },
        { "etcd-ca", CLI_STRING, "FILE", "CA certificate for an external etcd (PEM); the three files need the same paths on every node", &seed.tls.ca_file, 0, 0 },
        { "etcd-cert", CLI_STRING, "FILE", "client certificate for etcd (PEM)", &seed.tls.cert_file, 0, 0 },
        { "etcd-key", CLI_STRING, "FILE", "private key for --etcd-cert (PEM)", &seed.tls.key_file, 0, 0 },
        CLI_END
    };
    struct cli_command command = { "ringstack cluster init", "Create a cluster with this machine as its first node.", NULL, 0, 0, options };
    struct error       err;
    struct join_token  token = { 0 };
    char               text[TOKEN_TEXT_BYTES];

    int status = cli_parse(&command, argc, argv, NULL);
    if (status >= 0)
        return status;
    if (!seed.tls.ca_file != !seed.tls.cert_file || !seed.tls.ca_file != !seed.tls.key_file)
        return cli_usage(&command, "--etcd-ca, --etcd-cert and --etcd-key must be given together");
    seed.own = !strcmp(seed.etcd, "own");
    seed.etcd = strcmp(seed.etcd, "none") ? seed.etcd : NULL;
    if ((seed.own || !seed.etcd) && (seed.tls.ca_file || !strstr(roles, "control")))
        return cli_usage(&command, "without an external etcd, --roles must include control, and --etcd-ca, --etcd-cert and --etcd-key are not allowed");
    if (seed.own && !etcd_seat_possible())
        return cli_usage(&command, "etcd is missing: install the package etcd-server, or use --etcd none for an unreplicated control store");
    if (join_listen && !member_address_good(join_listen))
        return cli_usage(&command, "--join-listen %s is not HOST:PORT", join_listen);
    seed.settings.physical_mtu = (uint32_t)mtu;
    if (https && plain)
        return cli_usage(&command, "--https cannot be combined with --plain-http");
    seed.settings.https = !plain;
    seed.plain_http = http_plain_names[https ? HTTP_PLAIN_REFUSED : HTTP_PLAIN_LOOPBACK];
    if (plain)
        seed.plain_http = http_plain_names[HTTP_PLAIN_ALLOWED];
    seed.data = f.data;
    seed.drive_count = f.drives.count;
    seed.by_size = f.weight == BY_SIZE;
    seed.weight = seed.by_size ? MEMBER_WEIGHT : (uint32_t)f.weight;
    if (check_options(&f, roles, NULL, &err) != 0 || compute_setup_settings(&f.compute, &seed.settings, &err) != 0 ||
        check_public_address(&seed.settings, roles, &err) != 0 || cluster_seed_check(&seed, &err) != 0 || prepare(&f, &err) != 0)
        return cli_failed(&command, &err);
    member_join_address(f.own, token.address);
    if (join_listen)
        snprintf(token.address, sizeof token.address, "%s", join_listen);
    seed.data = f.data;
    seed.address = f.own;
    seed.host = f.host;
    seed.region = (uint32_t)f.region;
    seed.zone = (uint32_t)f.zone;
    seed.roles = f.roles;
    seed.compute_name = f.compute.enabled ? f.compute.name : "";
    seed.drives = f.drive_at;
    seed.drive_classes = f.drive_class;
    struct recovery_key key;
    char                key_text[RECOVERY_TEXT_MAX];
    if (recovery_key_new((uint64_t)time(NULL) * 1000000, &key) != 0) {
        error_set(&err, -EIO, "OpenSSL cannot make a recovery key");
        return cli_failed(&command, &err);
    }
    recovery_key_text(&key, key_text);
    seed.sealer = &key.sealer;
    if (make_authority(&f, token.fingerprint, seed.serial, &err) != 0 || cluster_seed(&seed, token.secret, &err) != 0)
        return cli_failed(&command, &err);
    struct membership m = { .cluster = seed.cluster, .node = seed.node, .control_node = seed.node, .etcd = seed.etcd, .etcd_root = seed.root,
                            .etcd_ca = seed.tls.ca_file, .etcd_cert = seed.tls.cert_file, .etcd_key = seed.tls.key_file, .etcd_own = seed.own,
                            .roles = f.roles, .join_listen = token.address };
    if (write_config(&f, &m, &err) != 0)
        return cli_failed(&command, &err);
    join_token_text(&token, text);
    if (seed.policies_conflict)
        fprintf(stderr, "%s: an earlier release may have left conflicting policies in this cloud; check that every bucket can be read\n", command.name);
    if (seed.drives_missing && !f.json)
        fprintf(stderr, "%s: nothing is served until other machines join with %u more drive%s%s\n", command.name, seed.drives_missing,
                seed.drives_missing == 1 ? "" : "s", seed.drive_count ? "; a machine that stays alone needs --policies replicated-1" : "");
    return print(&f, &m, text, key_text);
}

/* --- join --- */

enum { JOIN_WAIT_S = 30 };

/* The first node is started without waiting for it, so it may not be listening yet, or not have read the cluster's settings. */
static int ask_authority(const struct join_token *token, struct tls *tls, json_t **ret_answer, struct error *err)
{
    for (int waited_s = 0; waited_s < JOIN_WAIT_S; waited_s++) {
        int rc = client_ask(token->address, tls, "GET", "/ca", NULL, ret_answer, err);
        bool starting = rc == 0 && json_is_true(json_object_get(*ret_answer, "starting")) && waited_s + 1 < JOIN_WAIT_S;
        if (rc != -ECONNREFUSED && !starting)
            return rc;
        json_decref(*ret_answer);
        *ret_answer = NULL;
        if (waited_s == 0)
            fprintf(stderr, "waiting up to %d seconds for the node at %s\n", JOIN_WAIT_S, token->address);
        nanosleep(&(struct timespec) { .tv_sec = 1 }, NULL);
    }
    return error_set(err, -ECONNREFUSED, "%s refuses connections; start the node that issued the token, and check its firewall", token->address);
}

/* The authority's certificate, believed because its fingerprint is in the token. What leads to it is not. */
static int fetch_authority(const struct forming *f, const struct join_token *token, struct error *err)
{
    uint8_t     fingerprint[CA_FINGERPRINT_BYTES];
    struct tls *anybody = NULL;
    json_t     *answer = NULL;

    int rc = tls_new_client(&(struct tls_options) { 0 }, &anybody, err);
    if (rc == 0)
        rc = ask_authority(token, anybody, &answer, err);
    const char *cert = json_string_value(json_object_get(answer, "certificate"));
    if (rc == 0)
        rc = cert ? ca_fingerprint(cert, fingerprint, err) : error_set(err, -E_SYNTAX, "%s is not a Ringstack node", token->address);
    if (rc == 0 && memcmp(fingerprint, token->fingerprint, sizeof fingerprint))
        rc = error_set(err, -E_FORBIDDEN, "the node at %s does not belong to the cluster that issued the token", token->address);
    if (rc == 0)
        rc = write_tls(f, "ca.pem", cert, err);
    json_decref(answer);
    tls_free(anybody);
    return rc;
}

static json_t *make_request(const struct forming *f, const struct join_token *token, const char *csr, const char *roles)
{
    json_t *drives = json_array(), *sizes = json_array(), *classes = json_array();

    for (uint32_t i = 0; i < f->drives.count; i++) {
        struct statvfs space;
        json_array_append_new(drives, json_string(f->drive[i]));
        json_array_append_new(classes, f->drive_class[i] ? json_string(f->drive_class[i]) : json_null());
        json_array_append_new(sizes, json_integer(statvfs(f->drive[i], &space) == 0 ? (json_int_t)(space.f_blocks * space.f_frsize) : 0));
    }
    return json_pack("{s:b, s:s, s:s, s:s, s:s, s:s, s:i, s:o*, s:o*, s:o, s:o, s:o, s:b, s:s, s:o*}", "named", 1, "token", token->secret, "request", csr, "address", f->own, "roles", roles, "host",
                     f->host ? f->host : "", "region", (int)f->region, "zone", f->zone ? json_integer((json_int_t)f->zone) : NULL, "weight",
                     f->weight == BY_SIZE ? NULL : json_integer((json_int_t)f->weight), "drives", drives, "sizes", sizes,
                     "classes", classes, "long_history", 1, "version", RINGSTACK_VERSION, "compute", compute_setup_request(&f->compute));
}

static int ask_to_join(const struct forming *f, const struct join_token *token, const char *roles, json_t **ret_answer, struct error *err)
{
    char        ca[ENV_PATH_MAX], host[TOKEN_ADDRESS_MAX], *key = NULL, *csr = NULL;
    struct tls *tls = NULL;

    member_host(f->own, host);
    snprintf(ca, sizeof ca, "%.900s/tls/ca.pem", f->data);
    int rc = tls_new_client(&(struct tls_options) { .ca_file = ca }, &tls, err);
    if (rc == 0)
        rc = ca_request(host, &key, &csr, err);
    if (rc == 0)
        rc = write_tls(f, "node-key.pem", key, err);
    json_t *request = rc == 0 ? make_request(f, token, csr, roles) : NULL;
    if (f->replace) {
        json_object_set_new(request, "replace", json_integer((json_int_t)f->replace));
        json_object_set_new(request, "force", json_boolean(f->force));
    }
    if (rc == 0)
        rc = request ? client_ask(token->address, tls, "POST", f->replace ? "/replace" : "/join", request, ret_answer, err) : error_set(err, -EINVAL, "an option is not UTF-8");
    json_decref(request);
    free(key);
    free(csr);
    tls_free(tls);
    return rc;
}

/* What the options leave open is as it was on the node that is replaced. */
static int inherit(struct forming *f, const struct join_token *token, const char **io_roles, struct error *err)
{
    static json_t *dead;   /* Its texts are borrowed for as long as the command runs. */
    char           ca[ENV_PATH_MAX];
    struct tls    *tls = NULL;

    snprintf(ca, sizeof ca, "%.900s/tls/ca.pem", f->data);
    int rc = tls_new_client(&(struct tls_options) { .ca_file = ca }, &tls, err);
    if (rc)
        return rc;
    json_t *request = json_pack("{s:s, s:I}", "token", token->secret, "replace", (json_int_t)f->replace);
    rc = client_ask(token->address, tls, "POST", "/replace/describe", request, &dead, err);
    json_decref(request);
    tls_free(tls);
    if (rc)
        return rc;
    *io_roles = *io_roles ? *io_roles : json_string_value(json_object_get(dead, "roles"));
    f->host = f->host ? f->host : json_string_value(json_object_get(dead, "host"));
    f->region = f->region ? f->region : (uint64_t)json_integer_value(json_object_get(dead, "region"));
    f->zone = f->zone ? f->zone : (uint64_t)json_integer_value(json_object_get(dead, "zone"));
    return 0;
}

/* A machine with one SSD has no other place for it. */
static int add_witness_drive(struct forming *f, struct error *err)
{
    static char path[ENV_PATH_MAX];

    snprintf(path, sizeof path, "%.900s/drive", f->data);
    f->drives.value[f->drives.count++] = path;
    return check_drives(f, err);
}

/* Up to the request. The options of a replacement can be checked only once the cluster has said what it inherits. */
static int prepare_join(struct forming *f, const struct join_token *token, const char *roles, struct error *err)
{
    int rc = f->replace ? 0 : check_options(f, roles ? roles : "storage", token->address, err);

    if (rc == 0)
        rc = prepare(f, err);
    if (rc == 0)
        rc = fetch_authority(f, token, err);
    if (rc == 0 && f->replace)
        rc = inherit(f, token, &roles, err);
    if (rc == 0 && f->replace)
        rc = check_options(f, roles ? roles : "storage", token->address, err);
    if (rc == 0 && (f->replace || f->witness) && strstr(f->roles, "control") && !etcd_seat_possible())
        rc = error_set(err, -ENOENT, "the control role needs etcd: install the package etcd-server");
    f->region = f->region ? f->region : 1;
    if (rc == 0 && f->zone == RING_WITNESS_ZONE && f->drives.count == 0)
        rc = add_witness_drive(f, err);
    return rc;
}

int cluster_run_join(int argc, char **argv)
{
    static struct forming f = { .data = DEFAULT_DATA, .config = DEFAULT_CONFIG, .weight = BY_SIZE, .compute.reserved_memory_mib = CLOUD_RESERVE_AUTO };
    const char           *roles = NULL;
    struct cli_option     options[] = {
        FORMING_OPTIONS(&f),
        { "roles", CLI_STRING, "ROLES", "any of storage, proxy, compute and, if the cluster runs its own etcd, control (default: storage)", &roles, 0, 0 },
        { "witness", CLI_BOOL, NULL, "be the witness of two rooms; the token must grant control and storage (default drive: DIR/drive of --data)", &f.witness, 0, 0 },
        { "replace", CLI_U64, "NODE", "take the place of this dead node, by default with its roles and failure domains, and rebuild its data here", &f.replace, 1, UINT32_MAX },
        { "force", CLI_BOOL, NULL, "with --replace: give up the dead node's drives even if some data is unavailable without them", &f.force, 0, 0 },
        CLI_END
    };
    struct cli_command command = { "ringstack cluster join", "Add this machine to a cluster, using a token from 'cluster init' or 'cluster token'.", "TOKEN", 1, 1, options };
    struct error       err;
    struct join_token  token;
    json_t            *answer = NULL;
    const char        *cluster, *cert, *ca_key = NULL;
    char               listen[TOKEN_ADDRESS_MAX];
    struct membership  m = { .roles = f.roles };
    json_int_t         node, control_node;

    int status = cli_parse(&command, argc, argv, NULL);
    if (status >= 0)
        return status;
    if (f.force && !f.replace)
        return cli_usage(&command, "--force requires --replace");
    if (f.witness && (roles || f.zone || f.region || f.weight != BY_SIZE))
        return cli_usage(&command, "--witness cannot be combined with --roles, --zone, --region or --weight");
    if (f.witness) {
        roles = "control storage";
        f.zone = RING_WITNESS_ZONE;
    }
    if (join_token_parse(argv[1], &token, &err) != 0 || prepare_join(&f, &token, roles, &err) != 0 || ask_to_join(&f, &token, f.roles, &answer, &err) != 0)
        return cli_failed(&command, &err);
    if (json_unpack(answer, "{s:s, s:I, s:s, s:I, s?s, s?s, s?s, s?s, s?s, s?s, s?b, s?s}", "cluster", &cluster, "node", &node, "certificate", &cert, "control_node", &control_node,
                    "control_address", &m.control_address, "etcd", &m.etcd, "etcd_root", &m.etcd_root, "etcd_ca", &m.etcd_ca,
                    "etcd_cert", &m.etcd_cert, "etcd_key", &m.etcd_key, "etcd_own", &m.etcd_own, "ca_key", &ca_key) != 0) {
        error_set(&err, -E_SYNTAX, "%s sent a response that this version does not understand", token.address);
        return cli_failed(&command, &err);
    }
    m.cluster = strtoull(cluster, NULL, 16);
    m.mtu = json_integer_value(json_object_get(answer, "mtu"));
    compute_setup_inherit(&f.compute, json_object_get(answer, "compute"));
    m.node = (uint32_t)node;
    m.control_node = (uint32_t)control_node;
    if (ca_key) {   /* With the control role: others can join here, too. */
        member_join_address(f.own, listen);
        m.join_listen = listen;
    }
    if ((ca_key && write_tls(&f, "ca-key.pem", ca_key, &err) != 0) || write_tls(&f, "node.pem", cert, &err) != 0 || write_config(&f, &m, &err) != 0)
        return cli_failed(&command, &err);
    status = print(&f, &m, NULL, NULL);
    json_decref(answer);
    return status;
}

/* --- token --- */

int cluster_run_token(int argc, char **argv)
{
    uint64_t           seconds = TOKEN_TTL_S;
    const char        *roles = NULL;
    struct cli_option  options[] = {
        { "roles", CLI_STRING, "ROLES", "roles that the token grants: any of control, storage, proxy and compute (default: all)", &roles, 0, 0 },
        { "seconds", CLI_SECONDS, "TIME", "lifetime of the token (default: 1h)", &seconds, 1, TOKEN_TTL_MAX_S },
        CLI_END
    };
    struct client      c = { { "ringstack cluster token", "Create and print a join token.", NULL, 0, 0, options }, .has_json = true,
                             .data_help = "data directory of a node with the control role (default: data, or " DEFAULT_DATA ")" };
    json_t            *answer = NULL;

    int status = client_parse(&c, argc, argv);
    if (status >= 0)
        return status;
    int rc = client_call(&c, "POST", "/cluster/token", json_pack("{s:I, s:s*}", "seconds", (json_int_t)seconds, "roles", roles), &answer);
    if (rc == 0 && c.json)
        print_json(answer);
    else if (rc == 0)
        puts(string_of(answer, "token"));
    json_decref(answer);
    return rc ? client_failed(&c) : 0;
}
