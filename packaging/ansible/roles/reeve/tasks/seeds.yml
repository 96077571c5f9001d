# A seed that is off does not fail the other hosts.
- name: Ask the seeds for their member names # noqa: run-once[task]
  ansible.builtin.command: reeve info -format=json
  delegate_to: "{{ item }}"
  loop: "{{ reeve_seeds }}"
  run_once: true
  register: reeve_seed_info
  changed_when: false
  failed_when: false
  ignore_unreachable: true
  # Otherwise run_once ends the play at an unreachable host.
  ignore_errors: true

- name: Check that the host sees its seeds
  vars:
    reeve_running: >-
      {{ reeve_seed_info.results | selectattr('rc', 'defined') | rejectattr('rc')
      | map(attribute='stdout') | map('from_json') | map(attribute='agent.name') | list }}
  block:
    - name: Require a running seed
      ansible.builtin.fail:
        msg: No agent answers on {{ reeve_seeds | join(', ') }}, so this host may be alone. Apply the role to a seed first.
      when: reeve_running | length == 0

    - name: Wait for the running seeds (port 7946, UDP and TCP)
      ansible.builtin.command: reeve members -status=alive -format=json
      register: reeve_members
      until: reeve_members.rc == 0 and reeve_running is subset((reeve_members.stdout | from_json).members | map(attribute='name'))
      retries: 20
      delay: 2
      changed_when: false
