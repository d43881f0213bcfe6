/* identity/directory.c - see directory.h. */
#include "identity/directory.h"

#include <fcntl.h>
#include <ldap.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"
#include "identity/external.h"

enum { PAGE_ENTRIES = 500, ACCOUNT_DISABLED = 2, VALUE_MAX = 2048, DAY_S = 86400 };

#define USER_FILTER                                                                                          \
    "(|(objectClass=inetOrgPerson)(objectClass=posixAccount)(&(objectClass=user)(!(objectClass=computer))))"
#define GROUP_FILTER                                                                                         \
    "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=posixGroup)(objectClass="      \
    "group))"
#define SYSTEM_CA_FILE "/etc/ssl/certs/ca-certificates.crt"
#define FILETIME_AT_UNIX_EPOCH INT64_C(11644473600)

struct reader {
    const struct directory_access *access;
    LDAP *ldap;
    struct error *err;
    time_t deadline;
    json_t *users, *groups, *members;
    json_t *user_of;   /* By folded DN, and by "uid:" and the folded name. */
    json_t *inside_of; /* By a group's folded DN: the keys of its direct members. */
    size_t references;
};

static time_t monotonic_s(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec;
}

static int failed(struct reader *r, const char *what, int code)
{
    char *detail = NULL;

    if (r->ldap)
        ldap_get_option(r->ldap, LDAP_OPT_DIAGNOSTIC_MESSAGE, &detail);
    bool shown = detail && api_valid_name(slice_str(detail)) && !strstr(detail, "unknown error");
    error_set(r->err, -E_UNAVAILABLE, "%s: %s%s%.100s", what, ldap_err2string(code), shown ? ": " : "",
              shown ? detail : "");
    ldap_memfree(detail);
    return -E_UNAVAILABLE;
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

static int bind_as(LDAP *ldap, const char *dn, struct slice password)
{
    struct berval secret = {password.size, (char *)password.data};

    return ldap_sasl_bind_s(ldap, dn, LDAP_SASL_SIMPLE, &secret, NULL, NULL, NULL);
}

static void disconnect(struct reader *r)
{
    if (r->ldap)
        ldap_unbind_ext_s(r->ldap, NULL, NULL);
    r->ldap = NULL;
}

/* libldap waits for a TLS handshake without a limit, or in a busy loop. This ends its connection after a while. */
struct watchdog {
    pthread_mutex_t lock;
    pthread_cond_t ended;
    int fd;
    bool done;
};

static void *watch(void *arg)
{
    struct watchdog *w = arg;
    struct timespec until = {.tv_sec = monotonic_s() + EXTERNAL_WAIT_S / 2};

    pthread_mutex_lock(&w->lock);
    while (!w->done && pthread_cond_clockwait(&w->ended, &w->lock, CLOCK_MONOTONIC, &until) == 0)
        continue;
    if (!w->done)
        shutdown(w->fd, SHUT_RDWR);
    pthread_mutex_unlock(&w->lock);
    return NULL;
}

static int start_tls(LDAP *ldap, bool implicit)
{
    struct watchdog w = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, -1, false};
    const struct timeval none = {.tv_sec = -1};
    pthread_t thread;
    int fd = -1;

    ldap_get_option(ldap, LDAP_OPT_DESC, &fd);
    ldap_set_option(ldap, LDAP_OPT_NETWORK_TIMEOUT, &none);
    w.fd = fcntl(fd, F_DUPFD_CLOEXEC, 0); /* libldap may close its own. */
    int code = w.fd >= 0 && pthread_create(&thread, NULL, watch, &w) == 0 ? LDAP_SUCCESS : LDAP_NO_MEMORY;
    if (code == LDAP_SUCCESS) {
        code = implicit ? ldap_install_tls(ldap) : ldap_start_tls_s(ldap, NULL, NULL);
        pthread_mutex_lock(&w.lock);
        w.done = true;
        pthread_cond_signal(&w.ended);
        pthread_mutex_unlock(&w.lock);
        pthread_join(thread, NULL);
    }
    if (w.fd >= 0)
        close(w.fd);
    return code;
}

static int connect_to(struct reader *r, struct slice url)
{
    const struct timeval connect_timeout = {.tv_sec = EXTERNAL_WAIT_S / 2},
                         timeout = {.tv_sec = EXTERNAL_WAIT_S};
    bool implicit = slice_starts_nocase(url, SLICE("ldaps://"));
    struct slice authority = slice_from(url, implicit ? 8 : 7);
    int version = LDAP_VERSION3;
    char plain[300];

    authority = slice_cut(&authority, '/');
    bool has_port = memchr(authority.data, ':', authority.size) && authority.data[authority.size - 1] != ']';
    snprintf(plain, sizeof plain, "ldap://%.*s%s", SLICE_ARG(authority), implicit && !has_port ? ":636" : "");
    int code = ldap_initialize(&r->ldap, plain);
    if (code != LDAP_SUCCESS)
        return failed(r, "the directory's URL", code);
    if (ldap_set_option(r->ldap, LDAP_OPT_PROTOCOL_VERSION, &version) != 0 ||
        ldap_set_option(r->ldap, LDAP_OPT_REFERRALS, LDAP_OPT_OFF) != 0 ||
        ldap_set_option(r->ldap, LDAP_OPT_RESTART, LDAP_OPT_ON) != 0 ||
        ldap_set_option(r->ldap, LDAP_OPT_NETWORK_TIMEOUT, &connect_timeout) != 0 ||
        ldap_set_option(r->ldap, LDAP_OPT_TIMEOUT, &timeout) != 0 ||
        !set_trust(r->ldap, r->access->directory->ca))
        return error_set(r->err, -E_UNAVAILABLE,
                         "the certificates of the directory's authority cannot be loaded");
    if (ldap_connect(r->ldap) != 0)
        return error_set(r->err, -E_UNAVAILABLE, "%.*s does not accept connections", SLICE_ARG(url));
    code = start_tls(r->ldap, implicit);
    if (code != LDAP_SUCCESS)
        return error_set(
            r->err, -E_UNAVAILABLE,
            "no TLS with %.*s (%s); check that it answers, and its certificate's name and authority",
            SLICE_ARG(url), ldap_err2string(code));
    code = bind_as(r->ldap, r->access->directory->bind_dn, slice_str(r->access->password));
    return code == LDAP_SUCCESS ? 0 : failed(r, "the bind DN cannot log in", code);
}

static int connect_any(struct reader *r)
{
    int rc = error_set(r->err, -E_UNAVAILABLE, "the directory has no URL");

    r->deadline = monotonic_s() + DIRECTORY_READ_S;
    for (struct slice urls = slice_str(r->access->directory->url); rc && urls.size;) {
        disconnect(r);
        rc = connect_to(r, slice_cut(&urls, ' '));
    }
    return rc;
}

/* --- Entries. --- */

/* The first value; empty if there is none or it does not fit. */
static struct slice value_of(struct reader *r, LDAPMessage *entry, const char *name, char out[VALUE_MAX])
{
    struct berval **values = ldap_get_values_len(r->ldap, entry, name);
    size_t size = values && values[0] && values[0]->bv_len < VALUE_MAX ? values[0]->bv_len : 0;

    if (size)
        memcpy(out, values[0]->bv_val, size);
    out[size] = '\0';
    ldap_value_free_len(values);
    return slice_of(out, size);
}

static bool is_enabled(struct reader *r, LDAPMessage *entry)
{
    int64_t now_s = r->access->now_s;
    char text[VALUE_MAX];
    uint64_t n;

    if (slice_u64(value_of(r, entry, "userAccountControl", text), &n) && n & ACCOUNT_DISABLED)
        return false;
    if (slice_u64(value_of(r, entry, "accountExpires", text), &n) && n &&
        (int64_t)(n / 10000000) - FILETIME_AT_UNIX_EPOCH <= now_s)
        return false;
    if (slice_u64(value_of(r, entry, "shadowExpire", text), &n) && n <= (uint64_t)now_s / DAY_S)
        return false;
    /* Other times are locks after wrong passwords, which anybody could cause. */
    if (slice_starts(value_of(r, entry, "pwdAccountLockedTime", text), SLICE("00000101")))
        return false;
    return !slice_is_nocase(value_of(r, entry, "nsAccountLock", text), "true") &&
           !slice_is_nocase(value_of(r, entry, "enabled", text), "false");
}

/* By its UUID, so that a renamed entry keeps its roles, and a new one of an old name does not get them. */
static void id_of(struct reader *r, LDAPMessage *entry, const char *dn, char ret_id[IDENTITY_ID_MAX])
{
    char text[VALUE_MAX];
    struct slice uuid = value_of(r, entry, "objectGUID", text);

    if (uuid.size == 0)
        uuid = value_of(r, entry, "entryUUID", text);
    if (uuid.size == 0)
        uuid = value_of(r, entry, "nsUniqueId", text);
    external_id(r->access->directory->id, uuid.size ? uuid : slice_str(dn), ret_id);
}

/* Equal DNs give equal keys. */
static const char *dn_key(const char *dn, char out[VALUE_MAX])
{
    char *normal = NULL;

    ldap_dn_normalize(dn, LDAP_DN_FORMAT_LDAP, &normal, LDAP_DN_FORMAT_LDAPV3);
    snprintf(out, VALUE_MAX, "%s", normal ? normal : "");
    ldap_memfree(normal);
    return directory_fold(out);
}

static const char *uid_key(const char *uid, char out[VALUE_MAX])
{
    snprintf(out, VALUE_MAX, "uid:%.*s", IDENTITY_NAME_MAX, uid);
    return directory_fold(out);
}

/* A memberUid that several entries answer to stands for none of them. */
static int note_uid(struct reader *r, const char *key, const char *id)
{
    const json_t *known = json_object_get(r->user_of, key);
    bool shared = known && (json_is_null(known) || strcmp(json_string_value(known), id) != 0);

    return json_object_set_new_nocheck(r->user_of, key, shared ? json_null() : json_string(id));
}

static int take_user(struct reader *r, LDAPMessage *entry, const char *dn)
{
    const char *attribute = r->access->directory->name_attribute;
    char id[IDENTITY_ID_MAX], name[VALUE_MAX], email[VALUE_MAX], key[VALUE_MAX];

    if (value_of(r, entry, attribute[0] ? attribute : "sAMAccountName", name).size == 0 && !attribute[0])
        value_of(r, entry, "uid", name);
    if (!api_valid_name(slice_str(name)))
        return 0; /* Nobody could log in with it. */
    if (!api_valid_name(value_of(r, entry, "mail", email)))
        email[0] = '\0';
    if (json_object_size(r->users) == DIRECTORY_ENTRIES_MAX)
        return error_set(r->err, -E_LIMIT, "more than %d users match; narrow the user filter",
                         DIRECTORY_ENTRIES_MAX);
    id_of(r, entry, dn, id);
    json_t *user = json_pack("{s:s, s:s, s:s, s:b}", "name", directory_fold(name), "dn", dn, "email", email,
                             "enabled", is_enabled(r, entry));
    if (json_object_set_new(r->users, id, user) != 0 ||
        json_object_set_new_nocheck(r->user_of, dn_key(dn, key), json_string(id)) != 0 ||
        (value_of(r, entry, "uid", name).size && note_uid(r, uid_key(name, key), id) != 0))
        return error_set(r->err, -ENOMEM, "no memory");
    return 0;
}

static int take_values(struct reader *r, LDAPMessage *entry, const char *attribute, json_t *inside)
{
    struct berval **values = ldap_get_values_len(r->ldap, entry, attribute);
    bool by_uid = strcasecmp(attribute, "memberUid") == 0;
    char text[VALUE_MAX], key[VALUE_MAX];
    int rc = 0;

    for (size_t i = 0; values && values[i] && rc == 0; i++) {
        snprintf(text, sizeof text, "%.*s", (int)values[i]->bv_len, values[i]->bv_val);
        if (++r->references > 4 * DIRECTORY_MEMBERSHIPS_MAX)
            rc = error_set(r->err, -E_LIMIT, "the groups have too many members; narrow the group filter");
        else if (json_array_append_new(inside,
                                       json_string_nocheck(by_uid ? uid_key(text, key) : dn_key(text, key))))
            rc = error_set(r->err, -ENOMEM, "no memory");
    }
    ldap_value_free_len(values);
    return rc;
}

/* Active Directory gives the members of a large group in ranges: "member;range=0-1499". '*ret_next' 0: no more. */
static int take_members(struct reader *r, LDAPMessage *entry, json_t *inside, uint64_t *ret_next)
{
    BerElement *position = NULL;
    int rc = 0;

    *ret_next = 0;
    for (char *name = ldap_first_attribute(r->ldap, entry, &position); name;
         name = ldap_next_attribute(r->ldap, entry, position)) {
        const char *dash = strncasecmp(name, "member;range=", 13) == 0 ? strchr(name, '-') : NULL;
        uint64_t last;

        if (rc == 0 && (dash || strcasecmp(name, "member") == 0 || strcasecmp(name, "uniqueMember") == 0 ||
                        strcasecmp(name, "memberUid") == 0))
            rc = take_values(r, entry, name, inside);
        if (dash && slice_u64(slice_str(dash + 1), &last))
            *ret_next = last + 1;
        ldap_memfree(name);
    }
    ber_free(position, 0);
    return rc;
}

static int check_time(struct reader *r)
{
    if (*r->access->stop)
        return error_set(r->err, -ECANCELED, "this node is stopping");
    if (monotonic_s() < r->deadline)
        return 0;
    return error_set(r->err, -E_UNAVAILABLE,
                     "reading the directory takes over %d s; narrow the base DN or the filters",
                     DIRECTORY_READ_S);
}

static int take_range(struct reader *r, const char *dn, json_t *inside, uint64_t *io_next)
{
    char range[64], *attributes[] = {range, NULL};
    LDAPMessage *result = NULL;

    snprintf(range, sizeof range, "member;range=%llu-*", (unsigned long long)*io_next);
    int code =
        ldap_search_ext_s(r->ldap, dn, LDAP_SCOPE_BASE, NULL, attributes, 0, NULL, NULL, NULL, 1, &result);
    LDAPMessage *entry = code == LDAP_SUCCESS ? ldap_first_entry(r->ldap, result) : NULL;
    int rc = entry ? take_members(r, entry, inside, io_next) : failed(r, "reading a large group", code);
    ldap_msgfree(result);
    return rc ? rc : check_time(r);
}

static int take_group(struct reader *r, LDAPMessage *entry, const char *dn)
{
    char id[IDENTITY_ID_MAX], name[VALUE_MAX], key[VALUE_MAX];
    uint64_t next = 0;

    if (!api_valid_name(value_of(r, entry, "cn", name)))
        return 0;
    if (json_object_size(r->groups) == DIRECTORY_ENTRIES_MAX)
        return error_set(r->err, -E_LIMIT, "more than %d groups match; narrow the group filter",
                         DIRECTORY_ENTRIES_MAX);
    id_of(r, entry, dn, id);
    json_t *inside = json_array();
    if (json_object_set_new_nocheck(r->inside_of, dn_key(dn, key), inside) != 0 ||
        json_object_set_new(r->groups, id,
                            json_pack("{s:s, s:o}", "name", name, "key", json_string_nocheck(key))) != 0)
        return error_set(r->err, -ENOMEM, "no memory");
    int rc = take_members(r, entry, inside, &next);
    while (rc == 0 && next)
        rc = take_range(r, dn, inside, &next);
    return rc;
}

/* --- Searching. --- */

struct search {
    const char *what, *filter;
    char **attributes;
    int (*take)(struct reader *r, LDAPMessage *entry, const char *dn);
};

static int take_page(struct reader *r, const struct search *search, LDAPMessage *result,
                     struct berval *ret_cookie)
{
    LDAPControl **controls = NULL;
    ber_int_t estimate;
    int rc = 0;

    for (LDAPMessage *entry = ldap_first_entry(r->ldap, result); entry && rc == 0;
         entry = ldap_next_entry(r->ldap, entry)) {
        char *dn = ldap_get_dn(r->ldap, entry);

        if (dn && strlen(dn) < VALUE_MAX && http_valid_utf8(slice_str(dn)))
            rc = search->take(r, entry, dn);
        ldap_memfree(dn);
    }
    ldap_parse_result(r->ldap, result, NULL, NULL, NULL, NULL, &controls, 0);
    LDAPControl *paged = ldap_control_find(LDAP_CONTROL_PAGEDRESULTS, controls, NULL);
    if (paged && ldap_parse_pageresponse_control(r->ldap, paged, &estimate, ret_cookie) != LDAP_SUCCESS &&
        rc == 0)
        rc = failed(r, search->what, LDAP_DECODING_ERROR);
    ldap_controls_free(controls);
    return rc ? rc : check_time(r);
}

/* A result that a size limit has cut is an error: the users that it lacks would be disabled. */
static int search_all(struct reader *r, const struct search *search)
{
    struct berval cookie = {0};
    int rc = 0;

    do {
        LDAPControl *controls[2] = {NULL, NULL};
        LDAPMessage *result = NULL;
        int code = ldap_create_page_control(r->ldap, PAGE_ENTRIES, &cookie, 0, &controls[0]);

        ber_memfree(cookie.bv_val);
        cookie = (struct berval){0};
        if (code == LDAP_SUCCESS)
            code =
                ldap_search_ext_s(r->ldap, r->access->directory->base_dn, LDAP_SCOPE_SUBTREE, search->filter,
                                  search->attributes, 0, controls, NULL, NULL, LDAP_NO_LIMIT, &result);
        rc = code == LDAP_SUCCESS ? take_page(r, search, result, &cookie) : failed(r, search->what, code);
        ldap_msgfree(result);
        ldap_control_free(controls[0]);
    } while (rc == 0 && cookie.bv_len);
    ber_memfree(cookie.bv_val);
    return rc;
}

/* Breadth first through the groups inside it; each counts once, so circles end. */
static int expand_group(struct reader *r, const char *id, const char *key)
{
    json_t *queue = json_pack("[o]", json_string_nocheck(key)), *seen = json_object();
    int rc = queue && json_object_set_new_nocheck(seen, key, json_integer(1)) == 0 ? 0 : -ENOMEM;

    for (size_t i = 0; rc == 0 && i < json_array_size(queue); i++) {
        const char *group = json_string_value(json_array_get(queue, i));
        const json_t *inside = json_object_get(r->inside_of, group);
        json_int_t depth = json_number_of(seen, group);

        for (size_t k = 0; rc == 0 && k < json_array_size(inside); k++) {
            const char *member = json_string_value(json_array_get(inside, k));
            const char *user = json_string_value(json_object_get(r->user_of, member));
            char pair[2 * IDENTITY_ID_MAX];

            snprintf(pair, sizeof pair, "%s/%s", user ? user : "", id);
            if (user)
                rc = json_object_set_new(r->members, pair, json_true());
            else if (depth < DIRECTORY_NESTING_MAX && json_object_get(r->inside_of, member) &&
                     !json_object_get(seen, member))
                rc = json_object_set_new_nocheck(seen, member, json_integer(depth + 1)) ||
                     json_array_append(queue, json_array_get(inside, k));
        }
    }
    json_decref(queue);
    json_decref(seen);
    if (json_object_size(r->members) > DIRECTORY_MEMBERSHIPS_MAX)
        return error_set(r->err, -E_LIMIT, "there are over %d memberships; narrow the group filter",
                         DIRECTORY_MEMBERSHIPS_MAX);
    return rc ? error_set(r->err, -ENOMEM, "no memory") : check_time(r);
}

#define USER_ATTRIBUTES(directory)                                                                           \
    {                                                                                                        \
        "sAMAccountName", "uid", "mail", "objectGUID", "entryUUID", "nsUniqueId", "userAccountControl",      \
            "accountExpires", "shadowExpire", "pwdAccountLockedTime", "nsAccountLock", "enabled",            \
            (directory)->name_attribute[0] ? (directory)->name_attribute : NULL, NULL                        \
    }

static const char *user_filter(const Rs__IdentityDirectory *directory)
{
    return directory->user_filter[0] ? directory->user_filter : USER_FILTER;
}

int directory_read(const struct directory_access *access, json_t **ret_snapshot, struct error *err)
{
    const Rs__IdentityDirectory *directory = access->directory;
    char *user_attributes[] = USER_ATTRIBUTES(directory);
    char *group_attributes[] = {"cn",     "objectGUID",   "entryUUID", "nsUniqueId",
                                "member", "uniqueMember", "memberUid", NULL};
    const struct search users = {"searching for users", user_filter(directory), user_attributes, take_user};
    const struct search groups = {"searching for groups",
                                  directory->group_filter[0] ? directory->group_filter : GROUP_FILTER,
                                  group_attributes, take_group};
    struct reader r = {.access = access,
                       .err = err,
                       .users = json_object(),
                       .groups = json_object(),
                       .members = json_object(),
                       .user_of = json_object(),
                       .inside_of = json_object()};
    int rc = connect_any(&r);

    if (rc == 0)
        rc = search_all(&r, &users);
    if (rc == 0)
        rc = search_all(&r, &groups);
    disconnect(&r);
    for (void *at = json_object_iter(r.groups); at && rc == 0; at = json_object_iter_next(r.groups, at))
        rc = expand_group(&r, json_object_iter_key(at), json_text_of(json_object_iter_value(at), "key"));
    json_decref(r.user_of);
    json_decref(r.inside_of);
    json_t *snapshot =
        json_pack("{s:o, s:o, s:o}", "users", r.users, "groups", r.groups, "members", r.members);
    if (rc || !snapshot) {
        json_decref(snapshot);
        return rc ? rc : error_set(err, -ENOMEM, "no memory");
    }
    *ret_snapshot = snapshot;
    return 0;
}

static int check_entry(struct reader *r, const char *dn, const char *user_id)
{
    char *attributes[] = USER_ATTRIBUTES(r->access->directory), id[IDENTITY_ID_MAX] = "";
    LDAPMessage *result = NULL;
    int code = ldap_search_ext_s(r->ldap, dn, LDAP_SCOPE_BASE, user_filter(r->access->directory), attributes,
                                 0, NULL, NULL, NULL, 1, &result);
    LDAPMessage *entry = code == LDAP_SUCCESS ? ldap_first_entry(r->ldap, result) : NULL;

    if (entry && is_enabled(r, entry))
        id_of(r, entry, dn, id);
    ldap_msgfree(result);
    if (code != LDAP_SUCCESS && code != LDAP_NO_SUCH_OBJECT)
        return failed(r, "looking up the user", code);
    return strcmp(id, user_id) == 0 ? 0 : -E_UNAUTHORIZED;
}

int directory_verify(const struct directory_access *access, const char *dn, const char *user_id,
                     struct slice password, struct error *err)
{
    struct reader r = {.access = access, .err = err};

    if (password.size == 0 || password.data[0] == '\0') /* It would be an anonymous bind, which succeeds. */
        return -E_UNAUTHORIZED;
    int rc = connect_any(&r);
    if (rc == 0)
        rc = check_entry(&r, dn, user_id);
    int code = rc ? LDAP_SUCCESS : bind_as(r.ldap, dn, password);
    if (code < 0 || code == LDAP_BUSY || code == LDAP_UNAVAILABLE)
        rc = failed(&r, "checking the password", code);
    else if (code != LDAP_SUCCESS)
        rc = -E_UNAUTHORIZED;
    disconnect(&r);
    return rc;
}
