reeve_config_file: /etc/reeve/zz-ansible.json
reeve_package_file: /var/cache/reeve{{ reeve_package | splitext | last }}
reeve_probe_script: "{{ lookup('ansible.builtin.file', 'reeve-probe.sh') }}"
reeve_host: "{{ reeve_probe.stdout | from_json }}"
reeve_script_names: "{{ reeve_scripts | map('basename') | list }}"

reeve_base_config: |
  keyring_file: /etc/reeve/keyring
  retry_interval: 5s
  retry_join: [
  {% for seed in reeve_seeds if seed != inventory_hostname %}
    {{ reeve_seed_addresses[seed] | default(hostvars[seed].ansible_host) | default(seed) | to_json }},
  {% endfor %}
    ]

reeve_recipe_arguments: |
  - {{ item.value.recipe | default(item.key) | to_json }}
  - {{ ('-name=' ~ item.key) | to_json }}
  {% for option, value in (item.value.set | default({})).items() %}
  - {{ ('-set=' ~ option ~ '=' ~ ([value] | flatten | join(','))) | to_json }}
  {% endfor %}
  {% for tag, value in (item.value.tags | default({})).items() %}
  - {{ ('-tag=' ~ tag ~ '=' ~ value) | to_json }}
  {% endfor %}

# The host that sees the most members represents the cluster. Among equals, a host that has the wanted key does.
reeve_ranking: |
  {% for result in reeve_survey.results if result.rc | default(1) == 0 %}
  {% set state = result.stdout | from_json %}
  - {{ state | combine({'name': result.item, 'current': state.digests == [reeve_digest]}) | to_json }}
  {% endfor %}
reeve_agents: "{{ reeve_ranking | from_yaml | selectattr('alive') | selectattr('digests') | sort(attribute='alive,current') }}"
