# Tests of the alerts about health checks, failing requests and stalls, for `promtool test rules`. Member a has trouble,
# and b stays just short of it.
rule_files: [../../docs/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'concord_services_in_panic{job="c",instance="a"}', values: 0 1x20}
      - {series: 'concord_services_in_panic{job="c",instance="b"}', values: 0x21}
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
