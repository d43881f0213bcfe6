/* cmd/cluster/cluster_classes.h - drive classes on the command line. */
#ifndef CMD_CLUSTER_CLUSTER_CLASSES_H
#define CMD_CLUSTER_CLUSTER_CLASSES_H

#include "cmd/client.h"

#define DRIVE_CLASS_HELP                                                                                     \
    "class of the drive at PATH, or of all others, such as ssd or hdd; may be repeated (default: detected)"

/* Gives each of the paths its class from the values of --drive-class, "[PATH=]CLASS", or NULL. */
int drive_class_options(const struct cli_list *given, const char *const *paths, uint32_t count,
                        const char **ret_classes, struct error *err);

/* The member "drive_classes" of the cluster's status. Prints nothing if classes make no difference. */
void cluster_print_classes(const json_t *report);

int cluster_run_set_class(int argc, char **argv);
int cluster_run_bind(int argc, char **argv);

#endif
