{{- if (.Values.curator | default dict).enabled }}
{{- $selector := include "waggle.selector" (list . "curator") }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "waggle.name" . }}-curator
  labels: {{- $selector | nindent 4 }}
spec:
  replicas: 1
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- $selector | nindent 8 }}
    spec:
      {{- include "waggle.podSettings" . | nindent 6 }}
      containers:
        - name: curator
          {{- include "waggle.image" . | nindent 10 }}
          args: {{ concat (list "curate" "--watch") (.Values.curator.args | default list) | toJson }}
          env: [{ name: WAGGLE_URL, value: "http://{{ include "waggle.name" . }}-gateway:7700" }]
          envFrom: [{ secretRef: { name: {{ required "curator.envSecret must name a Secret with WAGGLE_KEY" .Values.curator.envSecret }} } }]
          resources: {{ toJson .Values.curator.resources }}
{{- end }}
