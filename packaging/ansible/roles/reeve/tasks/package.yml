- name: Copy the package
  ansible.builtin.copy:
    src: "{{ reeve_package }}"
    dest: "{{ reeve_package_file }}"
    mode: "0644"
  diff: false
  register: reeve_copy

# Otherwise, the upgrade would restart the agent with the keys of a replaced keyring file.
- name: Save the keys of a running agent before its upgrade # noqa: no-handler
  ansible.builtin.command: reeve keys -save
  when: reeve_copy is changed
  changed_when: false
  failed_when: false

# A new host's lists are empty or outdated, so apt cannot fetch the package's dependency libatomic1.
# If a broken repository matters, the installation fails.
- name: Update apt's package lists # noqa: command-instead-of-module
  ansible.builtin.shell: dpkg-query --listfiles libatomic1 || apt-get update
  changed_when: false
  failed_when: false
  when: not reeve_package.endswith('.rpm')

# The apt module needs python3-apt, which minimal images lack.
# The package creates its user, and then stays half-configured if the new version cannot start. That gives exit code 75.
- name: Install the Debian package # noqa: command-instead-of-module
  ansible.builtin.shell: |
    package={{ reeve_package_file | quote }}
    apt-get install --yes --allow-downgrades --no-install-recommends \
      -o DPkg::Lock::Timeout=120 -o DPkg::Options::=--force-confold "$package" && exit
    state=$(dpkg-query --show --showformat='${Version} ${db:Status-Status}' reeve 2>/dev/null)
    [ "$state" = "$(dpkg-deb --field "$package" Version) half-configured" ] && getent passwd reeve >/dev/null && exit 75
    exit 1
  environment:
    DEBIAN_FRONTEND: noninteractive
    LC_ALL: C.UTF-8
  register: reeve_apt
  changed_when: "'Setting up reeve' in reeve_apt.stdout"
  # The role may be about to correct the configuration. A later task finishes this upgrade, or fails.
  failed_when: reeve_apt.rc not in [0, 75]
  when: not reeve_package.endswith('.rpm')

- name: Find the package manager
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", pkg_mgr]
    filter: ansible_pkg_mgr
  when: reeve_package.endswith('.rpm') and ansible_facts.pkg_mgr is not defined

- name: Install the RPM package
  ansible.builtin.package:
    name: "{{ reeve_package_file }}"
    disable_gpg_check: true
    # By default, dnf skips an older package and reports success. The zypper module rejects this option.
    allow_downgrade: "{{ true if ansible_facts.pkg_mgr is match('dnf|yum') else omit }}"
  register: reeve_rpm
  when: reeve_package.endswith('.rpm') and not ansible_check_mode
