- name: Find the running cluster # noqa: run-once[task]
  ansible.builtin.command:
    cmd: sh
    stdin: "{{ reeve_probe_script }}"
  delegate_to: "{{ item }}"
  loop: "{{ reeve_seeds | union(ansible_play_batch) }}"
  run_once: true
  register: reeve_survey
  changed_when: false
  check_mode: false
  ignore_unreachable: true
  # Otherwise run_once ends the play at an unreachable host.
  ignore_errors: true

- name: Refuse a key that the cluster has removed
  vars:
    reeve_removers: >-
      {{ reeve_ranking | from_yaml | selectattr('retired', 'contains', reeve_digest)
      | rejectattr('digests', 'contains', reeve_digest) | map(attribute='name') | list }}
  ansible.builtin.fail:
    msg: >-
      A rotation has removed reeve_key from {{ reeve_removers | join(', ') }}, so your vault is probably outdated. The cluster keeps its key.
      Set reeve_key to the key in /etc/reeve/keyring there, or to a new key. To install the retired key again, set reeve_key_reuse.
  when: not reeve_key_reuse | bool and reeve_removers | length > 0

- name: Change the key of the running cluster
  when: reeve_agents | length > 0
  vars:
    reeve_source: "{{ reeve_agents | last | default({'name': inventory_hostname}) }}"
    # An interrupted rotation leaves a second key on some members.
    reeve_must_rotate: "{{ not reeve_source.current or reeve_agents | rejectattr('current') | selectattr('digests', 'contains', reeve_digest) | list != [] }}"
  block:
    - name: Rotate the key on all members # noqa: run-once[task]
      ansible.builtin.command:
        cmd: reeve keys -rotate -stdin {{ '-force' if reeve_key_force | bool else '' }}
        stdin: "{{ reeve_key | trim }}"
      delegate_to: "{{ reeve_source.name }}"
      run_once: true
      when: reeve_must_rotate | bool
      register: reeve_rotation
      changed_when: reeve_rotation.rc == 0
      failed_when: false
      no_log: true

    - name: Report the rotation # noqa: run-once[task]
      ansible.builtin.debug:
        msg: "{{ reeve_rotation.stderr | default('The key changes on all members.', true) | replace('add -force', 'set reeve_key_force') }}"
      run_once: true
      when: reeve_must_rotate | bool
      changed_when: ansible_check_mode
      failed_when: not ansible_check_mode and reeve_rotation.rc | default(1) != 0

    - name: Read the keyring again
      ansible.builtin.command:
        cmd: sh
        stdin: "{{ reeve_probe_script }}"
      register: reeve_rotated
      changed_when: false

    - name: Bring back a host that missed a rotation
      when: not ansible_check_mode and reeve_digest not in (reeve_rotated.stdout | from_json).digests
      block:
        - name: Ask the cluster for a token
          ansible.builtin.command: reeve token -q
          delegate_to: "{{ reeve_source.name }}"
          register: reeve_token
          changed_when: false
          no_log: true

        - name: Join with the token
          ansible.builtin.command:
            cmd: reeve join -force -
            stdin: "{{ reeve_token.stdout }}"
          register: reeve_join
          changed_when: reeve_join.rc == 0
          failed_when: false
          no_log: true

        - name: Report why the host has not joined
          ansible.builtin.fail:
            msg: "{{ reeve_join.stderr }}"
          when: reeve_join.rc != 0
