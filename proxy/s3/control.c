/* proxy/s3/control.c - see control.h. They are the same tags as those of ?tagging. */
#include "proxy/s3/control.h"

#include "proxy/aws/xml.h"
#include "proxy/s3/config.h"
#include "proxy/s3/docs.h"

#define TAGS_PATH "/v20180820/tags/arn:aws:s3:::"

enum { REQUEST_BYTES_MAX = 256 * 1024 };

/* The Tag elements of the bucket; NULL: it has none. */
static int stored_tags(struct s3_call *c, const struct container *container, const struct xml_node **ret_tags)
{
    struct slice document = container_document(container, S3_DOC_TAGGING);
    struct xml_node *root = NULL;
    int rc = document.size ? xml_parse(c->arena, document, "Tagging", &root, &c->err) : 0;

    *ret_tags = xml_child(xml_child(root, "TagSet"), "Tag");
    return rc;
}

static struct slice part_of(const struct xml_node *tag, const char *name)
{
    const struct xml_node *part = xml_child(tag, name);

    return part ? part->text : SLICE("");
}

static void write_tag(struct text *xml, const struct xml_node *tag)
{
    xml_open(xml, "Tag");
    xml_leaf(xml, "Key", part_of(tag, "Key"));
    xml_leaf(xml, "Value", part_of(tag, "Value"));
    xml_close(xml, "Tag");
}

WAITS static int list_tags(struct s3_call *c, struct container *container, void *arg)
{
    struct text xml = {.limit = S3_REPLY_MAX};
    const struct xml_node *tag;
    int rc = stored_tags(c, container, &tag);

    (void)arg;
    if (rc != 0)
        return rc;
    xml_begin(&xml, "ListTagsForResourceResult");
    xml_open(&xml, "Tags");
    for (; tag; tag = xml_again(tag))
        write_tag(&xml, tag);
    xml_close(&xml, "Tags");
    xml_close(&xml, "ListTagsForResourceResult");
    return s3_reply_document(c, &xml);
}

static bool is_named(const struct s3_call *c, const struct xml_node *added, struct slice key)
{
    for (const struct xml_node *tag = added; tag; tag = xml_again(tag))
        if (slice_equal(part_of(tag, "Key"), key))
            return true;
    for (uint32_t i = 0; !added && i < c->rq->query_count; i++)
        if (slice_equal(c->rq->query[i].name, SLICE("tagKeys")) && slice_equal(c->rq->query[i].value, key))
            return true;
    return false;
}

/* 'added' NULL: the tags that the query names go. */
WAITS static int change_tags(struct s3_call *c, struct container *container, const struct xml_node *added)
{
    struct text xml = {.limit = REQUEST_BYTES_MAX};
    const struct xml_node *tag;
    Rs__MetaItem **tags;
    size_t count = 0;
    int rc = stored_tags(c, container, &tag);

    if (rc != 0)
        return rc;
    xml_begin(&xml, "Tagging");
    xml_open(&xml, "TagSet");
    for (; tag; tag = xml_again(tag))
        if (!is_named(c, added, part_of(tag, "Key")))
            write_tag(&xml, tag);
    for (tag = added; tag; tag = xml_again(tag))
        write_tag(&xml, tag);
    xml_close(&xml, "TagSet");
    xml_close(&xml, "Tagging");
    rc = xml.failed ? s3_error(c, S3_MAX_MESSAGE_LENGTH_EXCEEDED)
                    : docs_tagging_parse(c->arena, text_slice(&xml), TAGS_BUCKET_MAX, &tags, &count, &c->err);
    if (rc == 0)
        rc = config_store_document(c, container, S3_DOC_TAGGING, count ? text_slice(&xml) : SLICE_NONE);
    text_done(&xml);
    return rc != 0 ? rc : s3_reply_empty(c, 204);
}

WAITS static int add_tags(struct s3_call *c, struct container *container, void *arg)
{
    struct config_body *body = arg;
    struct xml_node *root;
    int rc = config_body(c, body, REQUEST_BYTES_MAX);

    if (rc == 0)
        rc = xml_parse(c->arena, body->bytes, "TagResourceRequest", &root, &c->err);
    if (rc != 0)
        return rc;
    if (!xml_fits(root, "Tags") || !xml_fits(root->child, "Tag+"))
        return s3_error(c, S3_MALFORMED_XML);
    return change_tags(c, container, root->child->child);
}

WAITS static int remove_tags(struct s3_call *c, struct container *container, void *arg)
{
    (void)arg;
    return change_tags(c, container, NULL);
}

#define OPERATION(name, method, action, fn)                                                                  \
    {                                                                                                        \
        name, S3_BUCKET, method, NULL, NULL, S3_DO_##action, S3_DO_##action, NULL, fn                        \
    }

static const struct s3_operation operations[] = {
    OPERATION("ListTagsForResource", "GET", LIST_TAGS_FOR_RESOURCE, list_tags),
    OPERATION("TagResource", "POST", TAG_RESOURCE, add_tags),
    OPERATION("UntagResource", "DELETE", UNTAG_RESOURCE, remove_tags),
};

bool s3_control_route(struct s3_call *c)
{
    if (!slice_starts(c->rq->path, SLICE(TAGS_PATH)))
        return false;
    struct slice bucket = slice_from(c->rq->path, strlen(TAGS_PATH));
    if (bucket.size == 0 || bucket.size > CONTAINER_NAME_MAX || memchr(bucket.data, '/', bucket.size))
        return false;
    for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++) {
        if (!slice_equal(c->rq->method, slice_str(operations[i].method)))
            continue;
        c->op = &operations[i];
        c->rq->action = c->op->name;
        c->bucket = bucket;
        c->key = SLICE_NONE;
        return true;
    }
    return false;
}
