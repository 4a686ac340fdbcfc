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
  {{- fail "with founders=1, a pod that loses its volume would bootstrap a second cluster; set founders=3, or 0 if the cluster exists" }}
{{- end }}
{{- if not (has (int .Values.decommissionedTo) (list 0 $replicas)) }}
  {{- fail (printf "decommissionedTo (%d) differs from replicaCount (%d); set it to 0, or to the new count after a decommission" (int .Values.decommissionedTo) $replicas) }}
{{- end }}
{{- if and (not .Values.auth.enabled) (or .Values.auth.existingSecret .Values.tls.existingSecret) }}
  {{- fail "auth.enabled=false turns logins and TLS off; remove auth.existingSecret and tls.existingSecret" }}
{{- end }}
{{- if eq (toString .Values.enabled) "false" }}
  {{- fail "enabled is false, but takes effect only as the `condition` of a dependency in the parent's Chart.yaml" }}
{{- end }}
{{- if and .Values.service.loadBalancerSourceRanges (ne .Values.service.type "LoadBalancer") }}
  {{- fail "service.loadBalancerSourceRanges needs service.type=LoadBalancer" }}
{{- end }}
{{- range include "kvstore.selector" . | fromYaml | keys | concat (list "kvstore.io/serving") }}
  {{- if hasKey ($.Values.podLabels | default dict) . }}
    {{- fail (printf "podLabels.%s is set by the chart; remove it" .) }}
  {{- end }}
{{- end }}

{{- /* Flags and variables override the file. It may repeat the value in $fixed; "" permits none. */}}
{{- $config := dict }}
{{- include "kvstore.flatten" (list "" .Values.config $config) }}
{{- $fixed := dict "id" "" "data_dir" "" "advertise" "" "join" "" "peers" "" "initial_cluster" "" "insecure" "" }}
{{- $fixed = merge $fixed (dict "rejoin" "true" "shutdown_delay" "5s" "security.bootstrap" (ternary "always" "public" .Values.auth.enabled)) }}
{{- if .Values.auth.enabled }}
  {{- $fixed = merge $fixed (dict "tls.cert" "" "tls.key" "" "tls.ca" "" "tls.peers" "required") }}
  {{- if .Values.tls.plainClients }}
    {{- $_ := set $fixed "security.plain_clients" "allow" }}
  {{- end }}
{{- end }}
{{- if .Values.zone.enabled }}
  {{- $_ := set $fixed "zone" "" }}
{{- end }}
{{- if include "kvstore.hasSentinel" . }}
  {{- $_ := set $fixed "sentinel.addr" "" }}
  {{- if not (regexMatch `^(0\.0\.0\.0|\[::\])?:` (get $config "resp.addr" | default ":6379" | toString)) }}
    {{- fail "config.resp.addr must be 0.0.0.0:6379 or [::]:6379, so that Sentinel clients reach the pod" }}
  {{- end }}
{{- else }}
  {{- range list "sentinel.addr" "sentinel.name" "advertise_sentinel" }}
    {{- if hasKey $config . }}
      {{- fail (printf "config.%s needs sentinel.enabled=true" .) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range $setting, $value := $fixed }}
  {{- if and (hasKey $config $setting) (or (not $value) (ne $value (toString (get $config $setting)))) }}
    {{- fail (printf "config.%s is set by the chart; remove it" $setting) }}
  {{- end }}
{{- end }}
{{- range $setting, $port := dict "http.addr" 8080 "grpc.addr" 9090 "resp.addr" 6379 "peer.addr" 7070 }}
  {{- with get $config $setting }}
    {{- if not (hasSuffix (printf ":%d" $port) (toString .)) }}
      {{- fail (printf "config.%s must keep the port %d, which the Services use" $setting $port) }}
    {{- end }}
    {{- if and (has $setting (list "http.addr" "peer.addr")) (not (regexMatch `^(0\.0\.0\.0|\[::\])?:` .)) }}
      {{- fail (printf "config.%s must be 0.0.0.0:%d or [::]:%d, so that probes and other nodes reach the pod" $setting $port $port) }}
    {{- end }}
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
