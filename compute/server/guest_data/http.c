/* compute/server/guest_data/http.c - the metadata service: http://169.254.169.254/ as guests see it.
 *
 * A guest is known by the port that it asks from, which the network agent tells. Proxies of other networks ask at the metadata port instead and name the
 * server themselves, with a signature by the cloud's secret, as Neutron's metadata proxy does it. */
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "base/log.h"
#include "compute/server/guest_data/guest_data.h"

WAITS static void reply(struct http_request *rq, int status, const char *type, struct slice body)
{
    http_reply_begin(rq, status);
    http_reply_body(rq, type, body);
}

WAITS static void refuse(struct http_request *rq, int status, const char *why) { reply(rq, status, "text/plain; charset=utf-8", slice_str(why)); }

static struct slice list_versions(struct arena *arena, const char *const *versions, const char *more)
{
    const char *out = "";

    for (; *versions && out; versions++)
        out = arena_printf(arena, "%s%s\n", out, *versions);
    out = out ? arena_printf(arena, "%s%s", out, more) : NULL;
    return out ? slice_str(out) : SLICE_NONE;
}

/* --- The administrator's password: set once by the guest, for the owner of the key to read. --- */

WAITS static int keep_password(struct nova *nova, const char *server_id, struct slice text, struct arena *arena)
{
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, server_id);
    struct txn                  txn;

    if (record == NULL)
        return -ENOENT;
    Rs__NovaServer changed = *SERVER_OF(record);
    if (changed.password[0])
        return -EEXIST;
    changed.password = arena_str(arena, text);
    if (changed.password == NULL)
        return -ENOMEM;
    txn_begin(&txn, &nova->rest.mirror, arena);
    txn_replace(&txn, record, &changed.base);
    return txn_commit(&txn);
}

WAITS static void set_password(struct nova *nova, const char *server_id, struct http_request *rq)
{
    struct slice body;
    int          rc = http_body_all(rq, GUEST_PASSWORD_MAX, &body);

    if (rc || memchr(body.data ? body.data : (const void *)"", '\0', body.size)) {
        refuse(rq, rc == -E_LIMIT ? 413 : 400, "The password is too long, or not a text.");
        return;
    }
    rc = txn_retry(keep_password(nova, server_id, body, &rq->arena));
    if (rc == 0)
        reply(rq, 200, "text/plain", SLICE(""));
    else
        refuse(rq, rc == -EEXIST ? 409 : rc == -ENOENT ? 404 : 503, rc == -EEXIST ? "It was set already." : "It could not be kept.");
}

/* --- The tree. --- */

WAITS static void serve_file(struct nova *nova, const Rs__NovaServer *server, struct http_request *rq, const char *root, struct slice path)
{
    struct guest_files *files = guest_files_of(nova, server, true, &rq->arena);
    char               *whole = arena_printf(&rq->arena, "%s%s%.*s", root, path.size ? "/" : "", SLICE_ARG(path));
    struct slice        name = whole ? slice_str(whole) : SLICE_NONE;

    if (files == NULL || whole == NULL) {
        refuse(rq, 503, "No memory.");
        return;
    }
    while (name.size && name.data[name.size - 1] == '/')
        name.size--;
    const struct guest_file *file = guest_file_find(files, name);
    bool                     json = name.size > 5 && memcmp(name.data + name.size - 5, ".json", 5) == 0;
    struct slice             list = file ? SLICE_NONE : guest_files_list(files, name, &rq->arena);
    if (file == NULL && slice_equal(name, SLICE("latest/meta-data/public-keys")) && list.data)   /* EC2 shows the key's name there. */
        list = slice_str(arena_printf(&rq->arena, "0=%s", server->key_name));
    if (file)
        reply(rq, 200, json ? "application/json" : "text/plain; charset=utf-8", file->bytes);
    else if (list.data)
        reply(rq, 200, "text/plain; charset=utf-8", list);
    else
        refuse(rq, 404, "There is no such thing.");
}

WAITS static void serve(struct nova *nova, const char *server_id, const char *port_id, struct http_request *rq)
{
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, server_id);
    const Rs__NovaServer       *server = record ? SERVER_OF(record) : NULL;
    struct slice                path = rq->path;
    bool                        post = slice_equal(rq->method, SLICE("POST"));

    while (path.size && path.data[0] == '/')
        path = slice_from(path, 1);
    struct slice first = slice_cut(&path, '/');
    bool         openstack = slice_equal(first, SLICE("openstack"));
    struct slice version = openstack ? slice_cut(&path, '/') : first;

    rq->action = "metadata.get";
    if (server && !server->id[0] && port_id)   /* This host may not see the records of other hosts' servers. */
        server = nova_delegate_metadata(nova, server_id, port_id, &rq->arena);
    if (server == NULL)
        refuse(rq, 404, "There is no server at this address.");
    else if (openstack && slice_equal(path, SLICE("password")) && slice_is_one_of(version, guest_versions) && post)
        set_password(nova, server_id, rq);
    else if (!slice_equal(rq->method, SLICE("GET")) && !rq->head)
        refuse(rq, 405, "Only GET is possible here.");
    else if (first.size == 0)
        reply(rq, 200, "text/plain", list_versions(&rq->arena, guest_ec2_versions, "openstack"));
    else if (openstack && version.size == 0)
        reply(rq, 200, "text/plain", list_versions(&rq->arena, guest_versions, ""));
    else if (openstack && slice_equal(version, SLICE("content")))
        serve_file(nova, server, rq, "openstack/content", path);
    else if (openstack && slice_equal(path, SLICE("password")) && slice_is_one_of(version, guest_versions))
        reply(rq, 200, "text/plain", slice_str(server->password));
    else if (slice_is_one_of(version, openstack ? guest_versions : guest_ec2_versions))
        serve_file(nova, server, rq, openstack ? "openstack/latest" : "latest", path);
    else
        refuse(rq, 404, "There is no such version.");
}

void nova_metadata(void *ctx, const char *port_id, struct http_request *rq)
{
    struct nova       *nova = ctx;
    struct neutron_nic nic;

    rq->service = "metadata";
    if (neutron_nic_get(nova->options.neutron, port_id, &rq->arena, &nic) != 0 || nic.server_id == NULL)
        refuse(rq, 404, "There is no server at this address.");
    else
        serve(nova, nic.server_id, port_id, rq);
}

/* --- By other proxies. --- */

static bool signed_with(struct slice secret, struct slice id, struct slice signature)
{
    uint8_t  mac[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    char     hex[2 * EVP_MAX_MD_SIZE + 1];

    if (secret.size == 0 || HMAC(EVP_sha256(), secret.data, (int)secret.size, id.data, id.size, mac, &size) == NULL)
        return false;
    hex_encode(hex, mac, size);
    return signature.size == 2 * size && CRYPTO_memcmp(hex, signature.data, signature.size) == 0;
}

/* While the secret is replaced there are several. */
static bool signed_well(const struct nova *nova, struct slice id, struct slice signature)
{
    for (struct slice secrets = slice_str(nova->options.metadata_secret ? nova->options.metadata_secret : ""); secrets.size;)
        if (signed_with(slice_cut(&secrets, ' '), id, signature))
            return true;
    return false;
}

void nova_metadata_handle(void *ctx, struct http_request *rq)
{
    struct nova *nova = ctx;
    struct slice id = http_header(rq, "X-Instance-ID"), tenant = http_header(rq, "X-Tenant-ID");
    char         server[UUID_TEXT_MAX];

    rq->service = "metadata";
    if (id.size == 0 || id.size >= sizeof server) {
        refuse(rq, 400, "X-Instance-ID header is missing from request.");
        return;
    }
    if (!signed_well(nova, id, http_header(rq, "X-Instance-ID-Signature"))) {
        log_warn("metadata.bad_signature", "trace=%s", rq->trace);
        refuse(rq, 403, "Invalid proxy request signature.");
        return;
    }
    snprintf(server, sizeof server, "%.*s", SLICE_ARG(id));
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, server);
    if (record && tenant.size && !slice_equal(tenant, slice_str(SERVER_OF(record)->project_id)))
        refuse(rq, 404, "There is no server at this address.");
    else
        serve(nova, server, NULL, rq);
}
