/* Changes to one load balancer's tree, and their transaction. See private.h. */
#include <assert.h>
#include <ctype.h>

#include "compute/network/balancer/private.h"

const struct resource *lb_resource(int kind)
{
    static const struct resource *const all[LB_KINDS] = {&lb_balancers, &lb_listeners, &lb_pools, &lb_members,
                                                         &lb_monitors,  &lb_policies,  &lb_rules};

    assert(kind >= BALANCER && kind <= LB_RULE);
    return all[kind - BALANCER];
}

int lb_unsupported(struct rest_call *call, const char *what)
{
    return rest_fail(call, 501, "Provider 'ringstack' does not support a requested option: %s", what);
}

bool lb_made_of(const char *text, const char *others)
{
    for (const unsigned char *c = (const unsigned char *)text; *c; c++)
        if (others ? !isalnum(*c) && !strchr(others, *c) : *c <= ' ' || *c == 0x7f)
            return false;
    return text[0] != '\0';
}

static void *no_memory(struct rest_call *call)
{
    rest_no_memory(call);
    return NULL;
}

/* --- Beginning. --- */

static struct lb_draft *begin(struct rest_call *call, Rs__LbBalancer *lb, const struct mirror_record *record)
{
    call->arena->limit = call->arena->limit > REST_MANY_ARENA_MAX ? call->arena->limit : REST_MANY_ARENA_MAX;
    struct lb_draft *draft = arena_new(call->arena, struct lb_draft);
    struct lb_tree *tree = lb ? lb_tree_load(call->mirror, lb, call->arena) : NULL;

    if (!draft || !tree)
        return no_memory(call);
    lb->generation++;
    lb->updated_at = rest_now_us(call);
    *draft = (struct lb_draft){.call = call, .tree = tree, .lb = lb, .record = record};
    return draft;
}

struct lb_draft *lb_draft_open(struct rest_call *call, const char *balancer_id)
{
    const struct mirror_record *record = rest_find(call, BALANCER, balancer_id, lb_balancers.noun);

    return record ? begin(call, rest_copy(call, record), record) : NULL;
}

static Rs__LbNode *new_node(struct rest_call *call, int kind, const char *project, int64_t generation)
{
    Rs__LbNode *node = record_new(call->arena, neutron_kinds[kind].type);

    if (!node)
        return no_memory(call);
    if (lb_resource(kind)->set_defaults)
        lb_resource(kind)->set_defaults(node);
    node->id = rest_new_id(call);
    node->project_id = rest_str(call, project);
    node->admin_state_up = true;
    node->created_at = node->updated_at = rest_now_us(call);
    node->created_in = generation;
    return node;
}

struct lb_draft *lb_draft_new(struct rest_call *call, const char *project)
{
    Rs__LbNode *node = new_node(call, BALANCER, project, 1);
    struct lb_draft *draft = node ? begin(call, (Rs__LbBalancer *)node, NULL) : NULL;

    if (!draft)
        return NULL;
    node->loadbalancer_id = node->id;
    draft->added[0] = 1;
    return draft;
}

/* --- Bodies. --- */

static bool says_nothing(const json_t *value)
{
    const char *text = json_string_value(value);

    return json_is_null(value) || json_is_false(value) || (text && (!text[0] || lb_is(text, "NONE"))) ||
           (json_is_array(value) && json_array_size(value) == 0);
}

/* In Octavia null sets a member back to its default. rest_fill() has emptied it. */
static void restore_default(struct rest_call *call, int kind, Rs__LbNode *node, const char *name)
{
    const Rs__LbNode *fresh = new_node(call, kind, "", 0);
    ProtobufCType type;
    const void *standard = fresh ? record_field(&fresh->base, name, &type) : NULL;

    if (lb_is(name, "admin_state_up"))
        node->admin_state_up = true;
    else if (standard && type == PROTOBUF_C_TYPE_INT64)
        memcpy(record_field(&node->base, name, NULL), standard, sizeof(int64_t));
}

int lb_draft_fill(struct lb_draft *draft, int kind, void *node, const void *old, const json_t *body)
{
    const struct resource *resource = lb_resource(kind);
    const struct rest_object *table = old ? &resource->update : &resource->create;
    struct rest_call *call = draft->call;
    const json_t *outer = call->body;
    const char *name;
    json_t *value;

    call->body = body;
    rest_fill(call, table, node);
    json_object_foreach((json_t *)body, name, value) {
        if (rest_is_word(resource->unsupported, slice_str(name)) && !says_nothing(value))
            lb_unsupported(call, name);
        if (json_is_null(value))
            restore_default(call, kind, node, name);
    }
    if (call->status == 0 && resource->read)
        resource->read(draft, node, old);
    call->body = outer;
    return call->status;
}

/* --- Changes. --- */

const void *lb_draft_find(struct lb_draft *draft, int kind, const char *id)
{
    const void *node = lb_find(draft->tree, kind, id);

    if (!node)
        rest_fail(draft->call, 404, "%s %.64s not found.", lb_resource(kind)->noun, id);
    return node;
}

void *lb_draft_add(struct lb_draft *draft, int kind, const char *parent_id, const json_t *body)
{
    const struct resource *resource = lb_resource(kind);
    struct rest_call *call = draft->call;

    if (rest_check(call, &resource->create, body, resource->member))
        return NULL;
    if (draft->tree->parts[kind - BALANCER].count >= 2 * resource->most) {
        lb_invalid(call, "A load balancer has at most %u %s.", resource->most, resource->collection);
        return NULL;
    }
    Rs__LbNode *node = new_node(call, kind, draft->lb->project_id, draft->lb->generation);
    if (!node || !lb_tree_append(draft->tree, kind, node, call->arena))
        return no_memory(call);
    node->loadbalancer_id = draft->lb->id;
    node->parent_id = rest_str(call, parent_id);
    node->generation = draft->lb->generation;
    draft->added[kind - BALANCER]++;
    return lb_draft_fill(draft, kind, node, NULL, body) ? NULL : node;
}

int lb_draft_add_all(struct lb_draft *draft, int kind, const char *parent_id, const char *member)
{
    const json_t *array = json_object_get(draft->call->body, member);

    if (rest_has(draft->call, member) && !json_is_array(array))
        return lb_invalid(draft->call, "%s must be a list.", member);
    for (size_t i = 0; i < json_array_size(array); i++)
        if (!lb_draft_add(draft, kind, parent_id, json_array_get(array, i)))
            break;
    return draft->call->status;
}

static const Rs__LbNode **slot_of(struct lb_draft *draft, int kind, const void *node)
{
    struct lb_parts *parts = &draft->tree->parts[kind - BALANCER];
    uint32_t i = 0;

    while (i < parts->count && parts->at[i] != node)
        i++;
    assert(i < parts->count);
    return &parts->at[i];
}

void *lb_draft_edit(struct lb_draft *draft, int kind, const void *node)
{
    if (LB_NODE(node)->generation == draft->lb->generation)
        return (void *)node; /* The draft's own already. */
    Rs__LbNode *copy = record_copy(draft->call->arena, node);
    if (!copy)
        return no_memory(draft->call);
    copy->generation = draft->lb->generation;
    copy->updated_at = draft->lb->updated_at;
    *slot_of(draft, kind, node) = copy;
    return copy;
}

void *lb_draft_update(struct lb_draft *draft, int kind, const void *node, const json_t *body)
{
    const void *old = kind == BALANCER ? draft->record->message : node;
    void *copy = lb_draft_edit(draft, kind, node);

    return copy && lb_draft_fill(draft, kind, copy, old, body) == 0 ? copy : NULL;
}

int lb_draft_remove(struct lb_draft *draft, int kind, const void *node)
{
    const struct resource *resource = lb_resource(kind);
    const char *id = LB_NODE(node)->id;

    *slot_of(draft, kind, node) = NULL;
    draft->added[kind - BALANCER]--;
    for (int child = kind + 1; child <= LB_RULE; child++) {
        if (lb_resource(child)->parent != kind)
            continue;
        LB_EACH(Rs__LbNode, part, draft->tree, child, id)
            if (lb_draft_remove(draft, child, part))
                return draft->call->status;
    }
    if (kind != BALANCER)
        txn_drop(draft->call->txn, CONTROL_DELETE, "%s%s", neutron_kinds[kind].prefix, id);
    return resource->removing ? resource->removing(draft, node) : 0;
}

int lb_draft_commit(struct lb_draft *draft)
{
    struct rest_call *call = draft->call;

    if (lb_check_pools(draft))
        return call->status;
    for (int kind = BALANCER; kind <= LB_RULE; kind++) {
        const struct resource *resource = lb_resource(kind);
        if (lb_count(draft->tree, kind, NULL) > resource->most)
            return lb_invalid(call, "A load balancer has at most %u %s.", resource->most,
                              resource->collection);
        if (lb_claim(call, draft->lb->project_id, kind, draft->added[kind - BALANCER]))
            return call->status;
    }
    if (lb_sync_ports(draft))
        return call->status;
    if (draft->record)
        txn_require_same(call->txn, draft->record);
    for (int kind = BALANCER; kind <= LB_RULE; kind++)
        LB_EACH(Rs__LbNode, node, draft->tree, kind, NULL)
            if (node->generation == draft->lb->generation)
                txn_put(call->txn, &node->base, "%s%s", neutron_kinds[kind].prefix, node->id);
    return call->status;
}
