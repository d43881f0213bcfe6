/* cluster/cloud_policies.c - storage policies and classes of a plan, from their text form. */
#include <stdio.h>
#include <string.h>

#include "base/config.h"
#include "cluster/cloud.h"
#include "storage/device/policy.h"

static struct policy *policy_named(struct cloud_plan *plan, const char *name)
{
    for (uint32_t i = 0; i < plan->policy_count; i++)
        if (!strcmp(plan->policies[i].name, name))
            return &plan->policies[i];
    return NULL;
}

/* A successor has none of its own yet, so there is no cycle. */
static int begin_removal(struct cloud_plan *plan, char *word, struct error *err)
{
    char *mark = strchr(word, POLICY_MOVES_TO);

    *mark = '\0';
    struct policy *from = policy_named(plan, word), *to = policy_named(plan, mark + 1);
    if (!from || !to || from == to || from->is_default || from->successor || to->successor)
        return error_set(err, -E_SYNTAX, "policy %.64s cannot be replaced by %.64s", word, mark + 1);
    from->successor = to;
    from->deprecated = true;
    return 0;
}

static int end_removal(struct cloud_plan *plan, const char *name, struct error *err)
{
    struct policy *policy = policy_named(plan, name);

    if (!policy || !policy->successor)
        return error_set(err, -E_SYNTAX, "policy %.64s is not being removed", name);
    policy->removed = true;
    return 0;
}

int cloud_set_policies(struct cloud_plan *plan, const char *names, const char *standard, struct error *err)
{
    char copy[1024];

    if ((size_t)snprintf(copy, sizeof copy, "%s", names) >= sizeof copy)
        return error_set(err, -E_SYNTAX, "policies: too long");
    char *rest = copy, *word;
    while ((word = strsep(&rest, " ,")) != NULL) {
        if (!*word)
            continue;
        if (!strcmp(word, POLICIES_ADDED) && plan->policy_count && !plan->first_policies) {
            plan->first_policies = plan->policy_count;
            continue;
        }
        if (*word == POLICY_REMOVED || strchr(word, POLICY_MOVES_TO)) {
            int rc =
                *word == POLICY_REMOVED ? end_removal(plan, word + 1, err) : begin_removal(plan, word, err);
            if (rc)
                return rc;
            continue;
        }
        if (plan->policy_count >= POLICIES_MAX)
            return error_set(err, -E_LIMIT, "more than %d policies", POLICIES_MAX);
        struct policy *p = &plan->policies[plan->policy_count];
        int rc = policy_parse(word, (uint16_t)plan->policy_count, p, err);
        if (rc)
            return rc;
        p->is_default = standard ? !strcmp(word, standard) : plan->policy_count == 0;
        plan->policy_count++;
    }
    for (uint32_t i = 0; i < plan->policy_count; i++)
        if (plan->policies[i].is_default)
            return policy_check_takes_data(&plan->policies[i], err);
    return error_set(err, -E_SYNTAX, "default-policy is not among policies");
}

uint8_t cloud_root_replicas(const struct cloud_plan *plan)
{
    uint8_t most = 0;

    for (uint32_t i = 0; i < (plan->first_policies ? plan->first_policies : plan->policy_count); i++)
        if (policy_row_replicas(&plan->policies[i]) > most)
            most = policy_row_replicas(&plan->policies[i]);
    return most;
}

int cloud_add_class(struct cloud_plan *plan, const char *text, struct error *err)
{
    struct storage_class *class_ = &plan->classes[plan->class_count];

    if (plan->class_count == STORAGE_CLASSES_MAX)
        return error_set(err, -E_LIMIT, "more than %d storage classes", STORAGE_CLASSES_MAX);
    int rc = storage_class_parse(text, plan->policies, plan->policy_count, class_, err);
    for (uint32_t i = 0; rc == 0 && i < plan->class_count; i++)
        if (!strcmp(plan->classes[i].name, class_->name))
            rc = error_set(err, -E_SYNTAX, "storage class %s is listed twice", class_->name);
    plan->class_count += rc == 0;
    return rc;
}

int cloud_set_classes(struct cloud_plan *plan, const char *classes, struct error *err)
{
    char copy[CONFIG_LINE_MAX], *rest = copy, *word;

    if ((size_t)snprintf(copy, sizeof copy, "%s", classes) >= sizeof copy)
        return error_set(err, -E_SYNTAX, "s3-class: too long");
    while ((word = strsep(&rest, " ,")) != NULL) {
        int rc = *word ? cloud_add_class(plan, word, err) : 0;
        if (rc)
            return rc;
    }
    return 0;
}
