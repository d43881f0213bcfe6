/* cmd/cluster/cluster_classes.c - see cluster_classes.h. */
#include "cmd/cluster/cluster_classes.h"

#include <stdio.h>
#include <string.h>

#include "base/config.h"
#include "cluster/drive_classes.h"
#include "cluster/file_system.h"
#include "cmd/text_table.h"

/* --- Options. --- */

int drive_class_options(const struct cli_list *given, const char *const *paths, uint32_t count,
                        const char **ret_classes, struct error *err)
{
    const char *others = NULL;

    memset(ret_classes, 0, count * sizeof *ret_classes);
    for (uint32_t i = 0; i < given->count; i++) {
        const char *text = given->value[i], *equals = strrchr(text, '='), *name = equals ? equals + 1 : text;
        char path[ENV_PATH_MAX];
        struct error why;
        uint32_t drive = 0;

        if (drive_class_check(name, &why) != 0)
            return error_set(err, -E_SYNTAX, "--drive-class %.60s: %.160s", text, why.text);
        snprintf(path, sizeof path, "%.*s", equals ? (int)(equals - text) : 0, text);
        while (equals && drive < count && !file_system_same_path(path, paths[drive]))
            drive++;
        if (drive == count)
            return error_set(err, -E_SYNTAX, "--drive-class %.150s matches no --drive", text);
        const char **place = equals ? &ret_classes[drive] : &others;
        if (*place && strcmp(*place, name) != 0)
            return error_set(err, -E_SYNTAX,
                             "--drive-class %.150s contradicts an earlier one; the form is PATH=CLASS", text);
        *place = name;
    }
    for (uint32_t i = 0; i < count; i++)
        if (!ret_classes[i])
            ret_classes[i] = others;
    return 0;
}

/* --- Status. --- */

static void print_ring(const json_t *ring)
{
    const char *name = string_of(ring, "class");
    json_int_t replicas = number_of(ring, "replicas"), lacking = number_of(ring, "replicas_lacking");

    printf("%s: ", string_of(ring, "name"));
    if (!json_object_get(ring, "percent_on_class")) {
        puts("on all drives");
        return;
    }
    printf("bound to %s, %lld%% there", name, number_of(ring, "percent_on_class"));
    if (lacking)
        printf("; %s has drives and failure domains for only %lld of %lld replicas", name, replicas - lacking,
               replicas);
    putchar('\n');
}

void cluster_print_classes(const json_t *report)
{
    const json_t *classes = json_object_get(report, "classes"), *rings = json_object_get(report, "rings");
    bool bound = false, metadata_bound = false, has_ssd = false, has_none = false;
    char size[16], used[16];

    for (size_t i = 0; i < json_array_size(rings); i++) {
        const json_t *ring = json_array_get(rings, i);

        bound = bound || json_object_get(ring, "percent_on_class");
        metadata_bound = metadata_bound || (flag_of(ring, "metadata") && *string_of(ring, "class"));
    }
    if (!bound && json_array_size(classes) < 2)
        return;
    struct text_table table = {0};
    text_table_add(&table, "CLASS", "DRIVES", "SIZE", "USED");
    for (size_t i = 0; i < json_array_size(classes); i++) {
        const json_t *one = json_array_get(classes, i);
        const char *name = string_of(one, "name");

        has_ssd = has_ssd || strcmp(name, "ssd") == 0;
        has_none = has_none || !*name;
        text_table_add(
            &table, *name ? name : "-", text_table_format(&table, "%lld", number_of(one, "drives")),
            size_text(size, number_of(one, "size_bytes")), size_text(used, number_of(one, "used_bytes")));
    }
    putchar('\n');
    text_table_print(&table, stdout);
    for (size_t i = 0; i < json_array_size(rings); i++)
        print_ring(json_array_get(rings, i));
    if (has_none)
        puts("note: drives without a class serve every ring; see 'ringstack cluster set-class'");
    if (has_ssd && !metadata_bound)
        puts("note: to keep metadata and volume journals on SSDs: ringstack cluster bind metadata ssd");
}

/* --- Commands. --- */

#define FORCE_HELP "even if drives, failure domains or space are short"

static void print_changed(const json_t *answer)
{
    puts(flag_of(answer, "paused")
             ? "recorded; the rebalance is paused, so nothing moves before 'ringstack ring resume'"
             : "recorded; 'ringstack cluster status' shows what fits each class, and how much has moved");
}

int cluster_run_set_class(int argc, char **argv)
{
    bool force = false;
    const struct cli_option options[] = {{"force", CLI_BOOL, NULL, FORCE_HELP, &force, 0, 0}, CLI_END};
    struct client c = {
        .command = {"ringstack cluster set-class",
                    "Set the class of drives, such as ssd or hdd. Data that is bound to a class follows.",
                    "CLASS ID...", 2, PRESENT_DRIVES_MAX + 1, options}};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (drive_class_check(argv[1], &c.err) != 0)
        return cli_usage(&c.command, "%s", c.err.text);
    json_t *drives = json_array();
    for (int i = 2; i <= c.operands; i++) {
        uint64_t id;

        if (!config_parse_u64(argv[i], &id) || id >= RING_NONE) {
            json_decref(drives);
            return cli_usage(&c.command, "'%s' is not a drive id", argv[i]);
        }
        json_array_append_new(drives, json_integer((json_int_t)id));
    }
    return client_run(&c, "POST", "/classes/set",
                      json_pack("{s:s, s:o, s:b}", "class", argv[1], "devices", drives, "force", force),
                      print_changed);
}

int cluster_run_bind(int argc, char **argv)
{
    bool force = false;
    const struct cli_option options[] = {{"force", CLI_BOOL, NULL, FORCE_HELP, &force, 0, 0}, CLI_END};
    struct client c = {
        .command = {
            "ringstack cluster bind",
            "Keep a storage policy's data, or all metadata and volume journals, on the drives of one class.",
            "POLICY|metadata CLASS|any", 2, 2, options}};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    return client_run(&c, "POST", "/classes/bind",
                      json_pack("{s:s, s:s, s:b}", "subject", argv[1], "class", argv[2], "force", force),
                      print_changed);
}
