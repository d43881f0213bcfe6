/* compute/image/member_api.c - /images/ID/members: projects that a shared image is shown to, and whether they want to see it. */
#include "base/array.h"
#include "compute/image/private.h"

static json_t *show(const Rs__GlanceImage *image, const Rs__GlanceMember *m)
{
    return json_pack("{s:s, s:s, s:s, s:o, s:o, s:s}", "image_id", image->id, "member_id", m->project_id, "status", m->status, "created_at",
                     rest_short_time(m->created_at), "updated_at", rest_short_time(m->updated_at), "schema", "/v2/schemas/member");
}

static bool owns(const struct rest_call *call, const Rs__GlanceImage *image)
{
    return call->admin || strcmp(image->owner, call->project) == 0;
}

/* A copy, whoever may change what of it. */
static Rs__GlanceImage *open_image(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = glance_find(call, call->param[0]);
    if (*ret_record == NULL)
        return NULL;
    if (strcmp(IMAGE_OF(*ret_record)->visibility, "shared") != 0) {
        rest_fail(call, 403, "Only shared images have members.");
        return NULL;
    }
    return rest_copy(call, *ret_record);
}

/* Members see themselves only. NULL: call->status is 404. */
static Rs__GlanceMember *find_member(struct rest_call *call, const Rs__GlanceImage *image, const char *id, size_t *ret_at)
{
    for (size_t i = 0; i < image->n_members; i++) {
        if (strcmp(image->members[i]->project_id, id) != 0 || !(owns(call, image) || strcmp(id, call->project) == 0))
            continue;
        *ret_at = i;
        return image->members[i];
    }
    rest_fail(call, 404, "%.100s not found in the member list of the image %s.", id, image->id);
    return NULL;
}

int glance_member_list(struct rest_call *call)
{
    const struct mirror_record *record;
    const Rs__GlanceImage      *image = open_image(call, &record);
    json_t                     *members = image ? json_array() : NULL;

    if (image == NULL)
        return call->status;
    for (size_t i = 0; i < image->n_members; i++)
        if (owns(call, image) || strcmp(image->members[i]->project_id, call->project) == 0)
            json_array_append_new(members, show(image, image->members[i]));
    return rest_answer(call, json_pack("{s:o, s:s}", "members", members, "schema", "/v2/schemas/members"));
}

int glance_member_show(struct rest_call *call)
{
    const struct mirror_record *record;
    const Rs__GlanceImage      *image = open_image(call, &record);
    size_t                      at;
    const Rs__GlanceMember     *m = image ? find_member(call, image, call->param[1], &at) : NULL;

    if (m)
        return rest_answer(call, show(image, m));
    return call->status == 403 ? rest_fail(call, 404, "%s", "Only shared images have members.") : call->status;
}

int glance_member_add(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceImage            *image = open_image(call, &record);
    char                       *id = rest_text(call, "member");
    Rs__GlanceMember           *m = image ? arena_new(call->arena, Rs__GlanceMember) : NULL;

    if (image == NULL)
        return call->status;
    if (!owns(call, image))
        return rest_fail(call, 403, "Not allowed to create members for image %s.", image->id);
    if (glance_is_member(image, id, NULL))
        return rest_fail(call, 409, "Member %s is duplicated for image %s", id, image->id);
    if (image->n_members >= GLANCE_MEMBERS_MAX)
        return rest_fail(call, 413, "The limit has been exceeded on the number of allowed image members for this image. Maximum: %d", GLANCE_MEMBERS_MAX);
    if (m == NULL || ARRAY_APPEND(call->arena, image->members, image->n_members, m))
        return -ENOMEM;
    rs__glance_member__init(m);
    m->project_id = id;
    m->status = "pending";
    m->created_at = m->updated_at = rest_now_us(call);
    txn_replace(call->txn, record, &image->base);   /* The image itself did not change. */
    return rest_answer(call, show(image, m));
}

int glance_member_update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceImage            *image = open_image(call, &record);
    size_t                      at;

    if (image == NULL)
        return call->status;
    if (!call->admin && strcmp(image->owner, call->project) == 0)   /* It is the other side's word. */
        return rest_fail(call, 403, "Not allowed to update members for image %s.", image->id);
    Rs__GlanceMember *m = find_member(call, image, call->param[1], &at);
    if (m == NULL)
        return call->status;
    m->status = rest_text(call, "status");
    m->updated_at = rest_now_us(call);
    txn_replace(call->txn, record, &image->base);
    return rest_answer(call, show(image, m));
}

int glance_member_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceImage            *image = open_image(call, &record);
    size_t                      at;

    if (image == NULL)
        return call->status;
    if (!owns(call, image))
        return rest_fail(call, 403, "Not allowed to delete members for image %s.", image->id);
    if (find_member(call, image, call->param[1], &at) == NULL)
        return call->status;
    image->members[at] = image->members[--image->n_members];
    txn_replace(call->txn, record, &image->base);
    return 0;
}
