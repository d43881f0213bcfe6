/* admin/health/ssd_wear.c - see ssd_wear.h.
 *
 * An attribute has a normalized value and a raw one, and the firmware decides which of the two shows the wear, and in
 * which direction. smartctl's own endurance_used always takes the normalized value, so it is of no use here. */
#include "admin/health/ssd_wear.h"

#include <fnmatch.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/json.h"

enum {
    UNKNOWN = -1,
    BYTE_WRAP = 256,
    INDICATOR_NOT_KEPT = 255, /* What SandForce controllers report from their first day. */
    MAXIO_THRESHOLD = 10,
    CRUCIAL_USED_MAX = 1000,
};

struct attribute {
    int value, threshold;
    uint64_t raw;
    bool is_vital; /* It predicts failures, or is past its threshold. */
};

/* --- The ways to count. Each returns the percentage used, or UNKNOWN. --- */

static int value_left(const struct attribute *a)
{
    return a->value <= 100 ? 100 - a->value : UNKNOWN;
}

/* smartctl gives these names to any model. A disk that means something else by the attribute reports 0. */
static int value_left_if_kept(const struct attribute *a)
{
    return a->value > 0 || a->is_vital ? value_left(a) : UNKNOWN;
}

static int value_left_over_100(const struct attribute *a)
{
    return a->value > 100 && a->value <= 200 ? 200 - a->value : UNKNOWN;
}

static int raw_left(const struct attribute *a)
{
    return a->raw <= 100 ? 100 - (int)a->raw : value_left(a);
}

static int raw_used(const struct attribute *a)
{
    return a->raw < BYTE_WRAP ? (int)a->raw : UNKNOWN;
}

/* A value that stays at 100 and has no threshold is a placeholder. */
static int value_or_raw_left(const struct attribute *a)
{
    return a->value == 100 && a->threshold == 0 && a->raw > 0 ? raw_left(a) : value_left(a);
}

/* The lowest raw byte is what is left, and goes on below 0. The value stays at 100, equals that byte, or counts up. */
static int phison(const struct attribute *a)
{
    int left = (int)(a->raw % BYTE_WRAP);

    if (a->value != 100 && a->value != left && a->value + left != 100)
        return value_left(a);
    return left <= 100 ? 100 - left : 100 + BYTE_WRAP - left;
}

/* Some of these models come with a Maxio controller instead, which counts bad blocks in the raw value. */
static int silicon_motion(const struct attribute *a)
{
    return a->value == 100 && a->threshold != MAXIO_THRESHOLD ? raw_left(a) : value_left(a);
}

/* The value goes on below 0, as 255. The raw value then has the percentage used. */
static int crucial(const struct attribute *a)
{
    bool agree = a->raw < CRUCIAL_USED_MAX && (a->raw + (uint64_t)a->value) % BYTE_WRAP == 100;

    return agree ? (int)a->raw : value_left(a);
}

/* The two lowest raw bytes are the percentage used and its hundredths. The value stays at 100, or counts up. */
static int sandisk(const struct attribute *a)
{
    return (int)(a->raw / BYTE_WRAP % BYTE_WRAP);
}

/* --- Which disk counts how. --- */

enum trust {
    ESTIMATE, /* Counts only on a disk that says nothing better. */
    RATING,   /* The vendor's own measure of the rated endurance. */
    TRUSTS
};

/* The first rule that matches applies. The patterns are those of ksh, and ignore case.
 * A model that is newer than smartctl's database has no family, and default names for its attributes. */
static const struct rule {
    const char *attribute; /* "ID name" */
    const char *disk;      /* "family;model;firmware" */
    int (*used)(const struct attribute *);
    enum trust trust;
} rules[] = {
    {"231 *", "*;KINGSTON SA400*;03070009", value_left, RATING},
    {"231 *", "@(Phison*|*;KINGSTON S@(A400|KC400|EDC400|HSS|UV300)*|*;Seagate BarraCuda*SSD*)", phison,
     RATING},
    {"231 *", "*;KINGSTON S@(UV[45]00|KC600|EDC[456])*", value_left, RATING},
    {"169 Remaining_Lifetime_Perc", "!(Innodisk*)", silicon_motion, RATING},
    {"202 *", "*;@(Crucial*|CT+([0-9])[BM]X*|M4-*|C[34]00-*|MTFDDA?+([0-9])MA*)", crucial, RATING},
    {"202 *", "*;@(Micron|MTFD)*", value_left, RATING},
    {"202 @(Percent_Lifetime_Remain|Perc_Rated_Life_Used)", "*", crucial, RATING},
    {"202 Percent_Lifetime_Used", "Crucial*", crucial, RATING},
    {"230 @(Media_Wearout_Indicator|Perc_Write/Erase_Count)", "*", sandisk, ESTIMATE},
    {"230 Unknown*", "*;@(WDC +( )WDS|WDC WDS|WD Blue SA|WD Red SA|WD Green|SanDisk)*", sandisk, ESTIMATE},
    {"233 *", "*;SK hynix SC@(311|401)*", raw_left, ESTIMATE},
    {"173 *", "*;@(TOSHIBA|KIOXIA|THNS|OCZ-TRION|APPLE)*", value_left_over_100, ESTIMATE},
    {"245 Unknown*", "*;@(*SSDSC*|MZ7*|MTFD*|THNSF*)", value_left_if_kept, ESTIMATE}, /* Made for Dell. */
    {"* @(*Life_Used|*Lifetime_Used|DriveLife_Used%)", "*", raw_used, RATING},
    {"* @(SSD_Life_Left|Lifetime_Left)", "*", value_or_raw_left, RATING},
    {"* @(SSD_Life_Left_Perc|*Life?(time)_Remain*|*Remaining_Life*)", "*", value_left, RATING},
    {"* @(Wear_Leveling_Count|Media_Wearout_Indicator)", "*;@(*Samsung|INTEL)*", value_left, ESTIMATE},
    {"* @(Wear_Leveling_Count|Media_Wearout_Indicator)", "*", value_left_if_kept, ESTIMATE},
    {"231 Unknown_SSD_Attribute", "*", value_left_if_kept, ESTIMATE},
};

static double bounded(const json_t *number, double most)
{
    return MIN(MAX(json_number_value(number), 0), most);
}

static struct attribute read_attribute(const json_t *json)
{
    return (struct attribute){
        .value = (int)bounded(json_object_get(json, "value"), UINT8_MAX),
        .threshold = (int)bounded(json_object_get(json, "thresh"), UINT8_MAX),
        .raw = (uint64_t)bounded(json_object_get(json_object_get(json, "raw"), "value"), 0x1p63),
        .is_vital = json_is_true(json_object_get(json_object_get(json, "flags"), "prefailure")) ||
                    strcmp(json_text_of(json, "when_failed"), "now") == 0};
}

static const struct rule *find_rule(const json_t *attribute, const char *disk)
{
    char name[80];

    snprintf(name, sizeof name, "%d %.64s", (int)bounded(json_object_get(attribute, "id"), UINT8_MAX),
             json_text_of(attribute, "name"));
    for (const struct rule *rule = rules; rule < rules + sizeof rules / sizeof *rules; rule++)
        if (fnmatch(rule->attribute, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0 &&
            fnmatch(rule->disk, disk, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
            return rule;
    return NULL;
}

/* The ATA standard's statistic. */
static int read_indicator(const json_t *all)
{
    const json_t *page, *entry;
    size_t i, k;

    json_array_foreach(json_object_get(json_object_get(all, "ata_device_statistics"), "pages"), i, page) {
        json_array_foreach(json_object_get(page, "table"), k, entry) {
            const json_t *value = json_object_get(entry, "value");

            if (value && strcmp(json_text_of(entry, "name"), "Percentage Used Endurance Indicator") == 0)
                return (int)bounded(value, UINT8_MAX);
        }
    }
    return UNKNOWN;
}

uint32_t ssd_wear_percent(const json_t *all)
{
    int used[TRUSTS] = {UNKNOWN, UNKNOWN}, indicator = read_indicator(all);
    const json_t *json;
    char disk[160];
    size_t i;

    if (json_number_value(json_object_get(all, "rotation_rate")) > 0)
        return 0;
    snprintf(disk, sizeof disk, "%.64s;%.64s;%.16s", json_text_of(all, "model_family"),
             json_text_of(all, "model_name"), json_text_of(all, "firmware_version"));
    json_array_foreach(json_object_get(json_object_get(all, "ata_smart_attributes"), "table"), i, json) {
        const struct rule *rule = find_rule(json, disk);
        struct attribute attribute = read_attribute(json);

        if (rule && json_object_get(json, "value"))
            used[rule->trust] = MAX(used[rule->trust], rule->used(&attribute));
    }
    if (indicator == INDICATOR_NOT_KEPT && json_object_get(all, "ata_smart_attributes"))
        indicator = UNKNOWN;
    /* Some indicators stand still, or return to 0 when the disk is spent. */
    int percent = MAX(indicator, used[RATING]);
    if (percent == UNKNOWN)
        percent = used[ESTIMATE];
    return (uint32_t)MAX(percent, 0);
}
