{{- if and (eq (include "waggle.backupChoice" .) "scheduled") (.Values.backup).drillSchedule }}
{{- $role := list . "backup" }}
{{- $identity := .Values.backup.drillIdentitySecret }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "waggle.name" . }}-drill
  labels: {{- include "waggle.selector" (list . "drill") | nindent 4 }}
spec:
  schedule: {{ .Values.backup.drillSchedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        metadata:
          labels: {{- include "waggle.selector" (list . "drill") | nindent 12 }}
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
            - name: drill
              args:
                - backup
                - drill
                - --config=/etc/waggle/gateway.toml
                - {{ printf "--from=%s" .Values.backup.to | quote }}
                {{- if $identity }}
                - --identity-file=/etc/waggle-drill/identity
                {{- end }}
              {{- with .Values.backup.envSecret }}
              envFrom: [{ secretRef: { name: {{ . }} } }]
              {{- end }}
              resources: {{ toJson .Values.backup.resources }}
              {{- include "waggle.container" $role | nindent 14 }}
                {{- if $identity }}
                - { name: identity, mountPath: /etc/waggle-drill, readOnly: true }
                {{- end }}
          volumes:
            {{- include "waggle.volumes" $role | nindent 12 }}
            {{- with $identity }}
            - { name: identity, secret: { secretName: {{ . }}, defaultMode: 288 } }
            {{- end }}
{{- end }}
