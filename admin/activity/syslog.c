/* admin/activity/syslog.c - sends entries as messages of RFC 5424, framed by their length (RFC 5425 and 6587).
 *
 * Syslog has no receipts. So each batch has its own connection, and counts as sent when the server, having read to the
 * end, closes its side. A server that dies with unread bytes resets the connection instead, and one that refuses the
 * client closes first. */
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
    SEND_S = 20,
    REFUSAL_MS = 300,         /* A server's time to close first, besides that of the network. */
    MESSAGE_BYTES_MAX = 8000, /* rsyslog takes 8,096 by default, and reads the rest as another message. */
    PIECE_BYTES = 3000,       /* Escapes can double it. */
    LABEL_BYTES_MAX = 200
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

static void write_message(struct text *out, const char *head, const json_t *json)
{
    char *line = json_dumps(json, ACTIVITY_LINE_FLAGS);
    size_t size = strlen(head) + slice_str(line).size;

    assert(size <= MESSAGE_BYTES_MAX);
    out->failed |= !line;
    text_number(out, size);
    text_lit(out, " ");
    text_add(out, slice_str(head));
    text_add(out, slice_str(line));
    free(line);
}

/* Each part repeats what filters look for, so that a long policy cannot get an entry past them. */
static void write_parts(struct text *out, const char *head, const json_t *entry, struct slice line)
{
    static const char *const labels[] = {"id", "time", "kind", "action", "result", "user", "project", "name"};
    json_int_t parts = (json_int_t)((line.size + PIECE_BYTES - 1) / PIECE_BYTES);
    json_t *part = json_object();

    for (size_t i = 0; i < sizeof labels / sizeof *labels; i++) {
        json_t *label = json_object_get(entry, labels[i]);

        if (json_dumpb(label, NULL, 0, ACTIVITY_LINE_FLAGS | JSON_ENCODE_ANY) <= LABEL_BYTES_MAX)
            json_object_set(part, labels[i], label);
    }
    for (json_int_t number = 1; line.size; number++) {
        size_t size = line.size < PIECE_BYTES ? line.size : PIECE_BYTES;

        out->failed |= json_object_update_new(part, json_pack("{s:I, s:I, s:s%}", "part", number, "parts",
                                                              parts, "text", line.data, size)) != 0;
        write_message(out, head, part);
        line = slice_from(line, size);
    }
    json_decref(part);
}

static void write_entry(struct text *out, const json_t *entry)
{
    char head[128], *line = json_dumps(entry, ACTIVITY_LINE_FLAGS);

    snprintf(head, sizeof head, "<%d>1 %.27s node-%lld ringstack - %.16s - ", PRIORITY,
             json_text_of(entry, "time"), json_number_of(entry, "node"), json_text_of(entry, "kind"));
    if (!line)
        out->failed = true;
    else if (strlen(head) + strlen(line) <= MESSAGE_BYTES_MAX)
        write_message(out, head, entry);
    else
        write_parts(out, head, entry, slice_str(line));
    free(line);
}

struct trust {
    const char *ca, *cert, *directory;
    struct tls *tls;
    struct error *err;
    int rc;
};

static void load_trust(void *arg)
{
    struct trust *t = arg;
    char path[ENV_PATH_MAX + 16] = SYSTEM_CAS;
    const char *cert = t->cert[0] ? t->cert : NULL;

    if (t->ca[0]) {
        snprintf(path, sizeof path, "%s/syslog-ca.pem", t->directory);
        t->rc = ring_file_write_secret(path, slice_str(t->ca), t->err);
    }
    if (t->rc == 0)
        t->rc = tls_new_client(&(struct tls_options){.cert_file = cert, .key_file = cert, .ca_file = path},
                               &t->tls, t->err);
}

static void load_cert(void *arg)
{
    struct trust *t = arg;

    t->rc = tls_new_client(&(struct tls_options){.cert_file = t->cert, .key_file = t->cert}, &t->tls, t->err);
}

int syslog_check_cert(struct env *env, const char *path, struct error *err)
{
    struct trust trust = {.cert = path, .err = err};
    int rc = env_work(env, WORK_IO, load_cert, &trust);

    tls_free(trust.tls);
    return rc == 0 && trust.rc ? -E_SYNTAX : rc;
}

/* The end of a refusal looks like a receipt, so the server gets the time 'pause' to close before this side does. */
WAITS static int exchange(struct env *env, struct conn *conn, const struct text *messages, int64_t pause,
                          int64_t deadline, struct error *err)
{
    char ignored[256];
    size_t size = 0;
    int rc = conn_write(conn, &(struct iovec){messages->data, messages->size}, 1, deadline);

    if (rc == 0) {
        rc = conn_read(conn, ignored, sizeof ignored, env_now(env) + pause, &size);
        rc = rc == -ETIMEDOUT ? 0 : (rc ?: -ECONNRESET);
    }
    if (rc == 0) {
        conn_end(conn);
        rc = conn_read(conn, ignored, sizeof ignored, deadline, &size);
        rc = conn_tls_was_cut(conn) ? 0 : rc; /* Many servers close without the goodbye of TLS. */
    }
    if (size)
        return error_set(err, -EPROTO, "the server answers, which no syslog server does");
    return rc ? error_set(err, rc,
                          "the server did not take the entries (%s); it may want TLS or --syslog-cert",
                          error_text(rc))
              : 0;
}

int syslog_send(struct env *env, const json_t *settings, const char *directory, const json_t *entries,
                struct error *err)
{
    struct text messages = {.limit = 8 * (size_t)ACTIVITY_BATCH_BYTES};
    struct trust trust = {json_text_of(settings, "ca"), json_text_of(settings, "syslog_cert"), directory,
                          .err = err};
    struct syslog_address to;
    struct conn *conn = NULL;

    if (!syslog_parse(json_text_of(settings, "syslog"), &to))
        return error_set(err, -E_CORRUPT, "the stored address is malformed");
    for (size_t i = 0; i < json_array_size(entries); i++)
        write_entry(&messages, json_array_get(entries, i));
    int rc = messages.failed ? -ENOMEM : 0;
    if (rc == 0 && to.tls)
        rc = env_work(env, WORK_IO, load_trust, &trust) ?: trust.rc;
    int64_t began = env_now(env), deadline = began + SEND_S * NS_PER_S;
    if (rc == 0)
        rc = conn_connect(env, to.address, deadline, &conn, err);
    if (rc == 0 && to.tls && (rc = conn_start_tls(conn, trust.tls, to.host, deadline)))
        error_set(err, rc, "no TLS with %s; check its certificate and --ca: %s", to.address, error_text(rc));
    if (rc == 0)
        rc = exchange(env, conn, &messages, env_now(env) - began + REFUSAL_MS * NS_PER_MS, deadline, err);
    conn_free(conn);
    tls_free(trust.tls);
    text_done(&messages);
    return rc;
}
