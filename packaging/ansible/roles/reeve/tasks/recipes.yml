- name: Remove the recipes that are no longer listed
  ansible.builtin.command: >-
    reeve recipe remove -if-installed -json {{ '-clean' if reeve_recipes_clean | bool else '' }}
    {{ '-dry-run' if ansible_check_mode else '-now' }} {{ item | quote }}
  loop: "{{ reeve_host.managed.recipes | difference(reeve_recipes | list) }}"
  register: reeve_removed
  changed_when: reeve_removed.rc == 0 and (reeve_removed.stdout | from_json).changed
  check_mode: false

# The owner of a duty would give it up for a renamed check that has no result yet.
- name: Wait for the first results of new checks
  ansible.builtin.command: >-
    timeout 30 sh -c 'while reeve checks -format=json | grep -q "verdict.: null"; do sleep 0.5; done'
  when: reeve_outgoing_checks | length > 0
  changed_when: false
  failed_when: false

# The command module would expand $HOME in an option, even in quotes.
- name: Add or update the recipes # noqa: command-instead-of-shell
  ansible.builtin.shell:
    cmd: reeve recipe add -reset -json {{ '-dry-run' if ansible_check_mode else '-now' }} {{ reeve_recipe_arguments }}
  loop: "{{ reeve_recipes | dict2items }}"
  loop_control:
    label: "{{ item.key }}"
  register: reeve_added
  changed_when: reeve_added.rc != 0 or (reeve_added.stdout | from_json).changed
  # A dry run may need a package, a tag or a file that check mode has not installed.
  failed_when: reeve_added.rc != 0 and not ansible_check_mode
  check_mode: false

- name: Show what the recipes change
  ansible.builtin.debug:
    msg: "{{ reeve_notes + ((item.stdout | from_json).diff.splitlines() if item.rc == 0 and ansible_diff_mode else []) }}"
  loop: "{{ reeve_added.results | default([]) | select('changed') | list }}"
  loop_control:
    label: "{{ item.item.key }}"
  vars:
    reeve_notes: "{{ item.stderr_lines + ((item.stdout | from_json).warnings | default([]) if item.rc == 0 else []) }}"
  when: ansible_diff_mode or reeve_notes | length > 0
