#!/bin/sh
# Schedules downtime in Nagios for members whose maintenance has an end time: downtime.sh COMMAND_FILE. See README.md.
# Scheduled downtimes are recorded in the 'downtime' subdirectory of the working directory.
set -eu
comment='In maintenance, says its agent'
tab=$(printf '\t')
mkdir -p downtime
# Each input line has the name, address, role and tags of a member.
while IFS="$tab" read -r name _ rest; do
  case $name in
    # Member names are untrusted input, and a semicolon would start a new field of the Nagios command.
    '' | -* | *[!A-Za-z0-9.-]*) printf 'Skipped a member whose name is not a host name: %s\n' "$name" >&2; continue ;;
  esac
  # The tag ends as in '(anna; until 2100-01-01 12:00 UTC)'.
  until=$(printf '%s\n' "$rest" |
    sed -En "s/(^|.*[,$tab])maint=.*; until ([0-9]{4}-[0-9]{2}-[0-9]{2} [0-9]{2}:[0-9]{2}) UTC\).*/\2/p")
  end=$([ -z "$until" ] || date -d "$until +0000" +%s) || end=
  known=$(cat "downtime/$name.end" 2>/dev/null) || known=
  if [ "$end" = "$known" ]; then continue; fi
  now=$(date +%s)
  {
    # Delete only downtime that this script scheduled, not downtime that operators scheduled.
    if [ "${known:-0}" -gt "$now" ]; then echo "[$now] DEL_DOWNTIME_BY_HOST_NAME;$name;;;$comment"; fi
    if [ -n "$end" ]; then
      echo "[$now] SCHEDULE_HOST_DOWNTIME;$name;$now;$end;1;0;0;reeve;$comment"
      echo "[$now] SCHEDULE_HOST_SVC_DOWNTIME;$name;$now;$end;1;0;0;reeve;$comment"
    fi
    # The command file exists only while Nagios runs. Creating it here would prevent Nagios from starting.
  } | dd of="$1" bs=4k conv=nocreat,notrunc oflag=append status=none
  if [ -n "$end" ]; then echo "$end" > "downtime/$name.end"; else rm -f "downtime/$name.end"; fi
done
