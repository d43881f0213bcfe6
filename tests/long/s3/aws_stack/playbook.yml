# Buckets, users, keys and policies with amazon.aws. 'state' is present or absent.
- hosts: localhost
  connection: local
  gather_facts: false
  vars:
    may_read:
      Version: "2012-10-17"
      Statement: [{Effect: Allow, Action: "s3:GetObject", Resource: "arn:aws:s3:::media/*"}]
  tasks:
    - name: bucket
      amazon.aws.s3_bucket:
        name: media
        state: "{{ state }}"
        force: true
        versioning: true
        encryption: AES256
        tags: {team: a}
        object_ownership: BucketOwnerEnforced
        public_access: {block_public_acls: true, ignore_public_acls: true}
        policy:
          Version: "2012-10-17"
          Statement: [{Effect: Deny, Principal: "*", Action: "s3:DeleteObject", Resource: "arn:aws:s3:::media/keep/*"}]
    - name: policy
      amazon.aws.iam_managed_policy: {name: read, policy: "{{ may_read | to_json }}", state: "{{ state }}"}
    - name: user
      amazon.aws.iam_user: {name: viewer, managed_policies: [read], tags: {team: a}, state: "{{ state }}"}
    - name: group
      amazon.aws.iam_group: {name: viewers, users: [viewer], state: "{{ state }}"}
    - name: role
      amazon.aws.iam_role:
        name: batch
        state: "{{ state }}"
        create_instance_profile: false
        assume_role_policy_document:
          Version: "2012-10-17"
          Statement: [{Effect: Allow, Action: "sts:AssumeRole", Principal: {Service: s3.amazonaws.com}}]
    - when: state == 'present'
      block:
        - name: inline policy
          amazon.aws.iam_policy: {iam_type: user, iam_name: viewer, policy_name: own, policy_json: "{{ may_read | to_json }}"}
        - name: keys
          amazon.aws.iam_access_key_info: {user_name: viewer}
          register: found
        - name: key
          amazon.aws.iam_access_key: {user_name: viewer}
          when: found.access_keys | length == 0
