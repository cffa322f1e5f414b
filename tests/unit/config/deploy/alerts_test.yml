# promtool test rules: which alerts fire for which metrics. Samples are 30 s apart; "a+bxn" is a, a+b, ... with n steps.
# The test Problems.FireTheirAlertsUnderPromtool fires the alert of each problem; this file has the other cases.
rule_files: [../../../../config/deploy/monitoring/prometheus-alerts.yml]
evaluation_interval: 30s
tests:
  - name: a router that works fires nothing, although it drops a few messages and waits for its core now and then
    interval: 30s
    input_series:
      - {series: 'up{job="sluice", instance="a"}', values: 1+0x80}
      - {series: 'sluice_link_state{job="sluice", instance="a"}', values: 3+0x80}
      - {series: 'sluice_link_stalled{job="sluice", instance="a"}', values: 0+0x80}
      - {series: 'sluice_port_link_up{job="sluice", instance="a", port="p1"}', values: 1+0x80}
      - {series: 'sluice_sync_connected{job="sluice", instance="a", router="b"}', values: 1+0x80}
      - {series: 'sluice_sync_silent{job="sluice", instance="a", router="b"}', values: 0+0x80}
      - {series: 'sluice_sync_repaired_agents_total{job="sluice", instance="a", router="b"}', values: 4+0x80}
      - {series: 'sluice_sync_findings{job="sluice", instance="a", kind="clock"}', values: 0+0x80}
      - {series: 'sluice_store_failing{job="sluice", instance="a"}', values: 0+0x80}
      - {series: 'sluice_table_routes{job="sluice", instance="a"}', values: 890+0x80}
      - {series: 'sluice_table_routes_capacity{job="sluice", instance="a"}', values: 1000+0x80}
      - {series: 'sluice_buffers_free{job="sluice", instance="a"}', values: 60+0x80}
      - {series: 'sluice_buffers_capacity{job="sluice", instance="a"}', values: 1000+0x80}
      - {series: 'sluice_port_received_messages_total{job="sluice", instance="a", port="p1"}', values: 0+30000x80}
      - {series: 'sluice_port_received_frames_total{job="sluice", instance="a", port="p1"}', values: 0+40000x80}
      - {series: 'sluice_port_missed_frames_total{job="sluice", instance="a", port="p1"}', values: 0+30x80}
      # 0.9 % of the messages, and 50 % that a content rule refuses.
      - {series: 'sluice_port_dropped_messages_total{job="sluice", instance="a", port="p1", reason="expired"}',
         values: 0+270x80}
      - {series: 'sluice_port_dropped_messages_total{job="sluice", instance="a", port="p1", reason="rule"}',
         values: 0+15000x80}
      - {series: 'sluice_worker_waited_seconds_total{job="sluice", instance="a", worker="0", core="1"}',
         values: 0+0.9x80}
      - {series: 'sluice_rules_in_use{job="sluice", instance="a"}', values: 1+0x80}
      - {series: 'sluice_registry_unreachable_agents{job="sluice", instance="a"}', values: 0+0x80}
      - {series: 'sluice_log_lost_lines_total{job="sluice", instance="a"}', values: 2+0x80}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m}

  - name: restarts are too short to fire anything
    interval: 30s
    input_series:
      - {series: 'up{job="sluice", instance="a"}', values: 1 0 1 1 1 1}
      - {series: 'sluice_health_problems{job="sluice", instance="a", problem="dataplane_down"}',
         values: 0 0 1 0 0 0}
      - {series: 'sluice_sync_connected{job="sluice", instance="a", router="b"}', values: 1 0 1 1 1 1}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 1m}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m}

  - name: without a control plane, and without a dataplane
    interval: 30s
    input_series:
      - {series: 'up{job="sluice", instance="a"}', values: 0+0x10}
      - {series: 'sluice_health_problems{job="sluice", instance="b", problem="dataplane_down"}',
         values: 1 1 1 1 0 0}
      - {series: 'sluice_health_problems{job="sluice", instance="b", problem="dataplane_not_ready"}',
         values: 0 0 0 0 1 1}
      - {series: 'sluice_health_problems{job="sluice", instance="c", problem="dataplane_hangs"}',
         values: 1+0x10}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="SluiceControlPlaneDown", instance="a"}', value: 1}
          - {labels: '{alertname="SluiceDataplaneNotReady", instance="b"}', value: 1}
          - {labels: '{alertname="SluiceDataplaneNotReady", instance="c"}', value: 1}

  - name: intermittent faults fire from the history of their counters
    interval: 30s
    input_series:
      - {series: 'sluice_bond_member_failures_total{job="sluice", instance="a", port="p1", member="0"}', values: 9+0x80}
      - {series: 'sluice_bond_member_failures_total{job="sluice", instance="a", port="p1", member="1"}', values: 0+1x80}
      - {series: 'sluice_port_received_frames_total{job="sluice", instance="a", port="p1"}', values: 0+40000x80}
      - {series: 'sluice_port_missed_frames_total{job="sluice", instance="a", port="p1"}', values: 0+400x80}
      - {series: 'sluice_sync_findings{job="sluice", instance="a", kind="clock"}', values: 1+0x80}
      - {series: 'sluice_log_lost_lines_total{job="sluice", instance="a"}', values: 0+1x80}
      - {series: 'sluice_lease_excuses_total{job="sluice", instance="d"}', values: 0+1x80}
    promql_expr_test:
      - expr: count by (alertname, port, kind) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceBondMemberFlaps", port="p1"}', value: 1}
          - {labels: '{alertname="SluiceFramesMissed", port="p1"}', value: 1}
          - {labels: '{alertname="SluiceReplicationDrift", kind="clock"}', value: 1}
          - {labels: '{alertname="SluiceLogLinesLost"}', value: 1}
          - {labels: '{alertname="SluiceDeadAgentsStay"}', value: 1}

  - name: the router's verdict decides, even with short gaps, and even without the details that release 0.4.0 lacks
    interval: 30s
    input_series:
      - {series: 'sluice_worker_waited_seconds_total{job="sluice", instance="adaptive", worker="0", core="1"}',
         values: 0+6x20}
      - {series: 'sluice_port_received_messages_total{job="sluice", instance="outage"}',
         values: 0+600x20}
      - {series: 'sluice_port_dropped_messages_total{job="sluice", instance="outage", reason="empty_group"}',
         values: 0+600x20}
      - {series: 'sluice_health_problems{job="sluice", instance="outage", problem="no_recipient"}',
         values: 1+0x20}
      - {series: 'sluice_health_problem_details{job="sluice", instance="a", problem="messages_dropped", reason="x"}',
         values: 1+0x5 stale 1+0x10}
      - {series: 'sluice_health_problems{job="sluice", instance="older", problem="port_down"}',
         values: 1+0x20}
    promql_expr_test:
      - expr: count by (alertname, instance, reason) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="SluiceMessagesDropped", instance="a", reason="x"}', value: 1}
          - {labels: '{alertname="SluicePortDown", instance="older"}', value: 1}

  - name: a service's alert continues while any router reports the problem
    interval: 30s
    input_series:
      - {series: 'sluice_service_problems{job="sluice", instance="a", problem="service_failing", service="y"}',
         values: 1+0x5 stale}
      - {series: 'sluice_service_problems{job="sluice", instance="b", problem="service_failing", service="y"}',
         values: _x6 1+0x5}
    promql_expr_test:
      - expr: count by (alertstate) (ALERTS)
        eval_time: 3m
        exp_samples: [{labels: '{alertstate="firing"}', value: 1}]

  - name: a culprit's alert continues when its error rate crosses one half, and its callers have none
    interval: 30s
    input_series:
      - {series: 'sluice_service_problems{problem="service_impaired", service="deep"}', values: 1+0x5 stale}
      - {series: 'sluice_service_problems{problem="service_failing", service="deep"}', values: _x6 1+0x5}
      - {series: 'sluice_service_problems{problem="service_failing", service="front"}', values: 1+0x11}
      - {series: 'sluice_service_problems{problem="service_affected", service="front"}', values: 1+0x11}
    promql_expr_test:
      - expr: count by (alertstate, service) (ALERTS)
        eval_time: 3m
        exp_samples: [{labels: '{alertstate="firing", service="deep"}', value: 1}]

  - name: one alert names the dead router, whoever misses it; corrected agents are a fault, too
    interval: 30s
    input_series:
      - {series: 'sluice_sync_connected{job="sluice", instance="a", router="c"}', values: 0+0x80}
      - {series: 'sluice_sync_silent{job="sluice", instance="a", router="c"}', values: 1+0x80}
      - {series: 'sluice_sync_connected{job="sluice", instance="b", router="c"}', values: 1+0x80}
      - {series: 'sluice_sync_silent{job="sluice", instance="b", router="c"}', values: 1+0x80}
      - {series: 'sluice_sync_repaired_agents_total{job="sluice", instance="a", router="b"}', values: 0+1x80}
    alert_rule_test:
      - eval_time: 20m
        alertname: SluiceRouterUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, job: sluice, router: c}
            exp_annotations:
              summary: 'router c: A router of the cluster is not responding'
              description: >-
                Run `sluice status` on any router. Remedy: run `sluice doctor` on it, and check the cables to it. This
                alert also fires if only its replication connection is down.
    promql_expr_test:
      - expr: count by (instance, router) (ALERTS{alertname="SluiceReplicationDrift", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{instance="a", router="b"}', value: 1}]

  - name: a certificate fires in the last fifth of its time, and the last 14 days; its router can say so, too
    interval: 30s
    input_series:
      - {series: 'sluice_gateway_certificate_end_seconds{instance="13 of 90 days"}', values: 1123200+0x80}
      - {series: 'sluice_gateway_certificate_lifetime_seconds{instance="13 of 90 days"}', values: 7776000+0x80}
      - {series: 'sluice_gateway_certificate_end_seconds{instance="15 of 90 days"}', values: 1296000+0x80}
      - {series: 'sluice_gateway_certificate_lifetime_seconds{instance="15 of 90 days"}', values: 7776000+0x80}
      - {series: 'sluice_gateway_certificate_end_seconds{instance="2 of 6 days"}', values: 172800+0x80}
      - {series: 'sluice_gateway_certificate_lifetime_seconds{instance="2 of 6 days"}', values: 518400+0x80}
      - {series: 'sluice_gateway_certificate_end_seconds{instance="older gateway"}', values: 172800+0x80}
      - {series: 'sluice_health_problems{instance="router", problem="certificate_ends"}', values: 1+0x80}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SluiceCertificateEnds", instance="13 of 90 days"}', value: 1}
          - {labels: '{alertname="SluiceCertificateEnds", instance="older gateway"}', value: 1}
          - {labels: '{alertname="SluiceCertificateEnds", instance="router"}', value: 1}

  - name: a tenant's service has one alert, however many routers know its problem
    interval: 30s
    input_series:
      - series: 'sluice_service_problems{instance="a", problem="service_missing", tenant="1", service="x"}'
        values: 1+0x80
      - series: 'sluice_service_problems{instance="b", problem="service_missing", tenant="1", service="x"}'
        values: 1+0x80
      - series: 'sluice_service_problems{instance="b", problem="service_missing", tenant="2", service="x"}'
        values: 1+0x80
      - series: 'sluice_service_problems{instance="a", problem="service_failing", tenant="1", service="y"}'
        values: 1+0x80
      - series: 'sluice_service_problems{instance="a", problem="service_degraded", tenant="1", service="z"}'
        values: 1+0x80
    promql_expr_test:
      - expr: count by (alertname, tenant, service) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SluiceServiceMissing", tenant="1", service="x"}', value: 1}
          - {labels: '{alertname="SluiceServiceMissing", tenant="2", service="x"}', value: 1}
          - {labels: '{alertname="SluiceServiceFailing", tenant="1", service="y"}', value: 1}
          - {labels: '{alertname="SluiceServiceDegraded", tenant="1", service="z"}', value: 1}
