/* admin/backup/recover/disaster_room.c - see disaster.h: whether the data of a recovery fits on this cluster's drives. */
#include <math.h>

#include "base/json.h"
#include "admin/backup/recover/disaster_private.h"
#include "admin/proxy_call.h"
#include "cluster/ring_report.h"

#define OVERHEAD 1.05 /* Maps, journals, checksums and padding. */
#define REPORTED_MAX 1e18

struct policy_room {
    double needed_bytes, free_bytes; /* Before copies and parity. */
};

static void add_needs(const struct cloud *cloud, json_t *needs, struct policy_room *rooms)
{
    for (void *at = json_object_iter(needs); at; at = json_object_iter_next(needs, at)) {
        const struct policy *policy = disaster_policy(cloud, json_object_iter_key(at));

        assert(policy->index < POLICIES_MAX);
        rooms[policy->index].needed_bytes +=
            fmax(json_number_value(json_object_iter_value(at)), 0) * OVERHEAD;
    }
}

static int measure_free(const struct cloud *cloud, uint32_t index, double *ret_bytes, struct error *err)
{
    const struct policy *policy = &cloud->plan->policies[index];
    const struct ring *ring = cloud->rings->object[index];
    struct ring_drives drives = cloud_ring_drives(cloud);
    json_t *capacity = ring ? ring_report_capacity(ring, policy, &drives) : NULL;
    bool known = json_is_object(capacity);

    for (uint32_t i = 0; known && i < cloud->plan->device_count; i++) {
        uint16_t id = cloud->plan->devices[i].id;

        known = !ring_device(ring, id) || !drives.up(drives.ctx, id) || cloud->detector->room[i].total_bytes;
    }
    *ret_bytes = (double)json_number_of(capacity, "free_data_bytes");
    json_decref(capacity);
    return known ? 0
                 : error_set(err, -E_UNAVAILABLE,
                             "the drives of policy %s have not told their free space yet", policy->name);
}

/* Policies on the same drives take each other's room, so their shares add up. */
static double share_taken(const struct cloud *cloud, const struct policy_room *rooms, uint32_t index)
{
    double sum = 0;

    for (uint32_t i = 0; i < cloud->plan->policy_count; i++)
        if (rooms[i].needed_bytes > 0 &&
            ring_shares_drive(cloud->rings->object[index], cloud->rings->object[i]))
            sum += rooms[i].needed_bytes / fmax(rooms[i].free_bytes, 1);
    return sum;
}

static json_int_t round_up(double number)
{
    return (json_int_t)ceil(fmin(number, REPORTED_MAX));
}

int disaster_call_room(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const json_t *needs = json_object_get(request, "needs");
    struct policy_room rooms[POLICIES_MAX] = {0};
    bool fits = true;
    int rc = proxy_call_begin(cloud, err);

    if (rc)
        return rc;
    for (size_t i = 0; i < json_array_size(needs); i++)
        add_needs(cloud, json_array_get(needs, i), rooms);
    cloud_ask_own_drives(cloud);
    for (uint32_t i = 0; i < cloud->plan->policy_count; i++)
        if (rooms[i].needed_bytes > 0 && (rc = measure_free(cloud, i, &rooms[i].free_bytes, err)) != 0)
            return rc;
    json_t *policies = json_array();
    for (uint32_t i = 0; i < cloud->plan->policy_count; i++) {
        const struct policy *policy = &cloud->plan->policies[i];

        if (rooms[i].needed_bytes <= 0)
            continue;
        double share = share_taken(cloud, rooms, i);
        fits &= share <= 1;
        json_array_append_new(
            policies,
            json_pack("{s:s, s:I, s:I, s:I, s:I}", "name", policy->name, "needed_bytes",
                      round_up(rooms[i].needed_bytes), "raw_bytes",
                      round_up(rooms[i].needed_bytes * policy_fragments(policy) / policy->k), "free_bytes",
                      round_up(rooms[i].free_bytes), "percent", round_up(100 * share)));
    }
    *ret_answer = json_pack("{s:b, s:o}", "fits", fits, "policies", policies);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}
