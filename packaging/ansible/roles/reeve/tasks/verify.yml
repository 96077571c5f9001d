- name: Verify that the changes have broken no check, renderer or duty
  reeve_verify:
    step: compare
    timeout: "{{ reeve_verify_timeout | int }}"
    has_changed: >-
      {{ [reeve_apt, reeve_rpm, reeve_new_scripts, reeve_written, reeve_finish, reeve_reload, reeve_restart, reeve_removed, reeve_added, reeve_old_scripts]
      | select('changed') | list != [] }}
  register: reeve_verification

- name: Ask for the problems of the cluster # noqa: run-once[task]
  ansible.builtin.command: reeve health -all
  run_once: true
  when: ansible_play_batch | map('extract', hostvars, ['reeve_verification', 'verified']) | select('defined') | select | list != []
  register: reeve_health
  changed_when: false
  failed_when: false

- name: Show the problems that do not stop the play # noqa: run-once[task]
  ansible.builtin.debug:
    msg: "{{ reeve_health.stdout_lines }}"
  run_once: true
  when: reeve_health.rc | default(0) != 0
