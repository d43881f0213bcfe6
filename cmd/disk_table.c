/* cmd/disk_table.c - see disk_table.h. */
#include "cmd/disk_table.h"

#include <stdio.h>

#include "cmd/client.h"
#include "cmd/text_table.h"

static const char *known_text(const json_t *object, const char *name)
{
    return string_of(object, name)[0] ? string_of(object, name) : "-";
}

void disk_table_print(const json_t *drives)
{
    struct text_table table = {0};

    for (size_t i = 0; i < json_array_size(drives); i++) {
        const json_t *drive = json_array_get(drives, i), *disks = json_object_get(drive, "disks");

        for (size_t k = 0; k < json_array_size(disks); k++) {
            const json_t *disk = json_array_get(disks, k);
            char owner[32], device[96];

            if (!table.first) {
                putchar('\n');
                text_table_add(&table, "DISK OF", "MACHINE", "DEVICE", "MODEL", "SERIAL", "SMART");
            }
            snprintf(owner, sizeof owner, "drive %lld", (long long)number_of(drive, "id"));
            snprintf(device, sizeof device, "%s%s", flag_of(disk, "attached") ? "" : "was ",
                     string_of(disk, "device"));
            text_table_add(&table, owner, known_text(drive, "machine"), device, known_text(disk, "model"),
                           known_text(disk, "serial"), string_of(disk, "smart"));
        }
    }
    text_table_print(&table, stdout);
}
