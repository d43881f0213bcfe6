/* cmd/project_create.h - `ringstack project create`. */
#ifndef CMD_PROJECT_CREATE_H
#define CMD_PROJECT_CREATE_H

int run_project_create(int argc, char **argv);

#endif
