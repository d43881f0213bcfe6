/* proxy/backup/target/traffic.c - see traffic.h. */
#include "proxy/backup/target/traffic.h"

#include <assert.h>
#include <sys/param.h>

enum {
    LARGE_BYTES = 256 * 1024,
    SAMPLE_GAP_US = 1000 * 1000, /* A longer pause between transfers is no fault of the link. */
    SAMPLE_MAX_US = 600 * 1000 * 1000
};

struct target_traffic target_traffic_of_request(struct target_rate_sample request, bool verifies)
{
    struct target_traffic traffic = {.requests = 1,
                                     .sent_bytes = request.sent_bytes,
                                     .received_bytes = request.received_bytes,
                                     .verified_bytes = verifies ? request.received_bytes : 0,
                                     .last_us = request.to_us};

    if (request.sent_bytes + request.received_bytes >= LARGE_BYTES && request.to_us > request.from_us)
        traffic.sample = request;
    return traffic;
}

/* Transfers that overlap share the link, so their bytes add up. Returns the sample's rate. */
static uint64_t extend_sample(struct target_rate_sample *sample, const struct target_rate_sample *more)
{
    if (more->to_us <= more->from_us)
        return 0;
    if (more->from_us - SAMPLE_GAP_US > sample->to_us || more->to_us < sample->from_us ||
        more->from_us - SAMPLE_MAX_US > sample->from_us)
        *sample = (struct target_rate_sample){more->from_us, more->to_us, 0, 0};
    sample->from_us = MIN(sample->from_us, more->from_us);
    sample->to_us = MAX(sample->to_us, more->to_us);
    sample->sent_bytes += more->sent_bytes;
    sample->received_bytes += more->received_bytes;
    /* A short burst may only have filled a buffer or used a shaper's credit. */
    int64_t span_us = MAX(sample->to_us - sample->from_us, SAMPLE_GAP_US);
    return (uint64_t)((double)MAX(sample->sent_bytes, sample->received_bytes) * 1e6 / (double)span_us);
}

void target_traffic_add(struct target_traffic *sum, const struct target_traffic *more)
{
    uint64_t rate = extend_sample(&sum->sample, &more->sample);

    sum->requests += more->requests;
    sum->sent_bytes += more->sent_bytes;
    sum->received_bytes += more->received_bytes;
    sum->verified_bytes += more->verified_bytes;
    if (more->requests)
        sum->last_us = more->last_us;
    rate = MAX(rate, more->best_bytes_per_s);
    sum->best_bytes_per_s = MAX(sum->best_bytes_per_s, rate);
}

void target_unsaved_add(struct target_unsaved *unsaved, const struct target_traffic *traffic)
{
    bool joins =
        unsaved->count > (uint32_t)unsaved->saving &&
        unsaved->sums[unsaved->count - 1].last_us / TRAFFIC_DAY_US == traffic->last_us / TRAFFIC_DAY_US;

    if (!joins && unsaved->count < TARGET_MONTH_DAYS)
        unsaved->sums[unsaved->count++] = (struct target_traffic){0};
    target_traffic_add(&unsaved->sums[unsaved->count - 1], traffic);
}

/* Tomorrow counts, since another proxy's clock may be a little ahead. */
static void add_day(struct target_ledger *ledger, const Rs__TargetDay *more, int64_t today)
{
    if (more->day < today - TARGET_MONTH_DAYS || more->day > today + 1)
        return;
    Rs__TargetDay *day = &ledger->days[today + 1 - more->day];

    if (day->base.descriptor == NULL) {
        assert(ledger->record.n_days < TARGET_MONTH_DAYS + 2);
        *day = *more;
        ledger->pointers[ledger->record.n_days++] = day;
        return;
    }
    day->requests += more->requests;
    day->sent_bytes += more->sent_bytes;
    day->received_bytes += more->received_bytes;
    day->verified_bytes += more->verified_bytes;
    day->best_bytes_per_s = MAX(day->best_bytes_per_s, more->best_bytes_per_s);
}

void target_ledger_make(struct target_ledger *ret, const Rs__TargetUsage *stored,
                        const struct target_traffic *traffic, int64_t now_us)
{
    struct target_traffic sum = {
        .sample = {stored->sample_from, stored->sample_to, stored->sample_sent, stored->sample_received}};
    Rs__TargetDay day = RS__TARGET_DAY__INIT;

    *ret = (struct target_ledger){.record = *stored};
    ret->record.days = ret->pointers;
    ret->record.n_days = 0;
    for (size_t i = 0; i < stored->n_days; i++)
        add_day(ret, stored->days[i], now_us / TRAFFIC_DAY_US);
    if (traffic->requests == 0)
        return;
    target_traffic_add(&sum, traffic);
    ret->record.sample_from = sum.sample.from_us;
    ret->record.sample_to = sum.sample.to_us;
    ret->record.sample_sent = sum.sample.sent_bytes;
    ret->record.sample_received = sum.sample.received_bytes;
    day.day = sum.last_us / TRAFFIC_DAY_US;
    day.requests = sum.requests;
    day.sent_bytes = sum.sent_bytes;
    day.received_bytes = sum.received_bytes;
    day.verified_bytes = sum.verified_bytes;
    day.best_bytes_per_s = sum.best_bytes_per_s;
    add_day(ret, &day, now_us / TRAFFIC_DAY_US);
}

struct target_usage target_ledger_sum(const struct target_ledger *ledger)
{
    const Rs__TargetUsage *record = &ledger->record;
    struct target_usage usage = {.stored_bytes = record->stored_bytes,
                                 .stored_objects = record->stored_objects,
                                 .listed_us = record->listed_at};

    for (size_t i = 0; i < record->n_days; i++) {
        usage.requests += record->days[i]->requests;
        usage.sent_bytes += record->days[i]->sent_bytes;
        usage.received_bytes += record->days[i]->received_bytes;
        usage.verified_bytes += record->days[i]->verified_bytes;
        usage.best_bytes_per_s = MAX(usage.best_bytes_per_s, record->days[i]->best_bytes_per_s);
    }
    return usage;
}
