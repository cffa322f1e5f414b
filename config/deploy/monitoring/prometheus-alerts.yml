# Alert rules of Prometheus for Sluice routers. The job that reads them must be called "sluice" in prometheus.yml.
# Each belongs to problems that `sluice status` shows; the manual's page problems.md lists them.
groups:
  - name: sluice
    rules:
      - alert: SluiceControlPlaneDown
        expr: up{job="sluice"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The control plane of {{ $labels.instance }} does not answer
          description: >-
            Forwarding continues, but agents cannot register or renew their leases. Run `sluice doctor` on the router.

      - alert: SluiceDataplaneNotReady
        expr: sluice_link_state < 3 or sluice_link_stalled == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The dataplane of {{ $labels.instance }} is down, is not responding, or has no routes yet
          description: >-
            The router probably forwards no messages. Run `sluice doctor` on it.

      # Without a dataplane, all ports are down.
      - alert: SluicePortDown
        expr: >-
          (sluice_port_link_up == 0 unless sluice_port_disabled == 1) and on (job, instance) sluice_link_state >= 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Port {{ $labels.port }} of {{ $labels.instance }} has no link
          description: >-
            Messages to the agents and routers behind it are dropped. Run `sluice port list` on the router, and check
            the cable.

      # If no member is left, SluicePortDown says so.
      - alert: SluiceBondDegraded
        expr: sluice_bond_member_usable == 0 and on (job, instance, port) sluice_port_link_up == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of the bond {{ $labels.port }} of {{ $labels.instance }} is not usable
          description: >-
            The other members carry its messages, but the next failure may stop them. Run `sluice doctor` on the router.

      - alert: SluiceBondMemberFlaps
        expr: increase(sluice_bond_member_failures_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of the bond {{ $labels.port }} of {{ $labels.instance }} keeps failing
          description: >-
            Each failure loses messages. Run `sluice port show {{ $labels.port }}` on the router, and check the member's
            cable and its port on the switch.

      - alert: SluiceRouterUnreachable
        expr: count by (job, router) (sluice_sync_connected == 0 or sluice_sync_silent == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Router {{ $labels.router }} is unreachable from {{ $value }} other routers
          description: >-
            Its agents may be unreachable. Run `sluice doctor` on it, and `sluice cluster check` on another router.

      - alert: SluiceStoreFailing
        expr: sluice_store_failing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to its store"
          description: >-
            New agents are rejected; the others are served. Run `sluice status` on the router to see the error, and free
            space or repair the disk.

      - alert: SluiceTableNearlyFull
        expr: >-
          (
            label_replace(sluice_table_routes / sluice_table_routes_capacity, "table", "routes", "", "")
            or label_replace(sluice_table_adjacencies / sluice_table_adjacencies_capacity,
              "table", "adjacencies", "", "")
            or label_replace(sluice_table_groups / sluice_table_groups_capacity, "table", "groups", "", "")
            or label_replace(sluice_capability_members / sluice_capability_members_capacity, "table", "members", "", "")
          ) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The table of {{ $labels.table }} of {{ $labels.instance }} is {{ $value | humanizePercentage }} full
          description: >-
            When it is full, new agents are rejected. `sluice status` shows the tables. Raise the limit of the same name
            below `dataplane` in the configuration, and restart the dataplane.

      - alert: SluiceBuffersNearlyUsedUp
        expr: sluice_buffers_free / sluice_buffers_capacity < 0.05
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Only {{ $value | humanizePercentage }} of the packet buffers of {{ $labels.instance }} are free
          description: >-
            Without free buffers the router loses frames. Run `sluice doctor` on it, and raise `dataplane.mbufs`.

      # Content rules drop messages on purpose, and other stations' frames are not for the router.
      - alert: SluiceMessagesDropped
        expr: >-
          (
            sum by (job, instance, reason) (
              rate(sluice_port_dropped_messages_total{reason!~"foreign_mac|rule|rule_limit|shutdown"}[5m])
            ) > 1
          )
          / on (job, instance) group_left ()
          sum by (job, instance) (rate(sluice_port_received_messages_total[5m]))
          > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} drops {{ $value | humanizePercentage }} of its messages, reason {{ $labels.reason }}
          description: >-
            Run `sluice drops` on the router. The manual says what to do for each reason.

      - alert: SluiceFramesMissed
        expr: >-
          rate(sluice_port_missed_frames_total[5m])
          / (rate(sluice_port_missed_frames_total[5m]) + rate(sluice_port_received_frames_total[5m]))
          > 0.001
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Port {{ $labels.port }} of {{ $labels.instance }} loses {{ $value | humanizePercentage }} of its frames
          description: >-
            The workers are too slow for the port, or frames arrive damaged. Run `sluice stats --watch` on the router.

      - alert: SluiceWorkerLosesCore
        expr: rate(sluice_worker_waited_seconds_total[5m]) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Other programs take core {{ $labels.core }} of {{ $labels.instance }} from its worker for
            {{ $value | humanizePercentage }} of the time
          description: >-
            Messages are late or lost meanwhile. Run `sluice doctor` on the router; it says how to isolate the core.

      - alert: SluiceReplicationDrift
        expr: >-
          sum by (job, instance, kind) (sluice_sync_findings{kind!~"down|obstacle"}) > 0
          or sum by (job, instance, router) (increase(sluice_sync_repaired_agents_total[1h])) > 0
          or on (job, instance) sluice_health_problems{problem="cluster_obstacle"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} and other routers do not agree about their agents"
          description: >-
            Run `sluice cluster check` on the router; it says what is wrong and what to do.

      - alert: SluicePassEnds
        expr: >-
          sluice_registry_ending_pass_agents > 0
          or sum without (problem, level) (sluice_health_problems{problem="pass_ends"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A pass that is used at {{ $labels.instance }} expires soon"
          description: >-
            `sluice pass list --ending` on the router names it. Renew it with `sluice pass renew FILE`.

      - alert: SluiceRulesNotInUse
        expr: sluice_rules_in_use == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not use its configured content rules"
          description: >-
            Run `sluice rule list` on the router; it says why.

      - alert: SluiceAgentsWithoutRoute
        expr: sluice_registry_unreachable_agents > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no route to {{ $value }} of its agents"
          description: >-
            Run `sluice agent list` on the router to see which, and compare their endpoints with `ip route`.

      - alert: SluiceNearAgentLimits
        expr: >-
          sum by (job, instance) (sluice_registry_agents)
            / sum by (job, instance) (sluice_registry_agents_capacity) >= 0.95
          or rate(sluice_heartbeat_accepted_total[5m]) / sluice_heartbeat_rate_limit > 0.8
          or rate(sluice_link_punts_total[5m]) / sluice_request_rate_limit > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} is at {{ $value | humanizePercentage }} of its limit of agents, heartbeats or
            requests
          description: >-
            Run `sluice doctor` on the router; it names the limit and what to change.

      - alert: SluiceDeadAgentsStay
        expr: >-
          increase(sluice_lease_excuses_total[5m]) > 0
          or on (job, instance) sluice_health_problems{problem="overload"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has suspended lease expiry because it is dropping heartbeats"
          description: >-
            Messages still go to agents that have died. Run `sluice doctor` and `sluice drops` on the router.

      - alert: SluiceLogLinesLost
        expr: >-
          increase(sluice_log_lost_lines_total[15m]) > 0
          or on (job, instance) sluice_health_problems{problem="log_lines_lost"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its log"
          description: >-
            Its disk is full or hangs, or nobody reads it. `sluice config show` names the file as `log.file`.

      # From the gateway's own metrics, if Prometheus reads them, and from those of its router.
      - alert: SluiceCertificateEnds
        expr: >-
          (
            sluice_gateway_certificate_end_seconds - time() < 14 * 86400
            unless sluice_gateway_certificate_end_seconds - time() > sluice_gateway_certificate_lifetime_seconds / 5
          )
          or sluice_health_problems{problem="certificate_ends"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of the gateway at {{ $labels.instance }} expires soon"
          description: >-
            `sluice status` on its router says when. Renew it, and reload sluice-gateway.

      # All routers know the problems of a service, and it gets one alert.
      - alert: SluiceServiceMissing
        expr: max by (job, tenant, service) (sluice_service_problems{problem="service_missing"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The service {{ $labels.service }} is being called but has no replica
          description: >-
            Start the service. `sluice service list` on any router names its callers.

      - alert: SluiceServiceFailing
        expr: max by (job, tenant, service) (sluice_service_problems{problem="service_failing"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Most calls to the service {{ $labels.service }} fail
          description: >-
            `sluice service show NAME` on any router shows its callers and recent errors.

      - alert: SluiceServiceDegraded
        expr: max by (job, tenant, service) (sluice_service_problems{problem="service_degraded"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A replica of the service {{ $labels.service }} fails most of its calls
          description: >-
            `sluice service show NAME` on any router names the replica and shows its recent errors.

      # The rest is made from the code: SLUICE_UPDATE_GOLDEN=1 scripts/test metrics
      - alert: SluiceStoreIncomplete
        expr: sluice_health_problems{problem="store_incomplete"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: Stored agents or peers could not be restored at startup
          description: >-
            Run `sluice status` on the router. Remedy: `sluice peer list` and the log's lines with not_restored say
            why.
      - alert: SluiceDiskHangs
        expr: sluice_health_problems{problem="disk_hangs"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }}: The disk of the store or the log has not answered for 5 s
          description: >-
            Run `sluice status` on the router. Remedy: repair the volume; `dmesg` may say why.
      - alert: SluiceDiskFull
        expr: sluice_health_problems{problem="disk_full"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The disk of the store or the log has less than 64 MiB and 2 % free
          description: >-
            Run `sluice status` on the router. Remedy: delete other files on the disk, or enlarge it.
      - alert: SluiceDiskNearlyFull
        expr: sluice_health_problems{problem="disk_nearly_full"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The disk of the store or the log has less than 1 GiB and 10 % free
          description: >-
            Run `sluice status` on the router. Remedy: delete other files on the disk, or enlarge it.
      - alert: SluiceFewInodes
        expr: sluice_health_problems{problem="few_inodes"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The disk of the store or the log has less than 1,000 inodes and 10 % of them
            free
          description: >-
            Run `sluice status` on the router. Remedy: delete other files on the disk.
      - alert: SluiceClockStepped
        expr: sluice_health_problems{problem="clock_stepped"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }}: The router's clock has jumped, and all agents are rejected
          description: >-
            Run `sluice status` on the router. Remedy: set this machine's clock, and keep it synchronised:
            `timedatectl set-ntp true`.
      - alert: SluiceClocksDiffer
        expr: sluice_health_problems{problem="clocks_differ"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: Agents are rejected because their clock is more than 30 s off the router's
          description: >-
            Run `sluice status` on the router. Remedy: compare `date -u` here and on the agents' hosts, which the
            log names; synchronise all (NTP).
      - alert: SluiceConfigurationInvalid
        expr: sluice_health_problems{problem="configuration_invalid"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The configuration or a file that it names is missing or invalid, so the router
            would not start
          description: >-
            Run `sluice status` on the router. Remedy: correct the file, then: sluice config reload.
      - alert: SluiceTrialOverdue
        expr: sluice_health_problems{problem="trial_overdue"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: A change made with --confirm was not confirmed, and the previous configuration
            file has not been restored after 5 s
          description: >-
            Run `sluice status` on the router. Remedy: make the file's disk writable; the log shows the error
            (event=config_not_taken_back).
      - alert: SluiceInterfaceMissing
        expr: sluice_health_problems{problem="interface_missing"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }}: The control plane does not see the host interface of a port
          description: >-
            Run `sluice status` on the router. Remedy: systemctl restart sluice-dataplane.
      - alert: SluiceInterfaceDown
        expr: sluice_health_problems{problem="interface_down"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }}: The host interface of a port has been set down
          description: >-
            Run `sluice status` on the router. Remedy: bring the interface up with `ip link`.
      - alert: SluicePortStuck
        expr: sluice_health_problems{problem="port_stuck"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: A port or one of its transmit queues has sent nothing for 3 s, although frames
            are waiting
          description: >-
            Run `sluice status` on the router. Remedy: look for pause frames and errors in `sluice port show`; if
            there are none, restart the dataplane.
      - alert: SluiceNicUnresponsive
        expr: sluice_health_problems{problem="nic_unresponsive"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: A driver has not returned its counters for 10 s
          description: >-
            Run `sluice status` on the router. Remedy: see the dataplane's log; for a virtual function, check its
            host.
      - alert: SluiceLinkSettingRefused
        expr: sluice_health_problems{problem="link_setting_refused"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: A port runs without its configured speed, FEC or pause setting
          description: >-
            Run `sluice status` on the router. Remedy: remove the setting from the port, or choose a value that the
            driver supports.
      - alert: SluiceLocalPortFull
        expr: sluice_health_problems{problem="local_port_full"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: A local port has reached its limit of attached programs
          description: >-
            Run `sluice status` on the router. Remedy: give the port a larger network, for up to 64 programs, or add
            a local port.
      - alert: SluiceAddressMissing
        expr: sluice_health_problems{problem="address_missing"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The host interface of a port lacks a configured address
          description: >-
            Run `sluice status` on the router. Remedy: see the log for the reason (event=kernel_refused).
      - alert: SluiceNextHopDown
        expr: sluice_health_problems{problem="next_hop_down"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: A gateway through which agents or routers are reached is not responding
          description: >-
            Run `sluice status` on the router. Remedy: check that gateway and the cable to it; `sluice neighbor
            list` shows its state.
      - alert: SluiceLinkSilent
        expr: sluice_health_problems{problem="link_silent"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: No message gets through a link to a peer or another router
          description: >-
            Run `sluice status` on the router. Remedy: `sluice peer list` or `sluice node list` names the router;
            check it and the cables to it.
      - alert: SluiceGatewayDown
        expr: sluice_health_problems{problem="gateway_down"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }}: No gateway is attached to a port for gateways
          description: >-
            Run `sluice status` on the router. Remedy: fix the error that `sluice-gateway --check` or its log
            reports; if you need no gateway, remove the port; then: systemctl restart sluice-gateway.
      - alert: SluiceGatewayHangs
        expr: sluice_health_problems{problem="gateway_hangs"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }}: The gateway has not answered for 4 s
          description: >-
            Run `sluice status` on the router. Remedy: systemctl restart sluice-gateway.
      - alert: SluiceGatewayNearlyFull
        expr: sluice_health_problems{problem="gateway_nearly_full"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The gateway is at 90 % of its limit of connections, agents or memory
          description: >-
            Run `sluice status` on the router. Remedy: raise the limit with `sluice gateway set`.
      - alert: SluiceGatewayFilesBad
        expr: sluice_health_problems{problem="gateway_files_bad"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The gateway's configuration, certificate or key is not valid, or its last reload
            has failed
          description: >-
            Run `sluice status` on the router. Remedy: fix the error that `sluice-gateway --check` or its log
            reports, then: systemctl reload sluice-gateway.
      - alert: SluiceIssuerAway
        expr: sluice_health_problems{problem="issuer_away"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The gateway cannot fetch the signing keys of the OAuth issuer
          description: >-
            Run `sluice status` on the router. Remedy: fix the error that the gateway logs with event=issuer_away.
      - alert: SluiceUsersPassRefused
        expr: sluice_health_problems{problem="users_pass_refused"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }}: The gateway's pass for signed-in users has expired, or the router rejects it
          description: >-
            Run `sluice status` on the router. Remedy: run `sluice pass renew FILE` on gateway.sign-in.pass-file;
            replace a revoked pass with one from `sluice pass create --users`.
      - alert: SluiceUsersPassExpires
        expr: sluice_health_problems{problem="users_pass_expires"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The gateway's pass for users is in the last fifth of its lifetime and expires
            within 14 days
          description: >-
            Run `sluice status` on the router. Remedy: run `sluice pass renew FILE` on gateway.sign-in.pass-file.
      - alert: SluiceGatewayPassExpired
        expr: sluice_health_problems{problem="gateway_pass_expired"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The gateway has rejected an expired pass in the last 5 minutes
          description: >-
            Run `sluice status` on the router. Remedy: the gateway logs the pass with event=pass_expired; renew it
            with `sluice pass renew FILE`.
      - alert: SluiceIssuerKeysUnusable
        expr: sluice_health_problems{problem="issuer_keys_unusable"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The OAuth issuer has no signing key that the gateway supports
          description: >-
            Run `sluice status` on the router. Remedy: give the issuer an RSA or EC key; the gateway logs the cause
            with event=issuer_keys_unusable.
      - alert: SluiceSpanReceiverAway
        expr: sluice_health_problems{problem="span_receiver_away"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The gateway cannot export its spans to gateway.traces.url
          description: >-
            Run `sluice status` on the router. Remedy: fix the error that the gateway logs with
            event=span_receiver_away.
      - alert: SluiceCertificateEnded
        expr: sluice_health_problems{problem="certificate_ended"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }}: The gateway's certificate or its CA certificate has expired
          description: >-
            Run `sluice status` on the router. Remedy: renew the certificate and its chain, then: systemctl reload
            sluice-gateway.
      - alert: SluiceCertificateRefused
        expr: sluice_health_problems{problem="certificate_refused"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: The gateway's certificate is for another host, or not valid yet
          description: >-
            Run `sluice status` on the router. Remedy: fix the error that `sluice-gateway --check` or its log
            reports, then: systemctl reload sluice-gateway.
      - alert: SluiceAgentUnitDown
        expr: sluice_health_problems{problem="agent_unit_down"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: A bridge or agent of this machine (sluice-agent@NAME) is not running, or keeps
            exiting
          description: >-
            Run `sluice status` on the router. Remedy: check the unit's journal.
      - alert: SluicePassEnded
        expr: sluice_health_problems{problem="pass_ended"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: Agents are rejected because their pass has expired
          description: >-
            Run `sluice status` on the router. Remedy: the log names the pass; renew it with `sluice pass renew
            FILE`.
      - alert: SluiceSealNeeded
        expr: sluice_health_problems{problem="seal_needed"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: Agents are rejected because their tenant or pass requires sealing (end-to-end
            encryption), which they do not support
          description: >-
            Run `sluice status` on the router. Remedy: the log names the agents in event=request_refused; give them
            a pass and the current library.
      - alert: SluiceWorkerHangs
        expr: sluice_health_problems{problem="worker_hangs"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }}: A worker has not polled its ports for 5 s
          description: >-
            Run `sluice status` on the router. Remedy: stop the other programs on its core, or: systemctl restart
            sluice-dataplane.
