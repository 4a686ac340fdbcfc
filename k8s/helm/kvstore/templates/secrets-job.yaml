{{- define "kvstore.secretsPod" -}}
{{ include "kvstore.pod" . }}
serviceAccountName: {{ include "kvstore.name" . }}-secrets
restartPolicy: OnFailure
containers:
  - name: secrets
    image: {{ include "kvstore.image" (list .Values.secretsImage .Chart) }}
    {{- with .Values.secretsImage.pullPolicy }}
    imagePullPolicy: {{ . }}
    {{- end }}
    args:
      - create-secrets
      {{- if not .Values.auth.existingSecret }}
      - --admin={{ include "kvstore.adminSecret" . }}
      {{- end }}
      {{- if not .Values.tls.existingSecret }}
      - --ca={{ include "kvstore.caSecret" . }}
      {{- end }}
    {{- include "kvstore.smallContainer" . | nindent 4 }}
{{- end }}
{{- if and .Values.auth.enabled (not (and .Values.auth.existingSecret .Values.tls.existingSecret)) -}}
{{- $name := printf "%s-secrets" (include "kvstore.name" .) -}}
{{- $pod := include "kvstore.secretsPod" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}}
---
# Creates the password and the authority unless they exist. Like the volumes, they outlive all else.
# A Job cannot be changed, so its name follows its content.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ print $pod (.Values.mesh | default "") | sha256sum | trunc 6 }}
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
spec:
  template:
    {{- if .Values.mesh }}
    # It calls only the API server, and a sidecar could keep the Job from ending.
    metadata:
      labels: {sidecar.istio.io/inject: "false"}
      annotations: {linkerd.io/inject: disabled}
    {{- end }}
    spec:
      {{- $pod | nindent 6 }}
{{- end }}
