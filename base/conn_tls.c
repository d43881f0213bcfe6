/* base/conn_tls.c - TLS by OpenSSL on non-blocking sockets.
 *
 * Handshakes run on WORK_CPU threads, for a signature takes up to a millisecond;
 * records are sealed and opened on the loop thread. OpenSSL's error queue belongs
 * to the thread, so errors are read where they happen. */
#include <arpa/inet.h>
#include <assert.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/attention.h"
#include "base/budget.h"
#include "base/conn_cut.h"
#include "base/conn_private.h"
#include "base/conn_shared.h"
#include "base/log.h"
#include "base/conn.h"

enum { RECORD_BYTES = 16384 };   /* The most that one record carries. */
enum { MEMBER_READ_BYTES = 4 * (RECORD_BYTES + 256) };
enum { CLIENT_WRITE_BYTES = 4 * (RECORD_BYTES + 256) };    /* Thousands of stalled downloads may hold as much each. */
enum { MEMBER_WRITE_BYTES = 17 * (RECORD_BYTES + 256) };   /* A fragment of 256 KiB with its frame. */

struct tls {
    pthread_mutex_t lock;                /* Of the contexts and stamps: connections begin on any loop. */
    SSL_CTX *ctx;                        /* NULL while its certificate is awaited. */
    bool     server;
    struct tls_options options;          /* Its texts are owned. */
    uint64_t stamp;                      /* Of the files, when they were last tried. */
    char    *named_file;                 /* tls_add_named() */
    SSL_CTX *named;                      /* NULL while there is no such file. */
    uint64_t named_stamp;
};

/* --- Settings --- */

static int tls_fail(struct error *err, int code, const char *what, const char *file)
{
    unsigned long reason = ERR_peek_last_error();
    const char   *text = reason ? ERR_reason_error_string(reason) : NULL;

    error_set(err, code, "%s%s%s: %s", what, file ? " " : "", file ? file : "", text ? text : "TLS library failed");
    ERR_clear_error();
    return code;
}

/* Offers of HTTP/2 are answered with what we speak. */
static int choose_alpn(SSL *ssl, const unsigned char **out, unsigned char *out_size, const unsigned char *in,
                       unsigned int in_size, void *arg)
{
    static const unsigned char http11[] = "\x08http/1.1";
    unsigned char             *chosen;

    (void)ssl;
    (void)arg;
    if (SSL_select_next_proto(&chosen, out_size, http11, sizeof http11 - 1, in, in_size) != OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_NOACK;
    *out = chosen;
    return SSL_TLSEXT_ERR_OK;
}

/* A node must be able to reach the others to learn the time, and to replace a certificate that was issued under a wrong one. */
static bool time_excuses(const struct tls *tls, struct env *env, int fault, const X509 *cert)
{
    time_t certain = (time_t)(env_wall_certain(env) / NS_PER_S);

    if (fault == X509_V_ERR_CERT_NOT_YET_VALID)
        return tls->options.members || (env->clock && !env->clock->agreed);
    return fault == X509_V_ERR_CERT_HAS_EXPIRED && X509_cmp_time(X509_get0_notAfter(cert), &certain) > 0;
}

static int judge(int good, X509_STORE_CTX *store)
{
    const SSL        *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    const struct tls *tls = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
    int               fault = X509_STORE_CTX_get_error(store);

    if (!good && time_excuses(tls, SSL_get_app_data(ssl), fault, X509_STORE_CTX_get_current_cert(store)))
        return 1;
    return good || (tls->options.members && X509_STORE_CTX_get_error_depth(store) == 0 &&
                    (fault == X509_V_ERR_INVALID_PURPOSE || fault == X509_V_ERR_CERT_HAS_EXPIRED));
}

static int load_files(struct tls *tls, const struct tls_options *o, SSL_CTX *ctx, struct error *err)
{
    if (o->cert_file && SSL_CTX_use_certificate_chain_file(ctx, o->cert_file) != 1)
        return tls_fail(err, -EINVAL, "cannot use the certificate", o->cert_file);
    if (o->key_file && SSL_CTX_use_PrivateKey_file(ctx, o->key_file, SSL_FILETYPE_PEM) != 1)
        return tls_fail(err, -EINVAL, "cannot use the key", o->key_file);
    if (o->key_file && SSL_CTX_check_private_key(ctx) != 1)
        return tls_fail(err, -EINVAL, "the key does not belong to the certificate: key", o->key_file);
    if (o->ca_file) {
        if (SSL_CTX_load_verify_locations(ctx, o->ca_file, NULL) != 1)
            return tls_fail(err, -EINVAL, "cannot use the CA file", o->ca_file);
        SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, judge);
        SSL_CTX_set_app_data(ctx, tls);
        SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);   /* Who resumes a session is not judged again. */
        SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
        SSL_CTX_set_num_tickets(ctx, 0);
    }
    return 0;
}

static int choose_certificate(SSL *ssl, int *alert, void *arg)   // NOLINT(readability-non-const-parameter)
{
    struct tls *tls = arg;
    const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);

    (void)alert;
    pthread_mutex_lock(&tls->lock);
    bool chosen = name && tls->named && X509_check_host(SSL_CTX_get0_certificate(tls->named), name, 0, 0, NULL) == 1 &&
                  SSL_set_SSL_CTX(ssl, tls->named);
    pthread_mutex_unlock(&tls->lock);
    return chosen ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

static int make_context(struct tls *tls, const struct tls_options *files, SSL_CTX **ret_ctx, struct error *err)
{
    static const unsigned char session_context[] = "ringstack";
    SSL_CTX                   *ctx = SSL_CTX_new(tls->server ? TLS_server_method() : TLS_client_method());

    if (!ctx)
        return tls_fail(err, -ENOMEM, "cannot set TLS up", NULL);
    SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
    SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_ciphersuites(ctx, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");   /* The fastest first. */
    SSL_CTX_set_read_ahead(ctx, 1);   /* Header and body of a record by one read. */
    if (tls->options.members) {   /* Few connections, with much to carry: several records by one read. */
        SSL_CTX_set_default_read_buffer_len(ctx, MEMBER_READ_BYTES);
        SSL_CTX_clear_mode(ctx, SSL_MODE_RELEASE_BUFFERS);
    }
    SSL_CTX_set_session_id_context(ctx, session_context, sizeof session_context - 1);
    if (tls->server) {
        SSL_CTX_set_alpn_select_cb(ctx, choose_alpn, NULL);
        SSL_CTX_set_tlsext_servername_callback(ctx, choose_certificate);
        SSL_CTX_set_tlsext_servername_arg(ctx, tls);
    }
    int rc = load_files(tls, files, ctx, err);
    if (rc) {
        SSL_CTX_free(ctx);
        return rc;
    }
    *ret_ctx = ctx;
    return 0;
}

static uint64_t stamp_files(const struct tls_options *o)
{
    const char *files[] = { o->cert_file, o->key_file, o->ca_file };
    uint64_t    stamp = 0;
    struct stat st;

    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++)
        if (files[i] && stat(files[i], &st) == 0)
            stamp = XXH64(&st.st_ctim, sizeof st.st_ctim, stamp + st.st_ino + (uint64_t)st.st_size);
    return stamp;
}

/* Connections keep a reference to the context that they began with. */
static void reload_files(struct tls *tls, const struct tls_options *files, SSL_CTX **current, uint64_t *tried)
{
    uint64_t     stamp = stamp_files(files);
    SSL_CTX     *ctx = NULL;
    struct error err;

    if (stamp == *tried)
        return;
    *tried = stamp;
    bool withdrawn = current == &tls->named && stamp == 0;
    const char *file = files->cert_file ? files->cert_file : files->ca_file;
    if (!withdrawn && make_context(tls, files, &ctx, &err) != 0) {
        attention_raise(ATTENTION_TLS_FILES, file ? file : "", err.text);
        log_warn("tls.reload_failed", "why=\"%s\" means=\"the previous certificate stays in use\"", err.text);
        return;
    }
    SSL_CTX_free(*current);
    *current = ctx;
    attention_clear(ATTENTION_TLS_FILES, file ? file : "");
    log_info("tls.reloaded", "file=\"%s\"", file);
}

static void reload_if_changed(struct tls *tls)
{
    const struct tls_options named = { .cert_file = tls->named_file, .key_file = tls->named_file };

    reload_files(tls, &tls->options, &tls->ctx, &tls->stamp);
    reload_files(tls, &named, &tls->named, &tls->named_stamp);
}

int tls_add_named(struct tls *tls, const char *pem_file)
{
    assert(tls->server && !tls->options.ca_file && !tls->named_file);
    tls->named_file = strdup(pem_file);
    return tls->named_file ? 0 : -ENOMEM;
}

static bool keep_name(const char **name)
{
    return !*name || (*name = strdup(*name)) != NULL;
}

static int tls_new(const struct tls_options *options, bool server, bool awaited, struct tls **ret_tls, struct error *err)
{
    if (server && (!options->cert_file || !options->key_file))
        return error_set(err, -EINVAL, "a TLS server needs a certificate and a key");
    struct tls *tls = calloc(1, sizeof *tls);
    if (!tls)
        return error_set(err, -ENOMEM, "no memory for TLS settings");
    pthread_mutex_init(&tls->lock, NULL);
    tls->server = server;
    tls->options = *options;
    tls->stamp = stamp_files(options);

    bool kept = keep_name(&tls->options.cert_file);
    kept &= keep_name(&tls->options.key_file);
    kept &= keep_name(&tls->options.ca_file);
    int rc = kept ? 0 : error_set(err, -ENOMEM, "no memory for TLS settings");
    if (rc == 0 && !(awaited && access(options->cert_file, F_OK) != 0))
        rc = make_context(tls, &tls->options, &tls->ctx, err);
    if (rc != 0) {
        tls_free(tls);
        return rc;
    }
    *ret_tls = tls;
    return 0;
}

int tls_new_server(const struct tls_options *options, struct tls **ret_tls, struct error *err)
{
    return tls_new(options, true, false, ret_tls, err);
}

int tls_new_awaiting_server(const struct tls_options *options, struct tls **ret_tls, struct error *err)
{
    return tls_new(options, true, true, ret_tls, err);
}

int tls_new_client(const struct tls_options *options, struct tls **ret_tls, struct error *err)
{
    return tls_new(options, false, false, ret_tls, err);
}

struct tls *tls_free(struct tls *tls)
{
    if (tls) {
        SSL_CTX_free(tls->ctx);
        SSL_CTX_free(tls->named);
        free(tls->named_file);
        free((char *)tls->options.cert_file);
        free((char *)tls->options.key_file);
        free((char *)tls->options.ca_file);
        free(tls);
    }
    return NULL;
}

/* --- Connections --- */

/* What a call of OpenSSL ended with. */
struct tls_call {
    SSL *ssl;
    int  result;    /* As the call returned it. */
    int  error;     /* SSL_get_error(). */
    bool cut;
};

static void call_note(struct tls_call *call, int result)
{
    call->result = result;
    call->error = SSL_get_error(call->ssl, result);
    /* The stream ended without the goodbye of TLS: cut off, as far as anybody can tell. */
    call->cut = call->error == SSL_ERROR_SSL && ERR_GET_REASON(ERR_peek_error()) == SSL_R_UNEXPECTED_EOF_WHILE_READING;
    if (call->cut)
        call->error = SSL_ERROR_SYSCALL;
    if (call->error == SSL_ERROR_SSL || call->error == SSL_ERROR_SYSCALL)
        ERR_clear_error();
}

/* SSL_get_error() needs an empty queue. Clearing takes far longer than looking. */
static void clear_errors(void)
{
    if (ERR_peek_error())
        ERR_clear_error();
}

/* Waits for what the call wanted, then 0: repeat it. Or its failure. The flag of
 * the direction was cleared when, or before, the call met EAGAIN. */
WAITS static int call_wait(struct conn *conn, const struct tls_call *call, int64_t deadline)
{
    conn->calls = 0;
    switch (call->error) {
    case SSL_ERROR_WANT_READ:
        if (conn->patience && deadline == TASK_FOREVER)   /* A write that needs an answer. */
            deadline = env_now(&conn->kernel->env) + conn->patience;
        return poller_wait_readable(&conn->pfd, deadline);
    case SSL_ERROR_WANT_WRITE:
        return conn_wait_writable(conn, deadline);
    case SSL_ERROR_SYSCALL:
        conn->failed = true;
        return -ECONNRESET;
    default:
        conn->failed = true;
        return conn->pfd.closed ? -E_CLOSED : -EPROTO;
    }
}

/* After a call on the loop thread, where no event can come between the call and this. */
WAITS static int call_wait_here(struct conn *conn, const struct tls_call *call, int64_t deadline)
{
    if (call->error == SSL_ERROR_WANT_READ)
        conn->pfd.readable = false;
    if (call->error == SSL_ERROR_WANT_WRITE)
        conn->pfd.writable = false;
    return call_wait(conn, call, deadline);
}

static void handshake_run(void *arg)
{
    struct tls_call *call = arg;

    ERR_clear_error();
    call_note(call, SSL_do_handshake(call->ssl));
}

static int set_peer_name(SSL *ssl, const char *name)
{
    struct in6_addr address;

    if (inet_pton(AF_INET, name, &address) == 1 || inet_pton(AF_INET6, name, &address) == 1)
        return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1 ? 0 : -EINVAL;
    return SSL_set_tlsext_host_name(ssl, name) == 1 && SSL_set1_host(ssl, name) == 1 ? 0 : -EINVAL;
}

int conn_await_greeting(struct conn *conn, int64_t deadline, bool *ret_tls)
{
    uint8_t first = 0;
    int     rc = conn_wait_readable(conn, deadline);

    *ret_tls = rc == 0 && recv(conn->pfd.fd, &first, 1, MSG_PEEK) == 1 && first == SSL3_RT_HANDSHAKE;
    return rc;
}

int conn_start_tls(struct conn *conn, struct tls *tls, const char *name, int64_t deadline)
{
    assert(!conn->ssl);
    if (conn->pfd.closed)
        return -E_CLOSED;
    if (tls->options.members)
        conn_members_add(conn);
    pthread_mutex_lock(&tls->lock);
    reload_if_changed(tls);
    struct tls_call call = { .ssl = tls->ctx ? SSL_new(tls->ctx) : NULL };
    pthread_mutex_unlock(&tls->lock);
    if (!call.ssl || SSL_set_fd(call.ssl, conn->pfd.fd) != 1) {
        SSL_free(call.ssl);
        ERR_clear_error();
        return -ENOMEM;
    }
    SSL_set_app_data(call.ssl, &conn->kernel->env);
    X509_VERIFY_PARAM_set_time(SSL_get0_param(call.ssl), (time_t)(env_wall(&conn->kernel->env) / NS_PER_S));
    if (tls->server)
        SSL_set_accept_state(call.ssl);
    else
        SSL_set_connect_state(call.ssl);
    int rc = name ? set_peer_name(call.ssl, name) : 0;
    /* Waiting for the first bytes here spares the worker a call in vain. */
    if (rc == 0 && tls->server)
        rc = conn_wait_readable(conn, deadline);
    while (rc == 0) {
        /* Cleared before: an event that comes while the worker runs must not be lost. */
        conn->pfd.readable = conn->pfd.writable = false;
        rc = env_work(&conn->kernel->env, WORK_CPU, handshake_run, &call);
        if (rc != 0 || call.result == 1)
            break;
        rc = call_wait(conn, &call, deadline);
    }
    if (rc != 0) {
        SSL_free(call.ssl);
        return rc;
    }
    conn->ssl = call.ssl;
    conn->member = tls->options.members;
    if (conn->member)
        conn_members_note_handshake(conn);
    conn->pfd.readable = conn->pfd.writable = true;
    return 0;
}

bool conn_tls_was_cut(const struct conn *conn)
{
    return conn->cut;
}

int conn_tls_read(struct conn *conn, void *data, size_t capacity, int64_t deadline, size_t *ret_size)
{
    struct tls_call call = { .ssl = conn->ssl };

    for (;;) {
        if (conn->pfd.closed)
            return -E_CLOSED;
        /* Without a readiness event there is nothing but what OpenSSL holds. */
        if (!conn->pfd.readable && !SSL_has_pending(conn->ssl)) {
            int rc = poller_wait_readable(&conn->pfd, deadline);
            if (rc != 0)
                return rc;
        }
        clear_errors();
        int n = SSL_read(conn->ssl, data, capacity > INT32_MAX ? INT32_MAX : (int)capacity);
        if (n > 0) {
            *ret_size = (size_t)n;
            return 0;
        }
        call_note(&call, n);
        conn->cut = call.cut;
        if (call.error == SSL_ERROR_ZERO_RETURN) {
            *ret_size = 0;
            return 0;
        }
        int rc = call_wait_here(conn, &call, deadline);
        if (rc != 0)
            return rc;
    }
}

WAITS static int write_record(struct conn *conn, const uint8_t *data, size_t size, int64_t deadline)
{
    struct tls_call call = { .ssl = conn->ssl };

    while (size > 0) {
        if (conn->pfd.closed)
            return -E_CLOSED;
        clear_errors();
        int n = SSL_write(conn->ssl, data, size > INT32_MAX ? INT32_MAX : (int)size);
        if (n > 0) {
            data += n;
            size -= (size_t)n;
            continue;
        }
        call_note(&call, n);
        int rc = call_wait_here(conn, &call, deadline);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* Small pieces are gathered, so that a head and the body's start share a record. */
WAITS static int write_records(struct conn *conn, const struct iovec *iov, int count, int64_t deadline)
{
    uint8_t record[RECORD_BYTES];
    size_t  held = 0;
    int     rc = 0;

    for (int i = 0; i < count && rc == 0; i++) {
        const uint8_t *data = iov[i].iov_base;
        size_t         size = iov[i].iov_len;
        while (size > 0 && rc == 0) {
            if (held == 0 && size >= sizeof record) {
                size_t whole = size - size % sizeof record;
                rc = write_record(conn, data, whole, deadline);
                data += whole;
                size -= whole;
                continue;
            }
            size_t n = sizeof record - held < size ? sizeof record - held : size;
            memcpy(record + held, data, n);
            held += n;
            data += n;
            size -= n;
            if (held == sizeof record) {
                rc = write_record(conn, record, held, deadline);
                held = 0;
            }
        }
    }
    if (rc == 0 && held > 0)
        rc = write_record(conn, record, held, deadline);
    return rc;
}

/* Sends many records by one system call. The buffer exists only during the write. An alert that the reading task causes meanwhile
 * passes the same buffer, which keeps the records in order. */
WAITS static int write_buffered(struct conn *conn, const struct iovec *iov, int count, int64_t deadline)
{
    BIO *socket = SSL_get_wbio(conn->ssl), *buffer = BIO_new(BIO_f_buffer());

    assert(socket == SSL_get_rbio(conn->ssl));   /* One task writes at a time. */
    if (!buffer || BIO_set_write_buffer_size(buffer, conn->member ? MEMBER_WRITE_BYTES : CLIENT_WRITE_BYTES) != 1) {
        BIO_free(buffer);
        return write_records(conn, iov, count, deadline);
    }
    BIO_up_ref(socket);   /* SSL_set0_wbio() releases the BIO that it replaces. */
    BIO_set_next(buffer, socket);
    SSL_set0_wbio(conn->ssl, buffer);
    int rc = write_records(conn, iov, count, deadline);
    while (rc == 0 && BIO_flush(buffer) <= 0) {
        struct tls_call call = { .error = BIO_should_retry(socket) ? SSL_ERROR_WANT_WRITE : SSL_ERROR_SYSCALL };

        rc = call_wait_here(conn, &call, deadline);
    }
    BIO_set_next(buffer, NULL);   /* Versions of OpenSSL differ in whether they would release the whole chain. */
    SSL_set0_wbio(conn->ssl, socket);
    if (rc != 0)
        conn->failed = true;   /* Records went with the buffer. */
    return rc;
}

int conn_tls_write(struct conn *conn, const struct iovec *iov, int count, int64_t deadline)
{
    /* The budget does not count the buffer, so clients get none while memory is short. */
    if (iov_total(iov, count) <= 2 * RECORD_BYTES || (!conn->member && budget_exhausted()))
        return write_records(conn, iov, count, deadline);
    return write_buffered(conn, iov, count, deadline);
}

bool conn_tls_peer_closed(struct conn *conn)
{
    struct tls_call call = { .ssl = conn->ssl };
    uint8_t         byte;

    ERR_clear_error();
    int n = SSL_peek(conn->ssl, &byte, 1);
    if (n > 0)
        return false;
    call_note(&call, n);
    return call.error != SSL_ERROR_WANT_READ && call.error != SSL_ERROR_WANT_WRITE;
}

struct x509_st *conn_peer_certificate(const struct conn *conn)
{
    return conn->ssl ? SSL_get0_peer_certificate(conn->ssl) : NULL;
}

void conn_tls_end(struct conn *conn)
{
    if (conn->failed)
        return;
    ERR_clear_error();
    SSL_shutdown(conn->ssl);   /* Our half; the peer's is not waited for. */
    ERR_clear_error();
}

void conn_tls_free(struct conn *conn)
{
    conn_members_remove(conn);
    SSL_free(conn->ssl);
    conn->ssl = NULL;
}
