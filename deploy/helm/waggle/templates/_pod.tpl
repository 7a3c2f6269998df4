{{/* The pod template of a node or gateway. Takes (list $ role). The serving container cannot read the seed. */}}
{{- define "waggle.pod" -}}
{{- $root := first . -}}
{{- $role := last . -}}
{{- $values := get $root.Values $role -}}
{{- $restore := ternary $root.Values.restore dict (eq $role "node") | default dict -}}
metadata:
  labels: {{- include "waggle.selector" . | nindent 4 }}
  annotations:
    checksum/config: {{ include (printf "waggle.%sConfig" $role) $root | sha256sum }}
    kubectl.kubernetes.io/default-container: {{ $role }}
    {{- with $values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "waggle.podSettings" $root | nindent 2 }}
  terminationGracePeriodSeconds: 120
  nodeSelector: {{ toJson $values.nodeSelector }}
  tolerations: {{ toJson $values.tolerations }}
  {{- with $values.affinity }}
  affinity: {{ toJson . }}
  {{- end }}
  topologySpreadConstraints:
    {{- range $key, $policy := dict "kubernetes.io/hostname" "DoNotSchedule" "topology.kubernetes.io/zone" "ScheduleAnyway" }}
    - topologyKey: {{ $key }}
      maxSkew: 1
      whenUnsatisfiable: {{ ternary $policy "ScheduleAnyway" (eq $role "node") }}
      {{- if and (eq $role "node") (eq $policy "DoNotSchedule") }}
      nodeTaintsPolicy: Honor
      {{- end }}
      labelSelector:
        matchLabels: {{- include "waggle.selector" $ | nindent 10 }}
    {{- end }}
  initContainers:
    - name: bootstrap
      args:
        - cluster
        - bootstrap
        - --config=/etc/waggle/{{ $role }}.toml
        - --seed-file=/etc/waggle-seed/seed
        {{- if eq $role "node" }}
        - --nodes=$(NODES)
        - --shards={{ $root.Values.cluster.shards }}
        - --replication={{ $root.Values.cluster.replication }}
        {{- if or $root.Values.cluster.create $restore.from }}
        - --create-if-all-empty
        {{- end }}
        {{- end }}
        {{- with $restore.from }}
        - {{ printf "--restore-from=%s" . | quote }}
        {{- end }}
        {{- with $restore.id }}
        - {{ printf "--restore-id=%s" . | quote }}
        {{- end }}
        {{- if $restore.identitySecret }}
        - --identity-file=/etc/waggle-restore/identity
        {{- end }}
      {{- if and $restore.from ($root.Values.backup).envSecret }}
      envFrom: [{ secretRef: { name: {{ $root.Values.backup.envSecret }} } }]
      {{- end }}
      resources: {{ toJson $values.resources }}
      {{- include "waggle.container" (list $root (and $restore.from ($root.Values.backup).env | default dict) $role) | nindent 6 }}
        - { name: seed, mountPath: /etc/waggle-seed, readOnly: true }
        {{- if $restore.identitySecret }}
        - { name: restore, mountPath: /etc/waggle-restore, readOnly: true }
        {{- end }}
  containers:
    - name: {{ $role }}
      args: [{{ $role }}, --config=/etc/waggle/{{ $role }}.toml]
      ports:
        {{- if eq $role "node" }}
        - { name: rpc, containerPort: 7710 }
        - { name: metrics, containerPort: 7712 }
        {{- else }}
        - { name: http, containerPort: 7700 }
        - { name: metrics, containerPort: 7702 }
        {{- end }}
      # Log replay may take an hour.
      startupProbe: { httpGet: { path: /startupz, port: metrics }, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 720 }
      livenessProbe: { httpGet: { path: /livez, port: metrics }, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6 }
      readinessProbe: { httpGet: { path: /readyz, port: metrics }, periodSeconds: 5, timeoutSeconds: 5 }
      resources: {{ toJson $values.resources }}
      {{- include "waggle.container" . | nindent 6 }}
        {{- if $root.Values.metrics.tokenSecret }}
        - { name: metrics, mountPath: /etc/waggle-metrics, readOnly: true }
        {{- end }}
    - name: renew-certificate
      args:
        - cluster
        - bootstrap
        - --config=/etc/waggle/{{ $role }}.toml
        - --seed-file=/etc/waggle-seed/seed
        - --renew-every=24h
        {{- if eq $role "node" }}
        - --nodes=$(NODES)
        {{- end }}
      resources: { requests: { cpu: 1m, memory: 16Mi }, limits: { memory: 128Mi } }
      {{- include "waggle.container" . | nindent 6 }}
        - { name: seed, mountPath: /etc/waggle-seed, readOnly: true }
  volumes:
    {{- include "waggle.volumes" . | nindent 4 }}
    {{- with $restore.identitySecret }}
    - { name: restore, secret: { secretName: {{ . }}, defaultMode: 288, optional: true } }
    {{- end }}
    {{- with $root.Values.metrics.tokenSecret }}
    - { name: metrics, secret: { secretName: {{ . }}, defaultMode: 288 } }
    {{- end }}
{{- end }}

{{- define "waggle.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
{{- with .Values.serviceAccount }}
serviceAccountName: {{ . }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 7700
  runAsGroup: 7700
  fsGroup: 7700
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{- define "waggle.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* Takes (list $ role). */}}
{{- define "waggle.volumes" -}}
{{- $root := first . -}}
- { name: config, configMap: { name: {{ include "waggle.name" $root }} } }
- { name: seed, secret: { secretName: {{ include "waggle.seedSecret" $root }}, defaultMode: 288 } } # 0440
- { name: run, emptyDir: { medium: Memory } }
- { name: tmp, emptyDir: {} }
{{- range (get $root.Values (last .)).extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* What the containers of a pod share. It ends in volumeMounts, so that callers can append to them. */}}
{{- define "waggle.container" -}}
{{- $root := first . -}}
{{- $role := last . -}}
{{- $values := get $root.Values $role -}}
{{ include "waggle.image" $root }}
env:
  {{- if eq $role "node" }}
  - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
  - { name: WAGGLE__NODE__ADVERTISE, value: "$(POD){{ include "waggle.nodeSuffix" $root }}" }
  # From the ConfigMap, so that adding or replacing a node does not restart the others.
  - { name: NODES, valueFrom: { configMapKeyRef: { name: {{ include "waggle.name" $root }}, key: nodes } } }
  {{- with $values.zoneLabel }}
  - { name: WAGGLE__NODE__ZONE, valueFrom: { fieldRef: { fieldPath: "metadata.labels['{{ . }}']" } } }
  {{- end }}
  {{- else }}
  - { name: WAGGLE_ADMIN_URL, value: "http://127.0.0.1:7701" }
  {{- end }}
  {{- /* A middle argument has further variables. */}}
  {{- range $key, $value := merge dict (rest . | initial | first | default dict) ($values.env | default dict) }}
  - { name: {{ $key }}, value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }} }
  {{- end }}
volumeMounts:
  - { name: config, mountPath: /etc/waggle, readOnly: true }
  - { name: run, mountPath: /run/waggle }
  - { name: tmp, mountPath: /tmp }
  {{- if eq $role "node" }}
  - { name: data, mountPath: /var/lib/waggle }
  {{- end }}
  {{- range $values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
