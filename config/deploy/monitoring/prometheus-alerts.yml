# Alert rules of Prometheus for Sluice routers. The job that reads them must be called "sluice" in prometheus.yml.
# Each belongs to problems that `sluice status` shows; the manual's page generated/problems.md lists them.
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

      # The rest is made from the code: SLUICE_UPDATE_GOLDEN=1 scripts/test controlplane-server
      - alert: SluiceStoreFailing
        expr: 'sluice_health_problems{problem="store_failing"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: The store cannot be written, so new agents are rejected'
          description: 'Run `sluice status` on the router. Remedy: free disk space, or repair the disk.'
      - alert: SluiceStoreIncomplete
        expr: 'sluice_health_problems{problem="store_incomplete"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Stored agents or peers could not be restored at startup'
          description: 'Run `sluice status` on the router. Remedy: `sluice peer list` and the log''s lines with
            not_restored say why.'
      - alert: SluiceDiskHangs
        expr: 'sluice_health_problems{problem="disk_hangs"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: The disk of the store or the log has not answered for 5 s'
          description: 'Run `sluice status` on the router. Remedy: repair the volume; `dmesg` may say why.'
      - alert: SluiceDiskSlow
        expr: 'max_over_time(sluice_health_problems{problem="disk_slow"}[1m]) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Writes to the store keep taking more than 100 ms'
          description: 'Run `sluice status` on the router. Remedy: reduce the other load on the volume, or move the
            store to a faster one.'
      - alert: SluiceDiskFull
        expr: 'sluice_health_problems{problem="disk_full"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The disk of the store or the log has less than 64 MiB and 2 % free'
          description: 'Run `sluice status` on the router. Remedy: delete other files on the disk, or enlarge it.'
      - alert: SluiceDiskNearlyFull
        expr: 'sluice_health_problems{problem="disk_nearly_full"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The disk of the store or the log has less than 1 GiB and 10 % free'
          description: 'Run `sluice status` on the router. Remedy: delete other files on the disk, or enlarge it.'
      - alert: SluiceFewInodes
        expr: 'sluice_health_problems{problem="few_inodes"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The disk of the store or the log has less than 1,000 inodes and 10 % of them
            free'
          description: 'Run `sluice status` on the router. Remedy: delete other files on the disk.'
      - alert: SluiceLogLinesLost
        expr: '(increase(sluice_log_lost_lines_total[15m]) > 0) or on (job, instance)
          sluice_health_problems{problem="log_lines_lost"} > 0'
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Log lines are being lost, or the log has been blocked for 5 s'
          description: 'Run `sluice status` on the router. Remedy: check the disk of log.file, or restart the program
            that reads the log, such as systemd-journald; if the log goes to a pipe, restart this process, too. This
            alert also fires if a line was lost in the last 15 minutes.'
      - alert: SluiceControlPlaneSlow
        expr: 'sluice_health_problems{problem="controlplane_slow"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The control plane keeps pausing for more than 100 ms'
          description: 'Run `sluice status` on the router. Remedy: check whether sluice-controlplane has a CPU limit,
            shares a busy core, or is short of memory.'
      - alert: SluiceClockStepped
        expr: 'sluice_health_problems{problem="clock_stepped"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: The router''s clock has jumped, and all agents are rejected'
          description: 'Run `sluice status` on the router. Remedy: set this machine''s clock, and keep it synchronised:
            `timedatectl set-ntp true`.'
      - alert: SluiceClocksDiffer
        expr: 'sluice_health_problems{problem="clocks_differ"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Agents are rejected because their clock is more than 30 s off the router''s'
          description: 'Run `sluice status` on the router. Remedy: compare `date -u` here and on the agents'' hosts,
            which the log names; synchronise all (NTP).'
      - alert: SluiceConfigurationInvalid
        expr: 'sluice_health_problems{problem="configuration_invalid"} > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The configuration or a file that it names is missing or invalid, so the
            router would not start'
          description: 'Run `sluice status` on the router. Remedy: correct the file, then: sluice config reload.'
      - alert: SluiceTrialOverdue
        expr: 'sluice_health_problems{problem="trial_overdue"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: A change made with --confirm was not confirmed, and the previous
            configuration file has not been restored after 5 s'
          description: 'Run `sluice status` on the router. Remedy: make the file''s disk writable; the log shows the
            error (event=config_not_taken_back).'
      - alert: SluiceInterfaceMissing
        expr: 'sluice_health_problems{problem="interface_missing"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: The control plane does not see the host interface of a port'
          description: 'Run `sluice status` on the router. Remedy: systemctl restart sluice-dataplane.'
      - alert: SluiceInterfaceDown
        expr: 'sluice_health_problems{problem="interface_down"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: The host interface of a port has been set down'
          description: 'Run `sluice status` on the router. Remedy: bring the interface up with `ip link`.'
      - alert: SluicePortDown
        expr: 'max without (problem, level) (sluice_health_problem_details{problem="port_down"}) > 0 or on (job,
          instance) max without (problem, level) (sluice_health_problems{problem="port_down"}) > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}, port {{ $labels.port }}: A port has no link'
          description: 'Run `sluice status` on the router. Remedy: check the cable and the port at its other end.'
      - alert: SluiceBondDegraded
        expr: 'max without (problem, level) (sluice_health_problem_details{problem="member_unusable"}) > 0 or on (job,
          instance) max without (problem, level) (sluice_health_problems{problem="member_unusable"}) > 0'
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}, port {{ $labels.port }}, member {{ $labels.member }}: A member of a bond is
            neither active nor on standby'
          description: 'Run `sluice status` on the router. Remedy: check its cable and its port on the switch.'
      - alert: SluiceBondMemberFlaps
        expr: 'max without (problem, level) (sluice_health_problem_details{problem="member_flaps"}) > 0 or
          (increase(sluice_bond_member_failures_total[15m]) > 3) or on (job, instance) max without (problem, level)
          (sluice_health_problems{problem="member_flaps"}) > 0'
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}, port {{ $labels.port }}, member {{ $labels.member }}: A member of a bond
            keeps failing'
          description: 'Run `sluice status` on the router. Remedy: check its cable and its port on the switch. This
            alert also fires if a member has failed more than three times in 15 minutes.'
      - alert: SluiceBondMemberCongested
        expr: 'max without (problem, level)
          (max_over_time(sluice_health_problem_details{problem="member_congested"}[1m])) > 0 or on (job, instance) max
          without (problem, level) (max_over_time(sluice_health_problems{problem="member_congested"}[1m])) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}, port {{ $labels.port }}, member {{ $labels.member }}: A member of a bond
            keeps dropping frames, because it is given more than it can send'
          description: 'Run `sluice status` on the router. Remedy: look for pause frames in `sluice port show`; one flow
            uses one member, so spread the traffic over more agents, or use faster links.'
      - alert: SluiceFramesMissed
        expr: 'max without (problem, level) (sluice_health_problem_details{problem="frames_missed"}) > 0 or
          (rate(sluice_port_missed_frames_total[5m]) / (rate(sluice_port_missed_frames_total[5m]) +
          rate(sluice_port_received_frames_total[5m])) > 0.001) or on (job, instance) max without (problem, level)
          (sluice_health_problems{problem="frames_missed"}) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}, port {{ $labels.port }}: A port keeps losing more than 0.1 % of its frames'
          description: 'Run `sluice status` on the router. Remedy: if `sluice stats --watch` shows busy workers, add
            workers; otherwise check the cable, or the programs at a local port. This alert also fires if short bursts
            add up to that share over 5 minutes.'
      - alert: SluicePortStuck
        expr: 'sluice_health_problems{problem="port_stuck"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: A port, a bond member or a transmit queue has sent nothing for 3 s, although
            frames wait'
          description: 'Run `sluice status` on the router. Remedy: look for pause frames and errors in `sluice port
            show`; if there are none, restart the dataplane.'
      - alert: SluiceNicUnresponsive
        expr: 'sluice_health_problems{problem="nic_unresponsive"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: A driver has not returned its counters for 10 s'
          description: 'Run `sluice status` on the router. Remedy: see the dataplane''s log; for a virtual function,
            check its host.'
      - alert: SluiceLinkSettingRefused
        expr: 'sluice_health_problems{problem="link_setting_refused"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: A port runs without its configured speed, FEC or pause setting'
          description: 'Run `sluice status` on the router. Remedy: remove the setting from the port, or choose a value
            that the driver supports.'
      - alert: SluiceLocalPortFull
        expr: 'sluice_health_problems{problem="local_port_full"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: A local port has reached its limit of attached programs'
          description: 'Run `sluice status` on the router. Remedy: give the port a larger network, for up to 64
            programs, or add a local port.'
      - alert: SluiceAddressMissing
        expr: 'sluice_health_problems{problem="address_missing"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The host interface of a port lacks a configured address'
          description: 'Run `sluice status` on the router. Remedy: see the log for the reason (event=kernel_refused).'
      - alert: SluiceNextHopDown
        expr: 'sluice_health_problems{problem="next_hop_down"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: A gateway through which agents or routers are reached is not responding'
          description: 'Run `sluice status` on the router. Remedy: check that gateway and the cable to it; `sluice
            neighbor list` shows its state.'
      - alert: SluiceAgentsWithoutRoute
        expr: 'sluice_health_problems{problem="agents_without_route"} > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Some agents have no route through any port of the router'
          description: 'Run `sluice status` on the router. Remedy: compare their endpoints in `sluice agent list` with
            `ip route`.'
      - alert: SluiceRouterUnreachable
        expr: 'count by (job, router) (max without (problem, level)
          (sluice_health_problem_details{problem="router_unreachable"}) > 0 or (sluice_sync_connected == 0 or
          sluice_sync_silent == 1) or on (job, instance) max without (problem, level)
          (sluice_health_problems{problem="router_unreachable"}) > 0)'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'router {{ $labels.router }}: A router of the cluster is not responding'
          description: 'Run `sluice status` on any router. Remedy: run `sluice doctor` on it, and check the cables to
            it. This alert also fires if only its replication connection is down.'
      - alert: SluiceReplicationDrift
        expr: '(sum by (job, instance, kind) (sluice_sync_findings{kind!~"down|obstacle"}) > 0 or sum by (job, instance,
          router) (increase(sluice_sync_repaired_agents_total[1h])) > 0) or on (job, instance)
          sluice_health_problems{problem="cluster_obstacle"} > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Routers cannot discover each other, or disagree about agents, tenants, rules
            or the time'
          description: 'Run `sluice status` on the router. Remedy: sluice cluster check. This alert also fires if
            replicated agents had to be repaired in the last hour.'
      - alert: SluiceLinkSilent
        expr: 'sluice_health_problems{problem="link_silent"} > 0'
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: No message gets through a link to a peer or another router'
          description: 'Run `sluice status` on the router. Remedy: `sluice peer list` or `sluice node list` names the
            router; check it and the cables to it.'
      - alert: SluiceGatewayDown
        expr: 'sluice_health_problems{problem="gateway_down"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: No gateway is attached to a port for gateways'
          description: 'Run `sluice status` on the router. Remedy: fix the error that `sluice-gateway --check` or its
            log reports; if you need no gateway, remove the port; then: systemctl restart sluice-gateway.'
      - alert: SluiceGatewayHangs
        expr: 'sluice_health_problems{problem="gateway_hangs"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: The gateway has not answered for 4 s'
          description: 'Run `sluice status` on the router. Remedy: systemctl restart sluice-gateway.'
      - alert: SluiceGatewaySlow
        expr: 'sluice_health_problems{problem="gateway_slow"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The gateway keeps pausing for more than 100 ms'
          description: 'Run `sluice status` on the router. Remedy: check whether sluice-gateway has a CPU limit, shares
            a busy core, or is short of memory; if it uses a whole core, add a gateway.'
      - alert: SluiceGatewayNearlyFull
        expr: 'sluice_health_problems{problem="gateway_nearly_full"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The gateway is at 90 % of its limit of connections, agents or memory'
          description: 'Run `sluice status` on the router. Remedy: raise the limit with `sluice gateway set`.'
      - alert: SluiceGatewayFilesBad
        expr: 'sluice_health_problems{problem="gateway_files_bad"} > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The gateway''s configuration, certificate or key is not valid, or its last
            reload has failed'
          description: 'Run `sluice status` on the router. Remedy: fix the error that `sluice-gateway --check` or its
            log reports, then: systemctl reload sluice-gateway.'
      - alert: SluiceIssuerAway
        expr: 'sluice_health_problems{problem="issuer_away"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The gateway cannot fetch the signing keys of the OAuth issuer'
          description: 'Run `sluice status` on the router. Remedy: fix the error that the gateway logs with
            event=issuer_away.'
      - alert: SluiceUsersPassRefused
        expr: 'sluice_health_problems{problem="users_pass_refused"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: The gateway''s pass for signed-in users has expired, or the router rejects
            it'
          description: 'Run `sluice status` on the router. Remedy: run `sluice pass renew FILE` on
            gateway.sign-in.pass-file; replace a revoked pass with one from `sluice pass create --users`.'
      - alert: SluiceUsersPassExpires
        expr: 'sluice_health_problems{problem="users_pass_expires"} > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The gateway''s pass for users is in the last fifth of its lifetime and
            expires within 14 days'
          description: 'Run `sluice status` on the router. Remedy: run `sluice pass renew FILE` on
            gateway.sign-in.pass-file.'
      - alert: SluiceGatewayPassExpired
        expr: 'sluice_health_problems{problem="gateway_pass_expired"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The gateway has rejected an expired pass in the last 5 minutes'
          description: 'Run `sluice status` on the router. Remedy: the gateway logs the pass with event=pass_expired;
            renew it with `sluice pass renew FILE`.'
      - alert: SluiceIssuerKeysUnusable
        expr: 'sluice_health_problems{problem="issuer_keys_unusable"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The OAuth issuer has no signing key that the gateway supports'
          description: 'Run `sluice status` on the router. Remedy: give the issuer an RSA or EC key; the gateway logs
            the cause with event=issuer_keys_unusable.'
      - alert: SluiceSpanReceiverAway
        expr: 'sluice_health_problems{problem="span_receiver_away"} > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The gateway cannot export its spans to gateway.traces.url'
          description: 'Run `sluice status` on the router. Remedy: fix the error that the gateway logs with
            event=span_receiver_away.'
      - alert: SluiceCertificateEnded
        expr: 'sluice_health_problems{problem="certificate_ended"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: The gateway''s certificate or its CA certificate has expired'
          description: 'Run `sluice status` on the router. Remedy: renew the certificate and its chain, then: systemctl
            reload sluice-gateway.'
      - alert: SluiceCertificateRefused
        expr: 'sluice_health_problems{problem="certificate_refused"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The gateway''s certificate is for another host, or not valid yet'
          description: 'Run `sluice status` on the router. Remedy: fix the error that `sluice-gateway --check` or its
            log reports, then: systemctl reload sluice-gateway.'
      - alert: SluiceCertificateEnds
        expr: '(sluice_gateway_certificate_end_seconds - time() < 14 * 86400 unless
          sluice_gateway_certificate_end_seconds - time() > sluice_gateway_certificate_lifetime_seconds / 5) or on (job,
          instance) sluice_health_problems{problem="certificate_ends"} > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The gateway''s certificate is in the last fifth of its lifetime and expires
            within 14 days'
          description: 'Run `sluice status` on the router. Remedy: renew the certificate and its chain, then: systemctl
            reload sluice-gateway. This alert also fires if a gateway''s own metrics show this.'
      - alert: SluiceAgentUnitDown
        expr: 'sluice_health_problems{problem="agent_unit_down"} > 0'
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: A bridge or agent of this machine (sluice-agent@NAME) is not running, or
            keeps exiting'
          description: 'Run `sluice status` on the router. Remedy: check the unit''s journal.'
      - alert: SluiceNearAgentLimits
        expr: 'max without (problem, level)
          (max_over_time(sluice_health_problems{problem=~"agents_full|near_limit"}[1m])) > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The router is at or near its limit for agents, heartbeats or requests'
          description: 'Run `sluice status` on the router.'
      - alert: SluiceNearCapacity
        expr: 'max without (problem, level) (max_over_time(sluice_health_problem_details{problem="near_capacity"}[1m]))
          > 0 or on (job, instance) max without (problem, level)
          (max_over_time(sluice_health_problems{problem="near_capacity"}[1m])) > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}, table {{ $labels.table }}: A tenant or the router needs 80 % of a quota or
            of a table'
          description: 'Run `sluice status` on the router. Remedy: `sluice status` names the table and the remedy.'
      - alert: SluiceDrainInherited
        expr: 'sluice_health_problems{problem="drain_inherited"} > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: A new process has taken the name of a drained replica, and is drained too'
          description: 'Run `sluice status` on the router. Remedy: end the drain with `sluice agent drain --stop AGENT`,
            or confirm it without --stop.'
      - alert: SluiceDeadAgentsStay
        expr: '(increase(sluice_lease_excuses_total[5m]) > 0) or on (job, instance)
          sluice_health_problems{problem="overload"} > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Requests and heartbeats are dropped because the control plane is overloaded'
          description: 'Run `sluice status` on the router. Remedy: no action is needed if many agents have just started;
            otherwise `sluice drops` names the port, and `sluice status` the limit that is reached. This alert also
            fires if lease expiry is suspended at least every 5 minutes.'
      - alert: SluicePassEnds
        expr: 'sluice_health_problems{problem="pass_ends"} > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: A pass in use is in the last fifth of its lifetime and expires within 14
            days'
          description: 'Run `sluice status` on the router. Remedy: renew it with `sluice pass renew FILE`.'
      - alert: SluicePassEnded
        expr: 'sluice_health_problems{problem="pass_ended"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Agents are rejected because their pass has expired'
          description: 'Run `sluice status` on the router. Remedy: the log names the pass; renew it with `sluice pass
            renew FILE`.'
      - alert: SluiceSealNeeded
        expr: 'sluice_health_problems{problem="seal_needed"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Agents are rejected because their tenant or pass requires sealing
            (end-to-end encryption), which they do not support'
          description: 'Run `sluice status` on the router. Remedy: the log names the agents in event=request_refused;
            give them a pass and the current library.'
      - alert: SluiceServiceMissing
        expr: 'max by (job, tenant, service) (sluice_service_problems{problem="service_missing"} > 0 unless ignoring
          (problem) sluice_service_problems{problem="service_affected"})'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.service }}: A service is being called but has no replica. If it never had one, the level
            is note'
          description: 'Run `sluice status` on any router. Remedy: start the service; `sluice service list` names it and
            its callers.'
      - alert: SluiceServiceFailing
        expr: 'max by (job, tenant, service) (max without (problem, level)
          (sluice_service_problems{problem=~"service_failing|service_impaired"}) > 0 unless ignoring (problem)
          sluice_service_problems{problem="service_affected"})'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.service }}: Too many calls to the service fail or hang'
          description: 'Run `sluice status` on any router. Remedy: `sluice service show NAME` shows its recent errors.'
      - alert: SluiceServiceDegraded
        expr: 'max by (job, tenant, service) (max without (problem, level)
          (sluice_service_problems{problem=~"service_degraded|replica_impaired"}) > 0 unless ignoring (problem)
          sluice_service_problems{problem="service_affected"})'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.service }}: A replica is much less reliable or slower than the others'
          description: 'Run `sluice status` on any router. Remedy: `sluice service show NAME` names the replica.'
      - alert: SluiceReplicaEjected
        expr: 'max by (job, tenant, service) (sluice_service_problems{problem="replica_ejected"} > 0 unless ignoring
          (problem) sluice_service_problems{problem="service_affected"})'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.service }}: The circuit breaker keeps a failing replica out of rotation'
          description: 'Run `sluice status` on any router. Remedy: `sluice capability members NAME` names the replica or
            its router.'
      - alert: SluiceJobsDown
        expr: 'sluice_health_problems{problem="jobs_down"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: This router''s sluice-jobs has stopped, or a tenant with jobs has had no
            daemon on any router for 20 s'
          description: 'Run `sluice status` on the router. Remedy: check `systemctl status sluice-jobs`, or install the
            daemon with `sluice setup --jobs`.'
      - alert: SluiceJobsStoreFailing
        expr: 'sluice_health_problems{problem="jobs_store_failing"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: sluice-jobs cannot use its database, and rejects new jobs'
          description: 'Run `sluice status` on the router. Remedy: repair the database or its disk; sluice-jobs then
            continues by itself.'
      - alert: SluiceJobsStoreSlow
        expr: 'max_over_time(sluice_health_problems{problem="jobs_store_slow"}[1m]) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The transactions of sluice-jobs keep taking more than 250 ms'
          description: 'Run `sluice status` on the router. Remedy: check the load on the database, its disk, and the
            network to it.'
      - alert: SluiceJobsBlocked
        expr: 'sluice_health_problems{problem="jobs_blocked"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The database keeps failing for some jobs'
          description: 'Run `sluice status` on the router. Remedy: check the database''s free space, time limits and
            log; other jobs continue.'
      - alert: SluiceJobsLost
        expr: 'sluice_health_problems{problem="jobs_lost"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The database has lost committed transactions'
          description: 'Run `sluice status` on the router. Remedy: check that sluice-jobs uses the right server, and
            submit recent jobs again with their keys; this warning ends after a day, or when sluice-jobs restarts.'
      - alert: SluiceJobsSplit
        expr: 'sluice_health_problems{problem="jobs_split"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: The job daemons of a cluster use different databases'
          description: 'Run `sluice status` on the router. Remedy: give all daemons one database (jobs.database-file),
            then restart this router''s sluice-jobs.'
      - alert: SluiceJobsNearlyFull
        expr: 'sluice_health_problems{problem="jobs_nearly_full"} > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Stored jobs use more than 80 % of a limit'
          description: 'Run `sluice status` on the router. Remedy: add replicas, delete finished jobs with `sluice job
            delete`, or raise the limit.'
      - alert: SluiceJobsPreviousKey
        expr: 'sluice_health_problems{problem="jobs_previous_key"} > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Open jobs were submitted with a tenant''s previous key, and fail if that key
            is removed'
          description: 'Run `sluice status` on the router. Remedy: wait for the jobs, or run `sluice job retry --state
            waiting` with each submitter''s new pass.'
      - alert: SluiceJobsStalled
        expr: 'sluice_health_problems{problem="jobs_stalled"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Jobs have been due for five minutes, and none has started'
          description: 'Run `sluice status` on the router. Remedy: remove the reported cause, or cancel the jobs with
            `sluice job cancel`.'
      - alert: SluiceJobsFailed
        expr: 'sluice_health_problems{problem="jobs_failed"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Jobs have failed, and have not been retried or deleted'
          description: 'Run `sluice status` on the router. Remedy: `sluice job list --state failed --tenant TENANT`
            shows their errors.'
      - alert: SluiceDataplaneNotReady
        expr: 'max without (problem, level)
          (sluice_health_problems{problem=~"dataplane_down|dataplane_hangs|dataplane_not_ready"}) > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: The dataplane is not ready'
          description: 'Run `sluice status` on the router.'
      - alert: SluiceWorkerHangs
        expr: 'sluice_health_problems{problem="worker_hangs"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: A worker has not polled its ports for 5 s'
          description: 'Run `sluice status` on the router. Remedy: stop the other programs on its core, or: systemctl
            restart sluice-dataplane.'
      - alert: SluiceWorkerLosesCore
        expr: 'max without (problem, level)
          (max_over_time(sluice_health_problem_details{problem="worker_loses_core"}[1m])) > 0 or on (job, instance) max
          without (problem, level) (max_over_time(sluice_health_problems{problem="worker_loses_core"}[1m])) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}, worker {{ $labels.worker }}, core {{ $labels.core }}: Other programs take
            more than 5 % of the core of a worker that polls'
          description: 'Run `sluice status` on the router. Remedy: `sluice doctor` says how to isolate the core.'
      - alert: SluiceWorkerOverloaded
        expr: 'max without (problem, level)
          (max_over_time(sluice_health_problem_details{problem="worker_overloaded"}[1m])) > 0 or on (job, instance) max
          without (problem, level) (max_over_time(sluice_health_problems{problem="worker_overloaded"}[1m])) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}, port {{ $labels.port }}, core {{ $labels.core }}: A worker keeps discarding
            data because it cannot keep up with a port'
          description: 'Run `sluice status` on the router. Remedy: add workers, or make content rules cheaper; `sluice
            stats --watch` shows each worker''s load.'
      - alert: SluiceTableNearlyFull
        expr: 'max without (problem, level) (sluice_health_problem_details{problem=~"table_full|table_filling"}) > 0 or
          on (job, instance) max without (problem, level) (sluice_health_problems{problem=~"table_full|table_filling"})
          > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}, table {{ $labels.table }}: The table is at least 90 % full'
          description: 'Run `sluice status` on the router. Remedy: raise its limit, and restart the dataplane.'
      - alert: SluiceBuffersNearlyUsedUp
        expr: 'sluice_health_problems{problem="buffers_low"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: Less than 5 % of the packet buffers are free'
          description: 'Run `sluice status` on the router. Remedy: raise dataplane.mbufs, then: systemctl restart
            sluice-dataplane.'
      - alert: SluiceRulesNotInUse
        expr: 'sluice_health_problems{problem="rules_not_in_use"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: The dataplane does not use the configured content rules'
          description: 'Run `sluice status` on the router. Remedy: correct the named rule, reinstall sluice-rules if it
            cannot run, or replace a dataplane that is too old.'
      - alert: SluiceMessagesDropped
        expr: 'max without (problem, level)
          (max_over_time(sluice_health_problem_details{problem="messages_dropped"}[1m])) > 0 or on (job, instance) max
          without (problem, level) (max_over_time(sluice_health_problems{problem="messages_dropped"}[1m])) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}, reason {{ $labels.reason }}: More than 1 % of the messages, and more than
            one a second, keep being dropped for one reason'
          description: 'Run `sluice status` on the router. Remedy: `sluice drops` shows the remedy for each reason.'
