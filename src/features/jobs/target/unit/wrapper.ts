// The shell code that runs a script inside its unit. It does not use reeve or Node.js, because the job may replace them.
// `UnitDirectory` describes the files. Results are symlinks, which appear atomically and need no free disk block.
// The code must work with dash and bash, and with both the GNU and the Rust coreutils.

import { resolve } from 'node:path';
import { MAX_JOB_OUTPUT_BYTES } from '../../../../api/jobs.ts';
import { shellQuoted } from '../../../../base/text.ts';
import type { SpawnSpec } from '../../../../system/scripts/spawn-spec.ts';

/** The output is stored in numbered files of this size. The first file and the last two files are kept. */
export const SEGMENT_BYTES = MAX_JOB_OUTPUT_BYTES;
export const FIRST_SEGMENT = 1_000_000_000;

const MAX_READS_PER_COPY = 256;

/**
 * Copies stdin to the segments, and fails if it cannot write. POSIX requires `dd bs=` to write each read immediately, whereas
 * `head` and `split` may buffer. `dd` also counts short reads, so it runs repeatedly until the segment is full.
 * These runs share one descriptor, because the Rust `dd` truncates at the file offset, and buffers with `conv=notrunc`.
 */
const STORE_OUTPUT = `fill() {
  before= size=0
  while [ "$size" != "$before" ] && [ "$size" -lt ${SEGMENT_BYTES} ]; do
    before=$size free=$((${SEGMENT_BYTES} - size))
    block=$(((free - 1) / ${MAX_READS_PER_COPY} + 1))
    dd bs=$block count=$((free / block)) && size=$(stat -c %s output.$segment) || return
  done
}
store() {
  segment=${FIRST_SEGMENT}
  while :; do
    fill >output.$segment || return
    [ "$size" = ${SEGMENT_BYTES} ] || return 0
    segment=$((segment + 1))
    [ $segment -lt ${FIRST_SEGMENT + 3} ] || rm -f output.$((segment - 2))
  done
}`;

/**
 * Prints the first path through which arbitrary users can change one of the given files. This repeats the check of
 * `refuseForeignProgram` for files that the agent's sandbox hides, such as those in /home and /tmp.
 */
const FIND_EXPOSED = `exposed() {
  for file; do
    [ -e "$file" ] || continue
    for at in "$file" "$(realpath "$file")"; do
      while [ "\${at:-/}" != / ]; do
        up=\${at%/*}; up=\${up:-/}
        set -- $(stat -c '0%a %u %g' "$at" "$up")
        open=$(($1 & 02 || ($1 & 020 && $3 != 0 && $3 != $2)))
        if [ -L "$at" ] || { [ -d "$at" ] && [ -k "$at" ]; }; then open=0; fi
        planted=$((($4 & 01002) == 01002 && $2 != 0 && $2 != \${owner%:*} + 0))
        [ "$open$planted" = 00 ] || { printf %s "$at"; return; }
        at=$up
      done
    done
  done
}`;

/**
 * - The reader of the output outlives TERM and write errors, so that neither the script nor its daemon gets SIGPIPE.
 * - `$?` is the same after `exit 137` and after KILL, but the shell prints a message only for the signal. It prints none
 *   for INT and PIPE.
 * - After TERM, the wrapper stays until it is the last process. Otherwise, systemd would send TERM a second time and
 *   restart the grace period. With cgroup v1, systemd has a hierarchy of its own.
 */
export const WRAPPER = `${FIND_EXPOSED}
${STORE_OUTPUT}
. ./launch
setsid=$(command -v setsid) && mkfifo pipe || exit
(
  trap '' TERM HUP
  store || { ln -s error unwritten; cat >/dev/null; }
  ln -s closed eof
) <pipe &
exec <input 3>pipe 4>notice
[ -z "$owner" ] || chown "$owner" input pipe || exit
stopping=
trap 'stopping=1' TERM
rm launch input pipe || exit
if [ $# != 0 ] && path=$(exposed "$@") && [ -n "$path" ]; then
  status="exposed $path"
elif (cd "$directory"); then
  { (start >&3 2>&3 3>&- 4>&-); code=$?; } 2>&4
  if [ "$code" -gt 128 ] && [ -s notice ]; then status="signal $((code - 128))"; else status="code $code"; fi
else
  status=directory
fi
exec 3>&-
[ -n "$stopping" ] || exec ln -s "$status" status
while IFS=: read -r _ hierarchy path; do
  case $hierarchy in '' | name=systemd) ;; *) continue ;; esac
  for root in /sys/fs/cgroup /sys/fs/cgroup/systemd; do [ ! -d "$root$path" ] || group=$root$path; done
done </proc/self/cgroup
while { read -r _ && read -r _; } <"$group/cgroup.procs"; do sleep 0.05; done
`;

/**
 * Returns the shell code that defines how the wrapper starts the script. `env -S` builds the exact environment, including
 * names that a shell would drop. It reads the values from its own environment, because all users can read a command line.
 * The Rust `env` needs the string attached to `-S`, and would split an argument of the job that starts with `-S`, so the
 * command is part of the string too.
 * @param hidden the absolute paths of the job's files whose permissions the agent could not check
 */
export function launchCode(
  { file, args, directory, environment, owner }: SpawnSpec,
  umask: string,
  hidden: readonly string[],
): string {
  const variables = Object.entries(environment);
  const names = variables.map(([name], i) => `'${name.replace(/['\\]/g, '\\$&')}'=\${V${i}}`);
  const command = ['"$setsid"', '--', ...[file, ...args].map(shellQuoted)];
  const words = command.map((_, i) => `"\${A${i}}"`);
  const code = [
    `owner=${owner === undefined ? '' : `${owner.uid}:${owner.gid}`}`,
    `directory=${shellQuoted(resolve(directory ?? '.'))}`,
    `set -- ${hidden.map(shellQuoted).join(' ')}`,
    'start() {',
    `cd "$directory" && umask ${umask} || exit`,
    ...variables.map(([, value], i) => `export V${i}=${shellQuoted(value)}`),
    ...command.map((word, i) => `export A${i}=${word}`),
    `exec env -S${shellQuoted(['-i', '--', ...names, ...words].join(' '))}`,
    '}\n',
  ].join('\n');
  if (code.includes('\0')) throw new Error('an argument or an environment variable contains a NUL byte');
  return code;
}

/**
 * Returns the shell code that runs if the unit stops before the script has ended. It also kills the processes that have
 * left the control group, as `su -` and `sudo -i` do when they open a login session. If a process of the job leads such a
 * session, the whole session is killed, because its detached processes have neither the marks nor a marked ancestor.
 * All processes are found and stopped before any is killed. Otherwise, a parent could start its next command, or exit
 * before its session is known. `add_tree` uses only builtins, because the grace period limits this code.
 * @param marks entries of the environment that together identify the processes of the job
 */
export function epilogueCode(marks: readonly string[]): string {
  const filters = marks.map((mark) => ` | xargs -r grep -lszxF -e ${shellQuoted(mark)}`).join('');
  return `read -r uptime _ </proc/uptime
ln -s "$SERVICE_RESULT $uptime" ended
pids= scopes=
add_tree() {
  case "$pids " in *" $1 "*) return ;; esac
  pids="$pids $1" session=
  while read -r group; do
    case $group in */session-*.scope) session=\${group##*/session-} ;; esac
  done </proc/"$1"/cgroup
  [ -z "$session" ] || while read -r entry; do
    [ "$entry" != "LEADER=$1" ] || scopes="$scopes session-$session"
  done <"/run/systemd/sessions/\${session%.scope}"
  for list in /proc/"$1"/task/*/children; do
    children=
    read -r children <"$list"
    for child in $children; do add_tree "$child"; done
  done
}
for file in $(echo /proc/[0-9]*/environ${filters}); do file=\${file#/proc/}; add_tree "\${file%/*}"; done
[ -z "$pids" ] || { kill -s STOP $pids; kill -s KILL $pids; }
[ -z "$scopes" ] || systemctl kill --signal=KILL $scopes
`;
}
