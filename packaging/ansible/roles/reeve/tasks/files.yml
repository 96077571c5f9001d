# The record comes first, so that a run that fails leaves nothing that a later run cannot remove.
- name: Record the new scripts and recipes
  ansible.builtin.copy:
    content: "{{ reeve_host.managed | combine({'scripts': reeve_script_names, 'recipes': reeve_recipes | list}, list_merge='append_rp') | to_json }}\n"
    dest: /etc/reeve/ansible.managed
    mode: "0644"
  when: reeve_script_names is not subset(reeve_host.managed.scripts) or reeve_recipes is not subset(reeve_host.managed.recipes)

# After the first start, only reeve writes this file.
- name: Give a new host the key
  ansible.builtin.copy:
    content: "{{ [reeve_key | trim] | to_json }}\n"
    dest: /etc/reeve/keyring
    mode: "0600"
  when: reeve_host.digests | length == 0 or not (reeve_host.enabled or reeve_host.active)
  diff: false
  no_log: true

- name: Install the scripts
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: /etc/reeve/scripts/
    mode: "0755"
    directory_mode: "0755"
  loop: "{{ reeve_scripts }}"

- name: Write the configuration
  ansible.builtin.copy:
    content: "{{ reeve_base_config | from_yaml | combine(reeve_config) | to_nice_json }}\n"
    dest: "{{ reeve_config_file }}"
    mode: "0600"
    validate: reeve config check -as={{ reeve_config_file }} %s
