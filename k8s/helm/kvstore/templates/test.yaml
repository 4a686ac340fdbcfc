{{- define "kvstore.testStep" -}}
image: {{ include "kvstore.image" (list .Values.image .Chart) }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{ include "kvstore.smallContainer" . }}
env:
  - {name: KVSTORE_ENDPOINTS, value: "{{ include "kvstore.name" . }}:8080"}
{{- if .Values.auth.enabled }}
  {{- include "kvstore.loginVariables" . | nindent 2 }}
volumeMounts:
  - {name: login, mountPath: /etc/kvstore/login, readOnly: true}
{{- end }}
{{- end -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "kvstore.name" . }}-test
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
    {{- with include "kvstore.mesh" (list "labels" .) | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    {{- with include "kvstore.mesh" (list "annotations" .) | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "kvstore.pod" . | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: Never
  # The image has no shell, and init containers run one after the other.
  initContainers:
    - name: put
      args: [put, kvstore.io/helm-test, works, --ttl=10m]
      {{- include "kvstore.testStep" . | nindent 6 }}
    - name: get
      args: [get, kvstore.io/helm-test]
      {{- include "kvstore.testStep" . | nindent 6 }}
  containers:
    - name: delete
      args: [delete, kvstore.io/helm-test]
      {{- include "kvstore.testStep" . | nindent 6 }}
  {{- if .Values.auth.enabled }}
  volumes:
    {{- include "kvstore.loginVolume" . | nindent 4 }}
  {{- end }}
