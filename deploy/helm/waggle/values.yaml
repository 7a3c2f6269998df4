image:
  # Build deploy/Containerfile and push it to your registry.
  repository: waggle
  # Default: the chart's appVersion.
  tag: ""
  pullSecrets: []

cluster:
  # Lets the first node create the cluster once all nodes have said that they have no data.
  create: true
  # These two apply only when the cluster is created.
  shards: 16
  replication: 3
  # An existing Secret with at least 32 random characters under the key "seed". Default: the chart generates one.
  seedSecret: ""

# An existing ServiceAccount for all pods, such as one with a workload identity for S3.
serviceAccount: ""

node:
  # The node ID of each pod, by ordinal. Append to add a node. Never reuse an ID.
  ids: [1, 2, 3]
  storage: 20Gi
  storageClass: ""
  # Configuration keys, such as WAGGLE__RECALL__INDEX_BYTES_MAX: 1GiB
  env: {}
  resources:
    requests: { cpu: "1", memory: 1536Mi }
  nodeSelector: {}
  tolerations: []
  # The pod label that gives node.zone. Kubernetes 1.35 copies topology.kubernetes.io/zone from the machine.
  zoneLabel: ""
  affinity: {}
  podAnnotations: {}
  # For files that the configuration names, such as HTTPS certificates or a model.
  extraVolumes: []
  extraVolumeMounts: []

gateway:
  replicas: 2
  # Host names in clients' URLs, in addition to the Service's names and localhost.
  publicHosts: []
  # Let people sign in with only the URL (docs/operate/sign-in.md). Turn it on for a new release.
  signIn: false
  serviceType: ClusterIP
  env: {}
  resources:
    requests: { cpu: 250m, memory: 256Mi }
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podAnnotations: {}
  extraVolumes: []
  extraVolumeMounts: []

backup:
  # s3://BUCKET/PREFIX, or a directory in extraVolumeMounts, or `none`. An installation must choose.
  to: ""
  # Continuous backup, with a new base at the interval `every`. Default: on if the release has no CronJob for backups
  # yet and `schedule` is unchanged. Argo CD and `helm template` cannot look that up, so there the default is off.
  follow: null
  every: 6h
  # For full backups, without `follow`.
  schedule: "0 */6 * * *"
  keep: 28
  # When to run a restore drill, such as "30 3 * * *". Default: never.
  drillSchedule: ""
  # For encrypted backups: an existing Secret whose key "identity" is the private key.
  drillIdentitySecret: ""
  # Public keys from `waggle backup keygen`. Default: no encryption.
  recipients: []
  # An existing Secret with the AWS_ variables. A restore uses it too.
  envSecret: ""
  env: {}
  resources:
    requests: { cpu: 100m, memory: 128Mi }
  extraVolumes: []
  extraVolumeMounts: []

restore:
  # Build a new cluster from the newest backup here. It needs the old seed, and does nothing if a node has data.
  from: ""
  # From `waggle backup list`. Required if the location has backups of several clusters.
  id: ""
  # An existing Secret whose key "identity" is the private key of an encrypted backup.
  identitySecret: ""

curator:
  enabled: false
  # Options of `waggle curate --watch`, such as [--endpoint=http://ollama:11434/v1, --model=qwen3]
  args: []
  # An existing Secret with WAGGLE_KEY and, if the model needs one, WAGGLE_MODEL_KEY.
  envSecret: ""
  resources:
    requests: { cpu: 50m, memory: 64Mi }

# Folders that rclone fetches for an import, by the name of their source (docs/guide/drives.md). Each needs `folder`, `project` and
# `envSecret`, and may have `args`, `schedule`, `rcloneImage` and `resources`.
drives: {}

metrics:
  # An existing Secret whose key "token" is the bearer token for /metrics. Default: no token.
  tokenSecret: ""
  # The "site" label of all series. Default: the release name.
  site: ""
  # A PodMonitor and a PrometheusRule, with these labels.
  prometheusOperator: false
  labels: {}
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboards: false
