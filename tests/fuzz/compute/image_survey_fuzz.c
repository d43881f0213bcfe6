/* tests/fuzz/compute/image_survey_fuzz.c - the start of an image's file, which goes on with a hole. */
#include <assert.h>

#include "compute/image/survey.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { FILE_BYTES = 8 * 1024 * 1024 };
#define DISK_BYTES (9 * SURVEY_UNIT_BYTES + 512)

static int read_start(void *ctx, uint64_t offset, uint8_t *out, size_t size, struct error *err)
{
    const struct slice *start = ctx;

    (void)err;
    assert(offset <= FILE_BYTES && size <= FILE_BYTES - offset);
    memset(out, 0, size);
    if (offset < start->size)
        memcpy(out, start->data + offset, size < start->size - offset ? size : start->size - offset);
    return 0;
}

static bool is_hole(void *ctx, uint64_t offset, uint64_t size)
{
    assert(offset <= FILE_BYTES && size <= FILE_BYTES - offset);
    return offset >= ((const struct slice *)ctx)->size;
}

/* The parts are in order, and leave out only what is empty. */
static void check_parts(const struct survey *survey)
{
    for (uint64_t done = 0; done < DISK_BYTES;) {
        uint64_t from = done, end = survey_next(survey, &from, DISK_BYTES);

        assert(done <= from && from <= end && done < end && end <= DISK_BYTES);
        for (; done < from; done += SURVEY_UNIT_BYTES)
            assert(survey->empty[done / SURVEY_UNIT_BYTES]);
        done = end;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const drivers[] = {"qcow2", "vmdk", "vhdx"};
    static struct survey survey;
    struct slice start = slice_of(data, size);
    const struct survey_source source = {{read_start, &start, 0, FILE_BYTES}, is_hole};

    for (size_t i = 0; i < sizeof drivers / sizeof drivers[0]; i++) {
        memset(&survey, 0, sizeof survey);
        survey_make(&source, &(struct image_inside){.size = DISK_BYTES, .driver = drivers[i]}, &survey);
        check_parts(&survey);
    }
    return 0;
}
