- name: Enable and start the service
  ansible.builtin.systemd:
    name: reeve
    enabled: true
    state: started
  when: not (reeve_host.enabled and reeve_host.active)

# This is not a handler, because an earlier run may have failed between writing a file and applying it.
- name: Reload the configuration
  ansible.builtin.command: reeve reload -service
  register: reeve_reload
  changed_when: "'no key changed' not in reeve_reload.stdout"

# The first line of the output only lists the changed keys.
- name: Show the warnings and notes of the reload
  vars:
    reeve_notes: "{{ reeve_reload.stderr_lines + reeve_reload.stdout_lines[1:] }}"
  ansible.builtin.debug:
    msg: "{{ reeve_notes }}"
  when: reeve_reload is not skipped and reeve_notes | length > 0

# A reload does not enable encryption. An agent without a key has no peers here.
- name: Restart the agent without leaving the cluster
  ansible.builtin.command: reeve restart {{ '-service' if 'keyring_file' in reeve_reload.stdout else '' }}
  when: "'only after a restart' in reeve_reload.stdout | default('')"
  register: reeve_restart
  changed_when: true
  throttle: 1
