# The .deb or .rpm on the control node. Another version replaces the installed one without leaving the cluster.
# Leave it empty if you install reeve in another way.
reeve_package: ""

# Required: the output of `reeve keygen`, from a vault. A new value rotates the key on all members, also with --limit.
reeve_key: ""

# A rotation is refused while a member is off. If true, that member is locked out instead, until the role next runs on it.
reeve_key_force: false

# A key that a rotation has removed is refused. If true, the role installs it again.
reeve_key_reuse: false

# Required: the inventory names of two or three hosts through which the others join.
# Ansible connects to them also with --limit. The first run, or its first `serial` batch, must include a seed.
reeve_seeds: []

# The gossip address of a seed, if it is not the seed's ansible_host or inventory name: {lb1: 192.168.0.1}
reeve_seed_addresses: {}

# Any keys of docs/configuration.md, except the gossip key's settings and rpc_auth. They are validated, and written to
# /etc/reeve/zz-ansible.json, which overrides the other files, except that lists add up. --diff shows the values.
#   tags: {role: web}
#   handlers:
#     purge: {events: ["user:purge"], catch_up: true, run: /etc/reeve/scripts/purge.sh}
reeve_config: {}

# Files on the control node, which are installed as executables in /etc/reeve/scripts: [files/purge.sh]
reeve_scripts: []

# Recipes by installed name. `recipe` defaults to that name; `set` and `tags` are -set and -tag of `reeve recipe add`.
# The role takes over a listed recipe that is already installed. To adopt a backend, its servers must be members
# already, or join in the same batch. Adopted servers keep their last `port` and `server` if you remove these options.
#   hosts: {}
#   haproxy: {set: {backend: app, port: 8080}, tags: {role: web}}
#   api: {recipe: haproxy, set: {provides: api}}
reeve_recipes: {}

# Whether a removed recipe's block is deleted from its file. Adopted servers always stay.
# Set it to false if a generated backend still serves traffic.
reeve_recipes_clean: true

# After a change, the role waits at most this many seconds for fresh results, and fails if a check or a renderer newly fails,
# or if a duty has lost its owner. It should exceed the interval of your checks and the failover time of your duties.
# The role waits one lease of a duty even if that is longer. 0 turns the verification off.
reeve_verify_timeout: 30
