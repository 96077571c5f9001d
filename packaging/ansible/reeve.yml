# An agent on every host, and the same again for a new release:
#   ansible-playbook -i hosts.ini reeve.yml
# Beside this file: the package as reeve.deb, and the key of the cluster as reeve.key.
# For Debian and Ubuntu hosts, with Ansible 2.9 or newer.
- name: One cluster of all hosts
  hosts: all
  become: true
  # A few at a time. The first ones show whether all is well.
  serial: [1, 25%]
  max_fail_percentage: 0
  vars:
    reeve_package: "{{ playbook_dir }}/reeve.deb"
    reeve_key: "{{ playbook_dir }}/reeve.key"
    # Any three hosts are enough for the others to find the cluster.
    # A host without ansible_host is reached by its inventory name.
    reeve_seeds: >-
      {{ groups['all'][:3] | map('extract', hostvars) | selectattr('ansible_host', 'defined') | map(attribute='ansible_host') | list
       + groups['all'][:3] | map('extract', hostvars) | rejectattr('ansible_host', 'defined') | map(attribute='inventory_hostname') | list }}
    reeve_config:
      retry_join: "{{ reeve_seeds }}"
      encrypt_key_file: /etc/reeve/key
      tags: "{{ {'role': reeve_role} if reeve_role is defined else {} }}"

  tasks:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ reeve_package }}"
        dest: /var/cache/reeve.deb
        mode: "0644"

    - name: Install it, or put it in the place of an older one
      ansible.builtin.apt:
        deb: /var/cache/reeve.deb

    # A cluster that runs changes its key by `reeve keys`, so one that is there stays.
    - name: Give every host the same key
      ansible.builtin.copy:
        src: "{{ reeve_key }}"
        dest: /etc/reeve/key
        mode: "0600"
        force: false

    - name: Say where the cluster is
      ansible.builtin.copy:
        content: "{{ reeve_config | to_nice_json }}\n"
        dest: /etc/reeve/site.json
        mode: "0600"
        validate: reeve config check %s
      notify: Reload

    - name: Start now and at every boot
      ansible.builtin.service:
        name: reeve
        state: started
        enabled: true

    - name: Wait until the agent is a member that others can rely on
      ansible.builtin.command: reeve health -ready
      register: health
      until: health.rc == 0
      retries: 10
      delay: 2
      changed_when: false

  handlers:
    - name: Reload
      ansible.builtin.service:
        name: reeve
        state: reloaded
