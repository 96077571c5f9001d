# Installs or upgrades reeve on every host:
#   ansible-playbook -i hosts.ini reeve.yml
# Put the package (reeve.deb) in the same directory as this playbook. The gossip key is created on the first host.
# The inventory variable reeve_role sets a host's `role` tag.
# For Debian and Ubuntu hosts, with Ansible 2.9 or newer.
- name: Set up a reeve cluster on all hosts
  hosts: all
  become: true
  # Start with one canary host, then continue in batches.
  serial: [1, 25%]
  max_fail_percentage: 0
  vars:
    reeve_package: "{{ playbook_dir }}/reeve.deb"
    # Asking several hosts lets a rebuilt first host join its cluster instead of starting another one.
    reeve_seeds: "{{ groups['all'][:3] }}"
    reeve_tags: "{{ ['-tag', 'role=' ~ reeve_role] if reeve_role is defined else [] }}"
    reeve_tokens: "{{ asked.results | selectattr('rc', 'defined') | selectattr('rc', 'eq', 0) | map(attribute='stdout') | list }}"

  tasks:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ reeve_package }}"
        dest: /var/cache/reeve.deb
        mode: "0644"

    - name: Install or upgrade the package
      ansible.builtin.apt:
        deb: /var/cache/reeve.deb

    # The token contains the gossip key, so every task that handles it has no_log.
    - name: Ask the first hosts for the join token
      ansible.builtin.command: reeve token -q
      delegate_to: "{{ item }}"
      loop: "{{ reeve_seeds }}"
      register: asked
      changed_when: false
      failed_when: false
      ignore_unreachable: true
      no_log: true

    - name: Refuse to start a second cluster
      ansible.builtin.fail:
        msg: "No agent on {{ reeve_seeds | join(', ') }} has a join token. A new cluster starts on the first of these hosts, and only if all are reachable."
      when:
        - reeve_tokens | length == 0
        - inventory_hostname != reeve_seeds[0] or asked.results | rejectattr('rc', 'defined') | list | length > 0

    - name: Read the checksums of the configuration
      ansible.builtin.find:
        paths: /etc/reeve
        get_checksum: true
      register: files_before
      no_log: true

    # Neither command replaces an existing key. Use `reeve keys` to rotate the key of a running cluster.
    - name: Join the cluster, or start it on the first host
      ansible.builtin.command:
        argv: "{{ ['reeve', 'join'] + reeve_tags + ['-'] if reeve_tokens else ['reeve', 'init'] + reeve_tags }}"
        stdin: "{{ reeve_tokens[0] | default('') }}"
      register: setup
      changed_when: false
      failed_when: false
      no_log: true

    - name: Report why the host has not joined
      ansible.builtin.fail:
        msg: "{{ setup.stderr | default('reeve did not run') }}"
      when: setup.rc | default(1) != 0

    - name: Report whether the setup has changed the configuration
      ansible.builtin.find:
        paths: /etc/reeve
        get_checksum: true
      register: files_after
      changed_when: files_after.files | map(attribute='checksum') | sort != files_before.files | map(attribute='checksum') | sort
      no_log: true

    - name: Wait until the agent is ready
      ansible.builtin.command: reeve health -ready
      register: health
      until: health.rc == 0
      retries: 10
      delay: 2
      changed_when: false
