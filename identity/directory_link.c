/* identity/directory_link.c - a connection to one of a directory's servers, with a deadline for each exchange. */
#include <assert.h>
#include <fcntl.h>
#include <openldap.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "identity/directory_private.h"

enum { HANDSHAKE_S = EXTERNAL_WAIT_S / 2, HURRIED_S = 3, WATCH_MS = 100, MS_PER_S = 1000 };

#define SYSTEM_CA_FILE "/etc/ssl/certs/ca-certificates.crt"

int64_t link_now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * MS_PER_S + now.tv_nsec / NS_PER_MS;
}

int link_failed(struct ldap_link *link, const char *what, int code)
{
    char *detail = NULL;

    if (link->watchdog.overdue)
        return error_set(link->err, -E_UNAVAILABLE, "%s: no whole answer in %d s", what, link->wait_s);
    if (link->ldap)
        ldap_get_option(link->ldap, LDAP_OPT_DIAGNOSTIC_MESSAGE, &detail);
    bool shown = detail && api_valid_name(slice_str(detail)) && !strstr(detail, "unknown error");
    error_set(link->err, -E_UNAVAILABLE, "%s: %s%s%.100s", what, ldap_err2string(code), shown ? ": " : "",
              shown ? detail : "");
    ldap_memfree(detail);
    return -E_UNAVAILABLE;
}

int link_check_time(struct ldap_link *link)
{
    if (*link->access->stop)
        return error_set(link->err, -ECANCELED, "this node is stopping");
    if (link_now_ms() < link->ends_ms)
        return 0;
    return error_set(link->err, -E_UNAVAILABLE,
                     "reading the directory takes over %d s; narrow the base DN or the filters",
                     DIRECTORY_READ_S);
}

/* --- Deadlines. --- */

static void *watch(void *arg)
{
    struct watchdog *w = arg;

    pthread_mutex_lock(&w->lock);
    while (!w->done) {
        int64_t now_ms = link_now_ms(), due_ms = w->due_ms, next_ms = now_ms + WATCH_MS;
        const struct timespec until = {next_ms / MS_PER_S, next_ms % MS_PER_S * NS_PER_MS};

        if (*w->stop || (due_ms && due_ms <= now_ms)) {
            w->overdue = true;
            shutdown(w->fd, SHUT_RDWR);
            break;
        }
        pthread_cond_clockwait(&w->ended, &w->lock, CLOCK_MONOTONIC, &until);
    }
    pthread_mutex_unlock(&w->lock);
    return NULL;
}

static bool start_watchdog(struct ldap_link *link)
{
    struct watchdog *w = &link->watchdog;
    int fd = -1;

    ldap_get_option(link->ldap, LDAP_OPT_DESC, &fd);
    *w = (struct watchdog){.lock = PTHREAD_MUTEX_INITIALIZER,
                           .ended = PTHREAD_COND_INITIALIZER,
                           .stop = link->access->stop,
                           .fd = fcntl(fd, F_DUPFD_CLOEXEC, 0)}; /* libldap may close its own. */
    w->running = w->fd >= 0 && pthread_create(&w->thread, NULL, watch, w) == 0;
    if (!w->running && w->fd >= 0)
        close(w->fd);
    return w->running;
}

static void stop_watchdog(struct watchdog *w)
{
    if (!w->running)
        return;
    pthread_mutex_lock(&w->lock);
    w->done = true;
    pthread_cond_signal(&w->ended);
    pthread_mutex_unlock(&w->lock);
    pthread_join(w->thread, NULL);
    close(w->fd);
    w->running = false;
}

static void begin_exchange(struct ldap_link *link, int wait_s)
{
    link->watchdog.due_ms = link_now_ms() + (int64_t)wait_s * MS_PER_S;
}

static int end_exchange(struct ldap_link *link, int code)
{
    link->watchdog.due_ms = 0;
    return code;
}

int link_bind(struct ldap_link *link, const char *dn, struct slice password)
{
    struct berval secret = {password.size, (char *)password.data};

    begin_exchange(link, link->wait_s);
    return end_exchange(link, ldap_sasl_bind_s(link->ldap, dn, LDAP_SASL_SIMPLE, &secret, NULL, NULL, NULL));
}

int link_search(struct ldap_link *link, const struct ldap_query *q, LDAPMessage **ret_result)
{
    *ret_result = NULL;
    begin_exchange(link, link->wait_s);
    return end_exchange(link, ldap_search_ext_s(link->ldap, q->base, q->scope, q->filter, q->attributes, 0,
                                                q->controls, NULL, NULL, q->size_limit, ret_result));
}

/* --- Connecting. --- */

/* libldap reads certificates only from a file. */
static bool set_trust(LDAP *ldap, const char *ca)
{
    int demand = LDAP_OPT_X_TLS_HARD, minimum = LDAP_OPT_X_TLS_PROTOCOL_TLS1_2, server = 0;
    int fd = ca[0] ? memfd_create("ldap-ca", MFD_CLOEXEC) : -1;
    const char *system_file = getenv("SSL_CERT_FILE");
    char path[32];

    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (!system_file)
        system_file = SYSTEM_CA_FILE;
    bool set = (!ca[0] || write(fd, ca, strlen(ca)) == (ssize_t)strlen(ca)) &&
               ldap_set_option(ldap, LDAP_OPT_X_TLS_CACERTFILE, ca[0] ? path : system_file) == 0 &&
               ldap_set_option(ldap, LDAP_OPT_X_TLS_REQUIRE_CERT, &demand) == 0 &&
               ldap_set_option(ldap, LDAP_OPT_X_TLS_PROTOCOL_MIN, &minimum) == 0 &&
               ldap_set_option(ldap, LDAP_OPT_X_TLS_NEWCTX, &server) == 0;
    if (fd >= 0)
        close(fd);
    return set;
}

static void disconnect(struct ldap_link *link)
{
    begin_exchange(link, 1);
    if (link->ldap)
        ldap_unbind_ext_s(link->ldap, NULL, NULL);
    link->ldap = NULL;
    stop_watchdog(&link->watchdog);
    link->watchdog.overdue = false;
}

static int start_tls(struct ldap_link *link, bool implicit, int wait_s)
{
    const struct timeval none = {.tv_sec = -1}; /* With a limit, libldap waits in a busy loop. */

    ldap_set_option(link->ldap, LDAP_OPT_NETWORK_TIMEOUT, &none);
    if (!start_watchdog(link))
        return LDAP_NO_MEMORY;
    begin_exchange(link, wait_s);
    return end_exchange(link,
                        implicit ? ldap_install_tls(link->ldap) : ldap_start_tls_s(link->ldap, NULL, NULL));
}

/* libldap's own connect has no limit for the name's look-up, and starts its limit anew for each address. */
static int open_socket(struct ldap_link *link, struct slice url, bool implicit, int wait_s)
{
    struct slice authority = slice_from(url, implicit ? 8 : 7);
    LDAPURLDesc *parts = NULL;
    char plain[300];

    authority = slice_cut(&authority, '/');
    bool has_port = memchr(authority.data, ':', authority.size) && authority.data[authority.size - 1] != ']';
    snprintf(plain, sizeof plain, "ldap://%.*s%s", SLICE_ARG(authority), implicit && !has_port ? ":636" : "");
    if (ldap_url_parse(plain, &parts) != LDAP_URL_SUCCESS)
        return link_failed(link, "the directory's URL", LDAP_PARAM_ERROR);
    int fd = link_dial(parts->lud_host ? parts->lud_host : "localhost", parts->lud_port, link->access->stop,
                       link_now_ms() + (int64_t)wait_s * MS_PER_S);
    ldap_free_urldesc(parts);
    if (fd < 0)
        return error_set(link->err, -E_UNAVAILABLE, "%.*s does not accept connections", SLICE_ARG(url));
    int code = ldap_init_fd(fd, LDAP_PROTO_TCP, plain, &link->ldap);
    if (code == LDAP_SUCCESS)
        return 0;
    close(fd);
    return link_failed(link, "the directory's URL", code);
}

static int connect_to(struct ldap_link *link, struct slice url)
{
    int wait_s = link->wait_s < HANDSHAKE_S ? link->wait_s : HANDSHAKE_S, version = LDAP_VERSION3;
    bool implicit = slice_starts_nocase(url, SLICE("ldaps://"));
    int rc = open_socket(link, url, implicit, wait_s);

    if (rc)
        return rc;
    if (ldap_set_option(link->ldap, LDAP_OPT_PROTOCOL_VERSION, &version) != 0 ||
        ldap_set_option(link->ldap, LDAP_OPT_REFERRALS, LDAP_OPT_OFF) != 0 ||
        ldap_set_option(link->ldap, LDAP_OPT_RESTART, LDAP_OPT_ON) != 0 ||
        !set_trust(link->ldap, link->access->directory->ca))
        return error_set(link->err, -E_UNAVAILABLE,
                         "the certificates of the directory's authority cannot be loaded");
    int code = start_tls(link, implicit, wait_s);
    if (code != LDAP_SUCCESS)
        return error_set(
            link->err, -E_UNAVAILABLE,
            "no TLS with %.*s (%s); check that it answers, and its certificate's name and authority",
            SLICE_ARG(url), ldap_err2string(code));
    code = link_bind(link, link->access->directory->bind_dn, slice_str(link->access->password));
    return code == LDAP_SUCCESS ? 0 : link_failed(link, "the bind DN cannot log in", code);
}

/* Of those not yet tried, the first among those whose last failure is the oldest. */
static size_t next_server(const struct directory_access *access, size_t count)
{
    size_t best = count;

    for (size_t i = 0; i < count; i++)
        if (access->outcome[i] == DIRECTORY_NOT_TRIED &&
            (best == count || access->failed_at[i] < access->failed_at[best]))
            best = i;
    return best;
}

static bool has_sound_spare(const struct directory_access *access, size_t count, size_t beside)
{
    for (size_t i = 0; i < count; i++)
        if (i != beside && access->outcome[i] == DIRECTORY_NOT_TRIED && !access->failed_at[i])
            return true;
    return false;
}

int link_run(struct ldap_link *link, int (*attempt)(void *arg), void *arg)
{
    struct directory_access *access = link->access;
    struct slice urls[DIRECTORY_URLS_MAX];
    size_t count = 0;
    size_t lacking = 0;
    int rc = error_set(link->err, -E_UNAVAILABLE, "the directory has no URL");

    link->ends_ms = link_now_ms() + (int64_t)DIRECTORY_READ_S * MS_PER_S;
    for (struct slice rest = slice_str(access->directory->url); rest.size && count < DIRECTORY_URLS_MAX;)
        urls[count++] = slice_cut(&rest, ' ');
    for (size_t left = count; left && (rc == -E_UNAVAILABLE || rc == -ENOENT); left--) {
        size_t at = next_server(access, count);

        assert(at < count);
        if ((lacking && access->failed_at[at]) || link_check_time(link))
            break;
        link->server = at;
        link->wait_s = link->hurried && has_sound_spare(access, count, at) ? HURRIED_S : EXTERNAL_WAIT_S;
        rc = connect_to(link, urls[at]);
        if (rc == 0)
            rc = attempt(arg);
        disconnect(link);
        access->outcome[at] = rc == -E_UNAVAILABLE ? DIRECTORY_FAILED : DIRECTORY_ANSWERED;
        lacking += rc == -ENOENT;
    }
    if (*access->stop)
        return link_check_time(link);
    if (rc == -ENOENT && lacking < count)
        return error_set(link->err, -E_UNAVAILABLE,
                         "one server lacks the entry, and another cannot be asked");
    return rc;
}
