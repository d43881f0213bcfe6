/* proxy/swift/made_keys.h - the makers of the keys that sign temporary URLs, forms and sync requests.
 *
 * The key NAME among an account's or container's metadata or documents has its maker (identity/maker.h) in the
 * item NAME_maker beside it. No client can name such an item. A key without one belongs to the project.
 *
 * Every owner can read X-*-Meta-Temp-URL-Key, so its links say nothing about who made them. A link key is a
 * container's document that only its maker can read: the dashboard signs share links with it. */
#ifndef PROXY_SWIFT_MADE_KEYS_H
#define PROXY_SWIFT_MADE_KEYS_H

#include "proxy/swift/call.h"

#define LINK_KEY_HEADER "X-Container-Link-Key"
#define REVOKE_LINKS_HEADER "X-Container-Revoke-Links"

enum { LINK_KEYS_MAX = 100 };

/* The name of the key whose maker this item is. Empty: it is any other item. */
struct slice made_key_name(const Rs__MetaItem *item);
struct slice made_key_maker(Rs__MetaItem *const *items, size_t count, struct slice name);
bool made_key_is_link_key(struct slice name);

/* Adds the caller as the maker of each key that the changes set, and removes that of each key that they remove. */
int made_keys_add_makers(struct call *c, struct config_changes *changes);
/* What the two headers above ask of 'container', which is NULL if it is new. */
int link_key_changes(struct call *c, const struct container *container, struct config_changes *changes);
/* After a revocation, waits until links are accepted again: less than a second. */
WAITS void link_keys_changed(struct call *c);
void reply_link_key(struct call *c, const struct container *container);

#endif
