/* storage/device/storage_class.c - see storage_class.h. */
#include "storage/device/storage_class.h"

#include <string.h>

#include "storage/device/policy.h"

bool storage_class_is_standard(struct slice name)
{
    return name.size == 0 || slice_equal(name, SLICE("STANDARD"));
}

bool storage_class_valid(struct slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t b = name.data[i];

        if (!(b >= 'A' && b <= 'Z') && !(b >= 'a' && b <= 'z') && !(b >= '0' && b <= '9') && b != '_' &&
            b != '-')
            return false;
    }
    return name.size > 0 && name.size <= STORAGE_CLASS_NAME_MAX;
}

int storage_class_parse(const char *text, const struct policy *policies, uint32_t count,
                        struct storage_class *ret_class, struct error *err)
{
    const char *equals = strchr(text, '=');
    struct slice name = slice_of(text, equals ? (size_t)(equals - text) : 0);

    if (!storage_class_valid(name) || storage_class_is_standard(name))
        return error_set(err, -E_SYNTAX,
                         "storage class '%s' is not CLASS=POLICY (STANDARD is the bucket's policy)", text);
    for (uint32_t i = 0; i < count; i++)
        if (!strcmp(policies[i].name, equals + 1)) {
            if (policy_check_takes_data(&policies[i], err))
                return -EINVAL;
            *ret_class = (struct storage_class){.policy = &policies[i]};
            memcpy(ret_class->name, name.data, name.size);
            return 0;
        }
    return error_set(err, -E_SYNTAX, "storage class '%s': there is no such policy here", text);
}
