{{- include "kvstore.check" . }}
{{- $name := include "kvstore.name" . }}
{{- $image := include "kvstore.image" (list .Values.image .Chart) }}
{{- $config := dict }}
{{- include "kvstore.flatten" (list "" .Values.config $config) }}
{{- $founders := list }}
{{- range until (int .Values.founders) }}
  {{- $founders = append $founders (printf "%s-%d=%s-%d.$(DOMAIN):7070" $name . $name .) }}
{{- end }}
{{- $service := printf "%s.$(POD_NAMESPACE)" $name }}
{{- $hosts := list "localhost" "127.0.0.1" "$(POD_NAME).$(DOMAIN)" "$(POD_NAME).$(DOMAIN).cluster.local" }}
{{- $hosts = concat $hosts (list $name $service (print $service ".svc") (print $service ".svc.cluster.local")) }}
{{- define "kvstore.identity" -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: POD_NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- name: DOMAIN
  value: {{ include "kvstore.name" . }}-nodes.$(POD_NAMESPACE).svc
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
  labels:
    {{- include "kvstore.labels" . | nindent 4 }}
  annotations:
    kvstore.io/founders: {{ quote .Values.founders }}
    kvstore.io/auth: {{ quote .Values.auth.enabled }}
    kvstore.io/size: {{ quote .Values.storage.size }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ $name }}-nodes
  # Founders wait for each other, so an ordered start would never end.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "kvstore.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "kvstore.selector" . | nindent 8 }}
        kvstore.io/serving: "true"
        {{- with mergeOverwrite (include "kvstore.mesh" (list "labels" .) | fromYaml) (.Values.podLabels | default dict) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        # The settings travel with the pod, so a wrong one reaches only pods that were replaced.
        kvstore.io/config: {{ .Values.config | default dict | toJson | quote }}
        kubectl.kubernetes.io/default-container: kvstore
        {{- $ofMesh := include "kvstore.mesh" (list "annotations" .) | fromYaml }}
        {{- if include "kvstore.hasSentinel" . }}
          {{- $ofMesh = merge $ofMesh (include "kvstore.mesh" (list "sentinelAnnotations" .) | fromYaml) }}
        {{- end }}
        {{- with mergeOverwrite $ofMesh (.Values.podAnnotations | default dict) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "kvstore.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 120
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- $affinity := deepCopy (.Values.affinity | default dict) }}
      {{- if and .Values.oneNodePerMachine (not $affinity.podAntiAffinity) }}
        {{- $own := dict "matchLabels" (include "kvstore.selector" . | fromYaml) }}
        {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $own }}
        {{- $_ := set $affinity "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $apart)) }}
      {{- end }}
      {{- with $affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" (ternary .Values.zone.topologyKey "" .Values.zone.enabled) | compact | uniq }}
        - topologyKey: {{ quote . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "kvstore.selector" $ | nindent 14 }}
        {{- end }}
      {{- if .Values.auth.enabled }}
      initContainers:
        # Only this container sees the authority's key.
        - name: certificate
          image: {{ $image }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args:
            - cert
            - create-node
            - $(POD_NAME)
            - --ca-dir=/etc/kvstore/ca
            - --dir=/etc/kvstore/tls
            - --overwrite
            - {{ concat $hosts .Values.tls.extraHosts | join "," | print "--hosts=" | quote }}
            - --expires=3650d
          env:
            {{- include "kvstore.identity" . | nindent 12 }}
          volumeMounts:
            - {name: ca, mountPath: /etc/kvstore/ca, readOnly: true}
            - {name: tls, mountPath: /etc/kvstore/tls}
          {{- include "kvstore.smallContainer" . | nindent 10 }}
      {{- end }}
      containers:
        - name: kvstore
          image: {{ $image }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args:
            - server
            - --config=/etc/kvstore/config/kvstore.yaml
            - --id=$(POD_NAME)
            # The volume's own folder belongs to root.
            - --data-dir=/var/lib/kvstore/data
            - --advertise=$(POD_NAME).$(DOMAIN):7070
            - --join={{ $name }}-0.$(DOMAIN):7070,{{ $name }}-1.$(DOMAIN):7070,{{ $name }}-2.$(DOMAIN):7070
            - --rejoin
            - --shutdown-delay=5s
            {{- if include "kvstore.hasSentinel" . }}
            - --sentinel-addr=[::]:26379
            {{- end }}
            {{- if .Values.auth.enabled }}
            - --security-bootstrap=always
            - --tls-cert=/etc/kvstore/tls/$(POD_NAME).crt
            - --tls-key=/etc/kvstore/tls/$(POD_NAME).key
            - --tls-ca=/etc/kvstore/login/ca.crt
            - --tls-peers=required
            {{- if .Values.tls.plainClients }}
            - --security-plain-clients=allow
            {{- end }}
            {{- else }}
            - --insecure
            {{- end }}
          env:
            {{- include "kvstore.identity" . | nindent 12 }}
            {{- if .Values.mesh }}
            - name: KVSTORE_HTTP_ALLOWED_HOSTS
              value: {{ include "kvstore.allowedHosts" . | quote }}
            {{- end }}
            {{- /* The image sets these variables, and a variable overrides the file. */}}
            {{- range $protocol := list "http" "grpc" "resp" "peer" }}
            {{- with get $config (print $protocol ".addr") }}
            - {name: KVSTORE_{{ upper $protocol }}_ADDR, value: {{ quote . }}}
            {{- end }}
            {{- end }}
            {{- with $founders }}
            - name: KVSTORE_INITIAL_CLUSTER
              value: {{ join "," . }}
            {{- end }}
            {{- if .Values.zone.enabled }}
            - name: KVSTORE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ .Values.zone.topologyKey }}']"}}
            {{- end }}
            {{- if .Values.auth.enabled }}
            {{- include "kvstore.loginVariables" . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFromSecrets }}
          envFrom:
            {{- range . }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
          {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: grpc, containerPort: 9090}
            - {name: redis, containerPort: 6379}
            - {name: peer, containerPort: 7070}
            {{- if include "kvstore.hasSentinel" . }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 30
          # Never /readyz: a restart does not help a node that lacks a majority.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          {{- include "kvstore.confined" . | nindent 10 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvstore}
            - {name: config, mountPath: /etc/kvstore/config, readOnly: true}
            {{- if .Values.auth.enabled }}
            - {name: login, mountPath: /etc/kvstore/login, readOnly: true}
            - {name: tls, mountPath: /etc/kvstore/tls, readOnly: true}
            {{- end }}
            {{- range $i, $secret := .Values.mountSecrets }}
            - {name: secret-{{ $i }}, mountPath: /etc/kvstore/secrets/{{ $secret }}, readOnly: true}
            {{- end }}
      volumes:
        - name: config
          downwardAPI:
            items:
              - path: kvstore.yaml
                fieldRef: {fieldPath: "metadata.annotations['kvstore.io/config']"}
        {{- if .Values.auth.enabled }}
        {{- include "kvstore.loginVolume" . | nindent 8 }}
        - name: ca
          secret:
            secretName: {{ include "kvstore.caSecret" . | quote }}
            defaultMode: 288
            items: [{key: tls.crt, path: ca.crt}, {key: tls.key, path: ca.key}]
        - name: tls
          emptyDir: {medium: Memory}
        {{- end }}
        {{- range $i, $secret := .Values.mountSecrets }}
        - name: secret-{{ $i }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 288}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
