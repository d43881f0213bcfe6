/* cmd/ring_private.h - what the two halves of 'ringstack ring' share. */
#ifndef CMD_RING_PRIVATE_H
#define CMD_RING_PRIVATE_H

#include <jansson.h>
#include <stdio.h>

#include "base/cli.h"
#include "ring/builder.h"

/* A builder that is being edited: locked until closed. */
struct ring_edit {
    const char     *path;
    int             lock;
    struct builder *builder;
};

int ring_read_builder(const char *path, struct builder **ret_builder, struct error *err);

/* Whole texts only. Return false when 'text' is not such a number. */
bool ring_number(const char *text, double *ret_value);
bool ring_id(const char *text, uint16_t *ret_id);
bool ring_overload(const char *text, double *ret_value);   /* Also "auto". */
#define RING_OVERLOAD_HELP "extra share a device may take to improve dispersion; 0.1 is 10%; 'auto' puts failure domains first"

/* Adds a device that is named in swift-ring-builder's syntax. */
int ring_add_swift(struct builder *builder, const char *text, const char *weight, struct error *err);

/* Commands that only look. Each gets its own name as argv[0]. */
int ring_show(int argc, char **argv);
int ring_validate(int argc, char **argv);
int ring_dispersion(int argc, char **argv);
int ring_find(int argc, char **argv);

void ring_print_dispersion(const struct builder_report *report);
/* Prints the partition's devices, or adds them to 'object' unless that is NULL. */
void ring_describe_partition(struct ring *ring, uint32_t partition, unsigned handoffs, json_t *object);

/* Commands for a live cluster: those that name no file. -1: it is none of them. */
int ring_live(int argc, char **argv);
int ring_live_dispersion(int argc, char **argv);
int ring_live_lookup(int argc, char **argv);
#define RING_NAME_OPTION(name) { "ring", CLI_STRING, "NAME", "select one ring (default: all)", &(name), 0, 0 }

#endif
