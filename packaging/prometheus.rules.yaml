# Alerts for Prometheus on solevip's metrics; docs/monitoring.md lists them, and each runbook_url says what to do.
# "page" wakes somebody: VIPs are down, or would not move when they must. "ticket" can wait for the morning.
# A group's verdict pages, once for the cluster. Its causes, such as a node that is not responding, are tickets.
# The times assume a scrape every 15 s or less. A state must last 30 s to page: a switchover, a reload or an election may show in one scrape.
groups:
  - name: solevip
    rules:
      # Without a quorum a group is held only in failsafe mode. Otherwise no node has a verdict on it.
      - alert: SolevipGroupDown
        expr: max by (cluster, group) (solevip_group_verdict{verdict="down"}) == 1 or max by (cluster, group) (solevip_group_held) == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }} is down"
          description: "Clients get no service. solevip status {{ $labels.group }} on any node shows the cause and the next step."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-group-is-down
      # An operator's choice does not page: a node out of service, a maintenance, a detached database, a single member.
      # The same goes for a node that is being drained, until its drain is stuck.
      - alert: SolevipNoFailover
        expr: >-
          max by (cluster, group) (
            solevip_group_verdict_cause{verdict="no-failover", code!~"node-on-standby|maintenance|database-detached|only-member|fence-machine-locked|database-clients-missing"}
            unless on (cluster, node) solevip_node_standby == 1
            unless on (cluster, node) solevip_drain_lock_held > solevip_drain_stuck
            unless (
              solevip_group_verdict_cause{code="database-no-partner"} and on (cluster) solevip_drain_lock_held > solevip_drain_stuck
            )
          )
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }} is up, but no failover is possible, or its holder's check fails"
          description: "The group would not survive the failure of its holder, or may serve nobody already. solevip status {{ $labels.group }} on any node shows the cause and the next step."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#no-failover-is-possible
      # A nightly backup locks a virtual machine against fencing. That is routine, unless it lasts.
      - alert: SolevipNoFailover
        expr: max by (cluster, group) (solevip_group_verdict_cause{verdict="no-failover", code="fence-machine-locked"})
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} has had no failover for an hour, because its holder's machine is locked"
          description: "The holder can't be fenced while a backup or another task locks its machine. solevip status {{ $labels.group }} names the lock."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/fencing.md#proxmox-and-vsphere
      # One failover is a ticket, and three in an hour are a page. Planned moves don't count.
      - alert: SolevipFailedOver
        expr: max by (cluster, group) (solevip_group_recent_failovers) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} failed over within the last hour"
          description: "solevip history {{ $labels.group }} on any node shows the cause, and how long the group was down."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/monitoring.md#history
      - alert: SolevipFailedOver
        expr: max by (cluster, group) (solevip_group_recent_failovers) >= 3
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }} failed over {{ $value }} times within the last hour"
          description: "solevip history {{ $labels.group }} on any node shows the causes."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/monitoring.md#history
      - alert: SolevipRestartedInPlace
        expr: max by (cluster, group) (solevip_group_recent_restarts) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} failed within the last hour, and came back on the same node"
          description: "solevip history {{ $labels.group }} on any node shows the cause, and how long the group was down."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/monitoring.md#history
      # If it lasts, it pages as SolevipNoFailover.
      - alert: SolevipHeldWithoutLedger
        expr: max by (cluster, group) (solevip_group_failsafe) == 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} is up in failsafe mode, without the ledger; no failover is possible"
          description: "Restore the quorum, or the holder's connection to the ledger. Until then, leave every member's daemon running."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#while-the-ledger-is-away
      - alert: SolevipGroupHeldTwice
        expr: sum by (cluster, group) (solevip_group_up and on (instance, group) solevip_group_info{protection!="vrrp"}) > 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "two nodes report that they have {{ $labels.group }} up"
          description: "Possible split brain. Compare solevip_group_epoch, and stop the node with the lower epoch."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#two-nodes-have-the-group-up
      - alert: SolevipGroupBlocked
        expr: max by (cluster, group) (solevip_group_blocked) == 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} is blocked: the previous holder is not confirmed powered off"
          description: "Repair the fence device; or, if the machine is certainly off, solevip fence confirm NODE --reason."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-group-is-blocked
      - alert: SolevipGroupUnprotected
        expr: max by (cluster, group, instance) (solevip_group_unprotected) == 1 unless on (cluster, group) solevip_group_verdict_cause{code="fence-path-broken"}
        for: 3m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} could not take {{ $labels.group }} over"
          description: "A peer can't be fenced. solevip fence status there shows which device, and why."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-fence-device-fails
      - alert: SolevipNoQuorum
        expr: solevip_ledger_quorum == 0
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has no quorum"
          description: "The node can't take over, and keeps its groups only in failsafe mode, while all other members respond. Bring more nodes, or etcd, back."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#there-is-no-quorum
      - alert: SolevipStateDiskFull
        expr: max by (cluster) (solevip_problems{code="state-disk-full"}) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "a state disk in {{ $labels.cluster }} is full, or nearly so"
          description: "A node with a full disk doesn't vote. solevip status on any node shows which one. Free some space or inodes there."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-voters-disk-is-lost-restored-or-slow
      - alert: SolevipNodeSilent
        expr: >-
          min by (cluster, node) (solevip_node_beat_age_seconds) > 30
          unless max by (cluster, node) (solevip_node_standby) == 1
          unless on (cluster, node) solevip_drain_lock_held > solevip_drain_stuck
          unless on (cluster) solevip_group_failsafe == 1
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} is not responding"
          description: "The node has not renewed its lease for 30 seconds. Its groups have failed over or are blocked; another failure may cause an outage."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-node-is-silent-or-was-fenced
      - alert: SolevipDaemonHangs
        expr: solevip_daemon_answers == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "the daemon on {{ $labels.instance }} is not responding"
          description: "The node's VIPs go down when its lease expires. Restart the daemon."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#the-daemon-doesnt-answer
      # A drained node may reboot. Its last scrape says which node the instance is.
      - alert: SolevipNotScraped
        expr: >-
          up{job="solevip"} == 0 unless on (instance) (
            last_over_time(solevip_node_info[1h]) and on (cluster, node) solevip_drain_lock_held > solevip_drain_stuck
          )
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "no metrics from {{ $labels.instance }}"
          description: "The daemon or the machine is down, or the port is closed. Name the scrape job solevip, or adapt this rule."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#the-daemon-doesnt-answer
      - alert: SolevipDrainStuck
        expr: max by (cluster, node) (solevip_drain_stuck) == 1
        labels: {severity: ticket}
        annotations:
          summary: "an update has stopped at {{ $labels.node }}, which keeps the drain lock"
          description: "The node's command has failed, or the node is not healthy afterwards. No other node is updated. solevip status on any node shows the cause."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/operation.md#when-an-update-fails
      - alert: SolevipNodeBarred
        expr: max by (cluster, node) (solevip_node_barred) == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} waits to be unfenced"
          description: "The node came back after being fenced, and can't hold a group until you run: solevip fence unfence {{ $labels.node }}."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-node-is-silent-or-was-fenced
      # If it costs the group its failover, or fails on the holder, it pages as SolevipNoFailover.
      - alert: SolevipCheckFailing
        expr: >-
          solevip_check_failing == 1
          unless on (instance) (solevip_node_info and on (cluster, node) solevip_node_standby == 1)
          unless on (instance) (solevip_node_info and on (cluster, node) solevip_drain_lock_held > solevip_drain_stuck)
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "the health check {{ $labels.check }} of {{ $labels.group }} fails on {{ $labels.instance }}"
          description: "The member can't be trusted with the group. solevip status on any node shows the check's last error."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-health-check-fails
      - alert: SolevipHookFailed
        expr: increase(solevip_hooks_total{outcome="failed"}[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "the {{ $labels.stage }} hook of {{ $labels.group }} failed on {{ $labels.instance }}"
          description: "The daemon's log has the hook's last line of output. After a failed demote hook the node is not confirmed stopped, and may be fenced."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-hook-fails
      # A service that stays down pages as SolevipGroupDown.
      - alert: SolevipServiceRestarted
        expr: max by (cluster, group, service, node) (solevip_service_recent_restarts) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.service }} of {{ $labels.group }} failed on {{ $labels.node }}, and was restarted"
          description: "More failures move the group. solevip status {{ $labels.group }} on any node shows the last error."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/services.md#when-something-fails
      - alert: SolevipServiceProblem
        expr: max by (cluster, code) (solevip_problems{code=~"service-stray|service-stray-stuck|service-invalid|service-unknown|service-not-started"}) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "a service in {{ $labels.cluster }} needs attention: {{ $labels.code }}"
          description: "The service was active on a backup, can't run on a member, or can't be probed. solevip status on any node shows which, and the next step."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/services.md#when-something-fails
      - alert: SolevipBeatsLost
        expr: rate(solevip_beats_total{outcome="lost"}[5m]) > 0.05
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has lease renewals that time out"
          description: "The network, the disk of the ledger or its leader is slow; after three timeouts in a row the lease may expire."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-node-loses-beats
      - alert: SolevipMaintenance
        expr: max by (cluster, instance) (solevip_maintenance_remaining_seconds) > 0
        for: 2h
        labels: {severity: ticket}
        annotations:
          summary: "a maintenance has been on for two hours"
          description: "Automatic fencing is paused, so a crash causes an outage. To resume it: solevip maintenance off."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-maintenance-was-not-ended
      - alert: SolevipCertificateEnds
        expr: solevip_certificate_expiration_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "a certificate of {{ $labels.instance }} expires within 30 days ({{ $labels.section }})"
          description: "With an expired certificate the node can't reconnect. solevip status there shows the command to run."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-certificate-is-refused-or-expires
      - alert: SolevipCertificateEndsNow
        expr: solevip_certificate_expiration_timestamp_seconds - time() < 3 * 86400
        labels: {severity: page}
        annotations:
          summary: "a certificate of {{ $labels.instance }} expires within 3 days, or has expired ({{ $labels.section }})"
          description: "With an expired certificate the node can't reconnect, and loses the quorum. solevip status there shows the command to run."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/troubleshooting.md#a-certificate-is-refused-or-expires
      - alert: SolevipDatabaseAlone
        expr: >-
          min by (cluster, group) (solevip_database_alone) == 1 unless on (cluster, group) solevip_group_failsafe == 1
          unless on (cluster) solevip_drain_lock_held > solevip_drain_stuck
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "the primary of {{ $labels.group }} has no synchronous standby"
          description: "If the primary fails, no failover is possible. solevip db status shows why no replica is in sync."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/database-operation.md#the-database-has-no-standby
      # Errant transactions count here only if SolevipDatabaseExtra does not report them.
      - alert: SolevipDatabaseReplica
        expr: >-
          max by (cluster, group, node) (solevip_database_replica_problem{code!="database-extra-transactions"}
          or (solevip_database_replica_problem unless on (cluster, group) solevip_database_extra == 1))
          unless on (cluster, node) solevip_node_standby == 1
          unless on (cluster, node) solevip_drain_lock_held > solevip_drain_stuck
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} is not a healthy replica of {{ $labels.group }}"
          description: "The replica is stalled, delayed or set up unsafely, so it can't replace the synchronous standby. solevip db status on any node shows the cause and the next step."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/database-operation.md#a-replica-doesnt-replicate
      - alert: SolevipClientsMissing
        expr: max by (cluster, group) (solevip_group_verdict_cause{code="database-clients-missing"})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "no client has come back since {{ $labels.group }} moved"
          description: "Clients were busy before the move. solevip status {{ $labels.group }} on any node shows the way back."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/database-failover.md#clients-that-dont-come-back
      # solevip may cure this within a minute, so it doesn't wait. If it lasts, the group's verdict pages.
      - alert: SolevipDatabaseRefuses
        expr: max by (cluster) (solevip_problems{code="database-refuses-everybody"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: "a database server in {{ $labels.cluster }} refuses new clients"
          description: "Only its existing sessions work. solevip status on any node shows which server, and the next step."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/database-failover.md#a-server-that-refuses-new-clients
      - alert: SolevipDatabaseWaits
        expr: solevip_database_oldest_wait_seconds > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "commits of {{ $labels.group }} on {{ $labels.instance }} wait for the synchronous standby"
          description: "Clients hang for a second or more. With alone_after: never that lasts until the standby is back."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/database-operation.md#the-database-takes-no-writes
      - alert: SolevipDatabaseExtra
        expr: solevip_database_extra == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has errant transactions in {{ $labels.group }}"
          description: "The server can't replicate from the primary. On that node, solevip db extra shows the transactions, and solevip db rebuild discards them."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/database-operation.md#a-server-has-errant-transactions
      - alert: SolevipDatabaseProblem
        expr: solevip_database_problems{breaks="yes"} > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "a crash could lose writes of {{ $labels.group }}: see {{ $labels.instance }}"
          description: "A setting of the database server puts acknowledged writes at risk. solevip db status there shows which, and the remedy."
          runbook_url: https://github.com/solevip/solevip/blob/main/docs/database-operation.md#the-database-server-is-set-up-wrongly
