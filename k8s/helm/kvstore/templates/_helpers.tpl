{{- define "kvstore.name" -}}
{{- $ofRelease := ternary .Release.Name (printf "%s-kvstore" .Release.Name) (contains "kvstore" .Release.Name) -}}
{{- .Values.fullnameOverride | default $ofRelease -}}
{{- end }}

{{- define "kvstore.selector" -}}
app.kubernetes.io/name: kvstore
app.kubernetes.io/instance: {{ include "kvstore.name" . | quote }}
app.kubernetes.io/component: node
{{- end }}

{{- define "kvstore.labels" -}}
app.kubernetes.io/name: kvstore
app.kubernetes.io/instance: {{ include "kvstore.name" . | quote }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/part-of: kvstore
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* Takes a list: the values of an image, and the chart. */}}
{{- define "kvstore.image" -}}
{{- $image := first . -}}
{{- if $image.digest -}}
{{- printf "%s@%s" $image.repository $image.digest | quote -}}
{{- else -}}
{{- printf "%s:%s" $image.repository ($image.tag | default (last .).AppVersion) | quote -}}
{{- end -}}
{{- end }}

{{- define "kvstore.adminSecret" -}}
{{- .Values.auth.existingSecret | default (printf "%s-admin" (include "kvstore.name" .)) -}}
{{- end }}

{{- define "kvstore.caSecret" -}}
{{- .Values.tls.existingSecret | default (printf "%s-ca" (include "kvstore.name" .)) -}}
{{- end }}

{{/* What the specs of all pods have in common. */}}
{{- define "kvstore.pod" -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- with int64 .Values.userId }}
  runAsUser: {{ . }}
  runAsGroup: {{ . }}
  fsGroup: {{ . }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "kvstore.confined" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "kvstore.smallContainer" -}}
{{ include "kvstore.confined" . }}
resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 128Mi}
{{- end }}

{{/* Logs the command `kvstore` in, and gives a new cluster its password. */}}
{{- define "kvstore.loginVariables" -}}
- {name: KVSTORE_USER, value: admin}
- {name: KVSTORE_PASSWORD_FILE, value: /etc/kvstore/login/password}
- {name: KVSTORE_CACERT, value: /etc/kvstore/login/ca.crt}
{{- end }}

{{- define "kvstore.loginVolume" -}}
- name: login
  projected:
    defaultMode: 288  # r--r-----
    sources:
      - secret:
          name: {{ include "kvstore.adminSecret" . | quote }}
          items: [{key: password, path: password}]
      - secret:
          name: {{ include "kvstore.caSecret" . | quote }}
          items: [{key: ca.crt, path: ca.crt}]
{{- end }}
