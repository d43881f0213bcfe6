/* base/http/site.h - what S3's websites and Swift's static web share: from a path to its index page. Pure. */
#ifndef BASE_HTTP_SITE_H
#define BASE_HTTP_SITE_H

#include "base/arena.h"

/* The key of the index page in 'folder', which is empty or a name with or without its last slash. NULL: no memory. */
const char *site_index_key(struct arena *arena, struct slice folder, struct slice index);
/* Where a request for a folder without its last slash is redirected. NULL: no memory. */
const char *site_folder_location(struct arena *arena, struct slice raw_path);
/* Whether each '%' begins an escape. Amazon's S3 refuses other paths, and Swift serves them. */
bool site_path_is_escaped(struct slice raw_path);

#endif
