/* proxy/iam/iam_tag.c - tags of users, roles, policies and providers; lists inside of records. */
#include <strings.h>

#include "proxy/iam/iam.h"

/* --- Lists of texts in a record. --- */

/* --- Tags. --- */

struct tagging {
    struct aws_call *c;
    Rs__IamTag     **tags;
    char           **keys;
    size_t           count;
};

static int add_tags(void *arg, struct arena *arena, Rs__IamEntity *entity)
{
    const struct tagging *t = arg;
    Rs__IamTag          **all = arena_array(arena, Rs__IamTag *, entity->n_tags + t->count + 1);
    size_t                count = 0;

    if (!all)
        return -ENOMEM;
    for (size_t i = 0; i < entity->n_tags; i++) {
        bool replaced = false;
        for (size_t k = 0; k < t->count; k++)
            replaced |= strcasecmp(entity->tags[i]->key, t->tags[k]->key) == 0;
        if (!replaced)
            all[count++] = entity->tags[i];
    }
    for (size_t k = 0; k < t->count; k++)
        all[count++] = t->tags[k];
    if (count > IAM_TAGS_MAX)
        return aws_error(t->c, 409, "LimitExceeded", "There can be %d tags.", IAM_TAGS_MAX);
    entity->tags = all;
    entity->n_tags = count;
    return 0;
}

int iam_tag(struct aws_call *c)
{
    struct tagging t = { .c = c };
    const char    *id;
    int            rc = iam_target_id(c, &id);

    if (rc == 0)
        rc = iam_tags(c, "Tags", IAM_TAGS_MAX, &t.tags, &t.count);
    return rc ? rc : iam_edit_reply(c, id, NULL, add_tags, &t);
}

static int drop_tags(void *arg, struct arena *arena, Rs__IamEntity *entity)
{
    const struct tagging *t = arg;
    size_t                kept = 0;

    (void)arena;
    for (size_t i = 0; i < entity->n_tags; i++) {
        bool dropped = false;
        for (size_t k = 0; k < t->count; k++)
            dropped |= strcasecmp(entity->tags[i]->key, t->keys[k]) == 0;
        if (!dropped)
            entity->tags[kept++] = entity->tags[i];
    }
    entity->n_tags = kept;
    return 0;
}

int iam_untag(struct aws_call *c)
{
    struct tagging t = { .c = c };
    const char    *id;
    int            rc = iam_target_id(c, &id);

    if (rc == 0)
        rc = iam_texts(c, "TagKeys", IAM_TAG_KEY_MAX, IAM_TAGS_MAX, &t.keys, &t.count);
    return rc ? rc : iam_edit_reply(c, id, NULL, drop_tags, &t);
}

/* At most IAM_TAGS_MAX: always one page. */
int iam_list_tags(struct aws_call *c)
{
    struct text          xml = { .limit = AWS_REPLY_MAX };
    const Rs__IamEntity *entity;
    const char          *id;
    int                  rc = iam_target_id(c, &id);

    entity = rc == 0 ? iam_get(c->aws->identity, id) : NULL;
    if (!entity)
        return rc ? rc : iam_missing(c, c->op->kind, iam_given(c));
    aws_result_begin(c, &xml);
    if (entity->n_tags)
        iam_write_tags(&xml, entity->tags, entity->n_tags);
    else
        text_lit(&xml, "<Tags/>");
    xml_leaf_bool(&xml, "IsTruncated", false);
    return aws_result_reply(c, &xml);
}
