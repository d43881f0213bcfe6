/* proxy/object/links.h - the time before which a bucket accepts no link that an S3 key signed.
 *
 * Nothing is stored of such a link, so only its date tells whether it was revoked, or was made for an earlier
 * bucket of the same name. Each document holds Unix seconds in decimal. */
#ifndef PROXY_OBJECT_LINKS_H
#define PROXY_OBJECT_LINKS_H

#include "base/slice.h"

#define LINKS_REVOKED_DOCUMENT SLICE("links-revoked")
#define LINKS_AFTER_DOCUMENT SLICE("links-after") /* The second after the previous bucket's deletion. */

#endif
