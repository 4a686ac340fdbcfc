{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kvstore.name" . | quote }}
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kvstore.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 8080}, {port: 9090}, {port: 6379}
      {{- if include "kvstore.hasSentinel" . }}, {port: 26379}{{ end }}
      {{- if eq .Values.mesh "linkerd" }}, {port: 4143}{{ end }}]
    - ports: [{port: 7070}]
      from:
        - podSelector:
            matchLabels:
              {{- include "kvstore.selector" . | nindent 14 }}
{{- if eq .Values.mesh "linkerd" }}
---
# Linkerd's proxy forwards from port 4143 to any port of its pod. A Server without an authorization
# makes it refuse port 7070. The nodes bypass the proxy there.
apiVersion: policy.linkerd.io/v1beta2
kind: Server
metadata:
  name: {{ include "kvstore.name" . }}-peer
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kvstore.selector" . | nindent 6 }}
  port: 7070
{{- end }}
{{- end }}
