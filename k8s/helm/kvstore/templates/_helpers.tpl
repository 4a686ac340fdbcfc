{{- define "kvstore.name" -}}
{{- $ofRelease := ternary .Release.Name (printf "%s-kvstore" .Release.Name) (contains "kvstore" .Release.Name) -}}
{{- if .Values.fullnameOverride -}}
  {{- .Values.fullnameOverride -}}
{{- else if eq .Chart.Name "kvstore" -}}
  {{- $ofRelease -}}
{{- else -}}
  {{- /* Chart 0.1.0 ignored the alias. A cluster that it installed keeps its name, and so its volumes. */ -}}
  {{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $ofRelease | dig "metadata" "labels" "helm.sh/chart" "" -}}
  {{- $ofAlias := printf "%s-%s" .Release.Name .Chart.Name | lower | replace "_" "-" -}}
  {{- ternary $ofRelease $ofAlias (regexMatch (printf "^%s-[0-9]+[.]" .Chart.Name) $installed) -}}
{{- end -}}
{{- end }}

{{/* Takes a list: a prefix, nested settings, and a dict that receives them under dotted names. */}}
{{- define "kvstore.flatten" -}}
{{- range $key, $value := index . 1 -}}
  {{- if kindIs "map" $value -}}
    {{- include "kvstore.flatten" (list (print (first $) $key ".") $value (last $)) -}}
  {{- else -}}
    {{- $_ := set (last $) (print (first $) $key) $value -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* Takes a list: a table of files/mesh.yaml, and the chart's context. Returns its entry for the value `mesh`. */}}
{{- define "kvstore.mesh" -}}
{{- (last .).Files.Get "files/mesh.yaml" | fromYaml | dig (first .) ((last .).Values.mesh | default "") dict | toYaml -}}
{{- end }}

{{/* Returns "true" or nothing. After `helm upgrade --reuse-values`, the value `sentinel` may be missing. */}}
{{- define "kvstore.hasSentinel" -}}
{{- if (.Values.sentinel).enabled }}true{{ end -}}
{{- end }}

{{/* Takes a list: the name of a port, and the chart's context. */}}
{{- define "kvstore.appProtocol" -}}
{{- $values := (last .).Values -}}
{{- $kind := first . -}}
{{- if or (not (has $kind (list "http" "grpc"))) (and $values.auth.enabled (not $values.tls.plainClients)) -}}
  {{- $kind = "opaque" -}}
{{- else if $values.auth.enabled -}}
  {{- $kind = "either" -}}
{{- end -}}
{{- with get (include "kvstore.mesh" (list "protocols" (last .)) | fromYaml) $kind }}, appProtocol: {{ . }}{{ end -}}
{{- end }}

{{/* A service mesh's sidecar connects over loopback, where the server checks the Host header. */}}
{{- define "kvstore.allowedHosts" -}}
{{- $name := include "kvstore.name" . -}}
{{- $hosts := list -}}
{{- range list $name (print $name "-nodes") (print "$(POD_NAME)." $name "-nodes") -}}
  {{- $full := print . ".$(POD_NAMESPACE)" -}}
  {{- $hosts = concat $hosts (list . $full (print $full ".svc") (print $full ".svc.cluster.local")) -}}
{{- end -}}
{{- range append .Values.tls.extraHosts (ternary .Values.ingress.host "" .Values.ingress.enabled) -}}
  {{- /* The setting accepts no wildcards, and IPv6 addresses need no entry. */ -}}
  {{- if not (regexMatch "[*:]" .) -}}
    {{- $hosts = append $hosts . -}}
  {{- end -}}
{{- end -}}
{{- $config := dict -}}
{{- include "kvstore.flatten" (list "" .Values.config $config) -}}
{{- append $hosts (get $config "http.allowed_hosts" | join ",") | compact | join "," -}}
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
