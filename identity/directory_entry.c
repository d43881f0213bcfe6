/* identity/directory_entry.c - what one entry of a directory says, and the calls about one user. */
#include <assert.h>
#include <time.h>

#include "base/text.h"
#include "identity/directory_private.h"
#include "identity/unicode.h"

enum { ACCOUNT_DISABLED = 2, DAY_S = 86400 };

#define USER_FILTER                                                                                          \
    "(|(objectClass=inetOrgPerson)(objectClass=posixAccount)(&(objectClass=user)(!(objectClass=computer))))"
#define FILETIME_AT_UNIX_EPOCH INT64_C(11644473600)

const char *entry_user_filter(const Rs__IdentityDirectory *directory)
{
    return directory->user_filter[0] ? directory->user_filter : USER_FILTER;
}

/* --- Names. --- */

const char *directory_name_key(const char *name, char out[DIRECTORY_KEY_MAX])
{
    char folded[UNICODE_FOLDED_MAX];
    size_t size = 0;

    unicode_fold(slice_str(name), folded);
    for (const char *at = folded; *at; at++)
        if (*at != ' ' || (size && at[1] && at[1] != ' '))
            out[size++] = *at;
    assert(size < DIRECTORY_KEY_MAX);
    out[size] = '\0';
    return out;
}

const char *directory_dn_key(const char *dn, char out[DIRECTORY_KEY_MAX])
{
    char *normal = NULL;

    /* The pretty form leaves letters beyond ASCII unescaped, so that their case can be folded. */
    ldap_dn_normalize(dn, LDAP_DN_FORMAT_LDAP, &normal, LDAP_DN_FORMAT_LDAPV3 | LDAP_DN_PRETTY);
    directory_name_key(normal ? normal : "", out);
    ldap_memfree(normal);
    return out;
}

/* --- Attributes. --- */

static struct slice copy_value(const struct berval *value, char out[VALUE_MAX])
{
    size_t size = value && value->bv_len < VALUE_MAX ? value->bv_len : 0;

    if (size)
        memcpy(out, value->bv_val, size);
    out[size] = '\0';
    return slice_of(out, size);
}

struct slice entry_value(struct ldap_link *link, LDAPMessage *entry, const char *name, char out[VALUE_MAX])
{
    assert(link->ldap && entry);
    struct berval **values = ldap_get_values_len(link->ldap, entry, name);
    struct slice value = copy_value(values ? values[0] : NULL, out);

    ldap_value_free_len(values);
    return value;
}

struct slice entry_name(struct ldap_link *link, LDAPMessage *entry, const char *dn, const char *name,
                        char out[VALUE_MAX])
{
    struct berval **values = ldap_get_values_len(link->ldap, entry, name),
                  *chosen = values ? values[0] : NULL;
    char wanted[VALUE_MAX], key[VALUE_MAX];
    LDAPDN parts = NULL;

    if (chosen && values[1] && ldap_str2dn(dn, &parts, LDAP_DN_FORMAT_LDAP) == LDAP_SUCCESS && parts) {
        copy_value(&parts[0][0]->la_value, out);
        directory_name_key(out, wanted);
        for (size_t i = 0; values[i]; i++)
            if (copy_value(values[i], out).size && strcmp(directory_name_key(out, key), wanted) == 0)
                chosen = values[i];
    }
    struct slice value = copy_value(chosen, out);
    ldap_dnfree(parts);
    ldap_value_free_len(values);
    return value;
}

bool entry_time(struct ldap_link *link, LDAPMessage *entry, const char *name, int64_t *ret_s)
{
    char text[VALUE_MAX];
    struct tm time = {0};

    entry_value(link, entry, name, text);
    const char *rest = strptime(text, "%Y%m%d%H%M", &time);
    if (!rest)
        return false;
    const char *zone = strptime(rest, "%S", &time);
    if (!zone)
        zone = rest;
    strptime(zone + strspn(zone, ".,0123456789"), "%z", &time);
    int64_t offset_s = time.tm_gmtoff;
    *ret_s = timegm(&time) - offset_s;
    return true;
}

const char *entry_disabled_by(struct ldap_link *link, LDAPMessage *entry)
{
    int64_t now_s = link->access->now_s, at_s;
    char text[VALUE_MAX];
    uint64_t n;

    assert(now_s > 0); /* Without the time, nothing would ever expire. */
    if (slice_u64(entry_value(link, entry, "userAccountControl", text), &n) && n & ACCOUNT_DISABLED)
        return "userAccountControl";
    if (slice_u64(entry_value(link, entry, "accountExpires", text), &n) && n &&
        (int64_t)(n / 10000000) - FILETIME_AT_UNIX_EPOCH <= now_s)
        return "accountExpires";
    if (slice_u64(entry_value(link, entry, "shadowExpire", text), &n) && n && n <= (uint64_t)now_s / DAY_S)
        return "shadowExpire";
    /* Other times are locks after wrong passwords, which anybody could cause. */
    if (slice_starts(entry_value(link, entry, "pwdAccountLockedTime", text), SLICE("00000101")))
        return "pwdAccountLockedTime";
    if (entry_time(link, entry, "pwdStartTime", &at_s) && at_s > now_s)
        return "pwdStartTime";
    if (entry_time(link, entry, "pwdEndTime", &at_s) && at_s <= now_s)
        return "pwdEndTime";
    if (entry_time(link, entry, "krbPrincipalExpiration", &at_s) && at_s > 0 && at_s <= now_s)
        return "krbPrincipalExpiration";
    if (slice_is_nocase(entry_value(link, entry, "nsAccountLock", text), "true"))
        return "nsAccountLock";
    if (slice_is_nocase(entry_value(link, entry, "loginDisabled", text), "true"))
        return "loginDisabled";
    return slice_is_nocase(entry_value(link, entry, "enabled", text), "false") ? "enabled" : NULL;
}

/* By its UUID, so that a renamed entry keeps its roles, and a new one of an old name does not get them. */
void entry_id(struct ldap_link *link, LDAPMessage *entry, const char *dn, char ret_id[IDENTITY_ID_MAX])
{
    char text[VALUE_MAX];
    struct slice uuid = entry_value(link, entry, "objectGUID", text);

    if (uuid.size == 0)
        uuid = entry_value(link, entry, "entryUUID", text);
    if (uuid.size == 0)
        uuid = entry_value(link, entry, "nsUniqueId", text);
    external_id(link->access->directory->id, uuid.size ? uuid : slice_str(dn), ret_id);
}

/* --- One entry. --- */

int entry_look_up(struct ldap_link *link, const struct ldap_query *query, LDAPMessage **ret_result)
{
    const struct ldap_query bare = {.base = query->base, .attributes = (char *[]){LDAP_NO_ATTRS, NULL}};

    assert(query->scope ==
           LDAP_SCOPE_BASE); /* An empty answer to a wider search says nothing of one entry. */
    int code = link_search(link, query, ret_result);
    if (code == LDAP_SUCCESS && ldap_first_entry(link->ldap, *ret_result))
        return 0;
    /* An empty answer means "does not match" only from a server that shows the entry otherwise, and repeats it. */
    if (code == LDAP_SUCCESS) {
        ldap_msgfree(*ret_result);
        code = link_search(link, &bare, ret_result);
        if (code == LDAP_SUCCESS && !ldap_first_entry(link->ldap, *ret_result))
            return -ENODATA;
    }
    if (code == LDAP_SUCCESS) {
        ldap_msgfree(*ret_result);
        code = link_search(link, query, ret_result);
        if (code == LDAP_SUCCESS)
            return ldap_first_entry(link->ldap, *ret_result) ? 0 : -ENOENT;
    }
    if (code == LDAP_REFERRAL || code == LDAP_INSUFFICIENT_ACCESS)
        return -ENODATA;
    return code == LDAP_NO_SUCH_OBJECT ? -ENOENT : link_failed(link, "looking up an entry", code);
}

struct verifying {
    struct ldap_link link;
    const char *dn, *user_id;
    struct slice password;
};

static int check_entry(struct verifying *v)
{
    const Rs__IdentityDirectory *directory = v->link.access->directory;
    char *attributes[] = USER_ATTRIBUTES(directory), id[IDENTITY_ID_MAX];
    const struct ldap_query query = {
        .base = v->dn, .filter = entry_user_filter(directory), .attributes = attributes};
    LDAPMessage *result = NULL;
    int rc = entry_look_up(&v->link, &query, &result);

    if (rc == 0) {
        LDAPMessage *entry = ldap_first_entry(v->link.ldap, result);

        entry_id(&v->link, entry, v->dn, id);
        if (strcmp(id, v->user_id) != 0)
            rc = error_set(v->link.err, -E_STALE, "another entry has the user's DN");
        else if (entry_disabled_by(&v->link, entry))
            rc = error_set(v->link.err, -E_UNAUTHORIZED, "the entry is disabled");
    }
    ldap_msgfree(result);
    return rc == -ENODATA ? error_set(v->link.err, -E_UNAVAILABLE, "looking up the user: the answer is empty")
                          : rc;
}

static int verify(void *arg)
{
    struct verifying *v = arg;
    int rc = check_entry(v);

    if (rc)
        return rc;
    assert(v->password.size > 0);
    v->link.wait_s = EXTERNAL_WAIT_S; /* A server may ask the user for a second factor. */
    int code = link_bind(&v->link, v->dn, v->password);
    if (code == LDAP_SUCCESS)
        return 0;
    link_failed(&v->link, "checking the password", code);
    return code < 0 || code == LDAP_BUSY || code == LDAP_UNAVAILABLE || code == LDAP_OTHER ? -E_UNAVAILABLE
                                                                                           : -E_UNAUTHORIZED;
}

int directory_verify(struct directory_access *access, const char *dn, const char *user_id,
                     struct slice password, struct error *err)
{
    struct verifying v = {{.access = access, .err = err, .hurried = true}, dn, user_id, password};

    if (password.size == 0 || password.data[0] == '\0') /* It would be an anonymous bind, which succeeds. */
        return error_set(err, -E_UNAUTHORIZED, "the password is empty");
    return link_run(&v.link, verify, &v);
}

struct finding {
    struct ldap_link link;
    const char *filter;
    const char *fallback; /* For when no entry matches 'filter'; may be NULL. */
    json_t *user;
    bool denied; /* A server said that no entry matches. */
};

static json_t *texts_of(struct ldap_link *link, LDAPMessage *entry, char **names)
{
    json_t *all = json_object();
    char text[VALUE_MAX];

    for (; *names; names++) {
        struct berval **values = ldap_get_values_len(link->ldap, entry, *names);
        bool is_binary = strcmp(*names, "objectGUID") == 0 || strcmp(*names, "objectSid") == 0;
        json_t *list = json_array();

        for (size_t i = 0; values && values[i] && !is_binary; i++)
            if (api_valid_name(copy_value(values[i], text)))
                json_array_append_new(list, json_string(text));
        if (json_array_size(list))
            json_object_set(all, *names, list);
        json_decref(list);
        ldap_value_free_len(values);
    }
    return all;
}

static json_t *describe_user(struct ldap_link *link, LDAPMessage *entry, char **attributes)
{
    char *dn = ldap_get_dn(link->ldap, entry), id[IDENTITY_ID_MAX];
    const char *disabled_by = entry_disabled_by(link, entry);

    if (!dn)
        return NULL;
    entry_id(link, entry, dn, id);
    json_t *user = json_pack("{s:s, s:s, s:s, s:o}", "id", id, "dn", dn, "disabled_by",
                             disabled_by ? disabled_by : "", "attributes", texts_of(link, entry, attributes));
    ldap_memfree(dn);
    return user;
}

static int find(void *arg)
{
    struct finding *f = arg;
    const Rs__IdentityDirectory *directory = f->link.access->directory;
    char *attributes[] = USER_ATTRIBUTES(directory);
    struct ldap_query query = {directory->base_dn, f->filter, LDAP_SCOPE_SUBTREE, 2, attributes, NULL};
    LDAPMessage *result = NULL;

    assert(!f->user); /* The first server that has the user ends the search. */
    int code = link_search(&f->link, &query, &result), rc = 0;
    if (code == LDAP_SUCCESS && f->fallback && !ldap_first_entry(f->link.ldap, result)) {
        ldap_msgfree(result);
        query.filter = f->fallback;
        code = link_search(&f->link, &query, &result);
    }
    int count = result ? ldap_count_entries(f->link.ldap, result) : 0;

    if (code != LDAP_SUCCESS && code != LDAP_SIZELIMIT_EXCEEDED)
        rc = link_failed(&f->link, "searching for the user", code);
    else if (count == 0)
        rc = -ENOENT;
    else if (count != 1 || code != LDAP_SUCCESS)
        rc = error_set(f->link.err, -E_UNAUTHORIZED, "several entries match that name and the user filter");
    else if (!(f->user = describe_user(&f->link, ldap_first_entry(f->link.ldap, result), attributes)))
        rc = error_set(f->link.err, -ENOMEM, "no memory");
    f->denied |= rc == -ENOENT;
    ldap_msgfree(result);
    return rc;
}

/* Is 'domain' the DNS name that the DN's dc parts spell? */
static bool is_domain_of(struct slice domain, const char *dn)
{
    char key[DIRECTORY_KEY_MAX];

    for (struct slice rest = slice_str(directory_dn_key(dn, key)); rest.size;) {
        struct slice part = slice_cut(&rest, ',');

        if (!slice_starts(part, SLICE("dc=")))
            continue;
        struct slice label = slice_cut(&domain, '.');
        if (label.size != part.size - 3 || !slice_starts_nocase(label, slice_from(part, 3)))
            return false;
    }
    return domain.size == 0;
}

/* Active Directory knows every user as sAMAccountName@DOMAIN too, unless that is another's userPrincipalName.
 * 'name' is escaped. NULL: it has no such form. */
static json_t *implicit_principal_filter(const Rs__IdentityDirectory *directory, const char *name)
{
    const char *users = entry_user_filter(directory), *at = strrchr(name, '@');

    if (!at || at == name || !at[1] || !is_domain_of(slice_str(at + 1), directory->base_dn))
        return NULL;
    return json_sprintf("(&%s%s%s(sAMAccountName=%.*s))", users[0] == '(' ? "" : "(", users,
                        users[0] == '(' ? "" : ")", (int)(at - name), name);
}

int directory_find(struct directory_access *access, struct slice name, json_t **ret_user, struct error *err)
{
    const char *users = entry_user_filter(access->directory), *attribute = access->directory->name_attribute;
    const uint8_t *backslash = name.size ? memchr(name.data, '\\', name.size) : NULL;
    struct finding f = {.link = {.access = access, .err = err, .hurried = true}};
    struct berval value = {0};

    if (backslash)
        name = slice_from(name, (size_t)(backslash - name.data) + 1);
    if (!api_valid_name(name))
        return error_set(err, -E_UNAUTHORIZED, "no user can have that name");
    if (ldap_bv2escaped_filter_value(&(struct berval){name.size, (char *)name.data}, &value) != 0)
        return error_set(err, -ENOMEM, "no memory");
    json_t *filter =
        json_sprintf("(&%s%s%s(|(%s=%s)(%s=%s)(userPrincipalName=%s)))", users[0] == '(' ? "" : "(", users,
                     users[0] == '(' ? "" : ")", attribute[0] ? attribute : "sAMAccountName", value.bv_val,
                     attribute[0] ? attribute : "uid", value.bv_val, value.bv_val);
    f.filter = json_string_value(filter);
    json_t *fallback = implicit_principal_filter(access->directory, value.bv_val);
    f.fallback = json_string_value(fallback);
    int rc = filter ? link_run(&f.link, find, &f) : error_set(err, -ENOMEM, "no memory");
    json_decref(filter);
    json_decref(fallback);
    ber_memfree(value.bv_val);
    *ret_user = f.user;
    if (rc == -E_UNAVAILABLE && f.denied)
        return error_set(err, -ENODATA, "one server has no entry of that name, and another cannot be asked");
    if (rc == -ENOENT)
        return error_set(err, -E_UNAUTHORIZED, "no entry matches that name and the user filter");
    return rc;
}
