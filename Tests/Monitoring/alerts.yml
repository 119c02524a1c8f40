# Tests of the alerts, for `promtool test rules`. Member a has trouble, and b stays just short of it.
rule_files: [../../docs/reference/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'concord_services_in_panic{job="c",instance="a"}', values: 0 1x20}
      - {series: 'concord_services_in_panic{job="c",instance="b"}', values: 0x21}
      - {series: 'concord_machines{job="c",instance="a",state="silent"}', values: 0 1x20}
      - {series: 'concord_machines{job="d",instance="b",state="stopped"}', values: 0 9x20}
      - {series: 'concord_probe_delay_seconds{job="c",instance="a"}', values: 0 6x20}
      - {series: 'concord_probe_delay_seconds{job="c",instance="b"}', values: 0 5x20}
      - {series: 'concord_probes_total{job="c",instance="a",result="passing"}', values: 0+80x21}
      - {series: 'concord_probes_total{job="c",instance="a",result="void"}', values: 0+20x21}
      - {series: 'concord_probes_total{job="c",instance="b",result="passing"}', values: 0+95x21}
      - {series: 'concord_probes_total{job="c",instance="b",result="void"}', values: 0+5x21}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ConcordServiceInPanic"}', value: 1}
          - {labels: '{alertname="ConcordMachinesSilent"}', value: 1}
          - {labels: '{alertname="ConcordProbesDelayed",instance="a"}', value: 1}
          - {labels: '{alertname="ConcordProbesVoid",instance="a"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'concord_etcd_requests_total{job="c",instance="a",code="notFound"}', values: 0+94x21}
      - {series: 'concord_etcd_requests_total{job="c",instance="a",code="unavailable"}', values: 0+6x21}
      - {series: 'concord_etcd_requests_total{job="c",instance="b",code="notFound"}', values: 0+96x21}
      - {series: 'concord_etcd_requests_total{job="c",instance="b",code="unavailable"}', values: 0+4x21}
      - {series: 'concord_consul_requests_total{job="c",instance="a",code="404"}', values: 0+94x21}
      - {series: 'concord_consul_requests_total{job="c",instance="a",code="500"}', values: 0+6x21}
      - {series: 'concord_consul_requests_total{job="c",instance="b",code="404"}', values: 0+96x21}
      - {series: 'concord_consul_requests_total{job="c",instance="b",code="500"}', values: 0+4x21}
      - {series: 'concord_zookeeper_responses_total{job="c",instance="a",result="noNode"}', values: 0+94x21}
      - {series: 'concord_zookeeper_responses_total{job="c",instance="a",result="sessionExpired"}', values: 0+6x21}
      - {series: 'concord_zookeeper_responses_total{job="c",instance="b",result="noNode"}', values: 0+96x21}
      - {series: 'concord_zookeeper_responses_total{job="c",instance="b",result="sessionExpired"}', values: 0+4x21}
      - {series: 'concord_dns_queries_total{job="c",instance="a",code="NXDOMAIN"}', values: 0+94x21}
      - {series: 'concord_dns_queries_total{job="c",instance="a",code="SERVFAIL"}', values: 0+6x21}
      - {series: 'concord_dns_queries_total{job="c",instance="b",code="NXDOMAIN"}', values: 0+96x21}
      - {series: 'concord_dns_queries_total{job="c",instance="b",code="SERVFAIL"}', values: 0+4x21}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ConcordEtcdCallsFailing",instance="a"}', value: 1}
          - {labels: '{alertname="ConcordConsulRequestsFailing",instance="a"}', value: 1}
          - {labels: '{alertname="ConcordZooKeeperRequestsFailing",instance="a"}', value: 1}
          - {labels: '{alertname="ConcordDNSQueriesFailing",instance="a"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'concord_table_used{job="c",instance="a",table="clients"}', values: 81x21}
      - {series: 'concord_table_used{job="c",instance="a",table="leases"}', values: 80x21}
      - {series: 'concord_table_limit{job="c",instance="a",table="clients"}', values: 100x21}
      - {series: 'concord_table_limit{job="c",instance="a",table="leases"}', values: 100x21}
      - {series: 'concord_findings{job="c",instance="a",id="disk_low",severity="warning"}', values: 1x21}
      - {series: 'concord_findings{job="c",instance="a",id="open_cluster",severity="notice"}', values: 1x21}
      - {series: 'concord_findings{job="c",instance="a",id="audit_log_failed",severity="error"}', values: 1x21}
      - {series: 'concord_findings{job="c",instance="a",id="member_down",severity="error"}', values: 1x21}
    promql_expr_test:
      - expr: count by (alertname, table, id) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ConcordTableNearlyFull",table="clients"}', value: 1}
          - {labels: '{alertname="ConcordFinding",id="disk_low"}', value: 1}
          - {labels: '{alertname="ConcordFinding",id="audit_log_failed"}', value: 1}
  # /once misses one short period, /dead stops for good, /fine is only behind at member b, and /slow is within its period.
  - interval: 1m
    input_series:
      - {series: 'concord_schedule_missed_periods{job="c",instance="a",lock="/once"}', values: 3x5 4x55}
      - {series: 'concord_schedule_missed_periods{job="c",instance="b",lock="/once"}', values: 3x5 4x55}
      - {series: 'concord_schedule_missed_periods{job="c",instance="a",lock="/dead"}', values: 0x5 1x55}
      - {series: 'concord_schedule_due_seconds{job="c",instance="a",lock="/dead"}', values: 86100+60x60}
      - {series: 'concord_schedule_period_seconds{job="c",instance="a",lock="/dead"}', values: 86400x60}
      - {series: 'concord_schedule_missed_periods{job="c",instance="a",lock="/fine"}', values: 2x60}
      - {series: 'concord_schedule_missed_periods{job="c",instance="b",lock="/fine"}', values: 2+1x60}
      - {series: 'concord_schedule_due_seconds{job="c",instance="a",lock="/fine"}', values: 0x60}
      - {series: 'concord_schedule_due_seconds{job="c",instance="b",lock="/fine"}', values: 0+60x60}
      - {series: 'concord_schedule_period_seconds{job="c",instance="a",lock="/fine"}', values: 60x60}
      - {series: 'concord_schedule_period_seconds{job="c",instance="b",lock="/fine"}', values: 60x60}
      - {series: 'concord_schedule_missed_periods{job="c",instance="a",lock="/slow"}', values: 0x60}
      - {series: 'concord_schedule_due_seconds{job="c",instance="a",lock="/slow"}', values: 0+60x60}
      - {series: 'concord_schedule_period_seconds{job="c",instance="a",lock="/slow"}', values: 86400x60}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, lock) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="ConcordScheduleMissed",lock="/once"}', value: 1}
          - {labels: '{alertname="ConcordScheduleMissed",lock="/dead"}', value: 1}
      - expr: count by (alertname, lock) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="ConcordScheduleMissed",lock="/dead"}', value: 1}
  # /retried fails for a minute only, and /skewed is late only by the clock of member b.
  - interval: 1m
    input_series:
      - {series: 'concord_schedule_failed{job="c",instance="a",lock="/failed"}', values: 0 1x9}
      - {series: 'concord_schedule_failed{job="c",instance="a",lock="/retried"}', values: 0 0 0 1 1 0x5}
      - {series: 'concord_schedule_late_seconds{job="c",instance="a",lock="/late"}', values: 0+60x10}
      - {series: 'concord_schedule_late_seconds{job="c",instance="a",lock="/skewed"}', values: 0x10}
      - {series: 'concord_schedule_late_seconds{job="c",instance="b",lock="/skewed"}', values: 0+60x10}
      - {series: 'concord_schedule_conflicts{job="c",instance="a",lock="/shared"}', values: 0 0 1x70}
      - {series: 'concord_schedule_conflicts{job="c",instance="a",lock="/changed"}', values: 0 0 1x55 0x15}
    promql_expr_test:
      - expr: count by (alertname, lock) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="ConcordScheduleFailed",lock="/failed"}', value: 1}
          - {labels: '{alertname="ConcordScheduleLate",lock="/late"}', value: 1}
      - expr: count by (alertname, lock) (max_over_time(ALERTS{alertname="ConcordScheduleConflict",alertstate="firing"}[70m]))
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="ConcordScheduleConflict",lock="/shared"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'concord_raft_apply_stalled_seconds{job="c",instance="a"}', values: 0+60x5}
      - {series: 'concord_raft_apply_stalled_seconds{job="c",instance="b"}', values: 30x5}
      - {series: 'concord_raft_peer_stalled_seconds{job="c",instance="b",peer="hung"}', values: 0+60x5}
      - {series: 'concord_raft_peer_silence_seconds{job="c",instance="b",peer="hung"}', values: 0x5}
      - {series: 'concord_raft_peer_stalled_seconds{job="c",instance="b",peer="dead"}', values: 0+60x5}
      - {series: 'concord_raft_peer_silence_seconds{job="c",instance="b",peer="dead"}', values: 0+60x5}
    promql_expr_test:
      - expr: count by (alertname, instance, peer) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="ConcordAppliesNothing",instance="a"}', value: 1}
          - {labels: '{alertname="ConcordPeerStalled",instance="b",peer="hung"}', value: 1}
          - {labels: '{alertname="ConcordPeerSilent",instance="b",peer="dead"}', value: 1}
  # These fire at once, and not a second time as ConcordFinding.
  - interval: 1m
    input_series:
      - {series: 'concord_findings{job="c",instance="a",id="backup_failed",severity="warning"}', values: _ 1x20}
      - {series: 'concord_findings{job="c",instance="b",id="backup_failed",severity="warning"}', values: _ 1x20}
      - {series: 'concord_findings{job="d",instance="a",id="backup_overdue",severity="warning"}', values: _ 1x20}
      - {series: 'concord_findings{job="c",instance="b",id="token_refused",severity="warning"}', values: _ 1x20}
      - {series: 'concord_findings{job="d",instance="a",id="token_refused",severity="notice"}', values: _ 1x20}
      - {series: 'concord_findings{job="c",instance="b",id="old_secret_used",severity="warning"}', values: _ 1x20}
    promql_expr_test:
      - expr: count by (alertname, job, id) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="ConcordBackupFailed",job="c",id="backup_failed"}', value: 1}
          - {labels: '{alertname="ConcordBackupFailed",job="d",id="backup_overdue"}', value: 1}
          - {labels: '{alertname="ConcordTokenRefused",job="c"}', value: 1}
      - expr: count by (id) (ALERTS{alertname="ConcordFinding"})
        eval_time: 20m
        exp_samples:
          - {labels: '{id="old_secret_used"}', value: 1}
