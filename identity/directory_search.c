/* identity/directory_search.c - a whole search, in pages, and in parts where a size limit cuts it.
 *
 * OpenLDAP's size limit counts all pages together. A search that it cuts is repeated for ranges of entryUUID, which are
 * chosen from the entries that did come, until each range fits. */
#include <stdlib.h>

#include "base/text.h"
#include "base/words.h"
#include "identity/directory_private.h"

enum { PAGE_ENTRIES = 500, UUID_CHARS = 36, CUT = 1 };

struct pager {
    struct ldap_link *link;
    const struct ldap_search *search;
    bool unpaged;   /* The server refuses pages. */
    json_t *uuids;  /* Of the search at hand. */
    size_t entries; /* Likewise. */
};

static int take_entry(struct pager *p, LDAPMessage *entry)
{
    char *dn = ldap_get_dn(p->link->ldap, entry), uuid[VALUE_MAX];
    int rc = 0;

    p->entries++;
    if (entry_value(p->link, entry, "entryUUID", uuid).size == UUID_CHARS &&
        strspn(text_lower(uuid), "0123456789abcdef-") == UUID_CHARS &&
        json_array_size(p->uuids) < DIRECTORY_ENTRIES_MAX)
        json_array_append_new(p->uuids, json_string(uuid));
    if (dn && strlen(dn) < VALUE_MAX && http_valid_utf8(slice_str(dn)))
        rc = p->search->take(p->search->arg, entry, dn);
    ldap_memfree(dn);
    return rc;
}

static int take_page(struct pager *p, LDAPMessage *result, struct berval *ret_cookie)
{
    LDAP *ldap = p->link->ldap;
    LDAPControl **controls = NULL;
    ber_int_t estimate;
    int rc = 0;

    for (LDAPMessage *entry = ldap_first_entry(ldap, result); entry && rc == 0;
         entry = ldap_next_entry(ldap, entry))
        rc = take_entry(p, entry);
    ldap_parse_result(ldap, result, NULL, NULL, NULL, NULL, &controls, 0);
    LDAPControl *paged = ldap_control_find(LDAP_CONTROL_PAGEDRESULTS, controls, NULL);
    if (paged && ldap_parse_pageresponse_control(ldap, paged, &estimate, ret_cookie) != LDAP_SUCCESS &&
        rc == 0)
        rc = link_failed(p->link, p->search->what, LDAP_DECODING_ERROR);
    ldap_controls_free(controls);
    return rc ? rc : link_check_time(p->link);
}

static int ask_page(struct pager *p, const char *filter, struct berval *cookie, LDAPMessage **ret_result)
{
    LDAPControl *controls[2] = {NULL, NULL};
    const struct ldap_query query = {p->link->access->directory->base_dn,
                                     filter,
                                     LDAP_SCOPE_SUBTREE,
                                     LDAP_NO_LIMIT,
                                     p->search->attributes,
                                     controls};
    int code = LDAP_SUCCESS;

    if (!p->unpaged)
        code = ldap_create_page_control(p->link->ldap, PAGE_ENTRIES, cookie, 0, &controls[0]);
    if (code == LDAP_SUCCESS)
        code = link_search(p->link, &query, ret_result);
    ldap_control_free(controls[0]);
    return code;
}

/* 0, CUT or an error. */
static int search_pages(struct pager *p, const char *filter)
{
    struct berval cookie = {0};
    int rc = 0;

    json_array_clear(p->uuids);
    p->entries = 0;
    do {
        LDAPMessage *result = NULL;
        int code = ask_page(p, filter, &cookie, &result);

        if (code == LDAP_ADMINLIMIT_EXCEEDED && !p->unpaged) {
            p->unpaged = true;
            ldap_msgfree(result);
            code = ask_page(p, filter, &cookie, &result);
        }
        ber_memfree(cookie.bv_val);
        cookie = (struct berval){0};
        if (code == LDAP_SUCCESS || code == LDAP_SIZELIMIT_EXCEEDED)
            rc = take_page(p, result, &cookie);
        else
            rc = link_failed(p->link, p->search->what, code);
        if (rc == 0 && code == LDAP_SIZELIMIT_EXCEEDED)
            rc = CUT;
        ldap_msgfree(result);
    } while (rc == 0 && cookie.bv_len);
    ber_memfree(cookie.bv_val);
    return rc;
}

static int cannot_split(struct pager *p)
{
    return error_set(
        p->link->err, -E_UNAVAILABLE,
        "%s: the server's size limit cuts the answer; raise it for the bind DN, or let that search "
        "by entryUUID",
        p->search->what);
}

/* Adds three smaller ranges. Entries tend to come in the order of their UUIDs, so the last one that came is a bound. */
static int split(struct pager *p, const json_t *range, json_t *ranges)
{
    size_t count = json_array_size(p->uuids);

    if (count < 2)
        return cannot_split(p);
    const char **sorted = calloc(count, sizeof *sorted);
    if (!sorted)
        return error_set(p->link->err, -ENOMEM, "no memory");
    for (size_t i = 0; i < count; i++)
        sorted[i] = json_string_value(json_array_get(p->uuids, i));
    qsort(sorted, count, sizeof *sorted, texts_compare);
    const char *bounds[] = {json_text_of(range, "above"), sorted[(count - 1) / 2], sorted[count - 1],
                            json_text_of(range, "to")};
    int rc = strcmp(bounds[0], bounds[1]) < 0 && strcmp(bounds[1], bounds[2]) < 0 ? 0 : cannot_split(p);
    for (size_t i = 0; i < 3 && rc == 0; i++)
        if (json_array_append_new(ranges, json_pack("{s:s, s:s}", "above", bounds[i], "to", bounds[i + 1])))
            rc = error_set(p->link->err, -ENOMEM, "no memory");
    free(sorted);
    return rc;
}

static int search_range(struct pager *p, const json_t *range)
{
    const char *base = p->search->filter;
    json_t *filter =
        json_sprintf("(&%s%s%s(!(entryUUID<=%s))(entryUUID<=%s))", base[0] == '(' ? "" : "(", base,
                     base[0] == '(' ? "" : ")", json_text_of(range, "above"), json_text_of(range, "to"));
    int rc =
        filter ? search_pages(p, json_string_value(filter)) : error_set(p->link->err, -ENOMEM, "no memory");

    json_decref(filter);
    return rc;
}

static int search_ranges(struct pager *p)
{
    json_t *all = json_pack("{s:s, s:s}", "above", "00000000-0000-0000-0000-000000000000", "to",
                            "ffffffff-ffff-ffff-ffff-ffffffffffff");
    json_t *ranges = json_array();
    size_t at_least = p->entries, found = 0;
    int rc = split(p, all, ranges);

    for (size_t i = 0; rc == 0 && i < json_array_size(ranges); i++) {
        rc = search_range(p, json_array_get(ranges, i));
        if (rc == CUT)
            rc = split(p, json_array_get(ranges, i), ranges);
        else
            found += p->entries;
    }
    json_decref(all);
    json_decref(ranges);
    /* A server that cannot order UUIDs answers each range with nothing. */
    return rc == 0 && found < at_least ? cannot_split(p) : rc;
}

int search_all(struct ldap_link *link, const struct ldap_search *search)
{
    struct pager p = {.link = link, .search = search, .uuids = json_array()};
    int rc = search_pages(&p, search->filter);

    if (rc == CUT)
        rc = search_ranges(&p);
    json_decref(p.uuids);
    return rc;
}
