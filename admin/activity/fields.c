/* admin/activity/fields.c - see fields.h. Texts and bytes are secret unless shown.c lists them. */
#include "admin/activity/fields.h"

#include <float.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "admin/activity/shown.h"
#include "base/json.h"
#include "base/text.h"
#include "proto/event.pb-c.h"
#include "proto/object.pb-c.h"
#include "proto/replication.pb-c.h"
#include "proxy/object/object.h"
#include "proxy/s3/acl.h"

#define PEM_KEY "PRIVATE KEY-----"

enum { PATH_BYTES = 256, TEXT_BYTES_MAX = 1024 * 1024, DEPTH_MAX = 8 };

/* clang-format off */
/* Fields that every write changes. */
static const char *const routine[] = {
    "created_at", "updated_at", "created_us", "modified_us", "state_us", "created_s", "changed_s", "revision",
    "request_id", "valid_until_us", "tokens_after_us", NULL};
/* Parts of the names that users choose for secret metadata, as in "temp-url-key". */
static const char *const secret_name_parts[] = {
    "pass", "pwd", "secret", "token", "key", "credential", "auth", "sealed", "webhook", "heartbeat", "url", "private",
    "psk", "seed", "user_data", "user-data", "userdata", NULL};

/* The documents of a bucket that are no text. */
static const struct {
    const char *path;
    const ProtobufCMessageDescriptor *type;
} packed_documents[] = {
    {"documents.acl", &rs__acl__descriptor},
    {"documents.logging", &rs__log_settings__descriptor},
    {"documents.notification", &rs__event_rules__descriptor},
    {"documents.replication", &rs__replication_rules__descriptor},
    {0}};

/* Numbers that stand for words. */
static const struct {
    const char *type, *field, *words[ACL_FULL_CONTROL + 1];
} codes[] = {
    {"Grant", "grantee", {[ACL_USER] = "user", [ACL_ALL_USERS] = "AllUsers",
                          [ACL_AUTHENTICATED_USERS] = "AuthenticatedUsers", [ACL_LOG_DELIVERY] = "LogDelivery"}},
    {"Grant", "permission", {[ACL_READ] = "READ", [ACL_WRITE] = "WRITE", [ACL_READ_ACP] = "READ_ACP",
                             [ACL_WRITE_ACP] = "WRITE_ACP", [ACL_FULL_CONTROL] = "FULL_CONTROL"}},
    {"ContainerConfig", "versioning", {[VERSIONING_OFF] = "off", [VERSIONING_ENABLED] = "enabled",
                                       [VERSIONING_SUSPENDED] = "suspended"}},
    {"ContainerConfig", "lock_mode", {[LOCK_NONE] = "none", [LOCK_GOVERNANCE] = "GOVERNANCE",
                                      [LOCK_COMPLIANCE] = "COMPLIANCE"}},
    {0}};
/* clang-format on */

static bool has_part(const char *name, const char *const *parts)
{
    while (*parts && !strcasestr(name, *parts))
        parts++;
    return *parts != NULL;
}

static void add_secret(json_t *fields, const char *path, struct slice bytes)
{
    if (bytes.size)
        json_object_set_new_nocheck(fields, path,
                                    json_integer((json_int_t)XXH3_64bits(bytes.data, bytes.size)));
}

/* Does the text have "scheme://user:password@host", or a key in PEM? */
static bool holds_secret(struct slice text)
{
    bool in_authority = false, has_colon = false;

    if (!text.data)
        return false;
    for (size_t i = 0; i < text.size; i++) {
        if (slice_starts(slice_from(text, i), SLICE("://"))) {
            in_authority = true;
            has_colon = false;
            i += strlen("//");
        } else if (text.data[i] == '@' && in_authority && has_colon) {
            return true;
        } else {
            has_colon |= text.data[i] == ':';
            in_authority &= !strchr("/ \"\n", text.data[i]);
        }
    }
    return memmem(text.data, text.size, PEM_KEY, strlen(PEM_KEY)) != NULL;
}

void fields_add_text(json_t *fields, const char *path, struct slice text)
{
    if (!text.data || !text.size)
        return;
    if (memchr(text.data, 0, text.size))
        add_secret(fields, path, text);
    else
        json_object_set_new_nocheck(fields, path, json_stringn_nocheck((const char *)text.data, text.size));
}

static const char *join_path(char out[PATH_BYTES], const char *path, struct slice name)
{
    if (snprintf(out, PATH_BYTES, "%s%s%.*s", path, path[0] ? "." : "", SLICE_ARG(name)) < 0)
        out[0] = '\0';
    return out;
}

/* --- One value of a message. --- */

struct value {
    const ProtobufCMessage *message;
    const ProtobufCFieldDescriptor *field;
    const void *at;
};

static size_t count_values(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    const void *quantifier = (const char *)message + field->quantifier_offset;

    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return *(const size_t *)quantifier;
    return !(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) || *(const uint32_t *)quantifier == field->id;
}

static size_t size_of_type(ProtobufCType type)
{
    switch (type) {
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return sizeof(uint64_t);
    default:
        return sizeof(uint32_t);
    }
}

static struct value value_at(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field, size_t i)
{
    const char *at = (const char *)message + field->offset;

    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        at = *(const char *const *)(const void *)at + i * size_of_type(field->type);
    return (struct value){message, field, at};
}

static bool is_text(const ProtobufCFieldDescriptor *field)
{
    return field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_BYTES;
}

static struct slice text_of(struct value v)
{
    if (v.field->type == PROTOBUF_C_TYPE_BYTES)
        return pb_slice(*(const ProtobufCBinaryData *)v.at);
    return slice_str(*(const char *const *)v.at);
}

static bool is_secret(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    return is_text(field) && !shown_field(message->descriptor, field);
}

static int64_t integer_of(struct value v)
{
    if (size_of_type(v.field->type) == sizeof(int64_t))
        return *(const int64_t *)v.at;
    if (v.field->type == PROTOBUF_C_TYPE_UINT32 || v.field->type == PROTOBUF_C_TYPE_FIXED32)
        return *(const uint32_t *)v.at;
    return *(const int32_t *)v.at;
}

/* NULL: the number has no word. */
static const char *word_of(struct value v, int64_t number)
{
    if (v.field->type == PROTOBUF_C_TYPE_BOOL)
        return number ? "true" : "false";
    if (v.field->type == PROTOBUF_C_TYPE_ENUM) {
        const ProtobufCEnumValue *named =
            protobuf_c_enum_descriptor_get_value(v.field->descriptor, (int)number);

        return named ? named->name : NULL;
    }
    for (size_t i = 0; codes[i].type && number >= 0 && number <= ACL_FULL_CONTROL; i++)
        if (strcmp(codes[i].field, v.field->name) == 0 &&
            strcmp(codes[i].type, v.message->descriptor->short_name) == 0)
            return codes[i].words[number];
    return NULL;
}

static void write_value(struct text *out, struct value v)
{
    char number[32];

    if (is_text(v.field)) {
        text_add(out, text_of(v));
        return;
    }
    const char *word = word_of(v, integer_of(v));
    if (v.field->type == PROTOBUF_C_TYPE_DOUBLE)
        snprintf(number, sizeof number, "%g", *(const double *)v.at);
    else if (v.field->type == PROTOBUF_C_TYPE_FLOAT)
        snprintf(number, sizeof number, "%g", (double)*(const float *)v.at);
    else
        snprintf(number, sizeof number, "%" PRId64, integer_of(v));
    text_add(out, slice_str(word ? word : number));
}

/* --- Messages. Their nesting is bounded by DEPTH_MAX. --- */

struct walk {
    json_t *fields;
    bool zeros;
    int depth;
};

static void add_message(struct walk w, const char *path, const ProtobufCMessage *message);

static void add_values(struct walk w, const char *path, const ProtobufCMessage *message,
                       const ProtobufCFieldDescriptor *field, bool secret)
{
    struct text text = {.limit = TEXT_BYTES_MAX};

    for (size_t i = 0; i < count_values(message, field); i++) {
        struct value v = value_at(message, field, i);

        if (!w.zeros && field->label != PROTOBUF_C_LABEL_REPEATED && !is_text(field) && !integer_of(v))
            break;
        if (i)
            text_lit(&text, ", ");
        write_value(&text, v);
    }
    secret |= strstr(field->name, "url") && holds_secret(text_slice(&text));
    (secret ? add_secret : fields_add_text)(w.fields, path, text_slice(&text));
    text_done(&text);
}

/* False: the value is no packed document. */
static bool add_document(struct walk w, const char *path, struct value v) // NOLINT(misc-no-recursion)
{
    size_t i = 0;
    struct arena arena;

    while (packed_documents[i].path && strcmp(packed_documents[i].path, path) != 0)
        i++;
    if (!packed_documents[i].path || !is_text(v.field))
        return false;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const ProtobufCMessage *document = record_unpack(&arena, packed_documents[i].type, text_of(v));
    add_message(w, path, document);
    arena_done(&arena);
    return document != NULL;
}

/* A pair is a name and one value, which is shown even if it is zero. False: the item is no pair. */
static bool add_pair(struct walk w, const char *path,
                     const ProtobufCMessage *item) // NOLINT(misc-no-recursion)
{
    const ProtobufCFieldDescriptor *name = item->descriptor->fields, *value = name + 1;
    bool is_policy = strcmp(item->descriptor->short_name, "IamPolicy") == 0; /* Its third field is routine. */
    char own[PATH_BYTES];

    if ((item->descriptor->n_fields != 2 && !is_policy) || !is_text(name) ||
        name->label == PROTOBUF_C_LABEL_REPEATED || value->type == PROTOBUF_C_TYPE_MESSAGE ||
        (strcmp(name->name, "name") != 0 && strcmp(name->name, "key") != 0))
        return false;
    struct slice chosen = text_of(value_at(item, name, 0));
    bool cut = strlen(join_path(own, path, chosen)) == PATH_BYTES - 1;
    bool secret = is_secret(item, value) ||
                  (is_text(value) && !is_policy && (cut || has_part(own + strlen(path), secret_name_parts)));
    /* Not of policies and a bucket's documents: their writer could hide a grant behind such a text. */
    if (is_text(value) && !is_policy && strcmp(path, "documents") != 0 && count_values(item, value))
        secret |= holds_secret(text_of(value_at(item, value, 0)));
    if (item->descriptor != &rs__meta_item__descriptor || !add_document(w, own, value_at(item, value, 0)))
        add_values((struct walk){w.fields, true, w.depth}, own, item, value, secret);
    return true;
}

/* An item of a list is one text, such as "direction=ingress port_min=22", under its ID or else its position. */
static void add_item(struct walk w, const char *path, size_t i, // NOLINT(misc-no-recursion)
                     const ProtobufCMessage *item)
{
    json_t *parts = json_object(), *part;
    struct text line = {.limit = TEXT_BYTES_MAX};
    char own[PATH_BYTES], position[24];
    const char *name, *id = record_text(item, "id");

    add_message((struct walk){parts, false, w.depth}, "", item);
    if (id[0])
        json_object_del(parts, "id");
    json_object_foreach(parts, name, part) {
        text_add(&line, slice_str(line.size ? " " : ""));
        text_add(&line, slice_str(name));
        text_lit(&line, "=");
        text_add(&line, json_is_string(part) ? json_slice(part) : SLICE("(hidden)"));
    }
    snprintf(position, sizeof position, "%zu", i + 1);
    fields_add_text(w.fields, join_path(own, path, slice_str(id[0] ? id : position)), text_slice(&line));
    text_done(&line);
    json_decref(parts);
}

static void add_message(struct walk w, const char *path, // NOLINT(misc-no-recursion)
                        const ProtobufCMessage *message)
{
    char own[PATH_BYTES];

    if (!message || ++w.depth > DEPTH_MAX)
        return;
    for (unsigned n = 0; n < message->descriptor->n_fields; n++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[n];

        if (slice_is_one_of(slice_str(field->name), routine))
            continue;
        join_path(own, path, slice_str(strcmp(field->name, "password_hash") ? field->name : "password"));
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) {
            add_values(w, own, message, field, is_secret(message, field));
            continue;
        }
        for (size_t i = 0; i < count_values(message, field); i++) {
            const ProtobufCMessage *item = *(const ProtobufCMessage *const *)value_at(message, field, i).at;

            if (field->label != PROTOBUF_C_LABEL_REPEATED)
                add_message(w, own, item);
            else if (!add_pair(w, own, item))
                add_item(w, own, i, item);
        }
    }
}

void fields_of_message(json_t *fields, const ProtobufCMessage *message, bool zeros)
{
    add_message((struct walk){fields, zeros, 0}, "", message);
}

/* All within a member that is shown is shown too, since users name the meters of prices. The parser bounds the nesting. */
static void add_json(json_t *fields, const char *path, json_t *json, bool shown) // NOLINT(misc-no-recursion)
{
    char own[PATH_BYTES], position[24];
    const char *name;
    json_t *member;

    json_object_foreach(json, name, member)
        add_json(fields, join_path(own, path, slice_str(name)), member, shown || shown_member(name));
    for (size_t i = 0; i < json_array_size(json); i++) {
        snprintf(position, sizeof position, "%zu", i + 1);
        add_json(fields, join_path(own, path, slice_str(position)), json_array_get(json, i), shown);
    }
    if (!json || json_is_object(json) || json_is_array(json))
        return;
    char *text = json_is_string(json) ? strdup(json_string_value(json))
                                      : json_dumps(json, JSON_ENCODE_ANY | JSON_REAL_PRECISION(DBL_DIG));
    (shown && !holds_secret(slice_str(text)) ? fields_add_text : add_secret)(fields, path, slice_str(text));
    free(text);
}

void fields_of_json(json_t *fields, json_t *json)
{
    add_json(fields, "", json, false);
}
