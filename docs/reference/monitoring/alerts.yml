# Prometheus alert rules for Concord. docs/reference/monitoring.md explains the metrics.
groups:
  - name: concord
    rules:
      - alert: ConcordMemberDown
        expr: up{job=~"concordd.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped. Check the process and its network."
          runbook_url: file:///usr/share/doc/concord/guides/runbooks/replace-a-member.md
      - alert: ConcordNoLeader
        expr: concord_raft_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no leader. Check that it reaches a majority of the voters."
          runbook_url: file:///usr/share/doc/concord/guides/runbooks/restore.md
      - alert: ConcordStateDiverged
        expr: concord_state_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} disagrees with other members about the state. Read its log."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#log-events
      - alert: ConcordDiskFull
        expr: concord_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no space for its log. Free space on its disk."
          runbook_url: file:///usr/share/doc/concord/guides/runbooks/full-disk.md#free-a-members-disk
      - alert: ConcordFrequentElections
        expr: increase(concord_raft_leader_changes_total[15m]) > 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sees many leader changes. Check disks, network and --election-timeout."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#symptoms
      - alert: ConcordPeerSilent
        expr: concord_raft_peer_silence_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not hear from {{ $labels.peer }}. Check its peer port."
          runbook_url: file:///usr/share/doc/concord/guides/runbooks/replace-a-member.md
      - alert: ConcordPeerBehind
        expr: concord_raft_peer_lag_entries > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is far ahead of {{ $labels.peer }}. Check its disk and network."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#symptoms
      - alert: ConcordPeerStalled
        expr: concord_raft_peer_stalled_seconds > 30 and concord_raft_peer_silence_seconds <= 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} answers {{ $labels.instance }}, but stores none of its entries. Check its disk."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#symptoms
      - alert: ConcordAppliesNothing
        expr: concord_raft_apply_stalled_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} applies none of its committed entries. Read its log, or restart it."
          runbook_url: file:///usr/share/doc/concord/guides/runbooks/upgrade.md#restart-one-machine
      - alert: ConcordStateNearlyFull
        expr: concord_state_bytes / concord_state_limit_bytes > 0.8 or concord_nodes / concord_nodes_limit > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near a limit of the state. Run concord doctor."
          runbook_url: file:///usr/share/doc/concord/guides/runbooks/full-disk.md#delete-data
      - alert: ConcordTableNearlyFull
        expr: concord_table_used / concord_table_limit > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The table of {{ $labels.table }} is near its limit. Run concord doctor."
          runbook_url: file:///usr/share/doc/concord/reference/capacity.md#change-the-clusters-limits
      # The findings that this leaves out have alerts of their own, or last as long as an upgrade or a resize.
      - alert: ConcordFinding
        expr: max by (job, id) (concord_findings{id!~"no_leader|states_divided|member_(down|stuck|diverged)|disk_(full|slow)|(state|table)_full|certificate_expires|machines_silent|backup_(failed|overdue)|token_refused|schedule_(failed|late|conflict)|mixed_versions|membership_changing",severity!="notice"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "concord doctor reports {{ $labels.id }}."
          runbook_url: file:///usr/share/doc/concord/reference/doctor.md#findings
      - alert: ConcordSlowDisk
        expr: histogram_quantile(0.99, rate(concord_log_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} syncs its log slowly. Give it a faster or a dedicated disk."
          runbook_url: file:///usr/share/doc/concord/guides/deploy.md#a-dedicated-disk
      - alert: ConcordSlowCommits
        expr: histogram_quantile(0.99, rate(concord_raft_commit_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} commits slowly. Check the disks and the network of the followers."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#sizing
      - alert: ConcordLoopSaturated
        expr: rate(concord_loop_turn_duration_seconds_sum[5m]) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near its capacity. Spread or reduce the load."
          runbook_url: file:///usr/share/doc/concord/reference/capacity.md#see-who-uses-what
      - alert: ConcordOverloaded
        expr: rate(concord_overload_refusals_total[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses requests ({{ $labels.reason }}). Find the clients that cause it."
          runbook_url: file:///usr/share/doc/concord/reference/capacity.md#see-who-uses-what
      - alert: ConcordConnectionsNearLimit
        expr: concord_connections / concord_connections_limit > 0.75
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near its connection limit. Spread the clients."
          runbook_url: file:///usr/share/doc/concord/reference/capacity.md#connections
      - alert: ConcordRequestsFailing
        expr: sum by (job, instance) (rate(concord_http_requests_total{code=~"5.."}[5m]))
          / sum by (job, instance) (rate(concord_http_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fails more than 5% of its requests. Read its log."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#symptoms
      - alert: ConcordEtcdCallsFailing
        expr: sum by (job, instance) (rate(concord_etcd_requests_total{code=~"unavailable|deadlineExceeded|resourceExhausted|internal"}[5m]))
          / sum by (job, instance) (rate(concord_etcd_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fails more than 5% of the calls of etcd's clients. Check its leader, load and quotas."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#symptoms
      - alert: ConcordConsulRequestsFailing
        expr: sum by (job, instance) (rate(concord_consul_requests_total{code=~"5.."}[5m]))
          / sum by (job, instance) (rate(concord_consul_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fails more than 5% of the requests of Consul's clients. Check its leader and its log."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#symptoms
      - alert: ConcordZooKeeperRequestsFailing
        expr: sum by (job, instance) (rate(concord_zookeeper_responses_total{result=~"sessionExpired|sessionMoved|quotaExceeded|marshallingError|unimplemented"}[5m]))
          / sum by (job, instance) (rate(concord_zookeeper_responses_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fails more than 5% of the requests of ZooKeeper's clients. Check its quotas and its log."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#symptoms
      - alert: ConcordDNSQueriesFailing
        expr: sum by (job, instance) (rate(concord_dns_queries_total{code="SERVFAIL"}[5m]))
          / sum by (job, instance) (rate(concord_dns_queries_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fails more than 5% of its DNS queries. Check its leader and load."
          runbook_url: file:///usr/share/doc/concord/reference/services.md#dns
      - alert: ConcordClusterDown
        expr: max by (job) (up{job=~"concordd.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No member of {{ $labels.job }} can be scraped."
          runbook_url: file:///usr/share/doc/concord/guides/runbooks/restore.md
      - alert: ConcordCertificateExpires
        expr: concord_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.port }} certificate of {{ $labels.instance }} expires within two weeks. Rotate it."
          runbook_url: file:///usr/share/doc/concord/guides/runbooks/rotate.md#renew-the-certificates
      - alert: ConcordBackupFailed
        expr: max by (job, id) (concord_findings{id=~"backup_(failed|overdue)"})
        labels: {severity: warning}
        annotations:
          summary: "The nightly backup of {{ $labels.job }} has failed or is overdue. Run concord doctor."
          runbook_url: file:///usr/share/doc/concord/guides/runbooks/back-up.md#back-up-every-night
      - alert: ConcordTokenRefused
        expr: max by (job) (concord_findings{id="token_refused",severity!="notice"})
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} refuses the token of an agent or a program. Run concord doctor to see which."
          runbook_url: file:///usr/share/doc/concord/guides/runbooks/rotate.md#rotate-an-access-token
      - alert: ConcordServiceInPanic
        expr: max by (job) (concord_services_in_panic) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} lists instances that it cannot reach. Run 'concord service list', and check the network."
          runbook_url: file:///usr/share/doc/concord/reference/services.md#panic
      - alert: ConcordMachinesSilent
        expr: max by (job) (concord_machines{state="silent"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} machines of {{ $labels.job }} fell silent without a stop. Run 'concord machines list', and 'concord machines leave' for those that are gone."
          runbook_url: file:///usr/share/doc/concord/guides/agent.md#retire-a-machine
      - alert: ConcordProbesDelayed
        expr: concord_probe_delay_seconds > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} probes late. Shorten the timeouts of checks, or lengthen their intervals."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#probes
      - alert: ConcordProbesVoid
        expr: sum by (job, instance) (rate(concord_probes_total{result="void"}[5m]))
          / sum by (job, instance) (rate(concord_probes_total[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot finish its probes. Check its processor, open file limit and name server."
          runbook_url: file:///usr/share/doc/concord/reference/operations.md#probes
      - alert: ConcordScheduleMissed
        # The first part sees a single miss among short periods. A member that lags, or whose clock is ahead, is outvoted.
        expr: min by (job, lock) (delta(concord_schedule_missed_periods[15m])) > 0
          or min by (job, lock) (concord_schedule_due_seconds - concord_schedule_period_seconds) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A run of {{ $labels.lock }} was due, and its time has passed without a success. Run 'concord schedules show {{ $labels.lock }}'."
          runbook_url: file:///usr/share/doc/concord/guides/schedules.md#see-the-runs
      - alert: ConcordScheduleFailed
        # The wait lets a retry on another machine begin.
        expr: min by (job, lock) (concord_schedule_failed) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The latest run of {{ $labels.lock }} has failed or is lost. Run 'concord schedules show {{ $labels.lock }}'."
          runbook_url: file:///usr/share/doc/concord/guides/schedules.md#retry-a-failed-run
      - alert: ConcordScheduleLate
        expr: min by (job, lock) (concord_schedule_late_seconds) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A run of {{ $labels.lock }} is overdue. Check cron on its machines, and who holds the lock."
          runbook_url: file:///usr/share/doc/concord/reference/schedules.md#monitoring
      - alert: ConcordScheduleConflict
        # The wait lets a changed line reach all machines.
        expr: min by (job, lock) (concord_schedule_conflicts) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.lock }} is asked for with two schedules, so one may never run. Run concord doctor."
          runbook_url: file:///usr/share/doc/concord/reference/schedules.md#change-the-schedule
