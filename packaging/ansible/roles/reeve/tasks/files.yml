- name: Compare the variables with the installed configuration
  reeve_plan:
    path: "{{ reeve_config_file }}"
    config: "{{ reeve_wanted_config | to_json }}"
    recipes: "{{ reeve_recipes }}"
    managed: "{{ reeve_host.managed.recipes }}"
    is_upgrade: "{{ reeve_copy is changed }}"
  register: reeve_planned
  when: reeve_host.installed and (ansible_check_mode or reeve_recipes | length > 0 or reeve_host.managed.recipes | length > 0)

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
  register: reeve_new_scripts

# A check stays while a recipe uses it, so that the agent could start after each step.
- name: Write the configuration
  ansible.builtin.copy:
    content: "{{ reeve_wanted_config | combine({'checks': reeve_outgoing_checks} if reeve_outgoing_checks else {}, recursive=true) | to_nice_json }}\n"
    dest: "{{ reeve_config_file }}"
    mode: "0600"
    validate: reeve config check -as={{ reeve_config_file }} %s
  register: reeve_written
