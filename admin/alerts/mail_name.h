/* admin/alerts/mail_name.h - the name with which this machine greets a mail server (RFC 5321, 4.1.1.1). Blocks. */
#ifndef ADMIN_ALERTS_MAIL_NAME_H
#define ADMIN_ALERTS_MAIL_NAME_H

#include <stdbool.h>
#include <sys/socket.h>

enum { MAIL_NAME_MAX = 256 };

/* The full name, from the host name or /etc/hosts. DNS is not asked, since an alert must go out while it is down.
 * False: the machine has none, and 'ret' is unchanged. */
bool mail_name_of_machine(char ret[MAIL_NAME_MAX]);
/* The literal of the address from which this machine reaches 'server'. Sends nothing. Without a route, 'ret' is unchanged. */
void mail_name_of_address(const struct sockaddr *server, socklen_t size, char ret[MAIL_NAME_MAX]);

#endif
