{{- if .Values.metrics.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "kvstore.name" . | quote }}
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
    {{- with .Values.metrics.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "kvstore.selector" . | nindent 6 }}
  endpoints:
    - port: http
      interval: 15s
      relabelings:
        - {targetLabel: job, replacement: kvstore}
        - {targetLabel: cluster, replacement: "{{ .Release.Namespace }}/{{ include "kvstore.name" . }}"}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if .Values.auth.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ include "kvstore.name" . | quote }}
        ca:
          secret: {name: {{ include "kvstore.caSecret" . | quote }}, key: ca.crt}
      authorization:
        credentials:
          name: {{ required "metrics.serviceMonitor needs metrics.apiKeySecret" .Values.metrics.apiKeySecret | quote }}
          key: key
      {{- end }}
{{- end }}
{{- if .Values.metrics.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "kvstore.name" . | quote }}
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
    {{- with .Values.metrics.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
{{- if .Values.metrics.dashboards }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kvstore.name" . }}-dashboards
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
    grafana_dashboard: "1"
data:
  {{- (.Files.Glob "files/dashboards/*.json").AsConfig | nindent 2 }}
{{- end }}
