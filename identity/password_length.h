/* identity/password_length.h - the rule length=N of password-rules (rules.c). */
#ifndef IDENTITY_PASSWORD_LENGTH_H
#define IDENTITY_PASSWORD_LENGTH_H

#include "identity/identity.h"

/* The passwords that the program and the dashboard make have at least so many characters, so every rule admits them. */
enum { PASSWORD_LEAST_MAX = 24 };

bool password_is_long_enough(const struct identity *identity, struct slice password);

#endif
