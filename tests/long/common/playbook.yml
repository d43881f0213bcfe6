# What tests/long/common/ansible_test.py runs twice. Credentials come from the OS_* environment variables.
- hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - openstack.cloud.identity_domain: {name: branch, description: A branch office}
    - openstack.cloud.project: {name: team, domain: default, description: A team}
    - openstack.cloud.identity_user:
        {name: alice, domain: default, password: a-password, update_password: on_create, email: alice@example.org, default_project: team}
    - openstack.cloud.identity_group: {name: auditors, description: They read}
    - openstack.cloud.group_assignment: {user: alice, group: auditors}
    - openstack.cloud.identity_role: {name: auditor}
    - openstack.cloud.role_assignment: {user: alice, role: member, project: team}
    - openstack.cloud.quota: {name: team, cores: 40, instances: 20, volumes: 20, gigabytes: 500, networks: 7, ports: 70}

    - openstack.cloud.image:
        name: guest
        filename: "{{ guest_image }}"
        disk_format: raw
        container_format: bare
        min_ram: 64
        tags: [play]
        properties: {os_distro: debian}

    - openstack.cloud.network: {name: app, mtu: 1400}
    - openstack.cloud.subnet:
        name: app
        network: app
        cidr: 10.40.0.0/24
        allocation_pool_start: 10.40.0.10
        allocation_pool_end: 10.40.0.100
        dns_nameservers: [10.40.0.5, 10.40.0.53]   # The module reports a change unless they are sorted.
        host_routes: [{destination: 10.50.0.0/24, nexthop: 10.40.0.254}]
    - openstack.cloud.subnet:
        {name: app6, network: app, cidr: "fd00:40::/64", ip_version: 6, ipv6_ra_mode: slaac, ipv6_address_mode: slaac}
    - openstack.cloud.address_scope: {name: inside, ip_version: "4"}
    - openstack.cloud.subnet_pool: {name: inside, prefixes: [10.60.0.0/16], default_prefix_length: 26, address_scope: inside}
    - openstack.cloud.router: {name: edge, network: public, interfaces: [app]}
    - openstack.cloud.security_group:
        name: web
        description: 25 rules
        security_group_rules: "{{ rules }}"
    - openstack.cloud.security_group: {name: admin}
    - openstack.cloud.security_group_rule: "{{ item | combine({'security_group': 'admin'}) }}"
      loop:
        - {protocol: tcp, port_range_min: 22, port_range_max: 22, remote_ip_prefix: 10.3.4.5/24}
        - {protocol: tcp, port_range_min: 1, port_range_max: 65535, remote_group: web}
        - {protocol: icmp, remote_ip_prefix: 0.0.0.0/0}
        - {protocol: "112"}
    - openstack.cloud.port:
        name: web
        network: app
        security_groups: [web, admin]
        allowed_address_pairs: [{ip_address: 10.40.0.8/29, mac_address: "fa:16:3e:00:00:08"}]

    - openstack.cloud.volume_type: {name: secret, is_public: true, extra_specs: {"ringstack:storage_policy": ec-4-2}}
    - openstack.cloud.volume_type_encryption:
        volume_type: secret
        encryption_provider: luks
        encryption_cipher: aes-xts-plain64
        encryption_control_location: front-end
        encryption_key_size: 256
    - openstack.cloud.volume: {name: data, size: 1, volume_type: secret, metadata: {owner: alice}}
    - openstack.cloud.volume_snapshot: {name: before, volume: data}
    - openstack.cloud.volume_backup: {name: weekly, volume: data}

    - openstack.cloud.compute_flavor: {name: play.tiny, ram: 128, vcpus: 1, disk: 1, extra_specs: {"play:kind": tiny}}
    - openstack.cloud.keypair: {name: deploy}
    - openstack.cloud.server_group: {name: web, policy: soft-anti-affinity}
    - openstack.cloud.host_aggregate: {name: rack, metadata: {ssd: "true"}}
    - openstack.cloud.server:
        name: web
        image: guest
        flavor: play.tiny
        key_name: deploy
        network: app
        security_groups: [web]
        metadata: {role: web}
        auto_ip: false
    - openstack.cloud.server_volume: {server: web, volume: data}
    - openstack.cloud.server_metadata: {name: web, metadata: {role: web}}
    - openstack.cloud.floating_ip: {server: web, network: public, reuse: true, wait: true}

    - openstack.cloud.object_container: {name: site, read_ACL: ".r:*", metadata: {owner: alice}}
    - openstack.cloud.object: {container: site, name: index.html, data: <p>hello</p>}
