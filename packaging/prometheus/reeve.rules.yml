# Alert rules for a reeve cluster. Each alert includes the next step to take.
# If you scrape several clusters, give each one's targets its own `cluster` label; see prometheus.yml.

groups:
  - name: reeve
    rules:
      - alert: ReeveMemberFailed
        # Require a majority of agents, because an isolated agent reports all other members as failed.
        expr: >-
          count by (cluster, member) (reeve_failed_member)
          > on (cluster) group_left count by (cluster) (reeve_build_info) / 2
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.member }} has failed'
          description: "Run 'reeve why {{ $labels.member }}' on any other host to see the failed probes and what to check."

      - alert: ReeveAgentSilent
        # A terminated ephemeral host stays a target until the next service discovery.
        # A host that a job has drained gets ten minutes for a reboot.
        expr: >-
          up{job="reeve"} == 0
          unless on (cluster, job, instance) min_over_time(reeve_ephemeral[1h]) == 1
          unless on (cluster, job, instance) max_over_time(reeve_job_drained[10m]) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The agent on {{ $labels.node }} is not responding'
          description: "If ReeveMemberFailed also fires for this node, the host may be down. Otherwise check the agent's log and http_addr."

      - alert: ReeveNoTargets
        # Without targets there are no metrics, so no other alert can fire.
        expr: absent(up{job="reeve"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Prometheus has no reeve targets, so the cluster is not monitored'
          description: 'Look for service discovery errors in the Prometheus log. Verify the URL and the token in http_sd_configs.'

      - alert: ReeveCheckFailing
        # A deploy restarts the application of a drained host. If it fails, ReeveJobFailed fires.
        expr: reeve_check_status == 2 unless on (cluster, job, instance) reeve_job_drained == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Check '{{ $labels.check }}' is failing on {{ $labels.node }}"
          description: "Run 'reeve checks {{ $labels.check }}' on that host to see the result and its output."

      - alert: ReeveServiceDown
        # Require a majority of agents, because an isolated agent reports the instances of all other members as failed.
        # The alert does not fire for a service whose instances are all in maintenance.
        expr: >-
          count by (cluster, service) (
            reeve_service_instances{state="healthy"} == 0
            and ignoring (state) reeve_service_instances{state=~"failing|failed"} > 0
          ) > on (cluster) group_left count by (cluster) (reeve_services) / 2
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Service '{{ $labels.service }}' has no healthy instance"
          description: "Run 'reeve services {{ $labels.service }}' on any host to see why each instance is unhealthy."

      - alert: ReeveDnsDown
        expr: reeve_problems{what="dns",severity="critical"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'The DNS server on {{ $labels.node }} is not answering'
          description: "Run 'reeve health' on that host to see the cause."

      - alert: ReeveDutyVacant
        # Require half of the agents, because an isolated agent does not see the owner.
        expr: avg by (cluster, duty) (reeve_duty_vacant) >= 0.5
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Duty '{{ $labels.duty }}' has no owner"
          description: "Run 'reeve duty' on a candidate to see why no member takes the duty."

      - alert: ReeveDutyFailing
        # The range bridges the gaps while the duty moves between members whose scripts fail.
        expr: max by (cluster, duty) (avg_over_time(reeve_duty_failing[2m])) > 0.5
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The script of duty '{{ $labels.duty }}' is failing"
          description: "Run 'reeve duty' to find the member, and 'reeve handlers log duty.{{ $labels.duty }}' on that member."

      - alert: ReeveDutyLease
        expr: max by (cluster) (reeve_problems{what="duty-lease"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A lease is not in effect, a voter cannot vote, or members disagree about the voters'
          description: "Run 'reeve duty' on a candidate for details."

      - alert: ReeveJobFailed
        # The alert ends after an hour, or when a later run of the job ends, even if another member coordinates that run.
        # A host that catches up does not count as a run.
        expr: >-
          (
            reeve_job_last_run_timestamp_seconds{result="failed"}
            == on (cluster, job_name) group_left max by (cluster, job_name) (reeve_job_last_run_timestamp_seconds)
          ) > time() - 3600
        labels: { severity: warning }
        annotations:
          summary: "The last run of job '{{ $labels.job_name }}' failed"
          description: "Run 'reeve job list' on {{ $labels.node }} to find the run, and 'reeve job status ID' to see the result of each target."

      - alert: ReeveJobInterrupted
        # The delay lets a coordinator reboot, because the run then continues automatically.
        expr: max by (cluster, job_name) (reeve_job_interrupted_runs) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A run of job '{{ $labels.job_name }}' is unfinished and has no coordinator"
          description: "Run 'reeve job list' on a target to find the run, and then 'reeve job resume ID' or 'reeve job cancel ID'."

      - alert: ReeveJobLeftDrained
        # If a job with "drain" normally takes longer than 30 minutes on one host, increase this duration.
        expr: reeve_job_drained == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: 'A job has kept {{ $labels.node }} in maintenance for 30 minutes'
          description: "A host stays drained after its job fails. Run 'reeve job list' on that host. Repair the host, then repeat the job or run 'reeve maint off'."

      - alert: ReeveCutOff
        expr: reeve_problems{what=~"peers|address"} > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.node }} {{ if eq $labels.what "peers" }}cannot reach any other member{{ else }}has lost its address{{ end }}'
          description: >-
            {{ if eq $labels.what "peers" }}Either this host is isolated, or all other members are down, for example after a power loss.
            {{ end }}Run 'reeve health' on {{ $labels.node }} for details.

      - alert: ReeveSlow
        # The score cannot recover without a peer, for example after the last ephemeral host was terminated.
        expr: min_over_time(reeve_health_score[5m]) > 0 unless on (cluster, job, instance) reeve_members{status="alive"} == 1
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} is too slow to detect failures reliably'
          description: 'Check the load and the network on this host.'

      - alert: ReeveHeld
        expr: reeve_held > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A guard holds {{ $labels.kind }} '{{ $labels.name }}' on {{ $labels.node }}"
          description: "Run 'reeve health' on that host to see the reason and how to approve the change."

      - alert: ReeveRunFailed
        expr: reeve_last_run_ok == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.kind }} '{{ $labels.name }}' is failing on {{ $labels.node }}"
          description: "Run 'reeve handlers log {{ $labels.name }}' on that host to see its output."

      - alert: ReeveQueueFull
        expr: reeve_queue_length / reeve_queue_limit > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.queue }} on {{ $labels.node }} is nearly full'
          description: 'A full queue drops items. Check reeve_dropped_total, and find the source of the load.'

      - alert: ReeveClockWrong
        expr: abs(reeve_time_seconds - timestamp(reeve_time_seconds)) > 30
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The clock of {{ $labels.node }} is {{ $value | humanizeDuration }} off'
          description: 'Timestamps in its log and history are unreliable. Check time synchronisation on that host.'

      - alert: ReeveLongMaintenance
        expr: reeve_problems{what="maint"} > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} has been in maintenance for a day'
          description: "If the work is finished, run 'reeve maint off' on that host."

      - alert: ReeveProblem
        # Matches every kind that the rules above do not cover completely, including kinds that later releases add.
        # The alert has the problem's severity.
        expr: >-
          reeve_problems{what!~"peers|address|duty|duty-lease|score|maint"} > 0
          unless reeve_problems{what="dns",severity="critical"}
          unless (reeve_problems{what=~"check|service"} and on (cluster, job, instance) reeve_job_drained == 1)
        for: 5m
        annotations:
          summary: "{{ $labels.node }} has a problem of the kind '{{ $labels.what }}'"
          description: "Run 'reeve status' on any host to see the problem and the next step."
