/* GET /info: the features and limits of this API, under the names of Swift's middleware. */
#include <stdlib.h>

#include <jansson.h>

#include "proxy/object/manifest.h"
#include "proxy/swift/sync.h"
#include "proxy/swift/bulk.h"

/* As AWS documents them for S3. */
enum { S3_PAGE_MAX = 1000, S3_DELETES_MAX = 1000 };

static json_t *policies(const struct call *c)
{
    const struct policy *policy, *preferred = object_service_policy(c->os, SLICE_NONE);
    json_t *list = json_array();

    for (uint32_t i = 0; (policy = object_service_policy_at(c->os, i)) != NULL; i++)
        if (!policy->deprecated)
            json_array_append_new(list,
                                  json_pack("{ss ss so*}", "name", policy->name, "aliases", policy->name,
                                            "default", policy == preferred ? json_true() : NULL));
    return list;
}

static json_t *digests(void)
{
    return json_pack("[sss]", "sha1", "sha256", "sha512");
}

static json_t *core_section(const struct call *c)
{
    return json_pack(
        "{ss s[ss] sb sb sb so sI si si si si si si si si si si si}", "version", "2.30.1",
        "valid_api_versions", "v1", "v1.0", "account_autocreate", true, "allow_account_management", false,
        "strict_cors_mode", true, "policies", policies(c), "max_file_size", (json_int_t)OBJECT_SIZE_MAX,
        "account_listing_limit", LIST_LIMIT_MAX, "container_listing_limit", LIST_LIMIT_MAX,
        "extra_header_count", 0, "max_account_name_length", ACCOUNT_NAME_MAX, "max_container_name_length",
        CONTAINER_NAME_MAX, "max_object_name_length", OBJECT_NAME_MAX, "max_header_size", HEADER_VALUE_MAX,
        "max_meta_count", META_COUNT_MAX, "max_meta_name_length", META_NAME_MAX, "max_meta_overall_size",
        META_TOTAL_MAX, "max_meta_value_length", META_VALUE_MAX);
}

static json_t *document(const struct call *c)
{
    const struct {
        const char *name;
        json_t *value;
    } sections[] = {
        {"swift", core_section(c)},
        {"account_quotas", json_object()},
        {"bulk_delete", json_pack("{si si}", "max_deletes_per_request", BULK_DELETES_MAX,
                                  "max_failed_deletes", BULK_FAILURES_MAX)},
        {"bulk_upload", json_pack("{si si}", "max_containers_per_extraction", EXTRACT_CONTAINERS_MAX,
                                  "max_failed_extractions", BULK_FAILURES_MAX)},
        {"container_quotas", json_object()},
        {"container_sync", sync_info(c)},
        {"crossdomain", json_object()},
        {"dlo", json_pack("{si}", "max_segments", DLO_SEGMENTS_MAX)},
        {"domain_remap", json_pack("{sn}", "default_reseller_prefix")},
        {"etag_quoter", json_pack("{sb}", "enable_by_default", false)},
        {"formpost", json_pack("{so}", "allowed_digests", digests())},
        {"object_versioning", json_object()},
        {"s3api", json_pack("{sb sb si si si si si}", "allow_multipart_uploads", true, "s3_acl", true,
                            "max_bucket_listing", S3_PAGE_MAX, "max_parts_listing", S3_PAGE_MAX,
                            "max_multi_delete_objects", S3_DELETES_MAX, "max_upload_part_num",
                            PART_NUMBER_MAX, "min_segment_size", PART_SIZE_MIN)},
        {"slo", json_pack("{sb si si si si}", "allow_async_delete", true, "min_segment_size", 1,
                          "max_manifest_segments", MANIFEST_SEGMENTS_MAX, "max_manifest_size",
                          MANIFEST_BYTES_MAX, "yield_frequency", HEARTBEAT_INTERVAL_S)},
        {"staticweb", json_object()},
        {"symlink", json_pack("{sb si}", "static_links", true, "symloop_max", SYMLINK_HOPS_MAX)},
        {"tempauth", json_pack("{sb}", "account_acls", true)},
        {"tempurl", json_pack("{s[sssss] so s[] s[s] s[s] s[s]}", "methods", "GET", "HEAD", "PUT", "POST",
                              "DELETE", "allowed_digests", digests(), "incoming_allow_headers",
                              "incoming_remove_headers", "x-timestamp", "outgoing_allow_headers",
                              "x-object-meta-public-*", "outgoing_remove_headers", "x-object-meta-*")},
        {"versioned_writes",
         json_pack("{s[ss]}", "allowed_flags", "x-versions-location", "x-history-location")},
    };
    json_t *root = json_object();
    bool failed = false;

    for (size_t i = 0; i < sizeof sections / sizeof *sections; i++)
        failed |= json_object_set_new(root, sections[i].name, sections[i].value) != 0;
    if (failed) {
        json_decref(root);
        return NULL;
    }
    if (!c->swift->domain_count)
        json_object_del(root, "domain_remap");
    return root;
}

int info_call(struct call *c)
{
    struct http_request *rq = c->rq;
    struct slice origin = http_header(rq, "Origin");

    rq->action = "info";
    if (slice_equal(rq->method, SLICE("OPTIONS"))) {
        http_reply_begin(rq, 200);
        http_reply_header(rq, "Allow", SLICE("GET, HEAD, OPTIONS"));
        return http_reply_empty(rq);
    }
    if (!rq->head && !slice_equal(rq->method, SLICE("GET")))
        return 405;
    if (http_query(rq, "swiftinfo_sig").size || http_query(rq, "swiftinfo_expires").size) {
        c->why = "swiftinfo_sig is not supported: /info has no admin section.";
        return 403;
    }
    json_t *root = document(c);
    char *text = json_dumps(root, JSON_COMPACT);
    json_decref(root);
    if (!text)
        return -ENOMEM;
    http_reply_begin(rq, 200);
    if (origin.size) {
        http_reply_header(rq, "Access-Control-Allow-Origin", origin);
        http_reply_header(rq, "Access-Control-Expose-Headers", SLICE("x-trans-id"));
    }
    http_reply_body(rq, "application/json; charset=UTF-8", slice_str(text));
    free(text);
    return 0;
}
