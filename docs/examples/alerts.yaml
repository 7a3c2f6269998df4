# Prometheus alert rules; see docs/operate/monitoring.md. Tune the thresholds for your hardware.
groups:
  - name: waggle
    rules:
      - alert: WaggleShardWithoutLeader
        expr: max by (shard) (waggle_raft_has_leader) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.shard }} has no leader; its tenants get service_unavailable"
          runbook: "Run waggle status; see docs/operate/failures.md#nodes-and-quorum"
      - alert: WaggleQuorumAtRisk
        # For three replicas; use 3 for five.
        expr: min by (shard) (waggle_shard_replicas_healthy) == 2
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.shard }} has two healthy replicas; another failure loses quorum"
          runbook: "Run waggle nodes list; see docs/operate/failures.md#nodes-and-quorum"
      - alert: WaggleReplicaHalted
        expr: waggle_raft_halted == 1
        labels: { severity: page }
        annotations:
          summary: "The replica of {{ $labels.shard }} on {{ $labels.instance }} has halted"
          runbook: "Keep its files; see docs/operate/failures.md#nodes-and-quorum"
      - alert: WaggleDiskStandsStill
        expr: waggle_storage_log_writing_seconds > 3
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "The disk on {{ $labels.instance }} is stalled"
          runbook: "Check the disk; see docs/operate/failures.md#storage"
      - alert: WaggleDiskReserveReached
        expr: waggle_storage_read_only == 1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "The disk on {{ $labels.instance }} has reached its reserve"
          runbook: "Free disk space; see docs/operate/failures.md#storage"
      - alert: WaggleDiskWillFill
        expr: predict_linear(waggle_storage_available_bytes[4h], 4 * 3600) < 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The disk on {{ $labels.instance }} is predicted to fill within four hours"
          runbook: "Add disk space or a node"
      - alert: WaggleSyncsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(waggle_raft_append_fsync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "p99 log fsync latency on {{ $labels.instance }} exceeds 500 ms"
          runbook: "Check for competing disk I/O"
      - alert: WaggleCallsFail
        expr: |
          sum(rate(waggle_mcp_tool_calls_total{outcome=~"service_unavailable|internal_error"}[5m]))
            / sum(rate(waggle_mcp_tool_calls_total[5m])) > 0.02
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "More than 2% of tool calls fail with server errors"
          runbook: "Run waggle status"
      - alert: WaggleVectorsBehind
        expr: waggle_embedding_awaited > 5000
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has an embedding backlog of {{ $value }} texts"
          runbook: "Expected after an import; otherwise add CPU capacity"
      - alert: WaggleCertificateEnds
        expr: waggle_certificate_expires_at_seconds - time() < 14 * 86400
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "The certificate ({{ $labels.kind }}) on {{ $labels.instance }} expires within 14 days"
          runbook: "Run waggle cert renew; see docs/operate/certificates.md#renewing"
      - alert: WagglePeerDisconnected
        expr: max by (peer) (waggle_federation_connected) == 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Site {{ $labels.peer }} is not connected"
          runbook: "Run waggle site show {{ $labels.peer }}; see docs/operate/federation.md#errors"
      - alert: WagglePeerBehind
        expr: max by (peer) (waggle_federation_lag_seconds) > 300
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Site {{ $labels.peer }} is over five minutes behind"
          runbook: "Run waggle site show {{ $labels.peer }}; see docs/operate/federation.md#errors"
      - alert: WagglePeerQuarantine
        expr: max by (peer) (waggle_federation_quarantined_records) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Site {{ $labels.peer }} has records in quarantine"
          runbook: "Run waggle site quarantine list {{ $labels.peer }}; see docs/operate/federation.md#errors"
