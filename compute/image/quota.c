/* compute/image/quota.c - how many images a project may have, and how much room they may take: Keystone's limits of the service glance
 * (identity_limit()), with the names that Glance gives them. What is used is counted from the records.
 *
 * Nobody says beforehand how long an upload will be. So one that begins within the limit may end beyond it; then it is the last one. */
#include "compute/image/private.h"
#include "proxy/rest/over_quota.h"

static const char *const names[GLANCE_QUOTAS] = {
    [GLANCE_ROOM] = "image_size_total", [GLANCE_STAGING] = "image_stage_total",
    [GLANCE_IMAGES] = "image_count_total", [GLANCE_UPLOADING] = "image_count_uploading",
};

static int64_t count(const Rs__GlanceImage *i, enum glance_quota quota)
{
    switch (quota) {
    case GLANCE_ROOM: return i->size * (int64_t)i->n_copies;
    case GLANCE_STAGING: return i->staged ? i->size : 0;
    case GLANCE_IMAGES: return 1;
    default: return rest_is_word("saving uploading importing", slice_str(i->status)) || (i->import && !i->import->over);
    }
}

static void count_image(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__GlanceImage *image = (const Rs__GlanceImage *)record;

    for (enum glance_quota q = 0; q < GLANCE_QUOTAS; q++)
        mirror_add(adder, count(image, q), "%s %s", names[q], image->owner);
}

static int64_t used(const struct glance *g, const char *project, enum glance_quota quota)
{
    static const struct mirror_counter usage = { IMAGE, count_image };
    int64_t                            sum = mirror_sum(&g->rest.mirror, &usage, "%s %s", names[quota], project);

    return quota == GLANCE_ROOM || quota == GLANCE_STAGING ? glance_mib(sum) : sum;
}

void glance_usage(const struct glance *g, const char *project, int64_t *ret_images, int64_t *ret_mib)
{
    *ret_images = used(g, project, GLANCE_IMAGES);
    *ret_mib = used(g, project, GLANCE_ROOM);
}

static int64_t limit_of(const struct glance *g, const char *project, enum glance_quota quota)
{
    return identity_limit(g->options.identity, "glance", project, names[quota]);
}

bool glance_room(const struct glance *g, const char *project, enum glance_quota quota, int64_t more)
{
    int64_t limit = limit_of(g, project, quota);
    return limit < 0 || used(g, project, quota) + more <= limit;
}

int glance_claim(struct rest_call *call, const char *project, enum glance_quota quota, int64_t more)
{
    const struct glance *g = glance_of(call);

    if (glance_room(g, project, quota, more))
        return 0;
    rest_over_quota(call, names[quota], used(g, project, quota), limit_of(g, project, quota), more);
    return rest_fail(call, 413, "Quota exceeded for %s: the project has %lld, and may have %lld.", names[quota],
                     (long long)used(g, project, quota), (long long)limit_of(g, project, quota));
}

int glance_info_usage(struct rest_call *call)
{
    const struct glance *g = glance_of(call);
    json_t              *usage = json_object();

    for (enum glance_quota q = 0; q < GLANCE_QUOTAS; q++)
        json_object_set_new(usage, names[q], json_pack("{s:I, s:I}", "limit", (json_int_t)limit_of(g, call->project, q), "usage",
                                                       (json_int_t)used(g, call->project, q)));
    return rest_answer_one(call, "usage", usage);
}
