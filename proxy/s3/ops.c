/* proxy/s3/ops.c - the S3 API as data: from level, method and subresource to the operation.
 *
 * A row without a function is answered 501 NotImplemented. Order matters within a level and method: rows with a
 * query parameter or header come before the plain one. */
#include "proxy/s3/explain.h"
#include "proxy/s3/call.h"

#define OBJECT(name, method, query, header, action, version_action, ...) \
    { name, S3_OBJECT, method, query, header, S3_DO_##action, S3_DO_##version_action, .fn = __VA_ARGS__ }
#define BUCKET(name, method, query, action, ...) \
    { name, S3_BUCKET, method, query, NULL, S3_DO_##action, S3_DO_##action, .fn = __VA_ARGS__ }
#define IN_BUCKET(fn) NULL, .in_bucket = fn

const struct s3_operation s3_operations[] = {
    /* Objects: GET and HEAD. */
    OBJECT("GetObjectAttributes", "GET", "attributes", NULL, GET_OBJECT_ATTRIBUTES,
           GET_OBJECT_VERSION_ATTRIBUTES, s3_get_object_attributes),
    OBJECT("GetObjectAcl", "GET", "acl", NULL, GET_OBJECT_ACL, GET_OBJECT_VERSION_ACL, IN_BUCKET(s3_get_object_acl)),
    OBJECT("GetObjectTagging", "GET", "tagging", NULL, GET_OBJECT_TAGGING, GET_OBJECT_VERSION_TAGGING,
           IN_BUCKET(s3_get_object_tagging)),
    OBJECT("GetObjectRetention", "GET", "retention", NULL, GET_OBJECT_RETENTION, GET_OBJECT_RETENTION,
           IN_BUCKET(s3_get_object_retention)),
    OBJECT("GetObjectLegalHold", "GET", "legal-hold", NULL, GET_OBJECT_LEGAL_HOLD, GET_OBJECT_LEGAL_HOLD,
           IN_BUCKET(s3_get_object_legal_hold)),
    OBJECT("GetObjectTorrent", "GET", "torrent", NULL, GET_OBJECT_TORRENT, GET_OBJECT_VERSION_TORRENT, NULL),
    OBJECT("ListParts", "GET", "uploadId", NULL, LIST_MULTIPART_UPLOAD_PARTS, LIST_MULTIPART_UPLOAD_PARTS,
           IN_BUCKET(s3_list_parts)),
    OBJECT("GetObject", "GET", NULL, NULL, GET_OBJECT, GET_OBJECT_VERSION, s3_get_object),
    OBJECT("HeadObject", "HEAD", NULL, NULL, GET_OBJECT, GET_OBJECT_VERSION, s3_get_object),
    /* Objects: PUT. */
    OBJECT("PutObjectAcl", "PUT", "acl", NULL, PUT_OBJECT_ACL, PUT_OBJECT_VERSION_ACL, s3_put_object_acl),
    OBJECT("PutObjectTagging", "PUT", "tagging", NULL, PUT_OBJECT_TAGGING, PUT_OBJECT_VERSION_TAGGING,
           s3_put_object_tagging),
    OBJECT("PutObjectRetention", "PUT", "retention", NULL, PUT_OBJECT_RETENTION, PUT_OBJECT_RETENTION,
           s3_put_object_retention),
    OBJECT("PutObjectLegalHold", "PUT", "legal-hold", NULL, PUT_OBJECT_LEGAL_HOLD, PUT_OBJECT_LEGAL_HOLD,
           s3_put_object_legal_hold),
    OBJECT("UploadPartCopy", "PUT", "uploadId", "x-amz-copy-source", PUT_OBJECT, PUT_OBJECT, s3_upload_part_copy),
    OBJECT("UploadPart", "PUT", "uploadId", NULL, PUT_OBJECT, PUT_OBJECT, s3_upload_part),
    OBJECT("CopyObject", "PUT", NULL, "x-amz-copy-source", PUT_OBJECT, PUT_OBJECT, s3_copy_object),
    OBJECT("PutObject", "PUT", NULL, NULL, PUT_OBJECT, PUT_OBJECT, s3_put_object),
    /* Objects: POST and DELETE. */
    OBJECT("CreateMultipartUpload", "POST", "uploads", NULL, PUT_OBJECT, PUT_OBJECT, IN_BUCKET(s3_create_upload)),
    OBJECT("CompleteMultipartUpload", "POST", "uploadId", NULL, PUT_OBJECT, PUT_OBJECT, s3_complete_upload),
    OBJECT("RestoreObject", "POST", "restore", NULL, RESTORE_OBJECT, RESTORE_OBJECT, NULL),
    OBJECT("SelectObjectContent", "POST", "select", NULL, GET_OBJECT, GET_OBJECT, NULL),
    OBJECT("AbortMultipartUpload", "DELETE", "uploadId", NULL, ABORT_MULTIPART_UPLOAD,
           ABORT_MULTIPART_UPLOAD, IN_BUCKET(s3_abort_upload)),
    OBJECT("DeleteObjectTagging", "DELETE", "tagging", NULL, DELETE_OBJECT_TAGGING,
           DELETE_OBJECT_VERSION_TAGGING, s3_delete_object_tagging),
    OBJECT("DeleteObject", "DELETE", NULL, NULL, DELETE_OBJECT, DELETE_OBJECT_VERSION, s3_delete_object),

    /* Buckets: GET and HEAD. */
    BUCKET("GetBucketAcl", "GET", "acl", GET_BUCKET_ACL, IN_BUCKET(s3_get_bucket_acl)),
    BUCKET("GetBucketVersioning", "GET", "versioning", GET_BUCKET_VERSIONING, IN_BUCKET(s3_get_bucket_versioning)),
    BUCKET("GetBucketTagging", "GET", "tagging", GET_BUCKET_TAGGING, s3_get_bucket_tagging),
    BUCKET("GetBucketPolicyStatus", "GET", "policyStatus", GET_BUCKET_POLICY_STATUS, IN_BUCKET(s3_get_bucket_policy_status)),
    BUCKET("GetBucketPolicy", "GET", "policy", GET_BUCKET_POLICY, s3_get_bucket_policy),
    BUCKET("GetBucketCors", "GET", "cors", GET_BUCKET_CORS, s3_get_bucket_cors),
    BUCKET("GetBucketLifecycleConfiguration", "GET", "lifecycle", GET_LIFECYCLE_CONFIGURATION, s3_get_bucket_lifecycle),
    BUCKET("GetBucketOwnershipControls", "GET", "ownershipControls", GET_BUCKET_OWNERSHIP_CONTROLS, s3_get_bucket_ownership),
    BUCKET("GetPublicAccessBlock", "GET", "publicAccessBlock", GET_BUCKET_PUBLIC_ACCESS_BLOCK, s3_get_public_access_block),
    BUCKET("GetBucketEncryption", "GET", "encryption", GET_ENCRYPTION_CONFIGURATION, s3_get_bucket_encryption),
    BUCKET("GetObjectLockConfiguration", "GET", "object-lock", GET_BUCKET_OBJECT_LOCK_CONFIGURATION, IN_BUCKET(s3_get_object_lock_config)),
    BUCKET("GetBucketRequestPayment", "GET", "requestPayment", GET_BUCKET_REQUEST_PAYMENT, IN_BUCKET(s3_get_request_payment)),
    BUCKET("GetBucketLocation", "GET", "location", GET_BUCKET_LOCATION, IN_BUCKET(s3_get_bucket_location)),
    BUCKET("GetBucketLogging", "GET", "logging", GET_BUCKET_LOGGING, s3_get_bucket_logging),
    BUCKET("GetBucketNotificationConfiguration", "GET", "notification", GET_BUCKET_NOTIFICATION, IN_BUCKET(s3_get_bucket_notification)),
    BUCKET("GetBucketReplication", "GET", "replication", GET_REPLICATION_CONFIGURATION, IN_BUCKET(s3_get_bucket_replication)),
    BUCKET("GetBucketWebsite", "GET", "website", GET_BUCKET_WEBSITE, s3_get_bucket_website),
    BUCKET("GetBucketAccelerateConfiguration", "GET", "accelerate", GET_ACCELERATE_CONFIGURATION, NULL),
    BUCKET("GetBucketAnalyticsConfiguration", "GET", "analytics", GET_ANALYTICS_CONFIGURATION, NULL),
    BUCKET("GetBucketInventoryConfiguration", "GET", "inventory", GET_INVENTORY_CONFIGURATION, NULL),
    BUCKET("GetBucketMetricsConfiguration", "GET", "metrics", GET_METRICS_CONFIGURATION, NULL),
    BUCKET("GetBucketIntelligentTieringConfiguration", "GET", "intelligent-tiering",
           GET_INTELLIGENT_TIERING, NULL),
    BUCKET("ListMultipartUploads", "GET", "uploads", LIST_BUCKET_MULTIPART_UPLOADS, IN_BUCKET(s3_list_uploads)),
    BUCKET("ListObjectVersions", "GET", "versions", LIST_BUCKET_VERSIONS, s3_list_versions),
    BUCKET("ListObjects", "GET", NULL, LIST_BUCKET, s3_list_objects),
    BUCKET("HeadBucket", "HEAD", NULL, LIST_BUCKET, IN_BUCKET(s3_head_bucket)),
    /* Buckets: PUT. */
    BUCKET("PutBucketAcl", "PUT", "acl", PUT_BUCKET_ACL, IN_BUCKET(s3_put_bucket_acl)),
    BUCKET("PutBucketVersioning", "PUT", "versioning", PUT_BUCKET_VERSIONING, IN_BUCKET(s3_put_bucket_versioning)),
    BUCKET("PutBucketTagging", "PUT", "tagging", PUT_BUCKET_TAGGING, s3_put_bucket_tagging),
    BUCKET("PutBucketPolicy", "PUT", "policy", PUT_BUCKET_POLICY, s3_put_bucket_policy),
    BUCKET("PutBucketCors", "PUT", "cors", PUT_BUCKET_CORS, s3_put_bucket_cors),
    BUCKET("PutBucketLifecycleConfiguration", "PUT", "lifecycle", PUT_LIFECYCLE_CONFIGURATION, s3_put_bucket_lifecycle),
    BUCKET("PutBucketOwnershipControls", "PUT", "ownershipControls", PUT_BUCKET_OWNERSHIP_CONTROLS, s3_put_bucket_ownership),
    BUCKET("PutPublicAccessBlock", "PUT", "publicAccessBlock", PUT_BUCKET_PUBLIC_ACCESS_BLOCK, s3_put_public_access_block),
    BUCKET("PutBucketEncryption", "PUT", "encryption", PUT_ENCRYPTION_CONFIGURATION, s3_put_bucket_encryption),
    BUCKET("PutObjectLockConfiguration", "PUT", "object-lock", PUT_BUCKET_OBJECT_LOCK_CONFIGURATION, IN_BUCKET(s3_put_object_lock_config)),
    BUCKET("PutBucketRequestPayment", "PUT", "requestPayment", PUT_BUCKET_REQUEST_PAYMENT, IN_BUCKET(s3_put_request_payment)),
    BUCKET("PutBucketLogging", "PUT", "logging", PUT_BUCKET_LOGGING, s3_put_bucket_logging),
    BUCKET("PutBucketNotificationConfiguration", "PUT", "notification", PUT_BUCKET_NOTIFICATION, IN_BUCKET(s3_put_bucket_notification)),
    BUCKET("PutBucketReplication", "PUT", "replication", PUT_REPLICATION_CONFIGURATION, IN_BUCKET(s3_put_bucket_replication)),
    BUCKET("PutBucketWebsite", "PUT", "website", PUT_BUCKET_WEBSITE, s3_put_bucket_website),
    BUCKET("PutBucketAccelerateConfiguration", "PUT", "accelerate", PUT_ACCELERATE_CONFIGURATION, NULL),
    BUCKET("PutBucketAnalyticsConfiguration", "PUT", "analytics", PUT_ANALYTICS_CONFIGURATION, NULL),
    BUCKET("PutBucketInventoryConfiguration", "PUT", "inventory", PUT_INVENTORY_CONFIGURATION, NULL),
    BUCKET("PutBucketMetricsConfiguration", "PUT", "metrics", PUT_METRICS_CONFIGURATION, NULL),
    BUCKET("PutBucketIntelligentTieringConfiguration", "PUT", "intelligent-tiering",
           PUT_INTELLIGENT_TIERING, NULL),
    BUCKET("CreateBucket", "PUT", NULL, CREATE_BUCKET, s3_create_bucket),
    /* Buckets: POST and DELETE. */
    BUCKET("DeleteObjects", "POST", "delete", DELETE_OBJECT, s3_delete_objects),
    BUCKET("PostBucketLogging", "POST", "logging", PUT_BUCKET_LOGGING, s3_post_bucket_logging),
    BUCKET("PostObject", "POST", NULL, PUT_OBJECT, s3_post_object),
    BUCKET("DeleteBucketTagging", "DELETE", "tagging", PUT_BUCKET_TAGGING, s3_delete_bucket_tagging),
    BUCKET("DeleteBucketPolicy", "DELETE", "policy", DELETE_BUCKET_POLICY, s3_delete_bucket_policy),
    BUCKET("DeleteBucketCors", "DELETE", "cors", PUT_BUCKET_CORS, s3_delete_bucket_cors),
    BUCKET("DeleteBucketLifecycle", "DELETE", "lifecycle", PUT_LIFECYCLE_CONFIGURATION, s3_delete_bucket_lifecycle),
    BUCKET("DeleteBucketOwnershipControls", "DELETE", "ownershipControls", PUT_BUCKET_OWNERSHIP_CONTROLS,
           s3_delete_bucket_ownership),
    BUCKET("DeletePublicAccessBlock", "DELETE", "publicAccessBlock", PUT_BUCKET_PUBLIC_ACCESS_BLOCK, s3_delete_public_access_block),
    BUCKET("DeleteBucketEncryption", "DELETE", "encryption", PUT_ENCRYPTION_CONFIGURATION, s3_delete_bucket_encryption),
    BUCKET("DeleteBucketReplication", "DELETE", "replication", PUT_REPLICATION_CONFIGURATION, IN_BUCKET(s3_delete_bucket_replication)),
    BUCKET("DeleteBucketWebsite", "DELETE", "website", DELETE_BUCKET_WEBSITE, s3_delete_bucket_website),
    BUCKET("DeleteBucketAnalyticsConfiguration", "DELETE", "analytics", PUT_ANALYTICS_CONFIGURATION, NULL),
    BUCKET("DeleteBucketInventoryConfiguration", "DELETE", "inventory", PUT_INVENTORY_CONFIGURATION, NULL),
    BUCKET("DeleteBucketMetricsConfiguration", "DELETE", "metrics", PUT_METRICS_CONFIGURATION, NULL),
    BUCKET("DeleteBucketIntelligentTieringConfiguration", "DELETE", "intelligent-tiering",
           PUT_INTELLIGENT_TIERING, NULL),
    BUCKET("DeleteBucket", "DELETE", NULL, DELETE_BUCKET, IN_BUCKET(s3_delete_bucket)),

    /* The service. POST is for other services (proxy/aws). */
    { "GetAccessExplanation", S3_SERVICE, "GET", "explain-access", NULL, S3_DO_NOTHING, S3_DO_NOTHING, .fn = s3_explain_access },
    { "ListBuckets", S3_SERVICE, "GET", NULL, NULL, S3_DO_LIST_ALL_MY_BUCKETS, S3_DO_NOTHING, .fn = s3_list_buckets },
};
const size_t s3_operation_count = sizeof s3_operations / sizeof *s3_operations;
