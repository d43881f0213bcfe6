/* An event in AWS's "event message structure"; see notify.h. */
#include <ctype.h>
#include <stdio.h>

#include "base/hex.h"
#include "proxy/s3/notify.h"

static void member(struct text *json, const char *before, struct slice value)
{
    text_add(json, slice_str(before));
    text_json(json, value);
}

/* As an HTML form would encode it, but for the slashes. */
static void encoded_key(struct text *json, struct slice key)
{
    text_lit(json, "\"");
    for (size_t i = 0; i < key.size; i++) {
        uint8_t byte = key.data[i];
        char escape[] = {'%', HEX_UPPER[byte >> 4], HEX_UPPER[byte & 15]};
        if (byte == ' ')
            text_lit(json, "+");
        else if (isalnum(byte) || (byte && strchr("-_.*/", byte)))
            text_add(json, slice_of(&byte, 1));
        else
            text_add(json, slice_of(escape, sizeof escape));
    }
    text_lit(json, "\"");
}

static void object_member(struct text *json, const Rs__Event *event)
{
    char sequencer[17];

    text_lit(json, "\"object\":{\"key\":");
    encoded_key(json, pb_slice(event->key));
    if (event->etag.len) {
        text_lit(json, ",\"size\":");
        text_number(json, event->size);
        member(json, ",\"eTag\":", pb_slice(event->etag));
    }
    if (event->version.len)
        member(json, ",\"versionId\":", pb_slice(event->version));
    snprintf(sequencer, sizeof sequencer, "%016llX", (unsigned long long)event->sequencer);
    member(json, ",\"sequencer\":", slice_str(sequencer));
    text_lit(json, "}");
}

static void bucket_member(struct text *json, const Rs__Event *event)
{
    struct slice owner = pb_slice(event->account);
    char arn[sizeof "arn:aws:s3:::" + CONTAINER_NAME_MAX];

    if (slice_starts(owner, SLICE("AUTH_")))
        owner = slice_from(owner, strlen("AUTH_"));
    snprintf(arn, sizeof arn, "arn:aws:s3:::%.*s", SLICE_ARG(pb_slice(event->bucket)));
    member(json, "\"bucket\":{\"name\":", pb_slice(event->bucket));
    member(json, ",\"ownerIdentity\":{\"principalId\":", owner);
    member(json, "},\"arn\":", slice_str(arn));
    text_lit(json, "}");
}

/* The two members that MinIO has beside the records. */
static void minio_members(struct text *json, const Rs__Event *event, const char *name)
{
    char text[CONTAINER_NAME_MAX + OBJECT_NAME_MAX + 2];

    snprintf(text, sizeof text, "s3:%s", name);
    member(json, "\"EventName\":", slice_str(text));
    snprintf(text, sizeof text, "%.*s/%.*s", SLICE_ARG(pb_slice(event->bucket)),
             SLICE_ARG(pb_slice(event->key)));
    member(json, ",\"Key\":", slice_str(text));
    text_lit(json, ",");
}

void notify_message(struct text *json, const Rs__Event *event, const char *region)
{
    const char *name = event->type < EVENT_TYPES ? event_type_names[event->type] : "Unknown";
    char time[TIME_ISO_MAX];

    time_iso(event->time_us, time);
    memcpy(time + strlen("2026-01-31T12:00:00.123"), "Z", 2);
    text_lit(json, "{");
    if (event->minio)
        minio_members(json, event, name);
    member(json,
           "\"Records\":[{\"eventVersion\":", event->type <= EVENT_MARKER ? SLICE("2.1") : SLICE("2.3"));
    member(json, ",\"eventSource\":\"aws:s3\",\"awsRegion\":", slice_str(region));
    member(json, ",\"eventTime\":", slice_str(time));
    member(json, ",\"eventName\":", slice_str(name));
    member(json, ",\"userIdentity\":{\"principalId\":", pb_slice(event->principal));
    member(json, "},\"requestParameters\":{\"sourceIPAddress\":", slice_str(event->address));
    member(json, "},\"responseElements\":{\"x-amz-request-id\":", slice_str(event->request));
    member(json, ",\"x-amz-id-2\":", slice_str(event->request));
    member(json, "},\"s3\":{\"s3SchemaVersion\":\"1.0\",\"configurationId\":", pb_slice(event->rule));
    text_lit(json, ",");
    bucket_member(json, event);
    text_lit(json, ",");
    object_member(json, event);
    text_lit(json, "}");
    if (event->type == EVENT_TRANSITION) {
        member(json, ",\"lifecycleEventData\":{\"transitionEventData\":{\"destinationStorageClass\":",
               event->storage_class.len ? pb_slice(event->storage_class) : SLICE("STANDARD"));
        text_lit(json, "}}");
    }
    text_lit(json, "}]}");
}
