# Made from k8s/helm/kvstore by `./dev kubernetes manifests`.
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "kvstore"
  labels:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kvstore
  annotations:
    kvstore.io/founders: "3"
    kvstore.io/auth: "true"
    kvstore.io/size: "10Gi"
spec:
  replicas: 3
  serviceName: kvstore-nodes
  # Founders wait for each other, so an ordered start would never end.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: kvstore
      app.kubernetes.io/instance: "kvstore"
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kvstore
        app.kubernetes.io/instance: "kvstore"
        app.kubernetes.io/component: node
        kvstore.io/serving: "true"
      annotations:
        # The settings travel with the pod, so a wrong one reaches only pods that were replaced.
        kvstore.io/config: "{}"
        kubectl.kubernetes.io/default-container: kvstore
    spec:
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
        - topologyKey: "kubernetes.io/hostname"
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvstore
              app.kubernetes.io/instance: "kvstore"
              app.kubernetes.io/component: node
        - topologyKey: "topology.kubernetes.io/zone"
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvstore
              app.kubernetes.io/instance: "kvstore"
              app.kubernetes.io/component: node
      initContainers:
        # Only this container sees the authority's key.
        - name: certificate
          image: "kvstore/kvstore:0.4.0"
          args:
            - cert
            - create-node
            - $(POD_NAME)
            - --ca-dir=/etc/kvstore/ca
            - --dir=/etc/kvstore/tls
            - --overwrite
            - "--hosts=localhost,127.0.0.1,$(POD_NAME).$(DOMAIN),$(POD_NAME).$(DOMAIN).cluster.local,kvstore,kvstore.$(POD_NAMESPACE),kvstore.$(POD_NAMESPACE).svc,kvstore.$(POD_NAMESPACE).svc.cluster.local"
            - --expires=3650d
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: DOMAIN
              value: kvstore-nodes.$(POD_NAMESPACE).svc
          volumeMounts:
            - {name: ca, mountPath: /etc/kvstore/ca, readOnly: true}
            - {name: tls, mountPath: /etc/kvstore/tls}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 128Mi}
      containers:
        - name: kvstore
          image: "kvstore/kvstore:0.4.0"
          args:
            - server
            - --config=/etc/kvstore/config/kvstore.yaml
            - --id=$(POD_NAME)
            # The volume's own folder belongs to root.
            - --data-dir=/var/lib/kvstore/data
            - --advertise=$(POD_NAME).$(DOMAIN):7070
            - --join=kvstore-0.$(DOMAIN):7070,kvstore-1.$(DOMAIN):7070,kvstore-2.$(DOMAIN):7070
            - --rejoin
            - --shutdown-delay=5s
            - --security-bootstrap=always
            - --tls-cert=/etc/kvstore/tls/$(POD_NAME).crt
            - --tls-key=/etc/kvstore/tls/$(POD_NAME).key
            - --tls-ca=/etc/kvstore/login/ca.crt
            - --tls-peers=required
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: DOMAIN
              value: kvstore-nodes.$(POD_NAMESPACE).svc
            - name: KVSTORE_INITIAL_CLUSTER
              value: kvstore-0=kvstore-0.$(DOMAIN):7070,kvstore-1=kvstore-1.$(DOMAIN):7070,kvstore-2=kvstore-2.$(DOMAIN):7070
            - name: KVSTORE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: KVSTORE_USER, value: admin}
            - {name: KVSTORE_PASSWORD_FILE, value: /etc/kvstore/login/password}
            - {name: KVSTORE_CACERT, value: /etc/kvstore/login/ca.crt}
          ports:
            - {name: http, containerPort: 8080}
            - {name: grpc, containerPort: 9090}
            - {name: redis, containerPort: 6379}
            - {name: peer, containerPort: 7070}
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
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvstore}
            - {name: config, mountPath: /etc/kvstore/config, readOnly: true}
            - {name: login, mountPath: /etc/kvstore/login, readOnly: true}
            - {name: tls, mountPath: /etc/kvstore/tls, readOnly: true}
      volumes:
        - name: config
          downwardAPI:
            items:
              - path: kvstore.yaml
                fieldRef: {fieldPath: "metadata.annotations['kvstore.io/config']"}
        - name: login
          projected:
            defaultMode: 288  # r--r-----
            sources:
              - secret:
                  name: "kvstore-admin"
                  items: [{key: password, path: password}]
              - secret:
                  name: "kvstore-ca"
                  items: [{key: ca.crt, path: ca.crt}]
        - name: ca
          secret:
            secretName: "kvstore-ca"
            defaultMode: 288
            items: [{key: tls.crt, path: ca.crt}, {key: tls.key, path: ca.key}]
        - name: tls
          emptyDir: {medium: Memory}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
