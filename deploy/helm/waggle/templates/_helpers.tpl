{{- define "waggle.name" -}}
{{ ternary .Release.Name (printf "%s-waggle" .Release.Name) (contains "waggle" .Release.Name) | trunc 45 | trimSuffix "-" }}
{{- end }}

{{- define "waggle.labels" -}}
app.kubernetes.io/name: waggle
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* Takes (list $ role). */}}
{{- define "waggle.selector" -}}
{{ include "waggle.labels" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "waggle.seedSecret" -}}
{{ .Values.cluster.seedSecret | default (printf "%s-seed" (include "waggle.name" .)) }}
{{- end }}

{{/* What follows the pod name in a node's address. */}}
{{- define "waggle.nodeSuffix" -}}
.{{ include "waggle.name" . }}-node.{{ .Release.Namespace }}.svc:7710
{{- end }}

{{/* All nodes as ID@HOST:PORT, separated by commas. */}}
{{- define "waggle.nodes" -}}
{{- range $ordinal, $id := .Values.node.ids -}}
{{ if $ordinal }},{{ end }}{{ int $id }}@{{ include "waggle.name" $ }}-node-{{ $ordinal }}{{ include "waggle.nodeSuffix" $ }}
{{- end -}}
{{- end }}

{{- define "waggle.sharedConfig" -}}
{{- if .Values.metrics.tokenSecret }}
token_file = "/etc/waggle-metrics/token"
{{- end }}

[tls]
ca_file = "/run/waggle/ca.pem"
certificate_file = "/run/waggle/own.pem"
key_file = "/run/waggle/own.key"
{{- end }}

{{- define "waggle.nodeConfig" -}}
[node]
data_dir = "/var/lib/waggle/data"
listen = "0.0.0.0:7710"
admin_listen = "127.0.0.1:7711"
join_token_file = "/run/waggle/join-token"

[metrics]
listen = "0.0.0.0:7712"
{{- include "waggle.sharedConfig" . }}
{{- end }}

{{- define "waggle.gatewayConfig" -}}
{{- $service := printf "%s-gateway" (include "waggle.name" .) -}}
{{- $qualified := printf "%s.%s" $service .Release.Namespace -}}
{{- $hosts := list "localhost" "127.0.0.1" $service $qualified (printf "%s.svc" $qualified) (printf "%s.svc.cluster.local" $qualified) -}}
[gateway]
listen = "0.0.0.0:7700"
admin_listen = "127.0.0.1:7701"
public_hosts = {{ concat .Values.gateway.publicHosts $hosts | toJson }}
nodes = {{ include "waggle.nodes" . | splitList "," | toJson }}
pepper_file = "/run/waggle/pepper"
cluster_secret_file = "/run/waggle/cluster-secret"
backup = {{ include "waggle.backupChoice" . | quote }}
{{- if .Values.gateway.signIn }}

[sign_in]
mode = "on"
{{- end }}

[metrics]
listen = "0.0.0.0:7702"
{{- include "waggle.sharedConfig" . }}
{{- end }}
