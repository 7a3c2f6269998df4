{{/* The value of `gateway.backup`. A release that is running must still be upgraded, and shows a condition instead. */}}
{{- define "waggle.backupChoice" -}}
{{- $to := (.Values.backup).to -}}
{{- if eq (toString $to) "none" -}}
none
{{- else if $to -}}
scheduled
{{- else if .Release.IsInstall -}}
{{- fail "set backup.to to s3://BUCKET/PREFIX, to a mounted directory or to none: without a backup, the loss of the volumes loses everything" -}}
{{- else -}}
undecided
{{- end -}}
{{- end }}

{{/* "true" if the backup is continuous. A release with a CronJob has not agreed to uploading the log, and a lookup without a
cluster finds no list at all. */}}
{{- define "waggle.backupFollows" -}}
{{- if kindIs "bool" .Values.backup.follow -}}
{{ .Values.backup.follow }}
{{- else if eq (.Values.backup.schedule | default "0 */6 * * *") "0 */6 * * *" -}}
{{- $isLive := not (empty (lookup "batch/v1" "CronJob" .Release.Namespace "")) -}}
{{ and $isLive (empty (lookup "batch/v1" "CronJob" .Release.Namespace (printf "%s-backup" (include "waggle.name" .)))) }}
{{- end -}}
{{- end }}

{{- define "waggle.backupPod" -}}
{{- $role := list . "backup" -}}
{{- $follows := eq (include "waggle.backupFollows" .) "true" -}}
metadata:
  labels: {{- include "waggle.selector" $role | nindent 4 }}
spec:
  {{- include "waggle.podSettings" . | nindent 2 }}
  restartPolicy: {{ ternary "Always" "Never" $follows }}
  initContainers:
    - name: bootstrap
      args: [cluster, bootstrap, --config=/etc/waggle/gateway.toml, --seed-file=/etc/waggle-seed/seed]
      resources: {{ toJson .Values.backup.resources }}
      {{- include "waggle.container" $role | nindent 6 }}
        - { name: seed, mountPath: /etc/waggle-seed, readOnly: true }
  containers:
    - name: backup
      args:
        - backup
        - create
        - --config=/etc/waggle/gateway.toml
        - {{ printf "--to=%s" .Values.backup.to | quote }}
        - --keep={{ .Values.backup.keep | default 28 | int }}
        {{- if $follows }}
        - --follow
        - --every={{ .Values.backup.every | default "6h" }}
        {{- end }}
        {{- range .Values.backup.recipients }}
        - {{ printf "--recipient=%s" . | quote }}
        {{- end }}
      {{- with .Values.backup.envSecret }}
      envFrom: [{ secretRef: { name: {{ . }} } }]
      {{- end }}
      resources: {{ toJson .Values.backup.resources }}
      {{- include "waggle.container" $role | nindent 6 }}
    {{- if $follows }}
    - name: renew-certificate
      args: [cluster, bootstrap, --config=/etc/waggle/gateway.toml, --seed-file=/etc/waggle-seed/seed, --renew-every=24h]
      resources: { requests: { cpu: 1m, memory: 16Mi }, limits: { memory: 128Mi } }
      {{- include "waggle.container" $role | nindent 6 }}
        - { name: seed, mountPath: /etc/waggle-seed, readOnly: true }
    {{- end }}
  volumes: {{- include "waggle.volumes" $role | nindent 4 }}
{{- end }}
