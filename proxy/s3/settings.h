/* The x-amz- settings of a request: those that come in its query, and those that are not supported. */
#ifndef PROXY_S3_SETTINGS_H
#define PROXY_S3_SETTINGS_H

#include "proxy/s3/call.h"

/* Appends the query's settings to the request's headers, and counts them in c->hoisted. Presigners put them there. */
int s3_hoist_settings(struct s3_call *c);
/* 501 for a header or parameter that asks for something that would otherwise be left undone. */
int s3_refuse_unsupported(struct s3_call *c);
/* Its part for the headers, which a form brings later. Also 400 for a value that is none of a header's choices. */
int s3_check_headers(struct s3_call *c);
/* Once the operation is known: 400 for a parameter that shows that another one was meant. */
int s3_check_parameters(struct s3_call *c);

#endif
