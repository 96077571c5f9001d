#!/bin/sh
# Keeps /srv/app/current on every web host pointed at one release.
#
#   rollout.sh v42        Deploys v42, or rolls back to it. Run this as root on any web host.
#   rollout.sh --follow   Switches this host to the release in the cluster setting 'release'. The agent runs this.
#
# Fill in the first two functions. They run as root in /srv/app, without input, and any failed command fails them.
set -eu

# Replace 'true' with commands that create releases/$1. Rename it into place last, so that it is never incomplete:
#   rm -rf new
#   mkdir new
#   curl -fsS "http://files/$1.tgz" | tar -xzo -C new
#   sync -f new
#   mv new "releases/$1"
fetch_release() { true; }

# Replace 'true' with commands that load the release $1, and fail unless it then works.
# Ask for the version, because the old release still answers just after a reload:
#   systemctl reset-failed app || true   # after a crash loop, systemd would refuse to start the previous release
#   systemctl reload-or-restart app
#   for _ in $(seq 30); do
#     sleep 1
#     if [ "$(curl -fsm 2 http://127.0.0.1/version)" = "$1" ]; then return 0; fi
#   done
#   fail "$1 does not answer"
reload_app() { true; }

app=${APP_DIR:-/srv/app}
lock_file=/run/rollout.lock
restore_log=/run/rollout.log
# A boot deletes this file. Until it exists, the check in rollout.json keeps the host out of the load balancer.
ready_file=/run/rollout.ready

# With share_output, the sender of an event sees the last line of stderr.
fail() {
  echo "$1" >&2
  exit 1
}

# Enters the application's directory, and waits until no other run of this script changes it. Descriptor 9 holds the lock.
lock_app() {
  mkdir -p "$app/releases"
  cd "$app"
  # Any user who can read the file could hold the lock.
  (umask 077 && touch "$lock_file")
  exec 9>"$lock_file"
  flock 9
}

# Points the symlink at the directory $1, and loads it. The file 'unfinished' makes the next run repeat a failed reload.
activate() {
  touch unfinished
  ln -sfn "$1" next
  mv -T next current
  # The application must not inherit the lock.
  reload_app "$(basename "$1")" </dev/null 9>&-
  rm unfinished
}

# Succeeds if the symlink points at the directory $1, and the application has loaded it.
is_active() {
  [ "$(readlink current)" = "$1" ] && [ ! -e unfinished ]
}

# Installs and loads the release $1, unless this host already runs it.
switch_to() {
  # Any member can change a setting, so check the value before you use it.
  case $1 in
    '' | [.-]* | *[!A-Za-z0-9._-]*) fail 'Not deployed: the release must be a version such as v42, with only letters, digits and . _ -' ;;
  esac
  if is_active "releases/$1"; then return 0; fi
  [ -L current ] || [ ! -e current ] || fail "Not deployed: $app/current must be a symlink"
  [ -d "releases/$1" ] || fetch_release "$1" </dev/null 9>&-
  [ -d "releases/$1" ] || fail "Not deployed: $app/releases/$1 is missing"
  activate "releases/$1"
}

# Both handlers in rollout.json run this function: one when the setting changes, and one for the event 'rollout'.
follow_setting() {
  # Read the input before taking the lock, because reading can wait.
  input=''
  [ -t 0 ] || input=$(cat)
  lock_app
  case $input in
    *'"settings":{}'*)
      # No release is set, so this host keeps its release, unless that release was never loaded successfully.
      [ ! -e unfinished ] || fail "An unfinished rollout has left $(readlink current) here. Run $0 again, or delete $app/unfinished to accept that release."
      ;;
    *)
      release=$(reeve setting get release)
      switch_to "$release"
      ;;
  esac
  # After a boot, only the state handler waits for the cluster's settings. An event's run may have read an old value.
  if [ "${SERF_EVENT-}" != user ]; then
    touch "$ready_file"
    # Ends the warning about an earlier failure of the event.
    reeve handlers dismiss rollout
  fi
}

# Returns this host to the symlink that it had before step 1.
restore_previous() {
  if is_active "$previous"; then return 0; fi
  if [ -n "$previous" ]; then
    activate "$previous"
  else
    rm -f current unfinished
  fi
}

# Undoes step 1 after a failure, Ctrl-C or a lost terminal, and exits. $1 describes the other hosts.
cancel_rollout() {
  other_hosts=${1-No other host has changed.}
  # Nothing may interrupt the return. A lost terminal sends HUP twice, and makes every write to it fail.
  trap '' HUP INT TERM
  set +e
  (
    set -e
    restore_previous
  ) >"$restore_log" 2>&1
  status=$?
  [ "$status" = 0 ] || fail "The rollout has stopped, and the previous release fails on this host too; see $restore_log. $other_hosts"
  fail "The rollout has stopped, and this host has its previous symlink, if it had one. $other_hosts"
}

# Turns a signal into an exit, which runs cancel_rollout.
exit_on_signal() {
  trap '' HUP INT TERM
  exit 1
}

roll_out() {
  lock_app

  # Step 1: try the release on this host.
  previous=$(readlink current) || previous=''
  trap cancel_rollout EXIT
  trap exit_on_signal HUP INT TERM PIPE
  switch_to "$1"
  trap - EXIT HUP INT TERM PIPE

  # Step 2: save the release in the setting. Every host follows it, also after a boot, and retries until it succeeds.
  status=0
  reeve setting set -timeout=30s release "$1" || status=$?
  # Exit code 4 means that the setting is saved. 1 means that the agent is down, or has stopped before it answered.
  if [ "$status" = 1 ]; then
    cancel_rollout "If the agent has saved $1 nevertheless, every host will follow it. Check with 'reeve setting get release'."
  fi
  flock -u 9

  # Step 3: collect each host's result. The event has no payload, so a host that receives it late cannot load an old release.
  if [ "$status" = 0 ]; then
    reeve event -wait -allow-absent -require role=web rollout || status=$?
  fi

  # If two operators deploy at once, the later setting wins.
  release=$(reeve setting get release)
  [ "$release" = "$1" ] || fail "Another rollout has replaced $1 with $release."
  exit "$status"
}

case $* in
  --follow) follow_setting ;;
  '' | -* | *' '*) fail "Usage: $0 VERSION" ;;
  *) roll_out "$1" ;;
esac
