# Alert rules for the jobs waggle-node and waggle-gateway. docs/operate/alerts.md is the runbook.
# After a change, run: promtool test rules alerts.test.yaml
groups:
  - name: waggle
    rules:
      - alert: WaggleNodeDown
        expr: up{job="waggle-node"} == 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "Node {{ $labels.instance }} is down"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglenodedown
      - alert: WaggleGatewayDown
        expr: up{job="waggle-gateway"} == 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "Gateway {{ $labels.instance }} is down"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglegatewaydown
      - alert: WaggleOutage
        expr: max by (site, job) (up{job=~"waggle-(node|gateway)"}) == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "No {{ $labels.job }} responds"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleoutage
      - alert: WaggleTargetsMissing
        # A standalone server has the metrics of both roles, under either job. They vanish while it is down, which WaggleOutage reports.
        expr: |
          (absent(up{job="waggle-node"}) unless on () last_over_time(waggle_replication_factor{job="waggle-gateway"}[1d]))
          or (absent(up{job="waggle-gateway"}) unless on () last_over_time(waggle_condition{job="waggle-node"}[1d]))
          or (
            0 * count by (site, job) (max_over_time(up{job=~"waggle-(node|gateway)"}[1d]))
            unless count by (site, job) (up{job=~"waggle-(node|gateway)"})
            and on (job) count by (job) (up{job=~"waggle-(node|gateway)"})
          )
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "Prometheus has no target for {{ $labels.job }}"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggletargetsmissing
      - alert: WaggleShardWithoutLeader
        expr: count by (site) (max by (site, shard) (waggle_raft_has_leader) == 0)
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "Shards without a leader: {{ $value }}; their tenants get service_unavailable"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleshardwithoutleader
      - record: waggle:shards_at_risk
        expr: |
          count by (site) (
            waggle_shard_replicas_healthy < waggle_shard_voters
            and waggle_shard_replicas_healthy <= floor(waggle_shard_voters / 2) + 1
            and waggle_raft_is_leader == 1
          )
      - record: waggle:failed_nodes
        expr: max by (site, name, node) (waggle_cause{name=~"node_unreachable|replica_stalled|replica_damaged"}) > 0
      - alert: WaggleQuorumAtRisk
        # It names the failed node if a gateway knows it, and leaves a fault to its own page.
        expr: |
          (
            waggle:shards_at_risk * on (site) group_right () waggle:failed_nodes
            or on (site) waggle:shards_at_risk
          )
          unless on (site) ALERTS{alertname=~"Waggle(ShardWithoutLeader|ReplicaHalted|ReplicaDamaged|DiskStandsStill|DiskReserveReached)",alertstate="firing"}
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "{{ with $labels.node }}{{ . }} has the condition {{ $labels.name }}. {{ end }}Shards that lose their quorum if one more replica fails: {{ $value }}"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglequorumatrisk
      - alert: WaggleUnderReplicated
        expr: |
          count by (site) (
            waggle_shard_voters < on (site, instance) group_left waggle_replication_factor
            and waggle_raft_is_leader == 1
          )
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "Shards with fewer replicas than the replication factor: {{ $value }}"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleunderreplicated
      - alert: WaggleReplicaHalted
        expr: waggle_raft_halted == 1
        labels: { severity: page }
        annotations:
          summary: "The replica of {{ $labels.shard }} on {{ $labels.instance }} has halted"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglereplicahalted
      - alert: WaggleReplicaDamaged
        expr: max by (site) (waggle_condition{name="replica_damaged"}) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "A damaged replica has not been replaced"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglereplicadamaged
      - alert: WaggleNodeDamaged
        expr: max by (site) (waggle_condition{name="node_damaged"}) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "A node had a damaged replica and should be retired"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglenodedamaged
      - alert: WaggleReplicasDisagree
        expr: max by (site) (waggle_condition{name="replicas_disagree"}) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "The replicas of a shard differ, and no majority agrees"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglereplicasdisagree
      - alert: WaggleNoSpareNode
        expr: max by (site) (waggle_condition{name="no_spare_node"}) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "A replica is down or damaged, and no node can replace it; add one with waggle cluster join-token"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglenosparenode
      - alert: WaggleRepairPaused
        expr: max by (site) (waggle_condition{name="repair_paused"}) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "Repair is paused"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglerepairpaused
      - alert: WaggleZoneMajority
        expr: max by (site) (waggle_condition{name="zone_majority"}) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "One zone holds a majority of a shard's replicas"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglezonemajority
      - alert: WaggleCriticalCondition
        # It leaves out the conditions that have an alert of their own, and faults that page already.
        expr: |
          max by (site, name) (
            waggle_condition{severity="critical",name!~"replica_damaged|replicas_disagree|no_spare_node"}
            or waggle_cause{severity="critical",name=~"certificate_expiring|backup_old|archive_behind"}
          ) > 0
          unless on (site) ALERTS{alertname=~"Waggle(Outage|ShardWithoutLeader|ReplicaHalted|DiskStandsStill|DiskReserveReached)",alertstate="firing"}
        for: 4m
        labels: { severity: page }
        annotations:
          summary: "The condition {{ $labels.name }} holds; waggle status has its cause"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglecriticalcondition
      - alert: WaggleCondition
        expr: |
          max by (site, name) (waggle_condition{severity="warning",name!~"under_replicated|node_damaged|embedding_failing|upgrade_unfinished|peer_disconnected|peer_differs|repair_paused|zone_majority|certificate_expiring|backup_missing|backup_old|archive_behind"}) > 0
          unless on (site, name) label_replace(ALERTS{alertname="WaggleNodeDown",alertstate="firing"}, "name", "node_unreachable", "", "")
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The condition {{ $labels.name }} holds; waggle status has its cause"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglecondition
      - alert: WaggleUpgradeUnfinished
        expr: |
          max by (site, name) (waggle_condition{name="upgrade_unfinished"}) > 0
        for: 3d
        labels: { severity: ticket }
        annotations:
          summary: "The condition {{ $labels.name }} holds; waggle status has its cause"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleupgradeunfinished
      - alert: WaggleLeaderFlapping
        expr: max by (site, shard) (increase(waggle_raft_leader_changes_total[15m])) > 10
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.shard }} keeps changing its leader"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleleaderflapping
      - alert: WaggleDiskStandsStill
        expr: waggle_storage_log_writing_seconds > 3
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "The disk on {{ $labels.instance }} is stalled"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglediskstandsstill
      - alert: WaggleDiskReserveReached
        expr: waggle_storage_read_only == 1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "The disk on {{ $labels.instance }} has reached its reserve"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglediskreservereached
      - alert: WaggleDiskWillFill
        expr: |
          predict_linear(waggle_storage_available_bytes[4h], 4 * 3600) < 0
          and waggle_storage_available_bytes / waggle_storage_capacity_bytes < 0.4
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The disk on {{ $labels.instance }} is predicted to fill within four hours"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglediskwillfill
      - alert: WaggleSyncsSlow
        expr: histogram_quantile(0.99, sum by (site, instance, le) (rate(waggle_raft_append_fsync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "p99 log fsync latency on {{ $labels.instance }} exceeds 500 ms"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglesyncsslow
      - alert: WaggleCallsFail
        expr: |
          sum by (site) (rate(waggle_gateway_calls_total{outcome=~"service_unavailable|internal_error"}[5m]))
            / sum by (site) (rate(waggle_gateway_calls_total[5m])) > 0.02
          unless on (site) ALERTS{alertname=~"Waggle(Outage|ShardWithoutLeader|ReplicaHalted|DiskStandsStill|DiskReserveReached|CriticalCondition)",alertstate="firing"}
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "More than 2% of calls fail with server errors"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglecallsfail
      - alert: WaggleVectorsBehind
        expr: waggle_embedding_awaited > 5000
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has an embedding backlog"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglevectorsbehind
      - alert: WaggleEmbeddingsFail
        expr: increase(waggle_embedding_failures_total{reason="endpoint"}[10m]) > 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot use its embeddings endpoint"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleembeddingsfail
      - alert: WaggleJobFailing
        expr: waggle_job_consecutive_failures >= 3
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The background job {{ $labels.name }} on {{ $labels.instance }} keeps failing"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglejobfailing
      - alert: WaggleFileDescriptorsLow
        expr: process_open_fds{job=~"waggle-(node|gateway)"} / process_max_fds > 0.8
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its file descriptors"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglefiledescriptorslow
      - alert: WaggleCertificateEnds
        expr: waggle_certificate_expires_at_seconds - time() < 14 * 86400 unless waggle_certificate_overdue_at_seconds > time()
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "The certificate ({{ $labels.kind }}) on {{ $labels.instance }} expires within 14 days"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglecertificateends
      - alert: WaggleBackupOld
        expr: |
          time() - (
            max by (site) (waggle_backup_last_success_timestamp_seconds)
            or min by (site) (waggle_cluster_created_timestamp_seconds)
          ) > 26 * 3600
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "No backup has completed for more than 26 hours"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglebackupold
      - alert: WaggleArchiveBehind
        expr: time() - max by (site) (waggle_backup_archived_until_timestamp_seconds > 0) > 300
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Continuous backup is more than five minutes behind"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglearchivebehind
      - alert: WaggleKeysExpiring
        expr: max by (site) (waggle_api_keys_expiring) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "API keys that expire within 14 days: {{ $value }}"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglekeysexpiring
      - alert: WaggleIdentityProviderFailing
        expr: >-
          (sum by (site) (increase(waggle_auth_provider_requests_total{outcome="error"}[20m])) > 0
            unless sum by (site) (increase(waggle_auth_provider_requests_total{outcome="ok"}[20m])) > 0)
          or (sum by (site) (increase(waggle_auth_jwks_fetches_total{outcome="error"}[10m])) > 0
            unless sum by (site) (increase(waggle_auth_jwks_fetches_total{outcome="ok"}[10m])) > 0)
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "Requests to the identity provider fail"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleidentityproviderfailing
      - alert: WagglePeerDisconnected
        expr: max by (site, peer) (waggle_federation_connected) == 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Site {{ $labels.peer }} is not connected"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeerdisconnected
      - alert: WagglePeerBehind
        expr: max by (site, peer) (waggle_federation_lag_seconds) > 300
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Site {{ $labels.peer }} is over five minutes behind"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeerbehind
      - alert: WagglePeerQuarantine
        expr: max by (site, peer) (waggle_federation_quarantined_records) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Site {{ $labels.peer }} has records in quarantine"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeerquarantine
      - alert: WagglePeerRefuses
        expr: max by (site, peer) (waggle_federation_refused_by_peer_records) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Site {{ $labels.peer }} has refused records of this site"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeerrefuses
      - alert: WagglePeerErrors
        expr: sum by (site, peer) (rate(waggle_federation_errors_total{peer!="",code!~"connection_failed|timeout|paused"}[5m])) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Site {{ $labels.peer }} keeps failing to exchange records"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeererrors
      - alert: WagglePeerDiffers
        expr: max by (site, peer) (waggle_federation_differing_records) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Site {{ $labels.peer }} has records that are missing or different here"
          runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeerdiffers
