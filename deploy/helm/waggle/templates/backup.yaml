{{- if (.Values.backup | default dict).to }}
{{- $role := list . "backup" }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "waggle.name" . }}-backup
  labels: {{- include "waggle.selector" $role | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | default "0 */6 * * *" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        metadata:
          labels: {{- include "waggle.selector" $role | nindent 12 }}
        spec:
          {{- include "waggle.podSettings" . | nindent 10 }}
          restartPolicy: Never
          initContainers:
            - name: bootstrap
              args: [cluster, bootstrap, --config=/etc/waggle/gateway.toml, --seed-file=/etc/waggle-seed/seed]
              resources: {{ toJson .Values.backup.resources }}
              {{- include "waggle.container" $role | nindent 14 }}
                - { name: seed, mountPath: /etc/waggle-seed, readOnly: true }
          containers:
            - name: backup
              args:
                - backup
                - create
                - --config=/etc/waggle/gateway.toml
                - {{ printf "--to=%s" .Values.backup.to | quote }}
                - --keep={{ .Values.backup.keep | default 28 | int }}
                {{- range .Values.backup.recipients }}
                - {{ printf "--recipient=%s" . | quote }}
                {{- end }}
              {{- with .Values.backup.envSecret }}
              envFrom: [{ secretRef: { name: {{ . }} } }]
              {{- end }}
              resources: {{ toJson .Values.backup.resources }}
              {{- include "waggle.container" $role | nindent 14 }}
          volumes: {{- include "waggle.volumes" $role | nindent 12 }}
{{- end }}
