/* cmd/node/cloud_credentials.c - openrc, clouds.yaml and s3.env of a fresh cloud, mode 0600.
 *
 * The files are written before the users exist, so that no crash can leave users
 * whose passwords nobody knows: a start that finds the files, but not the mark
 * that the users were made, takes the passwords from the files. The admin's access
 * key of s3.env is made the same way, once; its mark says which key it is, so that
 * the file can be written again as long as the key exists. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/attention.h"
#include "base/http/url.h"
#include "base/log.h"
#include "base/shell_quote.h"
#include "admin/backup/control/reconcile.h"
#include "cmd/node/cloud_fallback.h"
#include "cmd/node/cloud_https.h"
#include "cluster/members/certificates.h"
#include "cluster/members/cluster_members.h"
#include "cluster/ring_file.h"
#include "identity/admin_reset.h"
#include "identity/password_length.h"

enum { OPENRC_MAX = 4096, PASSWORD_LETTERS = 24, TURN_MS = 200 };

static const struct slice made_key = { (const uint8_t *)CREDENTIALS_MADE_KEY, sizeof CREDENTIALS_MADE_KEY - 1 };
static const struct slice made_s3_key = { (const uint8_t *)"cloud/s3-access-key", 19 };

/* A value in double quotes for YAML. */
static const char *yaml_quote(struct arena *arena, const char *text)
{
    char *out = arena_alloc(arena, strlen(text) * 4 + 3), *to = out;

    if (!out)
        return "\"\"";
    *to++ = '"';
    for (; *text; text++) {
        unsigned char c = (unsigned char)*text;
        if (c == '"' || c == '\\') {
            *to++ = '\\';
            *to++ = (char)c;
        } else if (c < 0x20 || c == 0x7f) {
            to += snprintf(to, 5, "\\x%02x", c);
        } else {
            *to++ = (char)c;
        }
    }
    *to++ = '"';
    return out;
}

/* Is the service's public-url a DNS name that the cluster's CA has not signed for, such as that of ACME? */
static bool has_foreign_name(struct cloud *cloud, unsigned rank)
{
    struct url_origin origin;
    struct in_addr    address;

    return cloud->certificates->public_ca && url_read_origin(cloud_public_url(cloud->plan, rank), &origin) && !origin.is_ipv6 &&
           inet_pton(AF_INET, origin.host, &address) != 1 && !certificates_needs_ca(cloud, origin.host);
}

/* Must the clients of this service trust the cloud's own CA? */
static bool needs_authority(struct cloud *cloud, unsigned rank)
{
    return cloud->certificates->public_ca && !has_foreign_name(cloud, rank);
}

/* Of the cloud's own CA, also while the APIs have no certificate of it. NULL: there is none. */
static const char *authority_path(struct cloud *cloud)
{
    char data[PATH_MAX];

    if (cloud->certificates->public_ca)
        return cloud->certificates->public_ca;
    if (cloud->plan->rpc_ca || !realpath(cloud->plan->data, data))
        return cloud->plan->rpc_ca;
    const char *of_dev = arena_printf(&cloud->arena, "%s/tls/ca.pem", data);
    return of_dev && access(of_dev, F_OK) == 0 ? of_dev : NULL;
}

/* The line that makes a client trust only the cloud's own CA; "" if there is none. */
static const char *trust_line(struct cloud *cloud, const char *start, const char *(*quote)(struct arena *, const char *))
{
    const char *path = authority_path(cloud);
    const char *line = path ? arena_printf(&cloud->arena, "%s%s\n", start, quote(&cloud->arena, path)) : NULL;

    return line ? line : "";
}

#define CARRY_START "[ \"${%s-}\" != "

/* A line of shell that brings the CA along to a machine that lacks it, or has another one at that path. Programs also read
 * these files line by line, so nothing in it looks like an assignment. NULL: the CA cannot be read. */
static const char *carry_line(struct cloud *cloud, const char *variable)
{
    struct arena *a = &cloud->arena;
    const char   *line = NULL;
    char         *pem = NULL;
    uint8_t       print[CA_FINGERPRINT_BYTES];
    struct error  err;

    if (certificates_read(cloud->plan->data, "ca.pem", &pem, &err) == 0 && ca_fingerprint(pem, print, &err) == 0) {
        const char *body = pem + strcspn(pem, "\n") + 1;   /* Its first line has the random serial number. */
        const char *has = arena_printf(a, "grep -qsF '%.*s' \"$%s\"", (int)strcspn(body, "\n"), body, variable);

        for (char *at = pem; (at = strchr(at, '\n')) != NULL;)
            *at = ',';
        line = !has ? NULL : arena_printf(a,
                             CARRY_START "%s ] || %s || { unset %s; : \"${%s:=$HOME/.config/ringstack/ca-%02x%02x%02x%02x.pem}\"; export %s; "
                             "mkdir -p \"$HOME/.config/ringstack\"; %s || printf %%s '%s' | tr , '\\n' >\"$%s\"; }",
                             variable, shell_quote(a, cloud->certificates->public_ca), has, variable,
                             variable, print[0], print[1], print[2], print[3], variable, has, pem, variable);
    }
    free(pem);
    return line;
}

/* Both lines, for a shell file. */
static const char *shell_trust(struct cloud *cloud, const char *variable)
{
    const char *start = arena_printf(&cloud->arena, "export %s=", variable), *carry = carry_line(cloud, variable), *lines = NULL;

    if (start && carry)
        lines = arena_printf(&cloud->arena, "%s# On a machine that is no node of this cloud, the next line saves the cloud's CA below ~/.config.\n%s\n",
                             trust_line(cloud, start, shell_quote), carry);
    return lines ? lines : "";
}

/* Does a file with this URL get the lines of the CA? */
static bool names_authority(struct cloud *cloud, const char *url, unsigned rank)
{
    return slice_starts(slice_str(url), SLICE("https:")) && needs_authority(cloud, rank);
}

/* As the catalog has it. NULL: no memory. */
static const char *service_url(struct cloud *cloud, unsigned rank, const char *path)
{
    const char *given = cloud_public_url(cloud->plan, rank), *host = cloud_public_host(cloud);
    bool        v6 = strchr(host, ':') != NULL;

    if (given)
        return arena_printf(&cloud->arena, "%s%s", given, path);
    return arena_printf(&cloud->arena, "%s://%s%s%s:%u%s", cloud_scheme(cloud), v6 ? "[" : "", host, v6 ? "]" : "",
                        cloud_port(cloud->plan, rank), path);
}

WAITS static int write_user(struct cloud *cloud, const char *file, const char *user, const char *project,
                            const char *password, const char *url, struct error *err)
{
    struct arena *a = &cloud->arena;
    char         *text = arena_printf(a,
                                      "# %s of this Ringstack cloud:  . %s\n"
                                              "export OS_AUTH_URL=%s\nexport OS_IDENTITY_API_VERSION=3\n"
                                              "export OS_USERNAME=%s\nexport OS_PASSWORD=%s\nexport OS_PROJECT_NAME=%s\n"
                                              "export OS_USER_DOMAIN_NAME=Default\nexport OS_PROJECT_DOMAIN_NAME=Default\n"
                                              "export OS_REGION_NAME=RegionOne\nexport OS_AUTH_TYPE=password\n%s",
                                      user, file, url, user, shell_quote(a, password), project,
                                      names_authority(cloud, url, RANK_IDENTITY) ? shell_trust(cloud, "OS_CACERT") : "");

    return text ? cloud_write_file(cloud, file, text, err) : error_set(err, -ENOMEM, "no memory");
}

/* The value after 'start' ("export NAME="), quoted or not, in a file that we wrote; NULL when there is none. */
WAITS static char *read_value(struct cloud *cloud, const char *name, const char *start)
{
    char              path[ENV_PATH_MAX];
    struct file      *file;
    size_t            size = 0;
    char             *text = arena_alloc(&cloud->arena, OPENRC_MAX + 1);

    if (!text || (size_t)snprintf(path, sizeof path, "%s/%s", cloud->plan->data, name) >= sizeof path ||
        env_open(cloud->env, path, FILE_READ_ONLY, &file) != 0)
        return NULL;
    int rc = file_read(file, text, OPENRC_MAX, 0, &size);
    file_close(file);
    text[rc == 0 ? size : 0] = 0;
    char *from = strstr(text, start), *out, *to;
    if (!from)
        return NULL;
    from += strlen(start);
    from += *from == '\'';
    out = to = from;
    while (*from && *from != '\n') {
        if (!strncmp(from, "'\\''", 4)) {
            *to++ = '\'';
            from += 4;
        } else if (*from == '\'') {
            break;
        } else {
            *to++ = *from++;
        }
    }
    *to = 0;
    return *out ? out : NULL;
}

WAITS static char *read_password(struct cloud *cloud, const char *name)
{
    return read_value(cloud, name, "export OS_PASSWORD=");
}

static char *random_password(struct cloud *cloud)
{
    static const char letters[] = "ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz23456789";
    char             *out = arena_alloc(&cloud->arena, PASSWORD_LETTERS + 1);

    for (unsigned i = 0; out && i < PASSWORD_LETTERS;) {
        uint8_t byte;
        env_random(cloud->env, &byte, 1);
        if (byte < 256 / (sizeof letters - 1) * (sizeof letters - 1))   /* No letter is likelier. */
            out[i++] = letters[byte % (sizeof letters - 1)];
    }
    return out;
}

#define YAML_VERSION_LINE "    identity_api_version: 3\n"

/* NULL: no memory. */
static const char *yaml_cloud(struct cloud *cloud, const char *name, const char *user, const char *password, const char *url)
{
    return arena_printf(&cloud->arena,
                        "  %s:\n    region_name: RegionOne\n" YAML_VERSION_LINE "%s    auth:\n"
                        "      auth_url: %s\n      username: %s\n      password: %s\n      project_name: %s\n"
                        "      user_domain_name: Default\n      project_domain_name: Default\n",
                        name, names_authority(cloud, url, RANK_IDENTITY) ? trust_line(cloud, "    cacert: ", yaml_quote) : "", url, user,
                        yaml_quote(&cloud->arena, password), user);
}

WAITS static int write_clouds(struct cloud *cloud, const char *url, struct error *err)
{
    const char *admin = yaml_cloud(cloud, "ringstack", "admin", cloud->process->admin_password, url);
    const char *demo = cloud->plan->stored ? "" : yaml_cloud(cloud, "ringstack-demo", "demo", cloud->process->demo_password, url);
    const char *text = admin && demo ? arena_printf(&cloud->arena, "clouds:\n%s%s", admin, demo) : NULL;

    return text ? cloud_write_file(cloud, "clouds.yaml", text, err) : error_set(err, -ENOMEM, "no memory");
}

/* One proxy makes the first users, so that their passwords are in its files. Others wait for it. */
WAITS int cloud_credentials_turn(struct cloud *cloud, struct error *err)
{
    char                   own[16];
    struct control_entry   entry;
    struct control_compare missing = { .kind = CONTROL_IF_MISSING, .key = slice_str(CREDENTIALS_NODE) };
    struct control_op      claim = { .kind = CONTROL_PUT, .key = missing.key };

    snprintf(own, sizeof own, "%u", cloud->plan->node_id);
    claim.value = slice_str(own);
    int rc = control_txn(cloud->control, &missing, 1, &claim, 1, NULL, NULL);
    if (rc == 0 || rc == -E_CONDITION || rc == -E_UNSURE)
        rc = control_get(cloud->control, missing.key, &cloud->arena, &entry);
    if (rc)
        return error_set(err, rc, "control store: %s", error_text(rc));
    cloud->growing->credentials = slice_equal(entry.value, claim.value);
    for (int64_t said = 0; !cloud->plan->credentials;) {
        struct control_entry made;
        rc = control_get(cloud->control, made_key, &cloud->arena, &made);
        if (rc != -ENOENT && rc != -E_UNAVAILABLE)
            return rc ? error_set(err, rc, "control store: %s", error_text(rc)) : 0;
        if (said == 0 || env_now(cloud->env) - said > 10 * NS_PER_S) {
            said = env_now(cloud->env);
            log_info("cloud.waiting", "for=users why=\"node %.*s makes the first ones\"", SLICE_ARG(entry.value));
        }
        if ((rc = task_sleep(TURN_MS * NS_PER_MS)) != 0)
            return rc;
    }
    return 0;
}

WAITS int cloud_credentials_prepare(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    struct control_entry     entry;

    int rc = control_get(cloud->control, made_key, &cloud->arena, &entry);
    if (rc == 0) {
        const char *stored = read_password(cloud, "openrc");
        if (stored && plan->admin_password && strcmp(stored, plan->admin_password))
            log_warn("cloud.password_kept", "user=admin hint=\"the password given counts only at the first start; "
                                            "openrc has the one in force, unless it was changed through the API\"");
        if (!stored)
            log_warn("cloud.no_credentials", "file=\"%s/openrc\" hint=\"it was removed; 'ringstack cluster reset-admin' writes a new one\"",
                     plan->data);
        return 0;
    }
    if (rc != -ENOENT)
        return error_set(err, rc, "control store: %s", error_text(rc));
    cloud->process->admin_password = plan->admin_password ? arena_str(&cloud->arena, slice_str(plan->admin_password)) : read_password(cloud, "openrc");
    cloud->process->demo_password = read_password(cloud, "openrc-demo");
    if (!cloud->process->admin_password)
        cloud->process->admin_password = random_password(cloud);
    if (!cloud->process->demo_password)
        cloud->process->demo_password = random_password(cloud);
    const char *url = service_url(cloud, RANK_IDENTITY, "/v3");
    if (!cloud->process->admin_password || !cloud->process->demo_password || !url)
        return error_set(err, -ENOMEM, "no memory");
    rc = write_user(cloud, "openrc", "admin", "admin", cloud->process->admin_password, url, err);
    if (rc == 0 && !plan->stored)
        rc = write_user(cloud, "openrc-demo", "demo", "demo", cloud->process->demo_password, url, err);
    if (rc == 0)
        rc = write_clouds(cloud, url, err);
    return rc;
}

/* After `cluster restore --reset-admin`: the old password may have been lost with the machines. */
WAITS static int reset_admin(struct cloud *cloud, struct error *err)
{
    struct control_entry entry;
    int                  rc = control_get(cloud->control, SLICE(RESTORE_RESET_ADMIN), &cloud->arena, &entry);

    if (rc)
        return rc == -ENOENT ? 0 : error_set(err, rc, "control store: %s", error_text(rc));
    const char *user = arena_str(&cloud->arena, slice_str(identity_user_id(cloud->services->identity, "admin")));
    const char *password = read_password(cloud, "openrc"), *url = service_url(cloud, RANK_IDENTITY, "/v3");
    if (password && !password_is_long_enough(cloud->services->identity, slice_str(password)))
        password = NULL;
    if (!password && (password = random_password(cloud)) != NULL && url)
        rc = write_user(cloud, "openrc", "admin", "admin", password, url, err);
    if (rc || !user || !password || !url)
        return rc ? rc : error_set(err, -ENOMEM, "no memory");
    rc = user[0] ? identity_set_password(cloud->services->identity, user, slice_str(password)) : -ENOENT;
    attention_note(ATTENTION_ADMIN_PASSWORD, "", rc, error_text(rc));
    if (rc)
        log_error("cloud.admin_not_reset", "code=%s", error_name(rc));
    if (rc == 0 || rc == -ENOENT)
        control_delete(cloud->control, SLICE(RESTORE_RESET_ADMIN), NULL);
    return 0;
}

WAITS int cloud_credentials_made(struct cloud *cloud, struct error *err)
{
    if (!cloud->process->admin_password)
        return reset_admin(cloud, err);
    int rc = control_put(cloud->control, made_key, SLICE("1"), NULL);
    return rc == 0 ? 0 : error_set(err, rc, "control store: %s", error_text(rc));
}

/* --- s3.env --- */

enum { ACCESS_LETTERS = 20, SECRET_LETTERS = 40 };   /* As AWS makes them. */

static char *random_letters(struct cloud *cloud, unsigned count)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    char             *out = arena_alloc(&cloud->arena, count + 1);
    uint8_t           byte;

    for (unsigned i = 0; out && i < count; i++) {
        env_random(cloud->env, &byte, 1);
        out[i] = letters[byte % (sizeof letters - 1)];   /* 32 of them: all alike. */
    }
    return out;
}

/* As it is when a shell and everybody else who reads such files takes it so. */
static const char *shell_word(struct arena *arena, struct slice text)
{
    const char *copy = arena_str(arena, text);

    for (size_t i = 0; copy && i < text.size; i++) {
        char c = copy[i];
        if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_'))
            return shell_quote(arena, copy);
    }
    return copy ? copy : "";
}

WAITS static int write_s3_env(struct cloud *cloud, struct slice access, struct slice secret, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    const char              *url = service_url(cloud, RANK_OBJECT, "");
    struct arena            *a = &cloud->arena;
    const char              *region = shell_word(a, slice_str(plan->s3_region ? plan->s3_region : CLOUD_REGION));

    if (!url)
        return error_set(err, -ENOMEM, "no memory");
    const char *text = arena_printf(a,
                                    "# S3 access of the admin of this Ringstack cloud:  . s3.env\n"
                                    "export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n"
                                    "export AWS_ENDPOINT_URL=%s\nexport AWS_DEFAULT_REGION=%s\nexport AWS_REGION=%s\n%s",
                                    shell_word(a, access), shell_word(a, secret), url, region, region,
                                    names_authority(cloud, url, RANK_OBJECT) ? shell_trust(cloud, "AWS_CA_BUNDLE") : "");

    return text ? cloud_write_file(cloud, "s3.env", text, err) : error_set(err, -ENOMEM, "no memory");
}

/* The key was made at an earlier start: the file is written again, since ports may have changed and files get lost. */
WAITS static int keep_s3_env(struct cloud *cloud, struct slice access, struct error *err)
{
    const struct identity_context *who;
    struct slice                   secret;

    if (cloud->plan->s3_access && (identity_s3_key(cloud->services->identity, slice_str(cloud->plan->s3_access), &who, &secret) != 0 ||
                                   !slice_equal(secret, slice_str(cloud->plan->s3_secret))))
        log_warn("cloud.s3_key_kept", "hint=\"RINGSTACK_S3_ACCESS_KEY and RINGSTACK_S3_SECRET_KEY count only at the first start, "
                                      "and are not a valid key now; s3.env has the first one\"");
    if (identity_s3_key(cloud->services->identity, access, &who, &secret) != 0) {
        log_info("cloud.s3_key_gone", "file=\"%s/s3.env\" hint=\"the admin's first access key was deleted or disabled; "
                                      "make another with: openstack ec2 credentials create\"", cloud->plan->data);
        return 0;
    }
    secret = arena_dup(&cloud->arena, secret);   /* It is borrowed until the next wait. */
    if (!secret.data)
        return error_set(err, -ENOMEM, "no memory");
    struct error why = { 0 };
    if (write_s3_env(cloud, access, secret, &why) != 0)   /* Only a copy: a full directory stops no node. */
        log_warn("cloud.credentials_stale", "file=\"%s/s3.env\" why=\"%s\"", cloud->plan->data, why.text);
    return 0;
}

WAITS int cloud_credentials_s3(struct cloud *cloud, struct error *err)
{
    struct control_entry entry;

    int rc = control_get(cloud->control, made_s3_key, &cloud->arena, &entry);
    if (rc == 0)
        return keep_s3_env(cloud, entry.value, err);
    if (rc != -ENOENT)
        return error_set(err, rc, "control store: %s", error_text(rc));
    const char *user = identity_user_id(cloud->services->identity, "admin");
    const char *project = identity_project_id(cloud->services->identity, "admin");
    if (!user || !project)
        return 0;   /* They were renamed or deleted; nobody is there to give a key to. */
    /* What a start that crashed had written already. */
    const char *access = read_value(cloud, "s3.env", "export AWS_ACCESS_KEY_ID=");
    const char *secret = access ? read_value(cloud, "s3.env", "export AWS_SECRET_ACCESS_KEY=") : NULL;
    if (cloud->plan->s3_access) {
        access = cloud->plan->s3_access;
        secret = cloud->plan->s3_secret;
    }
    if (!access || !secret) {
        access = random_letters(cloud, ACCESS_LETTERS);
        secret = random_letters(cloud, SECRET_LETTERS);
    }
    user = arena_str(&cloud->arena, slice_str(user));
    project = arena_str(&cloud->arena, slice_str(project));
    if (!access || !secret || !user || !project)
        return error_set(err, -ENOMEM, "no memory");
    rc = write_s3_env(cloud, slice_str(access), slice_str(secret), err);
    if (rc != 0)
        return rc;
    rc = identity_create_key(cloud->services->identity, user, project, slice_str(access), slice_str(secret));
    if (rc == 0 || rc == -E_CONDITION)   /* Made, or made by the start that crashed. */
        rc = control_put(cloud->control, made_s3_key, slice_str(access), NULL);
    return rc == 0 ? 0 : error_set(err, rc, "the admin's S3 key: %s", error_text(rc));
}

/* --- Another address. --- */

/* NULL: the file cannot be read. */
WAITS static const char *read_text(struct cloud *cloud, const char *name)
{
    const char *path = arena_printf(&cloud->arena, "%s/%s", cloud->plan->data, name);
    uint8_t    *bytes;
    size_t      size;

    if (!path || ring_file_read(path, &bytes, &size, &(struct error) { 0 }) != 0)
        return NULL;
    const char *text = arena_str(&cloud->arena, slice_of(bytes, size));
    free(bytes);
    return text;
}

/* The rest stays: the file has the only copy of a password, and may have been added to. NULL texts change nothing. */
WAITS static void replace_text(struct cloud *cloud, const char *name, const char *old, const char *new)
{
    struct arena *a = &cloud->arena;
    struct error  err = { 0 };
    const char   *rest = old && new && strcmp(old, new) != 0 ? read_text(cloud, name) : NULL, *text = "";

    if (!rest || !strstr(rest, old))
        return;
    for (const char *at; text && (at = strstr(rest, old)) != NULL; rest = at + strlen(old))
        text = arena_printf(a, "%s%.*s%s", text, (int)(at - rest), rest, new);
    text = text ? arena_printf(a, "%s%s", text, rest) : NULL;
    if (!text || cloud_write_file(cloud, name, text, &err) != 0)
        log_warn("cloud.credentials_stale", "file=\"%s/%s\" why=\"%s\"", cloud->plan->data, name, text ? err.text : "no memory");
}

static const struct credential_file {
    const char *name;
    const char *url_start;   /* Precedes the URL on its line. */
    unsigned    rank;
    const char *variable;    /* That names the CA; NULL in YAML. */
} credential_files[] = {
    { "openrc", "export OS_AUTH_URL=", RANK_IDENTITY, "OS_CACERT" },
    { "openrc-demo", "export OS_AUTH_URL=", RANK_IDENTITY, "OS_CACERT" },
    { "clouds.yaml", "auth_url: ", RANK_IDENTITY, NULL },
    { "s3.env", "export AWS_ENDPOINT_URL=", RANK_OBJECT, "AWS_CA_BUNDLE" },
};
enum { CREDENTIAL_FILES = sizeof credential_files / sizeof credential_files[0] };

/* What precedes the CA's path on its line. */
static const char *trust_start(struct cloud *cloud, const struct credential_file *file)
{
    return file->variable ? arena_printf(&cloud->arena, "export %s=", file->variable) : "    cacert: ";
}

/* After 'before' at the start of a line. NULL: the cloud has no CA. */
static const char *trust_line_of(struct cloud *cloud, const struct credential_file *file, const char *before)
{
    const char *start = trust_start(cloud, file);
    const char *line = start ? trust_line(cloud, start, file->variable ? shell_quote : yaml_quote) : "";

    return line[0] ? arena_printf(&cloud->arena, "\n%s%s", before, line) : NULL;
}

/* For a file that was written for plain HTTP. */
WAITS static void add_trust(struct cloud *cloud, const struct credential_file *file, const char *url, const char *line)
{
    struct arena *a = &cloud->arena;

    if (!file->variable) {
        replace_text(cloud, file->name, YAML_VERSION_LINE "    auth:\n", arena_printf(a, YAML_VERSION_LINE "%s    auth:\n", line));
        return;
    }
    const char *anchor = arena_printf(a, "%s%s\n", file->url_start, url);
    if (anchor)
        replace_text(cloud, file->name, anchor, arena_printf(a, "%s%s", anchor, shell_trust(cloud, file->variable)));
}

/* `cluster init` replaces the CA of `dev`, and a file that still carried the old one would trust only that. */
WAITS static void renew_carried(struct cloud *cloud, const struct credential_file *file)
{
    if (!file->variable || !cloud->certificates->public_ca)
        return;
    const char *start = arena_printf(&cloud->arena, CARRY_START, file->variable), *text = read_text(cloud, file->name);
    const char *old = start && text ? strstr(text, start) : NULL;

    if (old)
        replace_text(cloud, file->name, arena_str(&cloud->arena, slice_of(old, strcspn(old, "\n"))), carry_line(cloud, file->variable));
}

/* A `dev` has no certificate once it is back on the loopback. */
static bool is_dev_without_certificate(const struct cloud_plan *plan)
{
    return plan->cluster_id == 0 && !plan->tls_cert;
}

#define UNUSED_CA_COMMENT "# Unused, since this URL has no certificate of this CA: "
#define UNUSED_CA_COMMENT_0_5 "# Not for public-url: "

/* The line that names the cloud's CA is a comment while a client would fail with it. */
WAITS static void retrust(struct cloud *cloud, const struct credential_file *file)
{
    const struct cloud_plan *plan = cloud->plan;
    const char              *url = read_value(cloud, file->name, file->url_start);
    const char              *on = trust_line_of(cloud, file, ""), *off = trust_line_of(cloud, file, UNUSED_CA_COMMENT);

    replace_text(cloud, file->name, trust_line_of(cloud, file, UNUSED_CA_COMMENT_0_5), off);
    if (is_dev_without_certificate(plan)) {
        replace_text(cloud, file->name, on, off);
        return;
    }
    if (!on || !url || !plan->tls_cert || !slice_starts(slice_str(url), SLICE("https:")))
        return;
    bool replaced = !cloud->certificates->public_ca && !ca_file_may_have_signed(authority_path(cloud), plan->tls_cert);
    if (replaced || has_foreign_name(cloud, file->rank))
        replace_text(cloud, file->name, on, off);
    else
        replace_text(cloud, file->name, off, on);
    renew_carried(cloud, file);
}

/* Replaces the URL on each line that has the same as the first such line. */
WAITS static void replace_url(struct cloud *cloud, const struct credential_file *file)
{
    struct arena *a = &cloud->arena;
    const char   *old = read_value(cloud, file->name, file->url_start);
    const char   *url = service_url(cloud, file->rank, file->rank == RANK_IDENTITY ? "/v3" : "");
    const char   *start = trust_start(cloud, file);

    if (!old || !url || !start)
        return;
    replace_text(cloud, file->name, arena_printf(a, "%s%s\n", file->url_start, old), arena_printf(a, "%s%s\n", file->url_start, url));
    if (names_authority(cloud, url, file->rank) && !read_value(cloud, file->name, start))
        add_trust(cloud, file, url, trust_line(cloud, start, yaml_quote));
    retrust(cloud, file);
}

static bool postponed[CREDENTIAL_FILES];

/* A start that can still return to the previous configuration changes no URL, since the file has the only copy of the old one. */
WAITS static void readdress(struct cloud *cloud, const struct credential_file *file)
{
    if (!cloud->ready && fallback_is_possible())
        postponed[file - credential_files] = true;
    else
        replace_url(cloud, file);
}

void cloud_credentials_settle(struct cloud *cloud)
{
    for (size_t i = 0; i < CREDENTIAL_FILES; i++)
        if (postponed[i])
            replace_url(cloud, &credential_files[i]);
}

void cloud_credentials_readdress(struct cloud *cloud)
{
    for (size_t i = 0; i < CREDENTIAL_FILES; i++)
        readdress(cloud, &credential_files[i]);
}

/* Does the file ask for plain HTTP where HTTPS is the rule, or for a certificate that is no longer served? */
WAITS static bool has_former_scheme(struct cloud *cloud, const struct credential_file *file)
{
    const char *url = read_value(cloud, file->name, file->url_start);

    if (!url)
        return false;
    if (slice_starts(slice_str(url), SLICE("http:")))
        return strcmp(cloud_scheme(cloud), "https") == 0;
    if (!is_dev_without_certificate(cloud->plan))
        return false;
    const char *line = trust_line_of(cloud, file, ""), *text = read_text(cloud, file->name);
    return line && text && strstr(text, line);
}

void cloud_credentials_secure(struct cloud *cloud)
{
    for (const struct credential_file *file = credential_files; file < credential_files + CREDENTIAL_FILES; file++) {
        if (has_former_scheme(cloud, file))
            readdress(cloud, file);
        else
            retrust(cloud, file);
    }
}

/* A machine's address can change between two starts. Any host but the last one that was written is the operator's choice, and stays. */
void cloud_credentials_follow_own_host(struct cloud *cloud)
{
    struct arena *a = &cloud->arena;
    const char   *host = cloud_own_host(cloud);

    if (host == cloud->plan->listen && !cloud->plan->stored)
        return;
    if (strchr(host, ':') && (host = arena_printf(a, "[%s]", host)) == NULL)
        return;
    const char *last = read_value(cloud, "own-address", "address="), *note = arena_printf(a, "address=%s\n", host);
    if (!last)   /* Release 0.4 wrote the listen address. */
        last = strchr(cloud->plan->listen, ':') ? "[::]" : "0.0.0.0";
    if (!note || strcmp(last, host) == 0)
        return;
    for (size_t i = 0; i < CREDENTIAL_FILES; i++)
        replace_text(cloud, credential_files[i].name, arena_printf(a, "://%s:", last), arena_printf(a, "://%s:", host));
    (void)cloud_write_file(cloud, "own-address", note, &(struct error) { 0 });   /* Or the next start tries again. */
}

/* --- After `cluster reset-admin`. --- */

enum { FOLLOW_MS = 1000 };

/* 'create': also the files that this node lacks. What an operator has added to openrc stays, if its password can be found. */
WAITS static int write_secrets(struct cloud *cloud, const struct admin_secrets *secrets, bool create, struct error *err)
{
    static const char in_yaml[] = "username: admin\n      password: ";
    struct arena     *a = &cloud->arena;
    const char       *old = read_password(cloud, "openrc"), *url = service_url(cloud, RANK_IDENTITY, "/v3");
    int               rc = url ? 0 : error_set(err, -ENOMEM, "no memory");

    if (rc == 0 && secrets->access_key[0] && (create || read_value(cloud, "s3.env", "export AWS_ACCESS_KEY_ID=")))
        rc = write_s3_env(cloud, slice_str(secrets->access_key), slice_str(secrets->secret_key), err);
    if (rc || !secrets->password[0])
        return rc;
    const char *quoted = read_value(cloud, "clouds.yaml", in_yaml);
    if (quoted && old && strchr(old, '\'') && strncmp(quoted, yaml_quote(a, old), strlen(quoted)) == 0)   /* read_value() ends at a quote. */
        quoted = yaml_quote(a, old);
    if (quoted)
        replace_text(cloud, "clouds.yaml", arena_printf(a, "%s%s\n", in_yaml, quoted), arena_printf(a, "%s\"%s\"\n", in_yaml, secrets->password));
    if (old)
        replace_text(cloud, "openrc", arena_printf(a, "OS_PASSWORD=%s\n", shell_quote(a, old)), arena_printf(a, "OS_PASSWORD='%s'\n", secrets->password));
    const char *stored = read_password(cloud, "openrc");
    if (stored ? strcmp(stored, secrets->password) == 0 : !create)
        return 0;
    rc = write_user(cloud, "openrc", "admin", "admin", secrets->password, url, err);
    if (rc == 0)
        cloud_credentials_readdress(cloud);
    return rc;
}

/* 'own': the reset was made on this node. */
WAITS static int apply_reset(struct cloud *cloud, bool own, struct error *err)
{
    struct admin_secrets secrets;

    while (cloud->process->writes_credentials)
        if (task_sleep(TURN_MS * NS_PER_MS) != 0)
            return -ECANCELED;
    cloud->process->writes_credentials = true;
    uint64_t revision = admin_reset_revision(cloud->services->identity);
    int      rc = admin_read_secrets(cloud->services->identity, &secrets);
    if (rc == 0 && own && secrets.access_key[0])
        rc = control_put(cloud->control, made_s3_key, slice_str(secrets.access_key), NULL);
    if (rc) {
        error_set(err, rc, "%s", error_text(rc));
    } else if (own && !secrets.password[0]) {
        rc = error_set(err, -E_CONFLICT, "somebody has changed the new password; give --revoke and --disable-other-admins");
    } else {
        cloud->process->admin_reset = revision;   /* Files that cannot be written wait for the next start. */
        rc = write_secrets(cloud, &secrets, own, err);
    }
    explicit_bzero(&secrets, sizeof secrets);
    cloud->process->writes_credentials = false;
    return rc;
}

WAITS static int apply_own_reset(struct cloud *cloud, struct error *err)
{
    return apply_reset(cloud, true, err);
}

WAITS static int follow_resets(void *arg)
{
    struct cloud *cloud = arg;
    struct error  err = { 0 };

    if (!cloud->process->admin_remembered)
        cloud->process->admin_remembered = admin_remember(cloud->services->identity) == 0;
    if (cloud->process->admin_reset != admin_reset_revision(cloud->services->identity) && apply_reset(cloud, false, &err) != 0)
        log_warn("cloud.credentials_stale", "file=\"%s/openrc\" why=\"%s\"", cloud->plan->data, err.text);
    return 0;
}

int cloud_credentials_follow(struct cloud *cloud)
{
    cloud->services->write_credentials = apply_own_reset;
    return cloud_every(cloud, "credentials", follow_resets, FOLLOW_MS, RUN_AT_ONCE);
}
