/* proxy/iam/iam_absent.c - see iam_absent.h. */
#include "proxy/iam/iam_absent.h"

#include "proxy/iam/iam.h"

int iam_no_login_profile(struct aws_call *c)
{
    const Rs__IamEntity *user = NULL;
    int rc = iam_target(c, IAM_USER, &user);

    return rc != 0 ? rc : aws_error(c, 404, "NoSuchEntity", "The user has no login profile.");
}

static const char *element_of(const char *operation)
{
    if (strcmp(operation, "ListSigningCertificates") == 0)
        return "Certificates";
    if (strcmp(operation, "ListInstanceProfilesForRole") == 0)
        return "InstanceProfiles";
    return operation + strlen("List");
}

int iam_list_none(struct aws_call *c)
{
    struct text xml = {.limit = AWS_REPLY_MAX};
    const Rs__IamEntity *entity = NULL;
    int rc = c->op->kind == IAM_KINDS ? iam_may(c, "*", NULL) : iam_target(c, c->op->kind, &entity);

    if (rc != 0)
        return rc;
    aws_result_begin(c, &xml);
    xml_open(&xml, element_of(c->op->name));
    xml_close(&xml, element_of(c->op->name));
    xml_leaf_bool(&xml, "IsTruncated", false);
    return aws_result_reply(c, &xml);
}
