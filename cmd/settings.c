/* cmd/settings.c - see settings.h. */
#include "cmd/settings.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/budget.h"
#include "base/http/url.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/typed.h"
#include "admin/projects/buckets.h"
#include "admin/cloud_host.h"
#include "compute/server/architecture.h"
#include "proxy/s3/log_work.h"
#include "proxy/s3/s3.h"

enum { PASSWORD_FILE_MAX = 64 * 1024, REGION_MAX = 63, HELP_MAX = 256 };
enum { SITE_BUCKET_MIN = 3, SITE_BUCKET_MAX = 63 }; /* Characters of a bucket that S3 creates. */
enum {
    KEY = 0,
    DEV = 1,      /* Also an option of `ringstack dev`. */
    REQUIRED = 2, /* In node.conf, where the default does not apply. */
    OR_ZERO = 4   /* node.conf may also say 0. */
};

struct setting {
    const char *name;
    unsigned flags;
    const char *help;
    enum cli_kind kind;
    bool on_default, *on;
    const char *value_name; /* FILE and DIR are read as paths. */
    const char **text, *text_default;
    uint64_t *number, number_default, min, max;
    /* Gets a text that is set, or each word of a list. */
    int (*take)(struct cloud_plan *plan, const char *word, struct error *err);
    const char *shown;   /* Describes the default where its value does not. */
    const char *more;    /* Follows the help on the configuration page. */
    const char *heading; /* Starts a new table there. */
};

static const struct {
    __typeof__(config_u64) *read;
    const char *unit;
} numbers[] = {
    [CLI_U64] = {config_u64, ""}, [CLI_MIB] = {config_mib, " MiB"}, [CLI_SECONDS] = {config_seconds, " s"}};

struct cloud_plan settings_plan;
static uint64_t node_id;
static const char *password_file, *s3_region;
static bool own_namespace, nbd_credentials;

static int add_role(struct cloud_plan *plan, const char *word, struct error *err)
{
    if (strcmp(word, "control") == 0)
        plan->control = true;
    else if (strcmp(word, "storage") == 0)
        plan->storage = true;
    else if (strcmp(word, "proxy") == 0)
        plan->proxy = true;
    else if (strcmp(word, "compute") == 0)
        plan->compute = true; /* And perhaps a proxy: certificates_load(). */
    else
        return error_set(err, -E_SYNTAX, "roles: unknown role '%s'; use control, storage, proxy or compute",
                         word);
    return 0;
}

/* The file's first line, for the life of the process. */
static int read_password(struct cloud_plan *plan, const char *path, struct error *err)
{
    FILE *file = fopen(path, "re");
    struct error why;
    char *text;

    if (!file)
        return error_set(err, -EIO, "cannot read %s: %s", path, strerror(errno));
    int rc = typed_read(file, PASSWORD_FILE_MAX, &text, &why);
    fclose(file);
    if (rc != 0)
        return error_set(err, rc, "cannot read %s: %s", path, why.text);
    plan->admin_password = text;
    if (!*text)
        return error_set(err, -EIO, "%s is empty", path);
    text[strcspn(text, "\n")] = 0;
    return 0;
}

static int set_s3_region(struct cloud_plan *plan, const char *name, struct error *err)
{
    if (*name && (!http_is_token(slice_str(name)) || strlen(name) > REGION_MAX))
        return error_set(err, -E_SYNTAX, "s3-region '%.100s' is not a region name such as eu-west-1", name);
    plan->s3_region = *name ? name : NULL;
    return 0;
}

static int add_host(const char *key, const char **hosts, uint32_t *count, const char *name, struct error *err)
{
    if (!s3_host_valid(slice_str(name)))
        return error_set(err, -E_SYNTAX, "%s '%s' is not a host name", key, name);
    if (*count == S3_HOSTS_MAX)
        return error_set(err, -E_LIMIT, "more than %d %ss", S3_HOSTS_MAX, key);
    hosts[(*count)++] = name;
    return 0;
}

static int add_swift_domain(struct cloud_plan *plan, const char *name, struct error *err)
{
    return add_host("swift-domain", plan->swift_domains, &plan->swift_domain_count, name, err);
}

static int add_website_host(struct cloud_plan *plan, const char *name, struct error *err)
{
    bool wildcard = strncmp(name, "*.", 2) == 0;
    int rc = add_host("s3-website-host", plan->website_hosts, &plan->website_host_count,
                      wildcard ? name + 2 : name, err);

    if (rc == 0)
        plan->website_hosts[plan->website_host_count - 1] = name;
    return rc;
}

static int add_s3_host(struct cloud_plan *plan, const char *name, struct error *err)
{
    return add_host("s3-host", plan->s3_hosts, &plan->s3_host_count, name, err);
}

static int add_scraper(struct cloud_plan *plan, const char *range, struct error *err)
{
    return bucket_metrics_allow(plan, range, err);
}

/* clang-format off */
#define P settings_plan
#define TEXT(to, what, fallback) CLI_STRING, .value_name = (what), .text = &(to), .text_default = (fallback)
#define NUMBER(to, kind, what, fallback, low, high) kind, .value_name = (what), .number = &(to), .number_default = (fallback), .min = (low), .max = (high)
#define SWITCH(to, fallback) CLI_BOOL, .on = &(to), .on_default = (fallback)
#define LIST(add, what) CLI_LIST, .value_name = (what), .take = (add)

static const struct setting settings[] = {
    {"node", REQUIRED, "this node's id", NUMBER(node_id, CLI_U64, "N", 0, 1, UINT32_MAX), .heading = "For every node:"},
    {"roles", REQUIRED, "any of `control`, `storage`, `proxy` and `compute`", LIST(add_role, "ROLE"),
     .more = "With `members = stored`, only those in the node's certificate: use `cluster set-roles`. Otherwise `compute` implies `proxy`"},
    {"data", DEV | REQUIRED, "data directory", TEXT(P.data, "DIR", "data")},
    {"listen", DEV, "listen address of the APIs and metrics", TEXT(P.listen, "ADDR", "127.0.0.1"),
     .more = "The service catalog names this address. With `0.0.0.0` or `::`, the catalog names the host in the client's request"},
    {"port-base", DEV | OR_ZERO, "use ports N (Keystone) to N+12 for the APIs", NUMBER(P.port_base, CLI_U64, "N", 0, 1, 65000),
     .shown = "the standard ports", .more = "0 selects the [standard ports](#ports)"},
    {"join-listen", KEY, "where a control node admits new nodes", TEXT(P.join_listen, "HOST:PORT", NULL), .more = "Requires `members = stored` and `[tls]`"},
    {"region", KEY, "region of a node without drives, for local reads and writes", NUMBER(P.region, CLI_U64, "N", 0, 0, 65535), .shown = "that of its drives"},
    {"loops", DEV, "number of event loops", NUMBER(P.loops, CLI_U64, "N", 0, 1, LOOPS_MAX), .shown = "one per core, from 2 to 16",
     .more = "These [threads](../decisions/0001-event-loops.md) serve requests. The default is 1 without the `proxy` and `storage` roles, and `$RINGSTACK_LOOPS` overrides it"},
    {"memory", DEV, "memory budget for caches and buffers", NUMBER(P.memory_mib, CLI_MIB, "SIZE", 0, BUDGET_MIB_MIN, BUDGET_MIB_MAX),
     .shown = "by the drives, the RAM and the cgroup", .more = "See [Memory](../operations/sizing.md#memory)"},
    {"drain-notice", KEY, "time to keep serving after SIGTERM while `/readyz` returns 503", NUMBER(P.drain_notice_s, CLI_SECONDS, "TIME", 0, 0, 3600)},
    {"drain-time", KEY, "time for requests to finish at shutdown", NUMBER(P.drain_s, CLI_SECONDS, "TIME", CLOUD_DRAIN_S, 1, 86400)},
    {"shard-rows", DEV, "split a container's shard when it exceeds N objects", NUMBER(P.shard_rows, CLI_U64, "N", 0, 100, INT64_MAX),
     .shown = "1000000, and more in a container with many shards", .more = "See [Large containers](../design/cluster.md#shards-of-large-containers)"},
    {"shard-requests", KEY, "requests per second on one drive at which a shard splits; 0 disables this", NUMBER(P.shard_requests, CLI_U64, "N", 10000, 0, UINT32_MAX)},
    {"gc-grace", KEY, "time for which this node's drives keep deleted and overwritten data for reads in progress",
     NUMBER(P.gc_grace_s, CLI_SECONDS, "TIME", 0, 1, 86400), .shown = "300 s", .more = "At most 10 s while any drive is almost full. Shorten it only for tests"},

    {"tls-cert", DEV, "serve HTTPS with this certificate chain (PEM)", TEXT(P.tls_cert, "FILE", NULL), .heading = "For the `proxy` role:"},
    {"tls-key", DEV, "private key of that certificate (PEM)", TEXT(P.tls_key, "FILE", NULL), .more = "Set both or neither"},
    {"https-port", DEV | OR_ZERO, "also serve the dashboard, S3, Swift and websites on this port, usually 443", NUMBER(P.https_port, CLI_U64, "PORT", 0, 1, 65535),
     .shown = "off", .more = "Requires HTTPS; see [Ports 443 and 80](../operations/certificates.md#ports-443-and-80)"},
    {"http-port", DEV | OR_ZERO, "also serve websites and a redirect to HTTPS on this port, usually 80", NUMBER(P.http_port, CLI_U64, "PORT", 0, 1, 65535),
     .shown = "off", .more = "Without HTTPS, it serves all that `https-port` would"},
    {"admin-password-file", KEY, "file whose first line is the admin password", TEXT(password_file, "FILE", NULL), .take = read_password,
     .more = "Applied only at the cloud's first start, but must be readable at every start"},
    {"policy-file", DEV, "authorization rules that override the built-in ones; see 'ringstack policy'", TEXT(P.policy_file, "FILE", NULL),
     .more = "[Security](../operations/security.md#authorization-policy) has the format"},
    {"password-rules", DEV, "lockout, password reuse and length: 'failures=N lock=TIME history=N length=N'", TEXT(P.password_rules, "RULES", NULL),
     .more = "`failures=6 lock=1800 history=5` locks a user for 1,800 seconds after six failed logins, and forbids reusing the last five passwords. `length=12` refuses shorter new passwords. Each part is optional"},
    {"access-log", DEV, "log each Swift and S3 request", SWITCH(P.access_log, true), .more = "The other APIs always log requests"},
    {"trusted-proxy", DEV, "reverse proxies whose X-Forwarded-* headers count", LIST(cloud_add_trusted_proxy, "CIDR"),
     .more = "Up to 64 addresses or CIDR blocks; see [Reverse proxy](../operations/reverse-proxy.md)"},
    {"public-url", DEV, "address for the catalog and links, behind a reverse proxy", LIST(cloud_add_public_url, "[SERVICE=]URL"),
     .more = "See [Public URLs](../operations/reverse-proxy.md#public-urls)"},
    {"s3-region", DEV, "accept only S3, IAM and KMS requests signed for this region or us-east-1", TEXT(s3_region, "NAME", NULL), .take = set_s3_region, .shown = "any"},
    {"swift-domain", DEV, "domain for Swift host names (CONTAINER.auth-PROJECT_ID.NAME)", LIST(add_swift_domain, "NAME"),
     .more = "Up to 8; see [Domain remap](../api/swift.md#domain-remap)"},
    {"s3-host", DEV, "domain for virtual-hosted S3 requests (BUCKET.NAME)", LIST(add_s3_host, "NAME"), .more = "Up to 8"},
    {"s3-website-host", DEV, "*.DOMAIN for the websites of all buckets (BUCKET.DOMAIN), or the name of one bucket's website", LIST(add_website_host, "NAME"),
     .more = "Up to 8; see [S3 websites](../api/s3-websites.md)"},
    {"s3-log-time", DEV, "delivery interval of S3 bucket access logs", NUMBER(P.s3_log_s, CLI_SECONDS, "TIME", LOGS_ROLL_S, 1, LOGGING_ROLL_S_MAX),
     .more = "A proxy crash loses unwritten records"},
    {"s3-abort-uploads", DEV, "abort unfinished multipart uploads in all buckets after this many days", NUMBER(P.s3_abort_days, CLI_U64, "DAYS", 0, 0, 3650),
     .shown = "never", .more = "Set it on every proxy; see [Abandoned uploads](../api/s3.md#abandoned-uploads)"},
    {"bucket-metrics-from", DEV, "addresses that may read /metrics/buckets", LIST(add_scraper, "CIDR"), .shown = "loopback",
     .more = "Up to 64 addresses or CIDR blocks; see [Buckets](metrics.md#buckets)"},
    {"s3-day", DEV, "length of a day in S3 lifecycle rules, for tests", NUMBER(P.s3_day_s, CLI_SECONDS, "TIME", 86400, 1, 86400)},
    {"oidc-source", DEV, "OIDC providers that may be contacted at a loopback address, or at a private one without TLS",
     TEXT(P.oidc_sources, "HOST:PORT ...", NULL), .more = "See [Web identity federation](../api/iam.md#web-identity-federation-oidc)"},
    {"image-source", DEV, "private addresses that image import may download from", TEXT(P.image_sources, "HOST:PORT ...", NULL),
     .more = "`web-download` may always use ports 80 and 443 of public addresses"},
    {"disk-cache", DEV, "read cache for virtual disks", NUMBER(P.disk_cache_mib, CLI_MIB, "SIZE", 0, 1, CLOUD_DISK_CACHE_MIB_MAX), .shown = "a share of the memory budget"},
    {"nbd-listen", KEY, "address of the [NBD listener](../operations/security.md#nbd-access)", TEXT(P.nbd_listen, "ADDR", NULL),
     .shown = "`127.0.0.1`, or `listen` with `nbd-ca`"},
    {"nbd-credentials", KEY, "require NBD clients on TCP to use the [export name with a credential](../operations/security.md#nbd-access)",
     SWITCH(nbd_credentials, false), .shown = "Without `nbd-ca`: `true` in a new cluster, or if `nbd-listen` is not the loopback", .more = "Set it alike on all proxies"},
    {"nbd-ca", DEV, "require NBD clients on TCP to present a certificate from this CA (PEM)", TEXT(P.nbd_ca, "FILE", NULL), .more = "Requires `tls-cert`"},

    {"host-name", KEY, "unique name of this compute host", TEXT(P.host_name, "NAME", NULL), .shown = "the name it joined with, or the machine's",
     .heading = "For the `compute` role (see [Compute hosts](../operations/compute-hosts.md)):"},
    {"tunnel-address", KEY, "address for VXLAN, live migration and consoles", TEXT(P.tunnel_ip, "IP", NULL), .shown = "the node's address"},
    {"migrate-port", KEY, "port on that address for live migration and consoles", NUMBER(P.migrate_port, CLI_U64, "PORT", 0, 0, 65535), .shown = "any free port"},
    {"external-interface", KEY, "interface or bridge of the physical network `public`, or `none`", TEXT(P.external_interface, "NAME", NULL),
     .shown = "unset", .more = "With neither this nor `physical-networks`, a node with its own namespace is the gateway of `public`"},
    {"physical-networks", KEY, "interface of each physical network, as in `public=eth1 storage=eth2`", TEXT(P.physical_networks, "NETWORK=INTERFACE ...", NULL),
     .shown = "unset", .more = "Takes precedence over `external-interface`"},
    {"own-namespace", KEY, "keep bridges, taps and guests in a separate network namespace", SWITCH(own_namespace, false), .more = "`init` and `join` write `true`"},
    {"network-namespace", KEY, "name of that namespace", TEXT(P.netns, "NAME", NULL), .shown = "`rs-` and 8 hex digits", .more = "Implies `own-namespace`"},
    {"virt-type", DEV, "accelerator for servers: qemu is emulation, and auto is KVM where it works", TEXT(P.virt_type, "auto|kvm|qemu", "auto")},
    {"cpu-model", DEV, "guest CPU: host-model, host-passthrough or a libvirt model such as Nehalem", TEXT(P.cpu_model, "MODEL", NULL),
     .shown = "by accelerator", .more = "See [Hosts](guest-properties.md#hosts)"},
    {"secure-boot-certificates", DEV, "folder with Microsoft's Secure Boot certificates of 2023 (PEM or DER)", TEXT(P.secure_boot_certificates, "DIR", NULL),
     .shown = "those of Debian's packages", .more = "See [Secure Boot](guest-properties.md#secure-boot)"},
    {"reserved-memory", DEV, "host memory that servers may not use", NUMBER(P.reserved_memory_mib, CLI_MIB, "SIZE", CLOUD_RESERVE_AUTO, 0, HOST_RESERVE_MIB_MAX),
     .shown = "by the memory budget and the RAM", .more = "See [Memory](../operations/sizing.md#memory)"},
    {"keep-guests", KEY, "leave guests running while the node is stopped", SWITCH(P.keep_guests, true)},
};
/* clang-format on */
enum { SETTINGS = sizeof settings / sizeof settings[0] };

static const char *first_covered(const char *const *names, uint32_t count, const char *pattern)
{
    for (uint32_t i = 0; i < count; i++) {
        char below[S3_HOST_BYTES_MAX + sizeof "*."]; /* Buckets and containers have their API there. */

        snprintf(below, sizeof below, "*.%s", names[i]);
        if (s3_website_host_covers(pattern, slice_str(names[i]), &(struct slice){0}) ||
            s3_website_host_covers(pattern, slice_str(below), &(struct slice){0}))
            return names[i];
    }
    return NULL;
}

/* The name or URL of an API that this s3-website-host would take over; NULL: there is none. */
static const char *api_covered(const struct cloud_plan *plan, const char *pattern)
{
    static const char *const local[] = {"localhost"};

    for (unsigned rank = 0; rank < RANKS; rank++) {
        const char *url = cloud_public_url(plan, rank);
        struct url_origin origin;
        struct slice name = slice_str(url_read_origin(url, &origin) ? origin.host : "");

        if (name.size && name.data[name.size - 1] == '.') /* A website's requests may have that dot too. */
            name.size--;
        if (s3_website_host_covers(pattern, name, &(struct slice){0}))
            return url;
    }
    const char *name = first_covered(local, 1, pattern);
    if (!name)
        name = first_covered(plan->s3_hosts, plan->s3_host_count, pattern);
    return name ? name : first_covered(plan->swift_domains, plan->swift_domain_count, pattern);
}

/* A site's scripts are its owner's, so they must not run at the origin of an API or the dashboard. */
static int check_website_hosts(const struct cloud_plan *plan, const char *dashes, struct error *err)
{
    for (uint32_t i = 0; i < plan->website_host_count; i++) {
        const char *name = plan->website_hosts[i];
        const char *last = strrchr(name, '.') ? strrchr(name, '.') + 1 : name;
        const char *api = api_covered(plan, name);

        if (strspn(last, "0123456789") == strlen(last))
            return error_set(err, -E_SYNTAX, "%ss3-website-host '%.100s' must be a name, not an address",
                             dashes, name);
        if (name[0] != '*' && (strlen(name) < SITE_BUCKET_MIN || strlen(name) > SITE_BUCKET_MAX))
            return error_set(err, -E_SYNTAX,
                             "%ss3-website-host '%.100s' must be a bucket's name, of %d to %d characters",
                             dashes, name, SITE_BUCKET_MIN, SITE_BUCKET_MAX);
        if (api)
            return error_set(err, -E_SYNTAX,
                             "%ss3-website-host '%.80s' covers %.80s, which serves an API; give websites a "
                             "domain of their own",
                             dashes, name, api);
    }
    return 0;
}

/* What no single setting can check. 'dashes' precedes their names in a message. */
static int finish(struct cloud_plan *plan, const char *dashes, struct error *err)
{
    struct error why;

    if (!plan->tls_cert != !plan->tls_key)
        return error_set(err, -E_SYNTAX, "%stls-cert and %stls-key must be given together", dashes, dashes);
    if (plan->https_port && plan->https_port == plan->http_port)
        return error_set(err, -E_SYNTAX, "%shttps-port and %shttp-port must differ", dashes, dashes);
    if (plan->nbd_ca && !plan->tls_cert)
        return error_set(err, -E_SYNTAX, "%snbd-ca requires %stls-cert and %stls-key", dashes, dashes,
                         dashes);
    if (host_check_guest_options(plan->virt_type, plan->cpu_model, &why) ||
        host_check_word("external-interface", plan->external_interface, &why))
        return error_set(err, -E_SYNTAX, "%s%s", dashes, why.text);
    cloud_finish_public_urls(plan);
    return check_website_hosts(plan, dashes, err);
}

/* Without 'self', it sets the default. */
static int read_key(const struct setting *s, struct config_section *self, struct error *err)
{
    static char lists[SETTINGS][CONFIG_LINE_MAX + 1]; /* The plan borrows their words. */
    char *rest = lists[s - settings];
    const char *given;
    int rc = config_string(self, s->name, NULL, &given, err);

    if (self && !given && (s->flags & REQUIRED))
        return error_set(err, -E_SYNTAX, "[self] needs the key '%s'", s->name);
    if (s->kind == CLI_BOOL)
        return config_bool(self, s->name, s->on_default, s->on, err);
    if (s->number)
        return numbers[s->kind].read(self, s->name, s->number_default, s->flags & OR_ZERO ? 0 : s->min,
                                     s->max, s->number, err);
    if (s->kind == CLI_STRING) {
        bool path = strcmp(s->value_name, "FILE") == 0 || strcmp(s->value_name, "DIR") == 0;
        rc = (path ? config_path : config_string)(self, s->name, s->text_default, s->text, err);
        return rc == 0 && s->take && given ? s->take(&P, *s->text, err) : rc;
    }
    snprintf(rest, sizeof lists[0], "%s", given ? given : "");
    for (const char *word; rc == 0 && (word = strsep(&rest, " ,")) != NULL;)
        if (*word)
            rc = s->take(&P, word, err);
    return rc;
}

int settings_read(struct config_section *self, struct error *err)
{
    const char *given;

    for (const struct setting *s = settings; s < settings + SETTINGS; s++)
        if (read_key(s, self, err) != 0)
            return -E_SYNTAX;
    if (!P.control && !P.storage && !P.proxy && !P.compute)
        return error_set(err, -E_SYNTAX, "roles: name at least one of control, storage, proxy, compute");
    if (P.compute && !COMPUTE_SUPPORTED)
        return error_set(err, -E_SYNTAX, COMPUTE_UNSUPPORTED_WHY "; remove it from 'roles'");
    P.node_id = (uint32_t)node_id;
    if (!P.netns && !own_namespace)
        P.netns = "";
    if (config_string(self, "nbd-credentials", NULL, &given, err) == 0 && given)
        P.nbd_access = nbd_credentials ? NBD_CREDENTIALS : NBD_OPEN;
    return finish(&P, "", err);
}

/* NULL: there is none. 'digits' may hold it. */
static const char *default_of(const struct setting *s, char digits[24])
{
    if (s->shown)
        return s->shown;
    if (s->kind == CLI_BOOL)
        return s->on_default ? "true" : "false";
    if (!s->number)
        return s->text_default;
    snprintf(digits, 24, "%" PRIu64 "%s", s->number_default, numbers[s->kind].unit);
    return digits;
}

struct cli_option settings_option(const char *name, void *value)
{
    static char helps[SETTINGS][HELP_MAX];
    const struct setting *s = settings;
    char digits[24];

    for (; strcmp(s->name, name) != 0; s++)
        assert(s + 1 < settings + SETTINGS);
    char *help = helps[s - settings];
    const char *fallback = default_of(s, digits);
    if (s->kind == CLI_BOOL && s->on_default)
        snprintf(help, HELP_MAX, "%s (default: yes; --no-%s)", s->help, name);
    else if (fallback)
        snprintf(help, HELP_MAX, "%s (default: %s)", s->help, fallback);
    else
        snprintf(help, HELP_MAX, "%s%s", s->help, s->kind == CLI_LIST ? "; may be repeated" : "");
    bool words = s->kind == CLI_STRING && strstr(s->value_name, " ...");
    return (struct cli_option){s->name, words ? CLI_WORDS : s->kind, s->value_name, help, value, s->min,
                               s->max};
}

/* Once the command line is parsed. 'lists' has the words of each setting that is a list. */
static int take_options(const struct cli_list *lists, struct error *err)
{
    for (const struct setting *s = settings; s < settings + SETTINGS; s++, lists++) {
        int rc = s->take && s->text && *s->text ? s->take(&P, *s->text, err) : 0;
        for (uint32_t i = 0; rc == 0 && s->take && i < lists->count; i++)
            rc = s->take(&P, lists->value[i], err);
        if (rc != 0)
            return rc;
    }
    return finish(&P, "--", err);
}

int settings_parse(const struct cli_command *command, bool dev, int argc, char **argv)
{
    static struct cli_list lists[SETTINGS];
    const char *format = "text", *debug = "";
    /* clang-format off */
    const struct cli_option shared[] = {
        {"new-object-key", CLI_BOOL, NULL, "rotate the master key for newly encrypted objects", &P.new_object_key, 0, 0},
        {"log-format", CLI_STRING, "text|json", "log format (default: text)", &format, 0, 0},
        {"debug", CLI_COMMAS, "MODULES", "enable debug logging for these comma-separated modules, or 'all'", &debug, 0, 0},
        CLI_END};
    /* clang-format on */
    struct cli_option options[2 * SETTINGS], *next = options;
    struct cli_command all = *command;
    struct error err;

    for (const struct setting *s = settings; dev && s < settings + SETTINGS; s++) {
        void *values[] = {[CLI_STRING] = s->text, [CLI_BOOL] = s->on, [CLI_LIST] = &lists[s - settings]};
        if ((s->flags & DEV) && read_key(s, NULL, &err) == 0)
            *next++ = settings_option(s->name, s->number ? s->number : values[s->kind]);
    }
    for (const struct cli_option *own = command->options; own->name; own++)
        *next++ = *own;
    assert((char *)next + sizeof shared <= (char *)options + sizeof options);
    memcpy(next, shared, sizeof shared);
    all.options = options;
    int status = cli_parse(&all, argc, argv, NULL);
    if (status >= 0)
        return status;
    if (strcmp(format, "text") != 0 && strcmp(format, "json") != 0)
        return cli_usage(command, "--log-format must be text or json, not '%s'", format);
    log_set_json(strcmp(format, "json") == 0);
    log_set_debug(debug);
    return dev && take_options(lists, &err) != 0 ? cli_usage(command, "%s", err.text) : -1;
}

void settings_print(void)
{
    for (const struct setting *s = settings; s < settings + SETTINGS; s++) {
        char digits[24];
        const char *fallback = s->flags & REQUIRED ? "required" : default_of(s, digits);

        if (s->heading)
            printf("\n%s\n\n| Key | Value | Default | Meaning |\n| --- | --- | --- | --- |\n", s->heading);
        printf("| `%s` | `", s->name);
        for (const char *c = s->value_name ? s->value_name : "true|false"; *c; c++)
            printf(*c == '|' ? "`, `" : "%c", *c);
        printf(s->kind == CLI_LIST ? " ...`" : "`");
        if (s->number && s->max < UINT32_MAX)
            printf(", %" PRIu64 " to %" PRIu64 "%s", s->min, s->max, numbers[s->kind].unit);
        else if (s->min > 0)
            printf(", at least %" PRIu64, s->min);
        printf(" | %s | %c%s%s%s |\n", fallback ? fallback : "none", toupper(s->help[0]), s->help + 1,
               s->more ? ". " : "", s->more ? s->more : "");
    }
}
