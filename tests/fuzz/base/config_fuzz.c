/* tests/fuzz/base/config_fuzz.c - any bytes as a configuration file, and its key "k" as each type. */
#include "base/config.h"
#include "base/typed.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct config *config;
    const char *text;
    uint64_t number;
    double real;
    bool flag;

    if (config_parse(slice_of(data, size), "fuzz", &config, NULL) != 0)
        return 0;
    struct config_section *section = config_find(config, "", "");
    config_string(section, "k", "", &text, NULL);
    typed_real(text, &real);
    config_u64(section, "k", 0, 0, UINT64_MAX, &number, NULL);
    config_mib(section, "k", 0, 0, UINT64_MAX, &number, NULL);
    config_bool(section, "k", false, &flag, NULL);
    config_free(config);
    return 0;
}
