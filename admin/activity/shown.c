/* admin/activity/shown.c - see shown.h. */
#include "admin/activity/shown.h"

#include <string.h>

/* clang-format off */
/* Strings that are shown in every record, as are those that end in "_id" or "_ids". */
static const char of_every_type[] = "id name description status tags type host";

/* Left out on purpose, besides keys and hashes, is what clients put passwords in: user data, "extra", blobs, a volume's
 * connector, scheduler hints, DHCP options, the URI of an import, and the value that a balancer's rule compares. */
static const struct {
    const char *type, *fields;
} of_one_type[] = {
    {"LbBalancer", "vip_address provider leaves"},
    {"LbListener", "protocol allowed_cidrs default_tls_container_ref sni_container_refs tls_ciphers tls_versions "
                   "alpn_protocols"},
    {"LbPool", "protocol lb_algorithm persistence cookie_name tls_container_ref ca_tls_container_ref "
               "crl_container_ref tls_ciphers tls_versions alpn_protocols"},
    {"LbMember", "address monitor_address"},
    {"LbMonitor", "http_method http_version url_path expected_codes domain_name"},
    {"LbPolicy", "action redirect_url redirect_prefix"},
    {"LbRule", "compare_type key"},
    {"CinderVolume", "previous_status source_volid availability_zone readonly policy revert_to attachments "
                     "migration_status copied_for"},
    {"CinderConnection", "client"},
    {"CinderRetype", "policy"},
    {"CinderUpload", "container_format visibility"},
    {"CinderSnapshot", "progress"},
    {"CinderType", "projects"},
    {"CinderEncryption", "provider control_location cipher"},
    {"CinderQos", "consumer"},
    {"CinderService", "binary disabled_reason"},
    {"CinderBackup", "fail_reason availability_zone account container prefix basis target type_name lock_failure "
                     "share_network"},
    {"CinderLazyRestore", "fail_reason read_failure"},
    {"CinderGroup", "volume_types availability_zone"},
    {"CinderAttachment", "mountpoint mode"},
    {"CinderTransfer", "maker"},
    {"CinderMessage", "resource_type resource_uuid user_message message_level"},
    {"ClusterSettings", "policies default_policy s3_classes external_cidr external_gateway external_range "
                        "external_interface cpu_model public_address"},
    {"ClusterNode", "address serial compute_name first_serial etcd_serials"},
    {"ClusterDevice", "path drive_class free_space_kept"},
    {"ClassBinding", "subject"},
    {"EventRule", "id target prefix suffix element"},
    {"EventTarget", "failure"},
    {"FirewallRule", "shared_with action protocol source_ip_address destination_ip_address source_port "
                     "destination_port"},
    {"FirewallPolicy", "shared_with firewall_rules"},
    {"FirewallGroup", "shared_with ports"},
    {"FirewallPortReport", "error"},
    {"GbpL3Policy", "ip_pool routers"},
    {"GbpGroup", "subnets provided_policy_rule_sets consumed_policy_rule_sets"},
    {"GbpClassifier", "protocol port_range direction"},
    {"GbpAction", "action_type"},
    {"GbpRule", "policy_actions"},
    {"GbpRuleSet", "policy_rules"},
    {"IdentityDomain", "options"},
    {"IdentityProject", "iam_arns options"},
    {"IdentityUser", "email options directory_dn mapped_grants seen_claims"},
    {"IdentityGroup", "directory_dn"},
    {"IdentityRole", "implies options"},
    {"IdentityCredential", "maker maker_name bucket"},
    {"IdentityAccessRule", "service method path"},
    {"IdentityEndpoint", "interface url"},
    {"IdentityEndpointGroup", "filters"},
    {"IdentityRegisteredLimit", "resource_name"},
    {"IdentityLimit", "resource_name"},
    {"IamTag", "key value"},
    {"IamPolicy", "document"},
    {"IamEntity", "account path attached boundary groups document version clients thumbprints"},
    {"IdentityDirectory", "url ca bind_dn base_dn user_filter group_filter name_attribute error s3_project "
                          "lapsed_members"},
    {"IdentityProvider", "issuer ca audiences scope authorization_endpoint s3_project"},
    {"IdentityMapping", "rules"},
    {"GlanceCopy", "store disk"},
    {"GlanceImport", "task method source region interface project left failed"},
    {"GlanceTask", "owner"},
    {"GlanceImage", "owner visibility disk_format container_format checksum writer view_error"},
    {"GlanceTrash", "disk writer"},
    {"GlanceDefinition", "json"},
    {"GlanceNamespace", "display_name visibility owner"},
    {"KmsTag", "key value"},
    {"KmsGrant", "grantee retiring issuer"},
    {"KmsKey", "project aliases"},
    {"KmsAlias", "key"},
    {"NeutronNetwork", "physical_network availability_zone_hints dns_domain without_dhcp"},
    {"NeutronRange", "start end"},
    {"NeutronRoute", "destination nexthop"},
    {"NeutronSubnet", "cidr gateway_ip dns_nameservers ipv6_ra_mode ipv6_address_mode service_types"},
    {"NeutronFixedIp", "ip"},
    {"NeutronAddressPair", "ip mac"},
    {"NeutronPort", "mac device_owner security_groups profile vnic_type dns_name migrating_to"},
    {"NeutronRouter", "availability_zone_hints leaves"},
    {"NeutronForwarding", "protocol internal_ip"},
    {"NeutronFloatingIp", "address fixed_ip dns_name dns_domain"},
    {"NeutronRule", "direction ethertype protocol remote_ip_prefix"},
    {"NeutronHost", "tunnel_ip physical_networks zone unreachable features links_down links_unsteady"},
    {"NeutronMachine", "addresses"},
    {"NeutronAgent", "agent_type binary topic zone"},
    {"NeutronAddressGroup", "addresses"},
    {"NeutronRbac", "object_type action target_project"},
    {"NeutronSubnetPool", "prefixes"},
    {"NeutronQosRule", "direction"},
    {"NeutronMeterRule", "direction remote_ip_prefix"},
    {"MetaItem", "name value"},
    {"Grant", "id display_name"},
    {"Acl", "owner owner_name"},
    {"LogSettings", "account bucket named prefix only_prefix only_suffix"},
    {"ContainerConfig", "account name read_acl write_acl domain"},
    {"AccountConfig", "acl quoted_etags"},
    {"ObjectJobCaller", "address"},
    {"ObjectJob", "bucket to version reason"},
    {"PlacementInventory", "resource_class"},
    {"PlacementProvider", "traits aggregates"},
    {"PlacementTaken", "resource_class"},
    {"ProjectRemoval", "obstacles"},
    {"ProtectionPlan", "target"},
    {"ProtectedAccount", "failure"},
    {"ProtectedImage", "failure"},
    {"BucketSnapshotRef", "unreadable"},
    {"ProtectedBucket", "target failure warning check_failure"},
    {"BucketSnapshot", "policy"},
    {"RecoveredDisk", "damaged failure"},
    {"LostResource", "kind backup"},
    {"RecoverySchedule", "source_type method target running fail_reason"},
    {"RecoveryPart", "device"},
    {"RecoveryPoint", "source_type source_name method target fail_reason consistency"},
    {"RecoverySubnet", "cidr gateway v6_mode dns address"},
    {"RecoveryPort", "network_name tag security_groups"},
    {"RecoveryRestore", "fail_reason notes source_type source_name"},
    {"RestoreJob", "source_project missing prefix object pending roles token_project"},
    {"ReplicationRule", "id prefix target bucket kms_key storage_class account"},
    {"RestPair", "value"},
    {"Secret", "secret_type algorithm mode content_type"},
    {"NovaFlavor", "projects"},
    {"NovaDisk", "kind bus device tag device_type source volume_type guest_format"},
    {"NovaNic", "fixed_ip tag"},
    {"NovaFault", "message"},
    {"NovaFile", "path"},
    {"NovaServer", "hostname key_name key_type public_key security_groups zone_wanted host_wanted vm_state "
                   "task_state job_image zone locked_reason locked_by target_host source_host rescue_disk "
                   "shelved_image launch_index access_ip_v4 access_ip_v6 backup_type tried_hosts abandoned "
                   "config_drive_device started_on virt_type cpu_model"},
    {"NovaKeypair", "public_key fingerprint"},
    {"NovaGroup", "policy"},
    {"NovaHost", "zone address hypervisor_type cpu_info disabled_reason migrate_uri virt_type cpu_model trouble"},
    {"NovaPciDevice", "resource_class address functions products claim trouble"},
    {"NovaAggregate", "uuid hosts"},
    {"NovaMigration", "source_host target_host old_flavor new_flavor"},
    {"ShareRule", "access_to"},
    {"ShareSettings", "address security_groups phase fault"},
    {"ShareServer", "unplaced"},
    {"ShareReport", "fault"},
    {"Target", "endpoint region ca bucket prefix projects realm"},
    {"TargetClaim", "target"},
    {"TargetState", "other_owner failure uncompared hazard"},
    {"TargetRestore", "as_of_target"},
    {"VpnPolicy", "auth_algorithm encryption_algorithm pfs ike_version phase1_negotiation_mode transform_protocol "
                  "encapsulation_mode"},
    {"VpnEndpointGroup", "endpoints"},
    {"VpnConnection", "peer_cidrs peer_address initiator dpd_action"},
    {"VpnConnectionReport", "reason"},
    {0}};

/* Of the settings that are stored as JSON. Not "id": a replacement's is the beginning of its new secrets. */
static const char json_members[] =
    "name mail severity plain smtp from user oauth_client_id oauth_scope format ca project_webhooks delay syslog origin "
    "prices currency stage since maker email server more_names dns dns_resolver asked syslog_cert "
    "part_power replicas overload drives";
/* clang-format on */

static bool is_listed(const char *list, struct slice name)
{
    for (struct slice rest = slice_str(list); rest.size;)
        if (slice_equal(slice_cut(&rest, ' '), name))
            return true;
    return false;
}

static bool names_an_id(const char *name)
{
    const char *last = strrchr(name, '_');

    return last && is_listed("_id _ids", slice_str(last));
}

bool shown_field(const ProtobufCMessageDescriptor *type, const ProtobufCFieldDescriptor *field)
{
    struct slice name = slice_str(field->name);

    if (field->type == PROTOBUF_C_TYPE_STRING && (is_listed(of_every_type, name) || names_an_id(field->name)))
        return true;
    for (size_t i = 0; of_one_type[i].type; i++)
        if (strcmp(of_one_type[i].type, type->short_name) == 0)
            return is_listed(of_one_type[i].fields, name);
    return false;
}

bool shown_member(const char *name)
{
    return is_listed(json_members, slice_str(name));
}
