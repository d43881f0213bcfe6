/* cmd/pci.c - `ringstack pci`: this machine's PCI devices, and which of them servers may have. */
#include <stdio.h>

#include "base/json.h"
#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/text_table.h"
#include "compute/server/hypervisor/vfio.h"

static const char *cell(const json_t *object, const char *name)
{
    return string_of(object, name)[0] ? string_of(object, name) : "-";
}

static void print_offers(const json_t *answer)
{
    const json_t *offers = json_object_get(answer, "offers");

    if (string_of(answer, "not_reset")[0])
        printf("withdrawn without a reset: %s\n", string_of(answer, "not_reset"));
    if (json_array_size(offers) == 0)
        puts("this host offers no PCI device");
    for (size_t i = 0; i < json_array_size(offers); i++) {
        const json_t *offer = json_array_get(offers, i), *functions = json_object_get(offer, "functions");

        printf("%s:", string_of(offer, "name"));
        for (size_t k = 0; k < json_array_size(functions); k++)
            printf(" %s", json_string_value(json_array_get(functions, k)));
        printf(", server: %s\n", cell(offer, "server"));
        if (string_of(offer, "trouble")[0])
            printf("  unusable: %s\n", string_of(offer, "trouble"));
    }
}

static const char *offered_as(const json_t *offers, const char *address)
{
    for (size_t i = 0; i < json_array_size(offers); i++)
        if (json_has_text(json_object_get(json_array_get(offers, i), "functions"), address))
            return string_of(json_array_get(offers, i), "name");
    return json_is_array(offers) ? "-" : "?";
}

static void print_list(const json_t *answer)
{
    const json_t *devices = json_object_get(answer, "devices"), *offers = json_object_get(answer, "offers");
    struct text_table table = {0};

    text_table_add(&table, "ADDRESS", "PRODUCT", "KIND", "GROUP", "DRIVER", "OFFERED AS");
    for (size_t i = 0; i < json_array_size(devices); i++) {
        const json_t *d = json_array_get(devices, i);

        text_table_add(&table, cell(d, "address"), cell(d, "product"), cell(d, "kind"),
                       cell(d, "iommu_group"), cell(d, "driver"),
                       offered_as(offers, string_of(d, "address")));
    }
    text_table_print(&table, stdout);
    if (!json_is_array(offers))
        return;
    putchar('\n');
    print_offers(answer);
}

/* Operators look at a machine's groups before it joins, so the list needs no node. */
static int run_list(int argc, char **argv)
{
    struct client c = {
        {"ringstack pci list",
         "List this machine's PCI devices with their IOMMU groups, and who has the offered ones.", NULL, 0, 0,
         NULL},
        .has_json = true};
    json_t *devices, *answer = NULL;
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (vfio_list(&devices, &c.err))
        return client_failed(&c);
    if (client_call(&c, "GET", "/pci", NULL, &answer)) {
        fprintf(stderr, "%s: the offers are not known: %s\n", c.command.name, c.err.text);
        answer = json_pack("{s:n}", "offers");
    }
    json_object_set_new(answer, "devices", devices);
    (c.json ? print_json : print_list)(answer);
    json_decref(answer);
    return 0;
}

static int run_offer(int argc, char **argv)
{
    struct client c = {
        {"ringstack pci offer",
         "Reset a PCI device of this host, and offer its IOMMU group to flavors that ask for NAME.",
         "NAME ADDRESS", 2, 2, NULL},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    return client_run(&c, "POST", "/pci/offer", json_pack("{s:s, s:s}", "name", argv[1], "address", argv[2]),
                      print_offers);
}

static int run_withdraw(int argc, char **argv)
{
    struct client c = {{"ringstack pci withdraw", "Reset a PCI device that no server has, and end its offer.",
                        "ADDRESS", 1, 1, NULL},
                       .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    return client_run(&c, "POST", "/pci/withdraw", json_pack("{s:s}", "address", argv[1]), print_offers);
}

int cmd_pci(int argc, char **argv)
{
    static const struct subcommand table[] = {
        {"list", "list the devices, their IOMMU groups and their owners", run_list},
        {"offer", "offer a device to servers under a name", run_offer},
        {"withdraw", "end the offer of a device", run_withdraw},
        {0},
    };

    return run_subcommand("ringstack pci", "Pass GPUs and other PCI devices of this host to servers.", table,
                          argc, argv);
}
