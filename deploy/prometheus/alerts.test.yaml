# Each alert is silent during 30 healthy minutes, and fires after the fault that follows.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="waggle-node",site="a",instance="n1"}', values: 1+0x30 0+0x90 }
    alert_rule_test:
      - { alertname: WaggleNodeDown, eval_time: 30m }
      - alertname: WaggleNodeDown
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: n1, job: waggle-node, severity: ticket }
            exp_annotations:
              summary: "Node n1 is down"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglenodedown
  - interval: 1m
    input_series:
      - { series: 'up{job="waggle-gateway",site="a",instance="g1"}', values: 1+0x30 0+0x90 }
    alert_rule_test:
      - { alertname: WaggleGatewayDown, eval_time: 30m }
      - alertname: WaggleGatewayDown
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: g1, job: waggle-gateway, severity: ticket }
            exp_annotations:
              summary: "Gateway g1 is down"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglegatewaydown
  - interval: 1m
    input_series:
      - { series: 'waggle_raft_has_leader{job="waggle-node",site="a",instance="n1",shard="shd_1"}', values: 1+0x30 0+0x90 }
      - { series: 'waggle_raft_has_leader{site="b",shard="shd_1"}', values: 1+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleShardWithoutLeader, eval_time: 30m }
      - alertname: WaggleShardWithoutLeader
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: page }
            exp_annotations:
              summary: "Shards without a leader: 1; their tenants get service_unavailable"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleshardwithoutleader
  - interval: 1m
    input_series:
      - { series: 'waggle_shard_replicas_healthy{job="waggle-node",site="a",instance="n1",shard="shd_1"}', values: 3+0x30 2+0x90 }
      - { series: 'waggle_shard_voters{job="waggle-node",site="a",instance="n1",shard="shd_1"}', values: 3+0x30 3+0x90 }
      - { series: 'waggle_raft_is_leader{job="waggle-node",site="a",instance="n1",shard="shd_1"}', values: 1+0x30 1+0x90 }
      - { series: 'waggle_shard_replicas_healthy{job="waggle-node",site="a",instance="n2",shard="shd_5"}', values: 3+0x30 2+0x90 }
      - { series: 'waggle_shard_voters{job="waggle-node",site="a",instance="n2",shard="shd_5"}', values: 3+0x120 }
      - { series: 'waggle_raft_is_leader{job="waggle-node",site="a",instance="n2",shard="shd_5"}', values: 1+0x120 }
      - { series: 'waggle_shard_replicas_healthy{job="waggle-node",site="a",instance="n1",shard="shd_2"}', values: 4+0x30 4+0x90 }
      - { series: 'waggle_shard_voters{job="waggle-node",site="a",instance="n1",shard="shd_2"}', values: 5+0x30 5+0x90 }
      - { series: 'waggle_raft_is_leader{job="waggle-node",site="a",instance="n1",shard="shd_2"}', values: 1+0x30 1+0x90 }
      - { series: 'waggle_shard_replicas_healthy{job="waggle-node",site="a",instance="n1",shard="shd_3"}', values: 2+0x30 2+0x90 }
      - { series: 'waggle_shard_voters{job="waggle-node",site="a",instance="n1",shard="shd_3"}', values: 3+0x30 3+0x90 }
      - { series: 'waggle_raft_is_leader{job="waggle-node",site="a",instance="n1",shard="shd_3"}', values: 0+0x30 0+0x90 }
      - { series: 'waggle_shard_replicas_healthy{job="waggle-node",site="a",instance="n1",shard="shd_4"}', values: 1+0x30 1+0x90 }
      - { series: 'waggle_shard_voters{job="waggle-node",site="a",instance="n1",shard="shd_4"}', values: 1+0x30 1+0x90 }
      - { series: 'waggle_raft_is_leader{job="waggle-node",site="a",instance="n1",shard="shd_4"}', values: 1+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleQuorumAtRisk, eval_time: 30m }
      - alertname: WaggleQuorumAtRisk
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: page }
            exp_annotations:
              summary: "Shards that lose their quorum if one more replica fails: 2"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglequorumatrisk
  - interval: 1m
    input_series:
      - { series: 'waggle_raft_halted{job="waggle-node",site="a",instance="n1",shard="shd_1"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleReplicaHalted, eval_time: 30m }
      - alertname: WaggleReplicaHalted
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: n1, job: waggle-node, shard: shd_1, severity: page }
            exp_annotations:
              summary: "The replica of shd_1 on n1 has halted"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglereplicahalted
  - interval: 1m
    input_series:
      - { series: 'waggle_raft_leader_changes_total{job="waggle-node",site="a",instance="n1",shard="shd_1"}', values: 0+0x30 0+2x90 }
    alert_rule_test:
      - { alertname: WaggleLeaderFlapping, eval_time: 30m }
      - alertname: WaggleLeaderFlapping
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, shard: shd_1, severity: ticket }
            exp_annotations:
              summary: "shd_1 keeps changing its leader"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleleaderflapping
  - interval: 1m
    input_series:
      - { series: 'waggle_storage_log_writing_seconds{job="waggle-node",site="a",instance="n1"}', values: 0+0x30 9+0x90 }
    alert_rule_test:
      - { alertname: WaggleDiskStandsStill, eval_time: 30m }
      - alertname: WaggleDiskStandsStill
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: n1, job: waggle-node, severity: page }
            exp_annotations:
              summary: "The disk on n1 is stalled"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglediskstandsstill
  - interval: 1m
    input_series:
      - { series: 'waggle_storage_read_only{job="waggle-node",site="a",instance="n1"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleDiskReserveReached, eval_time: 30m }
      - alertname: WaggleDiskReserveReached
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: n1, job: waggle-node, severity: page }
            exp_annotations:
              summary: "The disk on n1 has reached its reserve"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglediskreservereached
  - interval: 1m
    input_series:
      - { series: 'waggle_storage_available_bytes{job="waggle-node",site="a",instance="n1"}', values: 1000+0x30 1000-8x90 }
      - { series: 'waggle_storage_capacity_bytes{job="waggle-node",site="a",instance="n1"}', values: 2000+0x30 2000+0x90 }
    alert_rule_test:
      - { alertname: WaggleDiskWillFill, eval_time: 30m }
      - alertname: WaggleDiskWillFill
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: n1, job: waggle-node, severity: ticket }
            exp_annotations:
              summary: "The disk on n1 is predicted to fill within four hours"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglediskwillfill
  - interval: 1m
    input_series:
      - { series: 'waggle_raft_append_fsync_duration_seconds_bucket{job="waggle-node",site="a",instance="n1",le="0.5"}', values: 0+10x30 310+0x90 }
      - { series: 'waggle_raft_append_fsync_duration_seconds_bucket{job="waggle-node",site="a",instance="n1",le="1"}', values: 0+10x30 310+10x90 }
      - { series: 'waggle_raft_append_fsync_duration_seconds_bucket{job="waggle-node",site="a",instance="n1",le="+Inf"}', values: 0+10x30 310+10x90 }
    alert_rule_test:
      - { alertname: WaggleSyncsSlow, eval_time: 30m }
      - alertname: WaggleSyncsSlow
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: n1, severity: ticket }
            exp_annotations:
              summary: "p99 log fsync latency on n1 exceeds 500 ms"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglesyncsslow
  - interval: 1m
    input_series:
      - { series: 'waggle_gateway_calls_total{site="a",outcome="ok"}', values: 0+100x30 3100+100x90 }
      - { series: 'waggle_gateway_calls_total{site="a",outcome="not_found"}', values: 0+50x30 1550+50x90 }
      - { series: 'waggle_gateway_calls_total{site="a",outcome="internal_error"}', values: 0+0x30 0+10x90 }
    alert_rule_test:
      - { alertname: WaggleCallsFail, eval_time: 30m }
      - alertname: WaggleCallsFail
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: page }
            exp_annotations:
              summary: "More than 2% of calls fail with server errors"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglecallsfail
  - interval: 1m
    input_series:
      - { series: 'waggle_embedding_awaited{job="waggle-node",site="a",instance="n1"}', values: 100+0x30 6000+0x90 }
    alert_rule_test:
      - { alertname: WaggleVectorsBehind, eval_time: 30m }
      - alertname: WaggleVectorsBehind
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: n1, job: waggle-node, severity: ticket }
            exp_annotations:
              summary: "n1 has an embedding backlog"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglevectorsbehind
  - interval: 1m
    input_series:
      - { series: 'waggle_embedding_failures_total{job="waggle-node",site="a",instance="n1",reason="endpoint"}', values: 1+0x30 2+9x90 }
    alert_rule_test:
      - { alertname: WaggleEmbeddingsFail, eval_time: 30m }
      - alertname: WaggleEmbeddingsFail
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: n1, job: waggle-node, reason: endpoint, severity: ticket }
            exp_annotations:
              summary: "n1 cannot use its embeddings endpoint"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleembeddingsfail
  - interval: 1m
    input_series:
      - { series: 'process_open_fds{job="waggle-node",site="a",instance="n1"}', values: 100+0x30 900+0x90 }
      - { series: 'process_max_fds{job="waggle-node",site="a",instance="n1"}', values: 1024+0x30 1024+0x90 }
    alert_rule_test:
      - { alertname: WaggleFileDescriptorsLow, eval_time: 30m }
      - alertname: WaggleFileDescriptorsLow
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: n1, job: waggle-node, severity: ticket }
            exp_annotations:
              summary: "n1 uses over 80% of its file descriptors"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglefiledescriptorslow
  - interval: 1m
    input_series:
      - { series: 'waggle_certificate_expires_at_seconds{job="waggle-node",site="a",instance="n1",kind="own"}', values: 1211500+0x30 1211500+0x90 }
    alert_rule_test:
      - { alertname: WaggleCertificateEnds, eval_time: 30m }
      - alertname: WaggleCertificateEnds
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, instance: n1, job: waggle-node, kind: own, severity: ticket }
            exp_annotations:
              summary: "The certificate (own) on n1 expires within 14 days"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglecertificateends
  - interval: 1m
    input_series:
      - { series: 'waggle_federation_connected{job="waggle-node",site="a",instance="n1",peer="b"}', values: 1+0x30 0+0x90 }
    alert_rule_test:
      - { alertname: WagglePeerDisconnected, eval_time: 30m }
      - alertname: WagglePeerDisconnected
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, peer: b, severity: ticket }
            exp_annotations:
              summary: "Site b is not connected"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeerdisconnected
  - interval: 1m
    input_series:
      - { series: 'waggle_federation_lag_seconds{job="waggle-node",site="a",instance="n1",peer="b"}', values: 2+0x30 400+0x90 }
    alert_rule_test:
      - { alertname: WagglePeerBehind, eval_time: 30m }
      - alertname: WagglePeerBehind
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, peer: b, severity: ticket }
            exp_annotations:
              summary: "Site b is over five minutes behind"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeerbehind
  - interval: 1m
    input_series:
      - { series: 'waggle_federation_quarantined_records{job="waggle-node",site="a",instance="n1",peer="b"}', values: 0+0x30 3+0x90 }
    alert_rule_test:
      - { alertname: WagglePeerQuarantine, eval_time: 30m }
      - alertname: WagglePeerQuarantine
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, peer: b, severity: ticket }
            exp_annotations:
              summary: "Site b has records in quarantine"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeerquarantine
  - interval: 1m
    input_series:
      - { series: 'waggle_federation_refused_by_peer_records{job="waggle-node",site="a",instance="n1",peer="b"}', values: 0+0x30 3+0x90 }
    alert_rule_test:
      - { alertname: WagglePeerRefuses, eval_time: 30m }
      - alertname: WagglePeerRefuses
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, peer: b, severity: ticket }
            exp_annotations:
              summary: "Site b has refused records of this site"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeerrefuses
  - interval: 1m
    input_series:
      - { series: 'waggle_federation_errors_total{job="waggle-node",site="a",instance="n1",peer="b",code="clock_ahead"}', values: 0+0x30 0+100x90 }
    alert_rule_test:
      - { alertname: WagglePeerErrors, eval_time: 30m }
      - alertname: WagglePeerErrors
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, peer: b, severity: ticket }
            exp_annotations:
              summary: "Site b keeps failing to exchange records"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeererrors
  - interval: 1m
    input_series:
      - { series: 'waggle_federation_differing_records{job="waggle-node",site="a",instance="n1",peer="b"}', values: 0+0x30 3+0x90 }
    alert_rule_test:
      - { alertname: WagglePeerDiffers, eval_time: 30m }
      - alertname: WagglePeerDiffers
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, peer: b, severity: ticket }
            exp_annotations:
              summary: "Site b has records that are missing or different here"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglepeerdiffers
  - interval: 1m
    input_series:
      - { series: 'waggle_job_consecutive_failures{job="waggle-node",site="a",instance="n1",name="retention"}', values: 0 5 0+0x28 3+2x90 }
    alert_rule_test:
      - { alertname: WaggleJobFailing, eval_time: 30m }
      - alertname: WaggleJobFailing
        eval_time: 110m
        exp_alerts:
          - exp_labels: { job: waggle-node, site: a, instance: n1, name: retention, severity: ticket }
            exp_annotations:
              summary: "The background job retention on n1 keeps failing"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglejobfailing
  - interval: 1m
    input_series:
      - { series: 'up{job="waggle-node",site="a",instance="n1"}', values: 0+0x120 }
      - { series: 'up{job="waggle-node",site="a",instance="n2"}', values: 1+0x30 0+0x90 }
      - { series: 'up{job="waggle-node",site="b",instance="n1"}', values: 1+0x120 }
    alert_rule_test:
      - { alertname: WaggleOutage, eval_time: 30m }
      - alertname: WaggleOutage
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, job: waggle-node, severity: page }
            exp_annotations:
              summary: "No waggle-node responds"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleoutage
  - interval: 1m
    input_series:
      - { series: 'up{job="waggle-node",site="a",instance="n1"}', values: 1+0x30 }
      - { series: 'up{job="waggle-gateway",site="a",instance="g1"}', values: 1+0x120 }
    alert_rule_test:
      - { alertname: WaggleTargetsMissing, eval_time: 30m }
      - alertname: WaggleTargetsMissing
        eval_time: 110m
        exp_alerts:
          - exp_labels: { job: waggle-node, severity: page }
            exp_annotations:
              summary: "Prometheus has no target for waggle-node"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggletargetsmissing
  - interval: 1m
    input_series:
      - { series: 'up{job="waggle-node",site="a",instance="n1"}', values: 1+0x30 }
      - { series: 'up{job="waggle-node",site="b",instance="n1"}', values: 1+0x120 }
      - { series: 'up{job="waggle-gateway",site="a",instance="g1"}', values: 1+0x120 }
    alert_rule_test:
      - { alertname: WaggleTargetsMissing, eval_time: 30m }
      - alertname: WaggleTargetsMissing
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, job: waggle-node, severity: page }
            exp_annotations:
              summary: "Prometheus has no target for waggle-node"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggletargetsmissing
  - interval: 1m
    input_series:
      - { series: 'waggle_shard_voters{job="waggle-node",site="a",instance="n1",shard="shd_1"}', values: 3+0x30 1+0x90 }
      - { series: 'waggle_raft_is_leader{job="waggle-node",site="a",instance="n1",shard="shd_1"}', values: 1+0x120 }
      - { series: 'waggle_replication_factor{job="waggle-node",site="a",instance="n1"}', values: 3+0x120 }
    alert_rule_test:
      - { alertname: WaggleUnderReplicated, eval_time: 30m }
      - alertname: WaggleUnderReplicated
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: ticket }
            exp_annotations:
              summary: "Shards with fewer replicas than the replication factor: 1"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleunderreplicated
  - interval: 1m
    input_series:
      - { series: 'waggle_backup_last_success_timestamp_seconds{job="waggle-node",site="a",instance="n1"}', values: -90000+0x120 }
    alert_rule_test:
      - { alertname: WaggleBackupOld, eval_time: 30m }
      - alertname: WaggleBackupOld
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: ticket }
            exp_annotations:
              summary: "No backup has completed for more than 26 hours"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglebackupold
  - interval: 1m
    input_series:
      - { series: 'waggle_api_keys_expiring{job="waggle-node",site="a",instance="n1"}', values: 0+0x30 2+0x90 }
    alert_rule_test:
      - { alertname: WaggleKeysExpiring, eval_time: 30m }
      - alertname: WaggleKeysExpiring
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: ticket }
            exp_annotations:
              summary: "API keys that expire within 14 days: 2"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglekeysexpiring
  - interval: 1m
    input_series:
      - { series: 'waggle_auth_provider_requests_total{job="waggle-gateway",site="a",instance="g1",outcome="ok"}', values: 0+1x40 40+0x80 }
      - { series: 'waggle_auth_provider_requests_total{job="waggle-gateway",site="a",instance="g1",outcome="error"}', values: 0+1x120 }
    alert_rule_test:
      - { alertname: WaggleIdentityProviderFailing, eval_time: 40m }
      - alertname: WaggleIdentityProviderFailing
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: page }
            exp_annotations:
              summary: "Requests to the identity provider fail"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleidentityproviderfailing
  - interval: 1m
    input_series:
      - { series: 'waggle_cluster_created_timestamp_seconds{site="a",instance="n1"}', values: -90000+0x120 }
    alert_rule_test:
      - { alertname: WaggleBackupOld, eval_time: 30m }
      - alertname: WaggleBackupOld
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: ticket }
            exp_annotations:
              summary: "No backup has completed for more than 26 hours"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglebackupold
  - interval: 1m
    input_series:
      - { series: 'waggle_condition{site="a",name="replica_damaged"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleReplicaDamaged, eval_time: 30m }
      - alertname: WaggleReplicaDamaged
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: page }
            exp_annotations:
              summary: "A damaged replica has not been replaced"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglereplicadamaged
  - interval: 1m
    input_series:
      - { series: 'waggle_condition{site="a",name="node_damaged"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleNodeDamaged, eval_time: 30m }
      - alertname: WaggleNodeDamaged
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: ticket }
            exp_annotations:
              summary: "A node had a damaged replica and should be retired"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglenodedamaged
  - interval: 1m
    input_series:
      - { series: 'waggle_condition{site="a",name="replicas_disagree"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleReplicasDisagree, eval_time: 30m }
      - alertname: WaggleReplicasDisagree
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: page }
            exp_annotations:
              summary: "The replicas of a shard differ, and no majority agrees"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglereplicasdisagree
  - interval: 1m
    input_series:
      - { series: 'waggle_condition{site="a",name="no_spare_node"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleNoSpareNode, eval_time: 30m }
      - alertname: WaggleNoSpareNode
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: ticket }
            exp_annotations:
              summary: "A replica is down or damaged, and no node can replace it; add one with waggle cluster join-token"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglenosparenode
  - interval: 1m
    input_series:
      - { series: 'waggle_condition{site="a",name="repair_paused"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleRepairPaused, eval_time: 30m }
      - alertname: WaggleRepairPaused
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: ticket }
            exp_annotations:
              summary: "Repair is paused"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglerepairpaused
  - interval: 1m
    input_series:
      - { series: 'waggle_condition{site="a",name="zone_majority"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleZoneMajority, eval_time: 30m }
      - alertname: WaggleZoneMajority
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: ticket }
            exp_annotations:
              summary: "One zone holds a majority of a shard's replicas"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglezonemajority
  - interval: 1m
    input_series:
      - { series: 'waggle_backup_archived_until_timestamp_seconds{site="a",instance="n1"}', values: 0+60x30 1800+0x90 }
      - { series: 'waggle_backup_archived_until_timestamp_seconds{site="b",instance="n1"}', values: 0+0x120 }
    alert_rule_test:
      - { alertname: WaggleArchiveBehind, eval_time: 30m }
      - alertname: WaggleArchiveBehind
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, severity: ticket }
            exp_annotations:
              summary: "Continuous backup is more than five minutes behind"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglearchivebehind
  - interval: 1m
    input_series:
      - { series: 'up{job="waggle-node",instance="one"}', values: 1+0x30 0+0x30 }
      - { series: 'waggle_condition{job="waggle-node",instance="one",name="backup_old",severity="warning"}', values: 0+0x30 stale }
    alert_rule_test:
      - { alertname: WaggleTargetsMissing, eval_time: 20m }
      - { alertname: WaggleTargetsMissing, eval_time: 60m }
  - interval: 1m
    input_series:
      - { series: 'up{job="waggle-gateway",instance="one"}', values: 1+0x30 0+0x30 }
      - { series: 'waggle_replication_factor{job="waggle-gateway",instance="one"}', values: 1+0x30 stale }
    alert_rule_test:
      - { alertname: WaggleTargetsMissing, eval_time: 20m }
      - { alertname: WaggleTargetsMissing, eval_time: 60m }
  - interval: 1m
    input_series:
      - { series: 'waggle_condition{site="a",name="certificate_missing",severity="critical"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleCriticalCondition, eval_time: 30m }
      - alertname: WaggleCriticalCondition
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, name: certificate_missing, severity: page }
            exp_annotations:
              summary: "The condition certificate_missing holds; waggle status has its cause"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglecriticalcondition
  - interval: 1m
    input_series:
      - { series: 'waggle_condition{site="a",name="backup_failing",severity="warning"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleCondition, eval_time: 30m }
      - alertname: WaggleCondition
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, name: backup_failing, severity: ticket }
            exp_annotations:
              summary: "The condition backup_failing holds; waggle status has its cause"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglecondition
  - interval: 1m
    input_series:
      - { series: 'waggle_condition{site="a",name="upgrade_unfinished",severity="warning"}', values: 0+0x30 1+0x4400 }
    alert_rule_test:
      - { alertname: WaggleUpgradeUnfinished, eval_time: 30m }
      - alertname: WaggleUpgradeUnfinished
        eval_time: 73h
        exp_alerts:
          - exp_labels: { site: a, name: upgrade_unfinished, severity: ticket }
            exp_annotations:
              summary: "The condition upgrade_unfinished holds; waggle status has its cause"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#waggleupgradeunfinished
  # A full disk pages once.
  - interval: 1m
    input_series:
      - { series: 'waggle_condition{site="a",name="writes_refused",severity="critical"}', values: 1+0x30 }
      - { series: 'waggle_storage_read_only{site="a",instance="n1"}', values: 1+0x30 }
    promql_expr_test:
      - expr: count(max_over_time(ALERTS{site="a",severity="page",alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples: [{ value: 1 }]
  # A dead node gives one page, which names it, and no ticket for its condition.
  - interval: 1m
    input_series:
      - { series: 'up{job="waggle-node",site="a",instance="n2"}', values: 1+0x30 0+0x90 }
      - { series: 'waggle_shard_replicas_healthy{site="a",instance="n1",shard="shd_1"}', values: 3+0x30 2+0x90 }
      - { series: 'waggle_shard_voters{site="a",instance="n1",shard="shd_1"}', values: 3+0x120 }
      - { series: 'waggle_raft_is_leader{site="a",instance="n1",shard="shd_1"}', values: 1+0x120 }
      - { series: 'waggle_cause{site="a",instance="g1",name="node_unreachable",severity="critical",node="nod_2"}', values: 0+0x30 1+0x90 }
      - { series: 'waggle_condition{site="a",instance="g1",name="node_unreachable",severity="warning"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleCondition, eval_time: 110m }
      - { alertname: WaggleCriticalCondition, eval_time: 110m }
      - alertname: WaggleQuorumAtRisk
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, name: node_unreachable, node: nod_2, severity: page }
            exp_annotations:
              summary: "nod_2 has the condition node_unreachable. Shards that lose their quorum if one more replica fails: 1"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglequorumatrisk
  # A full disk has its own page.
  - interval: 1m
    input_series:
      - { series: 'waggle_storage_read_only{site="a",instance="n2"}', values: 0+0x30 1+0x90 }
      - { series: 'waggle_shard_replicas_healthy{site="a",instance="n1",shard="shd_1"}', values: 3+0x30 2+0x90 }
      - { series: 'waggle_shard_voters{site="a",instance="n1",shard="shd_1"}', values: 3+0x120 }
      - { series: 'waggle_raft_is_leader{site="a",instance="n1",shard="shd_1"}', values: 1+0x120 }
    alert_rule_test:
      - { alertname: WaggleQuorumAtRisk, eval_time: 110m }
  # Certificates that end on the same day give one page.
  - interval: 1m
    input_series:
      - { series: 'waggle_cause{site="a",name="certificate_expiring",severity="warning",node="nod_1"}', values: 1+0x30 0+0x90 }
      - { series: 'waggle_cause{site="a",name="certificate_expiring",severity="critical",node="nod_1"}', values: 0+0x30 1+0x90 }
      - { series: 'waggle_cause{site="a",name="certificate_expiring",severity="critical",node="nod_2"}', values: 0+0x30 1+0x90 }
    alert_rule_test:
      - { alertname: WaggleCriticalCondition, eval_time: 30m }
      - alertname: WaggleCriticalCondition
        eval_time: 110m
        exp_alerts:
          - exp_labels: { site: a, name: certificate_expiring, severity: page }
            exp_annotations:
              summary: "The condition certificate_expiring holds; waggle status has its cause"
              runbook_url: https://github.com/waggle-cluster/waggle/blob/main/docs/operate/alerts.md#wagglecriticalcondition
