# Alert rules for a reeve cluster. Each alert includes the next step to take.

groups:
  - name: reeve
    rules:
      - alert: ReeveMemberFailed
        # Require a majority of agents, because an isolated agent reports all other members as failed.
        expr: count by (member) (reeve_failed_member) > scalar(count(reeve_build_info)) / 2
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.member }} has failed'
          description: "On any other host, 'reeve why {{ $labels.member }}' tells what was tried and what to look at."

      - alert: ReeveAgentSilent
        expr: up{job="reeve"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The agent of {{ $labels.node }} does not answer'
          description: "Its host may be down: see whether ReeveMemberFailed names it too. Else look at its log, and at http_addr."

      - alert: ReeveNoTargets
        # Without targets there are no metrics, so no other alert can fire.
        expr: absent(up{job="reeve"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Prometheus has no reeve targets, so the cluster is not monitored'
          description: 'Look for service discovery errors in the Prometheus log. Verify the URL and the token in http_sd_configs.'

      - alert: ReeveCheckFailing
        expr: reeve_check_status == 2
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Check '{{ $labels.check }}' is failing on {{ $labels.node }}"
          description: "Run 'reeve checks {{ $labels.check }}' on that host to see the result and its output."

      - alert: ReeveCutOff
        expr: reeve_problems{what=~"peers|address"} > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.node }} hears nobody, or has lost its address'
          description: "The fault is at this host: 'reeve health' there tells more."

      - alert: ReeveSlow
        expr: min_over_time(reeve_health_score[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} is too slow to judge others'
          description: 'Look at the load and the network of this host.'

      - alert: ReeveHeld
        expr: reeve_held > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A guard holds {{ $labels.kind }} '{{ $labels.name }}' on {{ $labels.node }}"
          description: "'reeve health' there says why, and how to approve it."

      - alert: ReeveRunFailed
        expr: reeve_last_run_ok == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.kind }} '{{ $labels.name }}' fails on {{ $labels.node }}"
          description: "'reeve handlers log {{ $labels.name }}' there shows what it printed."

      - alert: ReeveQueueFull
        expr: reeve_queue_length / reeve_queue_limit > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.queue }} of {{ $labels.node }} is nearly full'
          description: 'What does not fit is dropped: see reeve_dropped_total for what, and who sends so much.'

      - alert: ReeveClockWrong
        expr: abs(reeve_time_seconds - timestamp(reeve_time_seconds)) > 30
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The clock of {{ $labels.node }} is {{ $value | humanizeDuration }} off'
          description: 'Times in its log and history mislead. Look at its time synchronisation.'
