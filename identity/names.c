/* identity/names.c - see names.h. */
#include "identity/names.h"

#include "base/http/subject.h"
#include "identity/private.h"

const struct mirror *identity_records(struct identity *identity)
{
    return &identity->model;
}

void identity_name_caller(struct http_request *rq, const struct identity_context *who)
{
    if (who->principal != IDENTITY_KEYSTONE)
        http_subject_set(rq,
                         (struct http_subject){
                             .caller = arena_printf(&rq->arena, IDENTITY_IAM_PREFIX "%s", who->user_name)});
}

const char *identity_user_name(struct identity *identity, const char *id)
{
    const Rs__IdentityUser *user = model_user(&identity->model, id);

    return user ? user->name : NULL;
}

void identity_note_failed_login(struct identity *identity, struct http_request *rq,
                                const struct identity_login *login)
{
    const char *id = arena_str(&rq->arena, login->user_id), *name = arena_str(&rq->arena, login->user_name);
    const char *domain =
        login->user_domain.size ? arena_str(&rq->arena, login->user_domain) : (const char *)"default";

    if (!id || !name || !domain)
        return;
    domain = identity_domain_id(identity, domain);
    if (!id[0] && domain)
        id = model_id_of_name(&identity->model, "user", domain, name);
    if (id && identity_user_name(identity, id))
        http_subject_set(rq, (struct http_subject){.id = id});
}
