- name: Compute the digest of the key
  ansible.builtin.set_fact:
    reeve_digest: "{{ reeve_key | trim | hash('sha256') }}"

- name: Check the variables
  ansible.builtin.assert:
    quiet: true
    that:
      - reeve_key | trim is match('([A-Za-z0-9+/]{22}==|[A-Za-z0-9+/]{32}|[A-Za-z0-9+/]{43}=)$')
      - reeve_digest == hostvars[ansible_play_batch[0]].reeve_digest | default(reeve_digest)
      - reeve_seeds | length > 0 and reeve_seeds is subset(groups.all)
      - reeve_config | list | intersect(['encrypt_key', 'encrypt_key_file', 'keyring_file', 'rpc_auth']) | length == 0
    fail_msg: >-
      Nothing was changed. reeve_key must be the output of 'reeve keygen', and the same on all hosts of the play.
      reeve_seeds must list inventory names. reeve_config must set neither a gossip key nor rpc_auth.

# This comes first, because an upgrade restarts the agent with the keys of that file, and the later tasks trust it.
- name: Restore a keyring file that differs from the running agent
  ansible.builtin.command:
    cmd: sh
    stdin: |
      has_drifted() { reeve health -format=json | grep -q '"keyring-file"'; }
      has_drifted || exit 0
      echo drifted
      {{ '' if ansible_check_mode else 'reeve keys -save; ! has_drifted' }}
  register: reeve_drift
  changed_when: "'drifted' in reeve_drift.stdout"
  check_mode: false

- name: Record the checks and renderers that already fail, and the duties that have an owner
  reeve_verify:
    step: record
  when: not ansible_check_mode

- name: Install the package
  ansible.builtin.import_tasks: package.yml
  when: reeve_package | length > 0

- name: Read the state of the host
  ansible.builtin.command:
    cmd: sh
    stdin: "{{ reeve_probe_script }}"
  register: reeve_probe
  changed_when: false
  check_mode: false

- name: Refuse a host that the role cannot set up
  ansible.builtin.assert:
    quiet: true
    that:
      - reeve_host.installed or ansible_check_mode
      - reeve_host.digests | length > 0 or reeve_host.alive < 2
    fail_msg: >-
      {{ 'This member has no /etc/reeve/keyring, so a new key would split its cluster. Create the file as in docs/encryption.md.'
      if reeve_host.installed else 'reeve is not installed. Set reeve_package.' }}

- name: Write the files
  ansible.builtin.import_tasks: files.yml

# RPM 4 reports success although its script has failed, so the releases are compared too.
- name: Finish an upgrade that the former configuration has prevented
  ansible.builtin.command:
    cmd: sh -e
    stdin: |
      release() { reeve "$@" -format=json | grep -o '"version": *"[^"]*"'; }
      if dpkg -s reeve 2>/dev/null | grep -q '^Status:.*half-configured'; then
        dpkg --configure reeve
      elif running=$(release health -live) && [ "$running" != "$(release version)" ]; then
        reeve restart
      fi
  when: reeve_package | length > 0 and reeve_host.active
  register: reeve_finish
  changed_when: reeve_finish.stdout != ''

# A stopped member would block a rotation.
- name: Start a stopped member
  ansible.builtin.systemd:
    name: reeve
    state: started
  when: reeve_host.enabled and not reeve_host.active and reeve_host.digests | length > 0

# New hosts start afterwards, so that they cannot form a second cluster with the new key.
- name: Bring the cluster to the wanted key
  ansible.builtin.include_tasks: key.yml
  when: reeve_host.digests != [reeve_digest] or reeve_host.alive < 2

- name: Apply the configuration
  ansible.builtin.import_tasks: service.yml
  when: reeve_host.installed

# The key of a stopped member may have been missing until now.
- name: Finish such an upgrade on a host whose agent was stopped
  ansible.builtin.command: dpkg --configure reeve
  when: reeve_apt.rc | default(0) != 0 and reeve_finish is skipped
  changed_when: true

- name: Wait for the members that a recipe may adopt
  ansible.builtin.include_tasks: seeds.yml
  when: reeve_host.alive < 2 and not ansible_check_mode

- name: Apply the recipes
  ansible.builtin.import_tasks: recipes.yml
  when: reeve_host.active or not ansible_check_mode

- name: Remove the checks that the recipes no longer use
  ansible.builtin.include_tasks: outgoing-checks.yml
  when: reeve_outgoing_checks | length > 0

- name: Remove the scripts that are no longer listed
  ansible.builtin.file:
    path: /etc/reeve/scripts/{{ item }}
    state: absent
  loop: "{{ reeve_host.managed.scripts | difference(reeve_script_names) }}"
  register: reeve_old_scripts

- name: Forget the removed scripts and recipes
  ansible.builtin.copy:
    content: "{{ {'scripts': reeve_script_names, 'recipes': reeve_recipes | list} | to_json }}\n"
    dest: /etc/reeve/ansible.managed
    mode: "0644"
  when: reeve_host.managed.scripts is not subset(reeve_script_names) or reeve_host.managed.recipes is not subset(reeve_recipes)

- name: Check the membership
  ansible.builtin.include_tasks: seeds.yml
  when: not ansible_check_mode

- name: Verify the host
  ansible.builtin.import_tasks: verify.yml
  when: not ansible_check_mode
