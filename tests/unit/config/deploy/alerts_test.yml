# promtool test rules: which alerts fire for which metrics. Samples are 30 s apart; "a+bxn" is a, a+b, ... with n steps.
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
      - {series: 'sluice_link_state{job="sluice", instance="a"}', values: 3 3 0 3 3 3}
      - {series: 'sluice_port_link_up{job="sluice", instance="a", port="p1"}', values: 1 1 0 1 1 1}
      - {series: 'sluice_sync_connected{job="sluice", instance="a", router="b"}', values: 1 0 1 1 1 1}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 1m}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m}

  - name: without a control plane, and without a dataplane
    interval: 30s
    input_series:
      - {series: 'up{job="sluice", instance="a"}', values: 0+0x10}
      - {series: 'sluice_link_state{job="sluice", instance="b"}', values: 0+0x10}
      - {series: 'sluice_port_link_up{job="sluice", instance="b", port="p1"}', values: 0+0x10}  # does not fire, too
      - {series: 'sluice_link_state{job="sluice", instance="c"}', values: 3+0x10}
      - {series: 'sluice_link_stalled{job="sluice", instance="c"}', values: 1+0x10}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="SluiceControlPlaneDown", instance="a"}', value: 1}
          - {labels: '{alertname="SluiceDataplaneNotReady", instance="b"}', value: 1}
          - {labels: '{alertname="SluiceDataplaneNotReady", instance="c"}', value: 1}

  - name: each fault of a router fires its alert
    interval: 30s
    input_series:
      - {series: 'sluice_link_state{job="sluice", instance="a"}', values: 3+0x80}
      - {series: 'sluice_port_link_up{job="sluice", instance="a", port="p1"}', values: 1+0x80}
      - {series: 'sluice_port_link_up{job="sluice", instance="a", port="p2"}', values: 0+0x80}
      - {series: 'sluice_bond_member_usable{job="sluice", instance="a", port="p1", member="0"}', values: 1+0x80}
      - {series: 'sluice_bond_member_usable{job="sluice", instance="a", port="p1", member="1"}', values: 0+0x80}
      - {series: 'sluice_bond_member_usable{job="sluice", instance="a", port="p2", member="0"}', values: 0+0x80}
      - {series: 'sluice_bond_member_failures_total{job="sluice", instance="a", port="p1", member="0"}', values: 9+0x80}
      - {series: 'sluice_bond_member_failures_total{job="sluice", instance="a", port="p1", member="1"}', values: 0+1x80}
      - {series: 'sluice_store_failing{job="sluice", instance="a"}', values: 1+0x80}
      - {series: 'sluice_table_groups{job="sluice", instance="a"}', values: 95+0x80}
      - {series: 'sluice_table_groups_capacity{job="sluice", instance="a"}', values: 100+0x80}
      - {series: 'sluice_table_adjacencies{job="sluice", instance="a"}', values: 95+0x80}
      - {series: 'sluice_table_adjacencies_capacity{job="sluice", instance="a"}', values: 100+0x80}
      - {series: 'sluice_buffers_free{job="sluice", instance="a"}', values: 40+0x80}
      - {series: 'sluice_buffers_capacity{job="sluice", instance="a"}', values: 1000+0x80}
      - {series: 'sluice_port_received_messages_total{job="sluice", instance="a", port="p1"}', values: 0+30000x80}
      - {series: 'sluice_port_received_messages_total{job="sluice", instance="a", port="p2"}', values: 0+30000x80}
      # Together 2 % of the messages.
      - {series: 'sluice_port_dropped_messages_total{job="sluice", instance="a", port="p1", reason="expired"}',
         values: 0+600x80}
      - {series: 'sluice_port_dropped_messages_total{job="sluice", instance="a", port="p2", reason="expired"}',
         values: 0+600x80}
      - {series: 'sluice_port_received_frames_total{job="sluice", instance="a", port="p1"}', values: 0+40000x80}
      - {series: 'sluice_port_missed_frames_total{job="sluice", instance="a", port="p1"}', values: 0+400x80}
      - {series: 'sluice_worker_waited_seconds_total{job="sluice", instance="a", worker="0", core="1"}',
         values: 0+6x80}
      - {series: 'sluice_sync_findings{job="sluice", instance="a", kind="clock"}', values: 1+0x80}
      - {series: 'sluice_rules_in_use{job="sluice", instance="a"}', values: 0+0x80}
      - {series: 'sluice_registry_unreachable_agents{job="sluice", instance="a"}', values: 2+0x80}
      - {series: 'sluice_log_lost_lines_total{job="sluice", instance="a"}', values: 0+1x80}
      - {series: 'sluice_registry_ending_pass_agents{job="sluice", instance="a"}', values: 3+0x80}
    promql_expr_test:
      - expr: count by (alertname, port, table, reason, core, kind) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluicePortDown", port="p2"}', value: 1}
          - {labels: '{alertname="SluiceBondDegraded", port="p1"}', value: 1}
          - {labels: '{alertname="SluiceBondMemberFlaps", port="p1"}', value: 1}
          - {labels: '{alertname="SluiceStoreFailing"}', value: 1}
          - {labels: '{alertname="SluiceTableNearlyFull", table="groups"}', value: 1}
          - {labels: '{alertname="SluiceTableNearlyFull", table="adjacencies"}', value: 1}
          - {labels: '{alertname="SluiceBuffersNearlyUsedUp"}', value: 1}
          - {labels: '{alertname="SluiceMessagesDropped", reason="expired"}', value: 1}
          - {labels: '{alertname="SluiceFramesMissed", port="p1"}', value: 1}
          - {labels: '{alertname="SluiceWorkerLosesCore", core="1"}', value: 1}
          - {labels: '{alertname="SluiceReplicationDrift", kind="clock"}', value: 1}
          - {labels: '{alertname="SluiceRulesNotInUse"}', value: 1}
          - {labels: '{alertname="SluiceAgentsWithoutRoute"}', value: 1}
          - {labels: '{alertname="SluiceLogLinesLost"}', value: 1}
          - {labels: '{alertname="SluicePassEnds"}', value: 1}

  - name: near the limits on agents, and overloaded
    interval: 30s
    input_series:
      - {series: 'sluice_registry_agents{job="sluice", instance="a", origin="registered"}', values: 95+0x80}
      - {series: 'sluice_registry_agents_capacity{job="sluice", instance="a"}', values: 100+0x80}
      - {series: 'sluice_heartbeat_accepted_total{job="sluice", instance="b"}', values: 0+2700x80}
      - {series: 'sluice_heartbeat_rate_limit{job="sluice", instance="b"}', values: 100+0x80}
      - {series: 'sluice_link_punts_total{job="sluice", instance="c"}', values: 0+2700x80}
      - {series: 'sluice_request_rate_limit{job="sluice", instance="c"}', values: 100+0x80}
      - {series: 'sluice_link_punts_total{job="sluice", instance="d"}', values: 0+1500x80}
      - {series: 'sluice_request_rate_limit{job="sluice", instance="d"}', values: 100+0x80}
      - {series: 'sluice_lease_excuses_total{job="sluice", instance="d"}', values: 0+1x80}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceNearAgentLimits", instance="a"}', value: 1}
          - {labels: '{alertname="SluiceNearAgentLimits", instance="b"}', value: 1}
          - {labels: '{alertname="SluiceNearAgentLimits", instance="c"}', value: 1}
          - {labels: '{alertname="SluiceDeadAgentsStay", instance="d"}', value: 1}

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
              summary: Router c is unreachable from 2 other routers
              description: >-
                Its agents may be unreachable. Run `sluice doctor` on it, and `sluice cluster check` on another router.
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
