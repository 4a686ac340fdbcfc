{{/* Refuses what the schema cannot see: values that contradict each other or the installed release. */}}
{{- define "kvstore.check" -}}
{{- $name := include "kvstore.name" . }}
{{- $replicas := int .Values.replicaCount }}
{{- $founders := int .Values.founders }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $name) }}
  {{- fail (printf "the name %q must begin with a letter and have at most 40 of a-z, 0-9 and -; set fullnameOverride" $name) }}
{{- end }}
{{- if gt $founders $replicas }}
  {{- fail (printf "founders (%d) is above replicaCount (%d); lower founders, to 0 if the cluster exists" $founders $replicas) }}
{{- end }}
{{- if and (eq $founders 1) (gt $replicas 1) }}
  {{- fail "with founders=1, a pod that loses its volume would found a second cluster; set founders=3, or 0 if the cluster exists" }}
{{- end }}
{{- if not (has (int .Values.decommissionedTo) (list 0 $replicas)) }}
  {{- fail (printf "decommissionedTo (%d) differs from replicaCount (%d); set it to 0, or to the new count after a decommission" (int .Values.decommissionedTo) $replicas) }}
{{- end }}
{{- if and (not .Values.auth.enabled) (or .Values.auth.existingSecret .Values.tls.existingSecret) }}
  {{- fail "auth.enabled=false turns logins and TLS off; remove auth.existingSecret and tls.existingSecret" }}
{{- end }}
{{- range list "id" "data_dir" "advertise" "join" "peers" "initial_cluster" "insecure" }}
  {{- if hasKey ($.Values.config | default dict) . }}
    {{- fail (printf "config.%s is set by the chart; remove it" .) }}
  {{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $notes := .metadata.annotations | default dict }}
  {{- if and (lt $replicas (int .spec.replicas)) (ne $replicas (int $.Values.decommissionedTo)) }}
    {{- fail (printf "a lower replicaCount stops nodes that hold data; run `kvstore node decommission` for %s-%d and above, then add --set decommissionedTo=%d" $name $replicas $replicas) }}
  {{- end }}
  {{- with get $notes "kvstore.io/founders" }}
    {{- if not (has $founders (list 0 (int .))) }}
      {{- fail (printf "founders is %s in this release; keep that, or set it to 0" .) }}
    {{- end }}
  {{- end }}
  {{- with get $notes "kvstore.io/auth" }}
    {{- if ne . (toString $.Values.auth.enabled) }}
      {{- fail (printf "auth.enabled is %s in this release and cannot be changed" .) }}
    {{- end }}
  {{- end }}
  {{- range .spec.volumeClaimTemplates }}
    {{- $class := .spec.storageClassName | default "" }}
    {{- if ne $class $.Values.storage.className }}
      {{- fail (printf "storage.className is %q in this release, and claims keep their class; to change it for new claims, run `kubectl delete statefulset %s --cascade=orphan`, and try again" $class $name) }}
    {{- end }}
  {{- end }}
  {{- with get $notes "kvstore.io/size" }}
    {{- if ne . $.Values.storage.size }}
      {{- fail (printf "storage.size is %s in this release; grow the claims, run `kubectl delete statefulset %s --cascade=orphan`, and try again" . $name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
