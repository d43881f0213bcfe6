/* dashboard/no_pages.c - stands in for the dashboard's pages where they cannot be built, or are not built yet. */
#include "proxy/web/web.h"

extern const struct web_file web_files[];
extern const uint32_t web_file_count;

const struct web_file web_files[1];
const uint32_t web_file_count = 0;
