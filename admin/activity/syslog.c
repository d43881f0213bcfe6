/* admin/activity/syslog.c - sends entries as messages of RFC 5424, framed by their length (RFC 5425 and 6587).
 *
 * Syslog has no receipts. So each batch has its own connection, and counts as sent when the server, having read to the
 * end, closes its side. A server that dies with unread bytes resets the connection instead. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/activity/private.h"
#include "admin/activity/send.h"
#include "base/conn_cut.h"
#include "base/http/url.h"
#include "cluster/ring_file.h"

#define SYSTEM_CAS "/etc/ssl/certs/ca-certificates.crt"

enum {
    PRIORITY = 13 * 8 + 6, /* The facility "log audit", and the severity "informational". */
    TCP_PORT = 514,
    TLS_PORT = 6514,
    SEND_S = 20
};

bool syslog_parse(const char *url, struct syslog_address *ret)
{
    const size_t scheme = strlen("tcp://");
    char as_http[sizeof ret->address + 8];
    struct url_origin origin;

    ret->tls = strncmp(url, "tls://", scheme) == 0;
    if ((!ret->tls && strncmp(url, "tcp://", scheme) != 0) || strpbrk(url + scheme, "/?#") ||
        (size_t)snprintf(as_http, sizeof as_http, "http://%s", url + scheme) >= sizeof as_http ||
        !url_read_origin(as_http, &origin))
        return false;
    if (!origin.has_port)
        origin.port = ret->tls ? TLS_PORT : TCP_PORT;
    snprintf(ret->host, sizeof ret->host, "%s", origin.host);
    snprintf(ret->address, sizeof ret->address, origin.is_ipv6 ? "[%s]:%u" : "%s:%u", origin.host,
             origin.port);
    return true;
}

static void write_message(struct text *out, const json_t *entry)
{
    char head[128], *line = json_dumps(entry, ACTIVITY_LINE_FLAGS);

    snprintf(head, sizeof head, "<%d>1 %.27s node-%lld ringstack - %.16s - ", PRIORITY,
             json_text_of(entry, "time"), json_number_of(entry, "node"), json_text_of(entry, "kind"));
    out->failed |= !line;
    text_number(out, strlen(head) + slice_str(line).size);
    text_lit(out, " ");
    text_add(out, slice_str(head));
    text_add(out, slice_str(line));
    free(line);
}

struct trust {
    const char *ca, *directory;
    struct tls *tls;
    struct error *err;
    int rc;
};

static void load_trust(void *arg)
{
    struct trust *t = arg;
    char path[ENV_PATH_MAX + 16] = SYSTEM_CAS;

    if (t->ca[0]) {
        snprintf(path, sizeof path, "%s/syslog-ca.pem", t->directory);
        t->rc = ring_file_write_secret(path, slice_str(t->ca), t->err);
    }
    if (t->rc == 0)
        t->rc = tls_new_client(&(struct tls_options){.ca_file = path}, &t->tls, t->err);
}

WAITS static int exchange(struct conn *conn, const struct text *messages, int64_t deadline, struct error *err)
{
    char ignored[256];
    size_t size = 0;
    int rc = conn_write(conn, &(struct iovec){messages->data, messages->size}, 1, deadline);

    if (rc == 0 && conn_peer_closed(conn)) /* As a load balancer without a server does. */
        rc = -ECONNRESET;
    if (rc == 0) {
        conn_end(conn);
        rc = conn_read(conn, ignored, sizeof ignored, deadline, &size);
        rc = conn_tls_was_cut(conn) ? 0 : rc; /* Many servers close without the goodbye of TLS. */
    }
    if (rc == 0 && size)
        return error_set(err, -EPROTO, "the server answers, which no syslog server does");
    return rc ? error_set(err, rc, "the server did not take the entries: %s", error_text(rc)) : 0;
}

int syslog_send(struct env *env, const char *url, const char *ca, const char *directory,
                const json_t *entries, struct error *err)
{
    int64_t deadline = env_now(env) + SEND_S * NS_PER_S;
    struct text messages = {.limit = 8 * (size_t)ACTIVITY_BATCH_BYTES};
    struct trust trust = {ca, directory, .err = err};
    struct syslog_address to;
    struct conn *conn = NULL;

    if (!syslog_parse(url, &to))
        return error_set(err, -E_CORRUPT, "the stored address is malformed");
    for (size_t i = 0; i < json_array_size(entries); i++)
        write_message(&messages, json_array_get(entries, i));
    int rc = messages.failed ? -ENOMEM : 0;
    if (rc == 0 && to.tls)
        rc = env_work(env, WORK_IO, load_trust, &trust) ?: trust.rc;
    if (rc == 0)
        rc = conn_connect(env, to.address, deadline, &conn, err);
    if (rc == 0 && to.tls && (rc = conn_start_tls(conn, trust.tls, to.host, deadline)))
        error_set(err, rc, "no TLS with %s; check its certificate and --ca: %s", to.address, error_text(rc));
    if (rc == 0)
        rc = exchange(conn, &messages, deadline, err);
    conn_free(conn);
    tls_free(trust.tls);
    text_done(&messages);
    return rc;
}
