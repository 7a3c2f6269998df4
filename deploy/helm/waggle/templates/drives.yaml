{{- range $source, $drive := .Values.drives }}
{{- $selector := include "waggle.selector" (list $ "drive") }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "waggle.name" $ }}-drive-{{ $source }}
  labels: {{- $selector | nindent 4 }}
spec:
  schedule: {{ $drive.schedule | default "0 * * * *" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 21600
      template:
        metadata:
          labels: {{- $selector | nindent 12 }}
        spec:
          {{- include "waggle.podSettings" $ | nindent 10 }}
          restartPolicy: Never
          # The import starts only if this has succeeded.
          initContainers:
            - name: sync
              image: {{ $drive.rcloneImage | default "rclone/rclone:1" | quote }}
              securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
              args: [sync, {{ $drive.folder | quote }}, /drive/files]
              env: [{ name: HOME, value: /tmp }, { name: XDG_CONFIG_HOME, value: /tmp }]
              envFrom: [{ secretRef: { name: {{ $drive.envSecret }} } }]
              resources: {{ toJson ($drive.resources | default dict) }}
              volumeMounts: [{ name: drive, mountPath: /drive }, { name: tmp, mountPath: /tmp }]
          containers:
            - name: import
              {{- include "waggle.image" $ | nindent 14 }}
              {{- $named := list "import" "--documents" (printf "--project=%s" $drive.project) (printf "--source=%s" $source) }}
              args: {{ concat $named ($drive.args | default list) (list "/drive/files") | toJson }}
              env:
                - { name: WAGGLE_URL, value: "http://{{ include "waggle.name" $ }}-gateway:7700" }
                - { name: WAGGLE_KEY, valueFrom: { secretKeyRef: { name: {{ $drive.envSecret }}, key: WAGGLE_KEY } } }
              resources: {{ toJson ($drive.resources | default dict) }}
              volumeMounts: [{ name: drive, mountPath: /drive, readOnly: true }, { name: tmp, mountPath: /tmp }]
          volumes: [{ name: drive, emptyDir: {} }, { name: tmp, emptyDir: {} }]
{{- end }}
