/* identity/directory.c - a reading of a whole directory: see directory.h. */
#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/text.h"
#include "base/words.h"
#include "identity/directory_private.h"

enum { SID_BYTES_MAX = 68, RID_BYTES = 4 };

#define SECURITY_GROUP 0x80000000LL /* A bit of groupType. */
#define GROUP_FILTER                                                                                         \
    "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=posixGroup)(objectClass="      \
    "group))"

struct reader {
    struct ldap_link link;
    const json_t *known;
    json_t *snapshot;                      /* The fullest so far, which lacks ... */
    size_t lacking;                        /* ... so many known entries without a word about them. */
    size_t lacking_at[DIRECTORY_URLS_MAX]; /* By server; SIZE_MAX for one that gave no reading. */
    json_t *vouched; /* By ID: the revoked users whom the first server shows as enabled. */
    /* Of the server at hand: */
    json_t *users, *groups, *members, *gone;
    json_t *user_of;    /* By the key of a DN, and by "uid:" and a uid. */
    json_t *inside_of;  /* By the key of a group's DN: the keys of its direct members. */
    json_t *primary_of; /* By a group's SID or gidNumber: the keys of the users whose primary group it is. */
    size_t references;
};

static int no_memory(struct reader *r)
{
    return error_set(r->link.err, -ENOMEM, "no memory");
}

/* --- Users. --- */

/* Unlike a uid, a memberUid is compared with its case. */
static const char *uid_key(const struct berval *uid, char out[VALUE_MAX])
{
    snprintf(out, VALUE_MAX, "uid:%.*s", (int)uid->bv_len, uid->bv_val);
    return out;
}

/* A memberUid that several entries answer to stands for none of them. */
static int note_uids(struct reader *r, LDAPMessage *entry, const char *id)
{
    struct berval **uids = ldap_get_values_len(r->link.ldap, entry, "uid");
    char key[VALUE_MAX];
    int rc = 0;

    for (size_t i = 0; uids && uids[i] && rc == 0; i++) {
        const json_t *known = json_object_get(r->user_of, uid_key(uids[i], key));
        bool shared = known && (json_is_null(known) || strcmp(json_string_value(known), id) != 0);

        rc = json_object_set_new_nocheck(r->user_of, key, shared ? json_null() : json_string(id));
    }
    ldap_value_free_len(uids);
    return rc;
}

/* The key in 'primary_of' of a group, or of a user's primary group; NULL: it has none. Active Directory names that group
 * by the last part of its SID, and the rest is the user's. */
static const char *primary_key(struct reader *r, LDAPMessage *entry, bool of_user, char out[VALUE_MAX])
{
    char sid[VALUE_MAX], number[VALUE_MAX];
    size_t size = entry_value(&r->link, entry, "objectSid", sid).size;
    uint64_t rid = 0;

    if (size <= RID_BYTES || size > SID_BYTES_MAX)
        return entry_value(&r->link, entry, "gidNumber", out).size ? out : NULL;
    if (of_user && !slice_u64(entry_value(&r->link, entry, "primaryGroupID", number), &rid))
        return NULL;
    for (size_t i = 0; of_user && i < RID_BYTES; i++)
        sid[size - RID_BYTES + i] = (char)(rid >> 8 * i);
    out[0] = 'S';
    hex_encode(out + 1, (const uint8_t *)sid, size);
    return out;
}

static int note_primary(struct reader *r, LDAPMessage *entry, const char *user_key)
{
    char key[VALUE_MAX];

    if (!primary_key(r, entry, true, key))
        return 0;
    if (!json_object_get(r->primary_of, key) && json_object_set_new_nocheck(r->primary_of, key, json_array()))
        return -ENOMEM;
    return json_array_append_new(json_object_get(r->primary_of, key), json_string_nocheck(user_key));
}

static int take_user(void *arg, LDAPMessage *entry, const char *dn)
{
    struct reader *r = arg;
    const char *attribute = r->link.access->directory->name_attribute;
    char id[IDENTITY_ID_MAX], name[VALUE_MAX], email[VALUE_MAX], key[VALUE_MAX];

    entry_id(&r->link, entry, dn, id);
    if (json_object_get(r->users, id))
        return 0;
    if (entry_name(&r->link, entry, dn, attribute[0] ? attribute : "sAMAccountName", name).size == 0 &&
        !attribute[0])
        entry_name(&r->link, entry, dn, "uid", name);
    if (!api_valid_name(slice_str(name)))
        return 0; /* Nobody could log in with it. */
    if (!api_valid_name(entry_value(&r->link, entry, "mail", email)))
        email[0] = '\0';
    if (json_object_size(r->users) == DIRECTORY_ENTRIES_MAX)
        return error_set(r->link.err, -E_LIMIT, "more than %d users match; narrow the user filter",
                         DIRECTORY_ENTRIES_MAX);
    int64_t changed_s = 0;
    entry_time(&r->link, entry, "modifyTimestamp", &changed_s);
    json_t *user =
        json_pack("{s:s, s:s, s:s, s:b, s:I}", "name", text_lower(name), "dn", dn, "email", email, "enabled",
                  !entry_disabled_by(&r->link, entry), "changed", (json_int_t)changed_s);
    if (json_object_set_new(r->users, id, user) != 0 ||
        json_object_set_new_nocheck(r->user_of, directory_dn_key(dn, key), json_string(id)) != 0 ||
        note_primary(r, entry, key) != 0 || note_uids(r, entry, id) != 0)
        return no_memory(r);
    return 0;
}

/* --- Groups. --- */

static const char *member_key(const char *attribute, const struct berval *value, char out[VALUE_MAX])
{
    char dn[VALUE_MAX];

    if (strcasecmp(attribute, "memberUid") == 0)
        return uid_key(value, out);
    snprintf(dn, sizeof dn, "%.*s", (int)value->bv_len, value->bv_val);
    char *bits = strcasecmp(attribute, "uniqueMember") == 0 ? strrchr(dn, '#') : NULL;
    if (bits && bits[1] == '\'' && strcmp(bits + 2 + strspn(bits + 2, "01"), "'B") == 0)
        *bits = '\0'; /* RFC 4517's optional UID. */
    return directory_dn_key(dn, out);
}

static int take_values(struct reader *r, LDAPMessage *entry, const char *attribute, json_t *inside)
{
    struct berval **values = ldap_get_values_len(r->link.ldap, entry, attribute);
    char key[VALUE_MAX];
    int rc = 0;

    for (size_t i = 0; values && values[i] && rc == 0; i++) {
        if (++r->references > 4 * DIRECTORY_MEMBERSHIPS_MAX)
            rc =
                error_set(r->link.err, -E_LIMIT, "the groups have too many members; narrow the group filter");
        else if (json_array_append_new(inside, json_string_nocheck(member_key(attribute, values[i], key))))
            rc = no_memory(r);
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
    for (char *name = ldap_first_attribute(r->link.ldap, entry, &position); name;
         name = ldap_next_attribute(r->link.ldap, entry, position)) {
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

static int take_range(struct reader *r, const char *dn, json_t *inside, uint64_t *io_next)
{
    char range[64], *attributes[] = {range, NULL};
    LDAPMessage *result = NULL;

    snprintf(range, sizeof range, "member;range=%llu-*", (unsigned long long)*io_next);
    int code = link_search(&r->link, &(struct ldap_query){.base = dn, .attributes = attributes}, &result);
    LDAPMessage *entry = code == LDAP_SUCCESS ? ldap_first_entry(r->link.ldap, result) : NULL;
    int rc = entry ? take_members(r, entry, inside, io_next)
                   : link_failed(&r->link, "reading a large group", code ? code : LDAP_NO_RESULTS_RETURNED);
    ldap_msgfree(result);
    return rc ? rc : link_check_time(&r->link);
}

/* Active Directory's distribution groups are mailing lists, and give no rights there or with SSSD. */
static bool is_mailing_list(struct reader *r, LDAPMessage *entry)
{
    char type[VALUE_MAX];

    return !r->link.access->directory->group_filter[0] &&
           entry_value(&r->link, entry, "groupType", type).size &&
           !(strtoll(type, NULL, 10) & SECURITY_GROUP);
}

static int take_group(void *arg, LDAPMessage *entry, const char *dn)
{
    struct reader *r = arg;
    char id[IDENTITY_ID_MAX], name[VALUE_MAX], account_name[VALUE_MAX], key[VALUE_MAX];
    uint64_t next = 0;

    entry_id(&r->link, entry, dn, id);
    if (json_object_get(r->groups, id) || is_mailing_list(r, entry) ||
        !api_valid_name(entry_name(&r->link, entry, dn, "cn", name)))
        return 0;
    if (json_object_size(r->groups) == DIRECTORY_ENTRIES_MAX)
        return error_set(r->link.err, -E_LIMIT, "more than %d groups match; narrow the group filter",
                         DIRECTORY_ENTRIES_MAX);
    if (!api_valid_name(entry_value(&r->link, entry, "sAMAccountName", account_name)))
        account_name[0] = '\0';
    json_t *inside = json_array();
    if (json_object_set_new_nocheck(r->inside_of, directory_dn_key(dn, key), inside) != 0 ||
        json_object_set_new(
            r->groups, id,
            json_pack("{s:s, s:s, s:s}", "name", name, "dn", dn, "account_name", account_name)))
        return no_memory(r);
    json_t *primary = primary_key(r, entry, false, key) ? json_object_get(r->primary_of, key) : NULL;
    r->references += json_array_size(primary);
    if (primary && r->references <= 4 * DIRECTORY_MEMBERSHIPS_MAX && json_array_extend(inside, primary) != 0)
        return no_memory(r);
    int rc = take_members(r, entry, inside, &next);
    while (rc == 0 && next)
        rc = take_range(r, dn, inside, &next);
    return rc;
}

/* Breadth first through the groups inside it; each counts once, so circles end. */
static int expand_group(struct reader *r, const char *id, const char *key)
{
    json_t *queue = json_pack("[o]", json_string_nocheck(key)), *seen = json_object();
    int rc = queue && json_object_set_new_nocheck(seen, key, json_true()) == 0 ? 0 : -ENOMEM;

    for (size_t i = 0; rc == 0 && i < json_array_size(queue); i++) {
        const char *group = json_string_value(json_array_get(queue, i));
        const json_t *inside = json_object_get(r->inside_of, group);

        for (size_t k = 0; rc == 0 && k < json_array_size(inside); k++) {
            const char *member = json_string_value(json_array_get(inside, k));
            const char *user = json_string_value(json_object_get(r->user_of, member));
            char pair[2 * IDENTITY_ID_MAX];

            snprintf(pair, sizeof pair, "%s/%s", user ? user : "", id);
            if (user)
                rc = json_object_set_new(r->members, pair, json_true());
            else if (json_object_get(r->inside_of, member) && !json_object_get(seen, member))
                rc = json_object_set_new_nocheck(seen, member, json_true()) ||
                     json_array_append(queue, json_array_get(inside, k));
        }
    }
    json_decref(queue);
    json_decref(seen);
    if (json_object_size(r->members) > DIRECTORY_MEMBERSHIPS_MAX)
        return error_set(r->link.err, -E_LIMIT, "there are over %d memberships; narrow the group filter",
                         DIRECTORY_MEMBERSHIPS_MAX);
    return rc ? error_set(r->link.err, -ENOMEM, "no memory") : link_check_time(&r->link);
}

/* --- A reading. --- */

static size_t count_missing(const json_t *known, const json_t *found)
{
    size_t count = 0;

    for (void *at = json_object_iter((json_t *)known); at; at = json_object_iter_next((json_t *)known, at))
        count += !json_object_get(found, json_object_iter_key(at));
    return count;
}

/* A search that lacks an entry says nothing about it. The answer to a question about that entry does. */
static int ask_about(struct reader *r, const struct ldap_search *search, const json_t *found, const char *id,
                     const char *dn)
{
    const struct ldap_query query = {.base = dn, .filter = search->filter, .attributes = search->attributes};
    LDAPMessage *result = NULL;
    int rc = entry_look_up(&r->link, &query, &result);

    if (rc == 0)
        rc = search->take(r, ldap_first_entry(r->link.ldap, result), dn);
    ldap_msgfree(result);
    if (rc && rc != -ENOENT)
        return rc == -ENODATA ? 0 : rc;
    return json_object_get(found, id) || json_object_set_new(r->gone, id, json_true()) == 0 ? 0
                                                                                            : no_memory(r);
}

static int read_kind(struct reader *r, const struct ldap_search *search, json_t *known, const json_t *found)
{
    int rc = search_all(&r->link, search);

    if (rc || directory_lost_many(count_missing(known, found), json_object_size(known)))
        return rc;
    for (void *at = json_object_iter(known); at && rc == 0; at = json_object_iter_next(known, at))
        if (!json_object_get(found, json_object_iter_key(at)))
            rc = ask_about(r, search, found, json_object_iter_key(at),
                           json_string_value(json_object_iter_value(at)));
    return rc;
}

static int read_entries(struct reader *r)
{
    const Rs__IdentityDirectory *directory = r->link.access->directory;
    char *user_attributes[] = USER_ATTRIBUTES(directory), key[VALUE_MAX];
    char *group_attributes[] = {ID_ATTRIBUTES, "cn",           "sAMAccountName", "objectSid", "gidNumber",
                                "member",      "uniqueMember", "memberUid",      "groupType", NULL};
    const struct ldap_search users = {"searching for users", entry_user_filter(directory), user_attributes,
                                      take_user, r};
    const struct ldap_search groups = {"searching for groups",
                                       directory->group_filter[0] ? directory->group_filter : GROUP_FILTER,
                                       group_attributes, take_group, r};
    int rc = read_kind(r, &users, json_object_get(r->known, "users"), r->users);

    if (rc == 0 && json_object_size(r->users) == 0)
        return error_set(r->link.err, -E_UNAVAILABLE,
                         "no user was found; check the base DN, the user filter and the bind DN's rights");
    if (rc == 0)
        rc = read_kind(r, &groups, json_object_get(r->known, "groups"), r->groups);
    for (void *at = json_object_iter(r->groups); at && rc == 0; at = json_object_iter_next(r->groups, at))
        rc = expand_group(r, json_object_iter_key(at),
                          directory_dn_key(json_text_of(json_object_iter_value(at), "dn"), key));
    return rc;
}

static size_t count_lacking(const struct reader *r, const char *kind, const json_t *found)
{
    json_t *known = json_object_get(r->known, kind);
    size_t count = 0;

    for (void *at = json_object_iter(known); at; at = json_object_iter_next(known, at))
        count += !json_object_get(found, json_object_iter_key(at)) &&
                 !json_object_get(r->gone, json_object_iter_key(at));
    return count;
}

/* The fuller server may be the one that lags, so a user whom either shows as disabled is disabled. */
static int carry_disabled(json_t *from, const json_t *to)
{
    for (void *at = json_object_iter(from); at; at = json_object_iter_next(from, at)) {
        json_t *user = json_object_get(to, json_object_iter_key(at));

        if (user && json_is_false(json_object_get(json_object_iter_value(at), "enabled")) &&
            json_object_set_new(user, "enabled", json_false()) != 0)
            return -ENOMEM;
    }
    return 0;
}

static bool shows_enabled(const json_t *users, const char *id)
{
    return json_is_true(json_object_get(json_object_get(users, id), "enabled"));
}

/* A spare contradicts the first server by showing the user as disabled, unless its copy of the entry is older. */
static int note_revoked(struct reader *r)
{
    json_t *revoked = json_object_get(r->known, "revoked");
    int rc = 0;

    for (void *at = json_object_iter(revoked); at && rc == 0; at = json_object_iter_next(revoked, at)) {
        const char *id = json_object_iter_key(at);
        json_t *user = json_object_get(r->users, id), *first = json_object_get(r->vouched, id);

        if (shows_enabled(r->users, id))
            rc = r->link.server == 0 ? json_object_set(r->vouched, id, user) : 0;
        else if (user && first && json_number_of(user, "changed") < json_number_of(first, "changed"))
            rc = json_object_set_new(user, "enabled", json_true());
    }
    return rc;
}

/* Marks the contested users of the snapshot. 1: it lists a revoked user as enabled, and no server has contradicted. */
static int mark_contested(struct reader *r)
{
    json_t *revoked = json_object_get(r->known, "revoked"), *contested = json_object();
    const json_t *users = json_object_get(r->snapshot, "users");
    int revives = 0;

    if (json_object_set_new(r->snapshot, "contested", contested) != 0)
        return no_memory(r);
    for (void *at = json_object_iter(revoked); at; at = json_object_iter_next(revoked, at)) {
        const char *id = json_object_iter_key(at);

        if (!shows_enabled(users, id))
            continue;
        revives = 1;
        if (json_number_of(json_object_get(users, id), "changed") >=
            json_integer_value(json_object_iter_value(at)))
            continue; /* A server that is behind would not have so late a change. */
        if (!json_object_get(r->vouched, id) && json_object_set_new(contested, id, json_true()) != 0)
            return no_memory(r);
    }
    return revives;
}

static int keep_fullest(struct reader *r)
{
    json_t *kept_users = json_object_get(r->snapshot, "users");
    size_t lacking = count_lacking(r, "users", r->users) + count_lacking(r, "groups", r->groups);

    r->lacking_at[r->link.server] = lacking;
    if (note_revoked(r) != 0)
        return no_memory(r);
    if (r->snapshot && lacking >= r->lacking)
        return carry_disabled(r->users, kept_users) ? no_memory(r) : 0;
    if (carry_disabled(kept_users, r->users))
        return no_memory(r);
    json_decref(r->snapshot);
    r->snapshot = json_pack("{s:O, s:O, s:O, s:O, s:b}", "users", r->users, "groups", r->groups, "members",
                            r->members, "gone", r->gone, "from_spare", r->link.server != 0);
    r->lacking = lacking;
    return r->snapshot ? 0 : no_memory(r);
}

/* A server that lacks entries may still be being filled, and one that enables a user again may lag, so the others are read too. */
static int read_server(void *arg)
{
    struct reader *r = arg;
    json_t **parts[] = {&r->users,   &r->groups,    &r->members,   &r->gone,
                        &r->user_of, &r->inside_of, &r->primary_of};

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
        *parts[i] = json_object();
    r->references = 0;
    int rc = read_entries(r);
    if (rc == 0)
        rc = keep_fullest(r);
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
        json_decref(*parts[i]);
    if (rc == 0)
        rc = mark_contested(r);
    return rc > 0 || (rc == 0 && r->lacking) ? -E_UNAVAILABLE : rc;
}

int directory_read(struct directory_access *access, const json_t *known, json_t **ret_snapshot,
                   struct error *err)
{
    struct reader r = {.link = {.access = access, .err = err}, .known = known, .vouched = json_object()};

    for (size_t i = 0; i < DIRECTORY_URLS_MAX; i++)
        r.lacking_at[i] = SIZE_MAX;
    int rc = link_run(&r.link, read_server, &r);
    json_decref(r.vouched);
    if (rc == 0 || (rc == -E_UNAVAILABLE && r.snapshot)) {
        for (size_t i = 0; i < DIRECTORY_URLS_MAX; i++)
            if (r.lacking_at[i] == r.lacking) /* No other server does better. */
                access->outcome[i] = DIRECTORY_ANSWERED;
        *ret_snapshot = r.snapshot;
        return 0;
    }
    json_decref(r.snapshot);
    return rc;
}
