/* proxy/aws/account.h - the 12-digit number of an account, for tools that accept no other ID.
 *
 * An account is a project, and its ID is what is stored and compared. The number is derived from the ID, and turned
 * back into it where it comes in: in ARNs of requests, and in policies when they are compiled. Any loop. */
#ifndef PROXY_AWS_ACCOUNT_H
#define PROXY_AWS_ACCOUNT_H

#include "base/arena.h"
#include "base/text.h"
#include "identity/identity.h"

enum { ACCOUNT_DIGITS = 12 };

void account_number(struct slice project, char ret_number[ACCOUNT_DIGITS + 1]);
bool account_is(struct slice given, struct slice project); /* By its ID or its number. */

/* The accounts that a number may stand for: all of 'identity', or if that is NULL, only 'project'. */
struct accounts {
    struct identity *identity;
    struct slice project;
};
/* These return the text with IDs for numbers: itself, or a copy in the arena. data NULL: no memory. */
struct slice account_in_arn(const struct accounts *accounts, struct arena *arena, struct slice arn);
struct slice account_in_policy(const struct accounts *accounts, struct arena *arena, struct slice policy);

/* Does this client refuse other IDs than numbers in answers? */
bool account_wants_number(const struct http_request *rq);
/* Copies an answer of IAM or STS, with the project's number in its Account and Arn elements. */
void account_show_number(struct slice xml, const char *project, struct text *out);

#endif
