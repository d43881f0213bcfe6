/* proxy/iam/iam_provider.c - OpenID Connect providers, whose tokens AssumeRoleWithWebIdentity takes. */
#include <strings.h>

#include "proxy/iam/iam.h"

/* "https://host[:port]/path"; the name is what follows the scheme. */
static int read_url(struct aws_call *c, const char **ret_name, bool *ret_plain)
{
    const char *url;
    int         rc = iam_text(c, "Url", IAM_ANY, IAM_URL_MAX, true, &url);

    if (rc)
        return rc;
    *ret_plain = strncasecmp(url, "http://", 7) == 0;
    if (!*ret_plain && strncasecmp(url, "https://", 8) != 0)
        return aws_error(c, 400, "InvalidInput", "The URL must begin with https:// or http://.");
    *ret_name = url + (*ret_plain ? 7 : 8);
    if ((*ret_name)[0] == 0 || (*ret_name)[0] == '/' || strpbrk(*ret_name, " ?#@%\"<>\\"))
        return aws_error(c, 400, "InvalidInput", "The URL must have a host, and no query, fragment, user or escapes.");
    return 0;
}

static int read_thumbprints(struct aws_call *c, char ***ret, size_t *ret_count)
{
    int rc = iam_texts(c, "ThumbprintList", IAM_THUMBPRINT_CHARS, IAM_THUMBPRINTS_MAX, ret, ret_count);

    for (size_t i = 0; rc == 0 && i < *ret_count; i++)
        if (strlen((*ret)[i]) != IAM_THUMBPRINT_CHARS)
            rc = aws_error(c, 400, "ValidationError", "1 validation error detected: a thumbprint has %d characters.",
                           IAM_THUMBPRINT_CHARS);
    return rc;
}

int iam_create_provider(struct aws_call *c)
{
    struct text   xml = { .limit = AWS_REPLY_MAX };
    Rs__IamEntity provider = RS__IAM_ENTITY__INIT;
    const char   *name = NULL;
    bool          plain = false;
    int           rc = read_url(c, &name, &plain);

    if (rc == 0)
        rc = iam_may(c, arena_printf(c->arena, "arn:aws:iam::%s:oidc-provider/%s",
                                     iam_arn_account(c->aws->identity, c->who->project_id), name), NULL);
    if (rc == 0)
        rc = iam_texts(c, "ClientIDList", IAM_CLIENT_MAX, IAM_CLIENTS_MAX, &provider.clients, &provider.n_clients);
    if (rc == 0)
        rc = read_thumbprints(c, &provider.thumbprints, &provider.n_thumbprints);
    if (rc == 0)
        rc = iam_tags(c, "Tags", IAM_TAGS_MAX, &provider.tags, &provider.n_tags);
    if (rc)
        return rc;
    provider.account = (char *)(uintptr_t)c->who->project_id;
    provider.name = (char *)(uintptr_t)name;
    provider.path = (char *)(uintptr_t)"/";
    provider.plain_http = plain;
    rc = iam_create(c->aws->identity, c->arena, IAM_PROVIDER, &provider);
    if (rc)
        return iam_fail(c, rc, IAM_PROVIDER, name);
    aws_result_begin(c, &xml);
    xml_leaf(&xml, "OpenIDConnectProviderArn", slice_str(iam_arn(c->arena, &provider)));
    iam_write_tags(&xml, provider.tags, provider.n_tags);
    return aws_result_reply(c, &xml);
}

static void write_texts(struct text *xml, const char *element, char *const *list, size_t count)
{
    xml_open(xml, element);
    for (size_t i = 0; i < count; i++)
        xml_leaf(xml, "member", slice_str(list[i]));
    xml_close(xml, element);
}

int iam_get_provider(struct aws_call *c)
{
    struct text          xml = { .limit = AWS_REPLY_MAX };
    const Rs__IamEntity *provider;
    int                  rc = iam_target(c, IAM_PROVIDER, &provider);

    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    /* As AWS, which knows no other scheme than https and leaves it out. */
    xml_leaf(&xml, "Url", slice_str(arena_printf(c->arena, "%s%s", provider->plain_http ? "http://" : "", provider->name)));
    write_texts(&xml, "ClientIDList", provider->clients, provider->n_clients);
    write_texts(&xml, "ThumbprintList", provider->thumbprints, provider->n_thumbprints);
    xml_leaf_time(&xml, "CreateDate", (uint64_t)provider->created_s * 1000000);
    iam_write_tags(&xml, provider->tags, provider->n_tags);
    return aws_result_reply(c, &xml);
}

int iam_list_providers(struct aws_call *c)
{
    struct text           xml = { .limit = AWS_REPLY_MAX };
    const Rs__IamEntity **list;
    size_t                count;
    int                   rc = iam_may(c, "*", NULL);

    if (rc == 0)
        rc = iam_sorted(c, IAM_PROVIDER, &list, &count);
    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    xml_open(&xml, "OpenIDConnectProviderList");
    for (size_t i = 0; i < count; i++) {
        xml_open(&xml, "member");
        xml_leaf(&xml, "Arn", slice_str(iam_arn(c->arena, list[i])));
        xml_close(&xml, "member");
    }
    xml_close(&xml, "OpenIDConnectProviderList");
    return aws_result_reply(c, &xml);
}

/* --- Changes. --- */

struct provider_edit {
    struct aws_call *c;
    const char      *client;
    char           **thumbprints;
    size_t           count;
};

static int add_client(void *arg, struct arena *arena, Rs__IamEntity *provider)
{
    const struct provider_edit *e = arg;

    if (texts_have(provider->clients, provider->n_clients, e->client))
        return 0;
    if (provider->n_clients == IAM_CLIENTS_MAX)
        return aws_error(e->c, 409, "LimitExceeded", "A provider can have %d client ids.", IAM_CLIENTS_MAX);
    return texts_add(arena, &provider->clients, &provider->n_clients, e->client);
}

/* Removing one that is not there is no error at AWS either. */
static int remove_client(void *arg, struct arena *arena, Rs__IamEntity *provider)
{
    const struct provider_edit *e = arg;

    (void)arena;
    (void)texts_drop(provider->clients, &provider->n_clients, e->client);
    return 0;
}

static int set_thumbprints(void *arg, struct arena *arena, Rs__IamEntity *provider)
{
    const struct provider_edit *e = arg;

    (void)arena;
    provider->thumbprints = e->thumbprints;
    provider->n_thumbprints = e->count;
    return 0;
}

WAITS static int change_client(struct aws_call *c, iam_edit_fn edit)
{
    struct provider_edit e = { .c = c };
    const char          *id;
    int                  rc = iam_text(c, "ClientID", IAM_ANY, IAM_CLIENT_MAX, true, &e.client);

    if (rc == 0)
        rc = iam_target_id(c, &id);
    return rc ? rc : iam_edit_reply(c, id, NULL, edit, &e);
}

int iam_add_client(struct aws_call *c)
{
    return change_client(c, add_client);
}

int iam_remove_client(struct aws_call *c)
{
    return change_client(c, remove_client);
}

int iam_update_thumbprints(struct aws_call *c)
{
    struct provider_edit e = { .c = c };
    const char          *id;
    int                  rc = read_thumbprints(c, &e.thumbprints, &e.count);

    if (rc == 0)
        rc = iam_target_id(c, &id);
    return rc ? rc : iam_edit_reply(c, id, NULL, set_thumbprints, &e);
}
