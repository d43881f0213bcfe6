/* Security groups for restored ports. A port gets only groups that are known to allow no more than its saved ones. */
#include "compute/network/saved/saved_networking.h"

#include "base/text.h"
#include "base/utf8.h"
#include "compute/network/group.h"

#define MADE_FROM "Restored from security group "
#define COPY_SUFFIX "-restored"

/* What becomes of one saved group. */
struct choice {
    bool needed, made;
    const char *id; /* In this cloud; NULL: there is none. */
};

struct plan {
    struct rest_call *call;
    const struct saved_groups_want *want;
    struct choice *choices; /* In the order of the saved groups. */
};

#define ADD_NOTE(plan, ...) json_array_append_new((plan)->want->notes, json_sprintf(__VA_ARGS__))

/* SIZE_MAX: the group was not saved. */
static size_t find_saved(const struct plan *p, const char *id)
{
    for (size_t i = 0; i < p->want->saved->n_groups; i++)
        if (strcmp(p->want->saved->groups[i]->id, id) == 0)
            return i;
    return SIZE_MAX;
}

/* A security group or an address group that the project may use, or NULL. */
static const struct mirror_record *find_usable(const struct plan *p, int kind, const char *id)
{
    const struct mirror_record *record = mirror_get(p->call->mirror, kind, id);

    if (record == NULL || strcmp(record_text(record->message, "project_id"), p->want->project) == 0)
        return record;
    return neutron_granted(p->call->mirror, id, ACCESS_SHARED, p->want->project) ? record : NULL;
}

/* --- Comparing. --- */

static bool is_copy_of(const Rs__NeutronSecurityGroup *live, const char *saved_id)
{
    return slice_starts(slice_str(live->description), SLICE(MADE_FROM)) &&
           strcmp(live->description + strlen(MADE_FROM), saved_id) == 0;
}

/* Does the live group have the role that the saved one had, whatever its rules are? */
static bool succeeds(const struct plan *p, const char *live_id, const char *saved_id)
{
    const struct mirror_record *live = mirror_get(p->call->mirror, SECURITY_GROUP, live_id);
    size_t index = find_saved(p, saved_id);

    if (strcmp(live_id, saved_id) == 0)
        return true;
    if (live == NULL || index == SIZE_MAX ||
        strcmp(SECURITY_GROUP_OF(live)->project_id, p->want->project) != 0)
        return false;
    return is_copy_of(SECURITY_GROUP_OF(live), saved_id) ||
           strcmp(SECURITY_GROUP_OF(live)->name, p->want->saved->groups[index]->name) == 0;
}

/* Address groups are not saved, so one that has changed since may admit more. */
static bool can_restore_rule(const struct plan *p, const Rs__NeutronRule *rule)
{
    if (rule->remote_group_id[0])
        return find_saved(p, rule->remote_group_id) != SIZE_MAX ||
               find_usable(p, SECURITY_GROUP, rule->remote_group_id);
    if (rule->remote_address_group_id[0] == '\0')
        return true;
    const struct mirror_record *addresses = find_usable(p, ADDRESS_GROUP, rule->remote_address_group_id);
    return addresses && ADDRESS_GROUP_OF(addresses)->updated_at <= p->want->saved->saved_at;
}

static bool is_same_rule(const struct plan *p, const Rs__NeutronRule *live, const Rs__NeutronRule *saved)
{
    Rs__NeutronRule mapped = *live;

    mapped.remote_group_id = saved->remote_group_id;
    return rule_same(&mapped, saved) && succeeds(p, live->remote_group_id, saved->remote_group_id) &&
           can_restore_rule(p, saved);
}

static bool allows_no_more(const struct plan *p, const Rs__NeutronSecurityGroup *live,
                           const Rs__NeutronSecurityGroup *saved)
{
    for (size_t i = 0; i < live->n_rules; i++) {
        size_t j = 0;

        while (j < saved->n_rules && !is_same_rule(p, live->rules[i], saved->rules[j]))
            j++;
        if (j == saved->n_rules)
            return false;
    }
    return live->stateful == saved->stateful;
}

static bool allows_no_less(const struct plan *p, const Rs__NeutronSecurityGroup *live,
                           const Rs__NeutronSecurityGroup *saved)
{
    for (size_t i = 0; i < saved->n_rules; i++) {
        size_t j = 0;

        while (j < live->n_rules && !is_same_rule(p, live->rules[j], saved->rules[i]))
            j++;
        if (j == live->n_rules && can_restore_rule(p, saved->rules[i]))
            return false;
    }
    return true;
}

/* The group itself, also if its owner has removed rules since. Otherwise a successor with the same rules. */
static const char *find_existing(const struct plan *p, const Rs__NeutronSecurityGroup *saved)
{
    const struct mirror_record *same = find_usable(p, SECURITY_GROUP, saved->id);

    if (same && SECURITY_GROUP_OF(same)->created_at == saved->created_at &&
        allows_no_more(p, SECURITY_GROUP_OF(same), saved))
        return saved->id;
    MIRROR_EACH_BY(r, p->call->mirror, SECURITY_GROUP, "project_id", p->want->project) {
        const Rs__NeutronSecurityGroup *live = SECURITY_GROUP_OF(r);

        if (succeeds(p, live->id, saved->id) && allows_no_more(p, live, saved) &&
            allows_no_less(p, live, saved))
            return rest_str(p->call, live->id);
    }
    return NULL;
}

/* For a group whose rules were not saved: the same one, if it has not changed since. 'id' may be NULL. */
static const char *find_unchanged(const struct plan *p, const char *id, const char *name)
{
    const struct mirror_record *live = id ? find_usable(p, SECURITY_GROUP, id) : NULL;

    if (id == NULL && strcmp(p->want->project, p->want->saved->project_id) == 0) {
        const struct mirror *mirror = p->call->mirror;

        live = mirror_by_both(mirror, SECURITY_GROUP, "project_id", p->want->project, "name", name, NULL);
        if (live &&
            mirror_by_both(mirror, SECURITY_GROUP, "project_id", p->want->project, "name", name, live))
            return NULL;
    }
    if (live == NULL || SECURITY_GROUP_OF(live)->updated_at > p->want->saved->saved_at)
        return NULL;
    return SECURITY_GROUP_OF(live)->id;
}

/* --- Choosing. --- */

static void need_group(struct plan *p, const char *id)
{
    size_t index = find_saved(p, id);

    if (index != SIZE_MAX)
        p->choices[index].needed = true;
}

static void choose_group(struct plan *p, size_t index)
{
    const Rs__NeutronSecurityGroup *saved = p->want->saved->groups[index];
    struct choice *choice = &p->choices[index];

    choice->id = find_existing(p, saved);
    if (choice->id)
        return;
    bool is_free = strcmp(saved->project_id, p->want->project) == 0 &&
                   mirror_get(p->call->mirror, SECURITY_GROUP, saved->id) == NULL;
    choice->id = is_free ? saved->id : rest_new_id(p->call);
    choice->made = true;
    for (size_t i = 0; i < saved->n_rules; i++)
        if (!find_usable(p, SECURITY_GROUP, saved->rules[i]->remote_group_id))
            need_group(p, saved->rules[i]->remote_group_id);
}

static void choose_groups(struct plan *p)
{
    const struct saved_groups_want *want = p->want;

    for (size_t i = 0; i < want->saved->n_groups; i++)
        p->choices[i].needed = want->whole_project;
    for (size_t i = 0; i < want->port_count; i++)
        for (size_t j = 0; j < want->ports[i]->n_group_ids; j++)
            need_group(p, want->ports[i]->group_ids[j]);
    for (bool again = true; again;) {
        again = false;
        for (size_t i = 0; i < want->saved->n_groups; i++) {
            if (p->choices[i].needed && p->choices[i].id == NULL) {
                choose_group(p, i);
                again = true;
            }
        }
    }
}

/* --- Making. --- */

static void add_rule(struct plan *p, Rs__NeutronSecurityGroup *group, const Rs__NeutronRule *saved,
                     const char *remote_id)
{
    Rs__NeutronRule *rule = record_copy(p->call->arena, &saved->base);

    if (rule == NULL) {
        rest_no_memory(p->call);
        return;
    }
    if (strcmp(group->id, saved->security_group_id) != 0 || strcmp(remote_id, saved->remote_group_id) != 0)
        rule->id = rest_new_id(p->call);
    rule->project_id = group->project_id;
    rule->security_group_id = group->id;
    rule->remote_group_id = (char *)remote_id;
    rule->policy_rule_set_id = rule->policy_rule_id = "";
    if (remote_id[0] || rule->remote_address_group_id[0])
        rest_pass(p->call, remote_id[0] ? remote_id : rule->remote_address_group_id);
    if (group->n_rules < GROUP_RULES_MAX)
        group->rules[group->n_rules++] = rule;
}

/* A rule that names a group admits the members of that group and of its copy. */
static void add_rules(struct plan *p, Rs__NeutronSecurityGroup *group, const Rs__NeutronSecurityGroup *saved)
{
    for (size_t i = 0; i < saved->n_rules; i++) {
        const Rs__NeutronRule *rule = saved->rules[i];
        const char *remote = rule->remote_group_id;
        size_t index = find_saved(p, remote);
        const char *chosen = index == SIZE_MAX ? NULL : p->choices[index].id;

        if (!can_restore_rule(p, rule)) {
            ADD_NOTE(p, "Security group %s lacks a rule whose remote group is gone or has changed.",
                     group->name);
            continue;
        }
        bool exists = remote[0] == '\0' || find_usable(p, SECURITY_GROUP, remote);
        if (exists)
            add_rule(p, group, rule, remote);
        if (chosen && (!exists || strcmp(chosen, remote) != 0))
            add_rule(p, group, rule, chosen);
    }
}

static char *name_copy(const struct plan *p, char *name)
{
    if (!mirror_by_both(p->call->mirror, SECURITY_GROUP, "project_id", p->want->project, "name", name, NULL))
        return name;
    if (utf8_count(slice_str(name)) + strlen(COPY_SUFFIX) > REST_TEXT_MAX)
        return &COPY_SUFFIX[1];
    return rest_str(p->call, arena_printf(p->call->arena, "%s" COPY_SUFFIX, name));
}

/* Returns the number of its rules. */
static size_t make_group(struct plan *p, const Rs__NeutronSecurityGroup *saved, const char *id)
{
    Rs__NeutronSecurityGroup group = *saved;

    group.id = (char *)id;
    group.project_id = (char *)p->want->project;
    group.name = name_copy(p, saved->name);
    group.updated_at = rest_now_us(p->call);
    group.revision++;
    group.n_rules = 0;
    group.rules = arena_array(p->call->arena, Rs__NeutronRule *, 2 * saved->n_rules + 1);
    if (group.rules == NULL) {
        rest_no_memory(p->call);
        return 0;
    }
    if (strcmp(id, saved->id) != 0) {
        group.description = rest_str(p->call, arena_printf(p->call->arena, MADE_FROM "%s", saved->id));
        group.created_at = group.updated_at;
    }
    add_rules(p, &group, saved);
    txn_set(p->call->txn, SECURITY_GROUP, id, &group.base);
    if (group.name == saved->name)
        ADD_NOTE(p, "Security group %s was made with its saved rules.", group.name);
    else
        ADD_NOTE(p, "Security group %s has other rules now, so %s was made with the saved ones.", saved->name,
                 group.name);
    return group.n_rules;
}

static int make_groups(struct plan *p)
{
    int64_t groups = 0, rules = 0;

    for (size_t i = 0; i < p->want->saved->n_groups; i++) {
        const Rs__NeutronSecurityGroup *saved = p->want->saved->groups[i];

        if (!p->choices[i].made)
            continue;
        if (!p->want->may_create)
            return rest_fail(p->call, 403, "Policy doesn't allow the creation of security group %s.",
                             saved->name);
        rules += (int64_t)make_group(p, saved, p->choices[i].id);
        groups++;
    }
    if (groups && neutron_claim(p->call, p->want->project, "security_group", groups) == 0)
        neutron_claim(p->call, p->want->project, "security_group_rule", rules);
    return p->call->status;
}

/* --- Ports. --- */

struct outcome {
    const struct saved_groups_want *want;
    Rs__RecoveryPort *ports; /* Only their 'security_groups' are set. */
};

static int assign_groups(struct plan *p, const Rs__RecoveryPort *saved, Rs__RecoveryPort *ret)
{
    ret->n_security_groups = 0;
    for (size_t i = 0; i < saved->n_security_groups; i++) {
        const char *name = saved->security_groups[i],
                   *saved_id = i < saved->n_group_ids ? saved->group_ids[i] : NULL;
        size_t index = saved_id ? find_saved(p, saved_id) : SIZE_MAX;
        const char *id = index == SIZE_MAX ? find_unchanged(p, saved_id, name) : p->choices[index].id;

        if (id == NULL) {
            ADD_NOTE(
                p, "Security group %s was left out: it is gone or has changed, and its rules were not saved.",
                name);
        } else if (!texts_have(ret->security_groups, ret->n_security_groups, id)) {
            const char *copy = arena_str(p->want->arena, slice_str(id));

            if (!copy || texts_add(p->want->arena, &ret->security_groups, &ret->n_security_groups, copy))
                return rest_no_memory(p->call);
        }
    }
    if (ret->n_security_groups == 0 && !saved->unfiltered)
        ADD_NOTE(p,
                 "The port on network %s has no security group, so it passes no traffic until it gets one.",
                 saved->network_name);
    return 0;
}

static int restore_groups(struct rest_call *call)
{
    const struct outcome *outcome = call->inside->arg;
    const struct saved_groups_want *want = outcome->want;
    struct plan p = {call, want, arena_array(call->arena, struct choice, want->saved->n_groups + 1)};

    if (p.choices == NULL)
        return rest_no_memory(call);
    json_array_clear(want->notes); /* The handler may run several times. */
    choose_groups(&p);
    int rc = make_groups(&p);
    for (size_t i = 0; rc == 0 && i < want->port_count; i++)
        rc = assign_groups(&p, want->ports[i], &outcome->ports[i]);
    return rc;
}

static int make_default_group(struct rest_call *call)
{
    return neutron_default_group(call->txn, call->project) ? 0 : -ENOMEM;
}

int saved_groups_restore(struct neutron *neutron, const struct saved_groups_want *want, struct error *err)
{
    const struct outcome outcome = {want, arena_array(want->arena, Rs__RecoveryPort, want->port_count + 1)};
    const struct rest_inside inside = {.project = want->project, .arg = &outcome};
    int rc = outcome.ports ? 0 : -ENOMEM;

    /* First, so that no saved group takes the place of the one that every new server gets. */
    if (rc == 0 && want->saved->n_groups)
        rc = rest_inside(&neutron->rest, &inside, make_default_group, err);
    if (rc == 0)
        rc = rest_inside(&neutron->rest, &inside, restore_groups, err);
    for (size_t i = 0; rc == 0 && i < want->port_count; i++) {
        want->ports[i]->security_groups = outcome.ports[i].security_groups;
        want->ports[i]->n_security_groups = outcome.ports[i].n_security_groups;
    }
    return rc;
}
