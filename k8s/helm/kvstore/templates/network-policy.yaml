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
    - ports: [{port: 8080}, {port: 9090}, {port: 6379}]
    - ports: [{port: 7070}]
      from:
        - podSelector:
            matchLabels:
              {{- include "kvstore.selector" . | nindent 14 }}
{{- end }}
