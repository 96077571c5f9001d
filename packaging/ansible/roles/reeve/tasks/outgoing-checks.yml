- name: Write the configuration without the checks that the recipes used
  ansible.builtin.copy:
    content: "{{ reeve_wanted_config | to_nice_json }}\n"
    dest: "{{ reeve_config_file }}"
    mode: "0600"
    validate: reeve config check -as={{ reeve_config_file }} %s

- name: Stop these checks
  ansible.builtin.command: reeve reload -service
  changed_when: true
