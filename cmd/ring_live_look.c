/* cmd/ring_live_look.c - `ring dispersion` and `ring lookup` on a live cluster.
 *
 * The node sends its ring files, and the code for offline files does the rest. */
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/hex.h"
#include "cmd/node/operator.h"
#include "cmd/ring_private.h"
#include "ring/tolerance.h"

enum { ID_BYTES = 16 /* Of a blob or a shard: what live rings hash. */ };

struct query {
    const char *data, *ring, *key;
    uint64_t partition, handoffs;
    bool json;
};

/* Prints what it has to say of one ring, or with 'query->json' adds it to 'object'. */
typedef int (*ring_visitor)(const struct query *query, struct ring *ring, json_t *object, struct error *err);

static int decode_ring(const json_t *file, struct ring **ret_ring, struct error *err)
{
    size_t room = json_string_length(file) + 1, size = 0;
    uint8_t *bytes = malloc(room);

    if (!bytes)
        return error_set(err, -ENOMEM, "no memory for a ring");
    int rc = base64url_decode(bytes, room, slice_of(json_string_value(file), room - 1), &size)
                 ? error_set(err, -E_CORRUPT, "the node sent no ring")
                 : ring_parse(slice_of(bytes, size), ret_ring, err);
    free(bytes);
    return rc;
}

static int visit_rings(const struct cli_command *command, const struct query *query, ring_visitor visit)
{
    json_t *request = json_pack("{s:s*}", "ring", query->ring), *answer = NULL;
    struct error err = {0};
    int rc = operator_call(query->data, "GET", "/rings/files", request, &answer, &err);
    const json_t *rings = json_object_get(answer, "rings");

    for (size_t i = 0; rc == 0 && i < json_array_size(rings); i++) {
        json_t *object = json_array_get(rings, i);
        struct ring *ring = NULL;

        rc = decode_ring(json_object_get(object, "file"), &ring, &err);
        json_object_del(object, "file");
        if (rc == 0 && !query->json)
            printf("%s%s: ", i ? "\n" : "", json_string_value(json_object_get(object, "name")));
        if (rc == 0)
            rc = visit(query, ring, object, &err);
        ring_unref(ring);
    }
    if (rc == 0 && query->json) {
        json_dumpf(answer, stdout, JSON_INDENT(2) | JSON_REAL_PRECISION(12));
        putchar('\n');
    }
    json_decref(request);
    json_decref(answer);
    return rc ? ring_failed(command, &err) : 0;
}

/* Of the assignments that serve now, measured against the best that the drives allow. */
static int report_of(const struct ring *ring, struct builder_report *ret, struct error *err)
{
    struct builder *builder = NULL;
    int rc = builder_of_ring(ring, &builder, err);

    if (rc == 0)
        rc = builder_set_overload(builder, BUILDER_OVERLOAD_AUTO, err);
    if (rc == 0)
        rc = builder_report(builder, ret, err);
    builder_free(builder);
    return rc;
}

static int show_dispersion(const struct query *query, struct ring *ring, json_t *object, struct error *err)
{
    unsigned losses = (unsigned)json_integer_value(json_object_get(object, "losses"));
    struct ring_tolerance t = ring_tolerance(ring, losses, NULL);
    struct builder_report report;
    uint32_t undispersed = 0;
    int rc = report_of(ring, &report, err);

    if (rc)
        return rc;
    rc = ring_undispersed(ring, &undispersed);
    if (rc)
        return error_set(err, rc, "cannot judge the dispersion: %s", error_text(rc));
    if (query->json) {
        json_t *more = json_pack("{s:f, s:f, s:i, s:i, s:i, s:i, s:i, s:{s:i, s:i, s:i, s:i}}", "dispersion",
                                 report.dispersion, "overload_needed", report.overload_needed, "same_region",
                                 (int)report.same_region, "same_zone", (int)report.same_zone, "same_host",
                                 (int)report.same_host, "same_device", (int)report.same_device,
                                 "undispersed_partitions", (int)undispersed, "tolerates", "drives",
                                 (int)t.domains[RING_DRIVE], "hosts", (int)t.domains[RING_HOST], "zones",
                                 (int)t.domains[RING_ZONE], "regions", (int)t.domains[RING_REGION]);
        return json_object_update_new(object, more) ? error_set(err, -ENOMEM, "no memory") : 0;
    }
    ring_print_dispersion(&report);
    printf("tolerated losses: drives %u, hosts %u, zones %u, regions %u\n", t.domains[RING_DRIVE],
           t.domains[RING_HOST], t.domains[RING_ZONE], t.domains[RING_REGION]);
    if (undispersed)
        printf("WARNING: %u partitions could be better dispersed; fix: ringstack ring disperse\n",
               undispersed);
    return 0;
}

int ring_live_dispersion(int argc, char **argv)
{
    struct query query = {.data = "data"};
    const struct cli_option options[] = {
        RING_LIVE_OPTIONS(query), {"json", CLI_BOOL, NULL, "print JSON", &query.json, 0, 0}, CLI_END};
    const struct cli_command command = {"ringstack ring dispersion",
                                        "Show how a live cluster's replicas are spread over failure domains.",
                                        NULL,
                                        0,
                                        0,
                                        options};
    int status = cli_parse(&command, argc, argv, NULL);

    return status >= 0 ? status : visit_rings(&command, &query, show_dispersion);
}

static int show_partition(const struct query *query, struct ring *ring, json_t *object, struct error *err)
{
    uint64_t partition = query->partition;
    uint8_t id[ID_BYTES];

    if (query->key && hex_decode_lower(id, sizeof id, slice_str(query->key)))
        partition = ring_partition(ring, slice_of(id, sizeof id));
    if (partition >= ring_partitions(ring))
        return error_set(err, -EINVAL, "partitions are 0..%u", ring_partitions(ring) - 1);
    ring_describe_partition(ring, (uint32_t)partition, (unsigned)query->handoffs,
                            query->json ? object : NULL);
    return 0;
}

int ring_live_lookup(int argc, char **argv)
{
    struct query query = {.data = "data", .partition = UINT64_MAX, .handoffs = 3};
    const struct cli_option options[] = {
        RING_LIVE_OPTIONS(query),
        {"partition", CLI_U64, "N", "look up this partition instead of an id", &query.partition, 0,
         UINT32_MAX},
        {"handoffs", CLI_U64, "N", "number of handoff devices to list (default: 3)", &query.handoffs, 0,
         RING_HANDOFF_MAX},
        {"json", CLI_BOOL, NULL, "print JSON", &query.json, 0, 0},
        CLI_END};
    const struct cli_command command = {
        "ringstack ring lookup",
        "Show a live cluster's devices for a partition, or for the id of a blob or shard.",
        "[ID]",
        0,
        1,
        options};
    uint8_t id[ID_BYTES];
    int operands, status = cli_parse(&command, argc, argv, &operands);

    if (status >= 0)
        return status;
    if ((query.partition == UINT64_MAX) == (operands == 0))
        return cli_usage(&command, "give either ID or --partition N");
    query.key = operands ? argv[1] : NULL;
    if (query.key && !hex_decode_lower(id, sizeof id, slice_str(query.key)))
        return cli_usage(&command,
                         "'%s' is not an id of 32 hexadecimal digits; data is not placed by its name",
                         query.key);
    return visit_rings(&command, &query, show_partition);
}
