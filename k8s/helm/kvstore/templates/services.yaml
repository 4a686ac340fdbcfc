# For clients. The label kvstore.io/serving=false takes a pod out before its decommission.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kvstore.name" . | quote }}
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "kvstore.selector" . | nindent 4 }}
    kvstore.io/serving: "true"
  ports:
    - {name: http, port: 8080, targetPort: http{{ include "kvstore.appProtocol" (list "http" .) }}}
    - {name: grpc, port: 9090, targetPort: grpc{{ include "kvstore.appProtocol" (list "grpc" .) }}}
    - {name: redis, port: 6379, targetPort: redis{{ include "kvstore.appProtocol" (list "redis" .) }}}
    {{- if include "kvstore.hasSentinel" . }}
    - {name: sentinel, port: 26379, targetPort: sentinel{{ include "kvstore.appProtocol" (list "sentinel" .) }}}
    {{- end }}
---
# Gives each pod its name. Founders must find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kvstore.name" . }}-nodes
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "kvstore.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8080, targetPort: http{{ include "kvstore.appProtocol" (list "http" .) }}}
    - {name: peer, port: 7070, targetPort: peer{{ include "kvstore.appProtocol" (list "peer" .) }}}
    {{- /* Sentinel sends clients to the pods' own names, and a mesh routes only the ports that are listed. */}}
    {{- if include "kvstore.hasSentinel" . }}
    - {name: redis, port: 6379, targetPort: redis{{ include "kvstore.appProtocol" (list "redis" .) }}}
    - {name: sentinel, port: 26379, targetPort: sentinel{{ include "kvstore.appProtocol" (list "sentinel" .) }}}
    {{- end }}
