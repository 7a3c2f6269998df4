{{- if eq (include "waggle.backupChoice" .) "scheduled" }}
{{- $role := list . "backup" }}
{{- $follows := eq (include "waggle.backupFollows" .) "true" }}
apiVersion: {{ ternary "apps/v1" "batch/v1" $follows }}
kind: {{ ternary "Deployment" "CronJob" $follows }}
metadata:
  name: {{ include "waggle.name" . }}-backup
  labels: {{- include "waggle.selector" $role | nindent 4 }}
spec:
  {{- if $follows }}
  replicas: 1
  # A volume for the backups may allow only one pod.
  strategy: { type: Recreate }
  selector:
    matchLabels: {{- include "waggle.selector" $role | nindent 6 }}
  template: {{- include "waggle.backupPod" . | nindent 4 }}
  {{- else }}
  schedule: {{ .Values.backup.schedule | default "0 */6 * * *" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template: {{- include "waggle.backupPod" . | nindent 8 }}
  {{- end }}
{{- end }}
