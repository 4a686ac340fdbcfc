apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvstoreclusters.kvstore.io
spec:
  group: kvstore.io
  scope: Namespaced
  names: {kind: KVStoreCluster, plural: kvstoreclusters, shortNames: [kvc], categories: [kvstore]}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas, labelSelectorPath: .status.selector}
      additionalPrinterColumns:
        - {name: Wanted, type: integer, jsonPath: .spec.replicas}
        - {name: Ready, type: integer, jsonPath: .status.readyReplicas}
        - {name: Version, type: string, jsonPath: .status.version}
        - {name: State, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Message, type: string, priority: 1, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
      schema:
        openAPIV3Schema:
          description: A cluster of kvstore nodes.
          type: object
          required: [spec]
          properties:
            metadata:
              type: object
              properties:
                name: {type: string, maxLength: 40, pattern: '^[a-z]([a-z0-9-]*[a-z0-9])?$'}
            spec:
              type: object
              required: [image]
              x-kubernetes-validations:
                - rule: self.auth.enabled || !(has(self.auth.existingSecret) || has(self.tls.existingSecret))
                  fieldPath: .auth.enabled
                  message: false turns logins and TLS off; remove auth.existingSecret and tls.existingSecret
                - rule: self.auth.enabled || !(has(self.tls.issuerRef) || has(self.tls.renewInPlace))
                  fieldPath: .auth.enabled
                  message: false turns logins and TLS off; remove tls.issuerRef and tls.renewInPlace
                - rule: >-
                    !self.auth.enabled || !has(self.metrics) || !self.metrics.serviceMonitor || has(self.metrics.apiKeySecret)
                  fieldPath: .metrics.apiKeySecret
                  message: is needed for serviceMonitor, since Prometheus must log in
              properties:
                replicas: {description: The number of nodes., type: integer, minimum: 1, maximum: 99, default: 3}
                image: {description: The server's image. A change starts an upgrade., type: string, pattern: '^\S+$'}
                imagePullSecrets:
                  description: Secrets for the image's registry.
                  type: array
                  x-kubernetes-list-type: set
                  items: &name {type: string, maxLength: 253, pattern: '^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'}
                storage:
                  description: Each node's volume. A higher size grows the claims, and a lower one leaves them as they are.
                  type: object
                  default: {}
                  x-kubernetes-validations:
                    - rule: has(self.className) == has(oldSelf.className) && (!has(self.className) || self.className == oldSelf.className)
                      fieldPath: .className
                      message: cannot be changed; restore a backup into a new cluster
                    - rule: '!has(self.autoGrow) || !quantity(self.autoGrow.max).isLessThan(quantity(self.size))'
                      fieldPath: .autoGrow.max
                      message: must not be below size
                  properties:
                    size:
                      type: string
                      default: 10Gi
                      maxLength: 8
                      pattern: '^[1-9][0-9]*(Mi|Gi|Ti)$'
                    className: *name
                    autoGrow:
                      description: Expands all volumes by half when one is `at` percent full. They never shrink.
                      type: object
                      required: [max]
                      properties:
                        at: {type: integer, minimum: 10, maximum: 95, default: 80}
                        max: {type: string, maxLength: 8, pattern: '^[1-9][0-9]*(Mi|Gi|Ti)$'}
                resources:
                  description: Those of the server's container.
                  type: object
                  default: {requests: {cpu: 500m, memory: 1Gi}, limits: {memory: 1Gi}}
                  properties:
                    requests: &quantities
                      type: object
                      additionalProperties:
                        x-kubernetes-int-or-string: true
                        pattern: '^[0-9]+(\.[0-9]+)?([mkMGT]|[KMGT]i)?$'
                    limits: *quantities
                config:
                  description: Settings of `kvstore server`, as in its YAML file. A change restarts the pods in turn.
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                envFromSecrets:
                  description: Secrets whose keys become variables, such as AWS_ACCESS_KEY_ID.
                  type: array
                  items: *name
                mountSecrets:
                  description: Secrets whose keys become files in /etc/kvstore/secrets/NAME/.
                  type: array
                  x-kubernetes-list-type: set
                  items: *name
                auth:
                  description: Logins and TLS. The key `password` of existingSecret is the first password of admin.
                  type: object
                  default: {}
                  properties:
                    enabled:
                      type: boolean
                      default: true
                      x-kubernetes-validations:
                        - {rule: self == oldSelf, message: cannot be changed; restore a backup into a new cluster}
                    existingSecret: *name
                tls:
                  description: existingSecret holds your own CA. Its tls.crt and tls.key sign, and ca.crt is trusted.
                  type: object
                  default: {}
                  x-kubernetes-validations:
                    - rule: has(self.issuerRef) == has(oldSelf.issuerRef)
                      fieldPath: .issuerRef
                      message: cannot be added or removed, since old and new pods would not trust each other; restore a backup into a new cluster
                    - rule: '!has(self.issuerRef) || !has(self.renewInPlace) || self.renewInPlace'
                      fieldPath: .renewInPlace
                      message: cannot be false with issuerRef; remove it
                    - rule: has(self.issuerRef) || !has(self.keyType)
                      fieldPath: .keyType
                      message: applies only to certificates from issuerRef; remove it
                  properties:
                    existingSecret: *name
                    extraHosts:
                      description: Further names and addresses in the nodes' certificates.
                      type: array
                      items: {type: string, pattern: '^(\*\.)?[A-Za-z0-9.:-]+$'}
                    plainClients: {description: Lets clients log in without TLS., type: boolean}
                    renewInPlace: {description: Renews the nodes' certificates without restarting the pods., type: boolean}
                    issuerRef:
                      description: An issuer of cert-manager that signs the nodes' certificates. They are renewed in place.
                      type: object
                      required: [name]
                      properties:
                        name: *name
                        kind: {description: 'Issuer, ClusterIssuer, or the kind of an external issuer.', type: string, default: Issuer}
                        group: {type: string, default: cert-manager.io}
                    keyType:
                      description: The algorithm and size of the keys that issuerRef signs. The default is ECDSA-256.
                      type: string
                      enum: [ECDSA-256, ECDSA-384, RSA-2048, RSA-3072, RSA-4096]
                service:
                  description: The Service for clients.
                  type: object
                  x-kubernetes-validations:
                    - rule: '!has(self.loadBalancerSourceRanges) || (has(self.type) && self.type == "LoadBalancer")'
                      fieldPath: .loadBalancerSourceRanges
                      message: needs the type LoadBalancer
                  properties:
                    type: {type: string, enum: [ClusterIP, NodePort, LoadBalancer]}
                    annotations: {type: object, additionalProperties: {type: string}}
                    loadBalancerSourceRanges: {type: array, items: {type: string, format: cidr}}
                metrics:
                  type: object
                  properties:
                    serviceMonitor: {description: Needs the Prometheus operator., type: boolean, default: false}
                    apiKeySecret:
                      <<: *name
                      description: A Secret whose key `key` is an API key with the permission `observe`.
                    labels: {description: Those by which Prometheus selects the ServiceMonitor., type: object, additionalProperties: {type: string}}
                networkPolicy:
                  description: Opens port 7070 to the cluster's own pods only, and the ports for clients to all.
                  type: object
                  properties:
                    enabled: {type: boolean, default: true}
                sentinel:
                  description: Answers Redis Sentinel clients within Kubernetes on port 26379. A change restarts the pods in turn.
                  type: object
                  properties:
                    enabled: {type: boolean, default: false}
                mesh: {description: Joins a service mesh. A change restarts the pods in turn., type: string, enum: [istio, linkerd]}
                site:
                  description: The cluster's name in links. Both ends of a link need one.
                  type: string
                  pattern: '^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$'
                zone:
                  description: Spreads pods, and the copies of each shard, over zones.
                  type: object
                  default: {}
                  properties:
                    enabled: {type: boolean, default: true}
                    topologyKey: {type: string, default: topology.kubernetes.io/zone, pattern: '^[A-Za-z0-9./_-]+$'}
                oneNodePerMachine: {description: A pod waits rather than share a machine., type: boolean}
                nodeSelector: {type: object, additionalProperties: {type: string}}
                tolerations:
                  type: array
                  items:
                    type: object
                    properties:
                      key: {type: string}
                      operator: {type: string, enum: [Exists, Equal]}
                      value: {type: string}
                      effect: {type: string, enum: [NoSchedule, PreferNoSchedule, NoExecute]}
                      tolerationSeconds: {type: integer, format: int64}
                priorityClassName: *name
                serviceAccountName: *name
                podAnnotations:
                  description: A change restarts the pods in turn.
                  type: object
                  additionalProperties: {type: string}
                userId:
                  description: >-
                    The user and group of the pods; keep it once there are data. With null, the platform assigns them,
                    as OpenShift does. `kubectl apply` sends a null only with --server-side.
                  type: integer
                  nullable: true
                  minimum: 1
                  maximum: 2147483647
                  default: 65532
                backup:
                  description: The repository for KVStoreBackup and KVStoreSchedule.
                  type: object
                  required: [url]
                  x-kubernetes-validations:
                    - rule: self.url != oldSelf.url || (has(self.key) == has(oldSelf.key) && (!has(self.key) || self.key == oldSelf.key))
                      fieldPath: .key
                      message: changes only with the url; for the same repository, run `kvstore backup rotate-key`
                  properties:
                    url: {description: 's3://BUCKET/PREFIX', type: string, maxLength: 1024, pattern: '^s3://[^/]+'}
                    key: {description: Encrypts it; as --key of `kvstore backup init`., type: string, maxLength: 1024}
                finishUpgrades:
                  description: Runs `kvstore cluster upgrade` once all pods are new. After that there is no way back.
                  type: boolean
                  default: true
                readyTimeout:
                  description: How long a pod may be unready before the cluster counts as degraded.
                  type: string
                  default: 10m
                  pattern: &span '^([0-9]{1,5}[hms]){1,3}$'
                replaceAfter:
                  description: How long a pod whose volume is tied to a deleted machine waits before that volume is given up.
                  type: string
                  default: 30m
                  pattern: *span
                paused: {description: The operator changes nothing., type: boolean}
                deletionPolicy:
                  description: What becomes of the volumes when this resource is deleted.
                  type: string
                  enum: [Retain, Delete]
                  default: Retain
            status:
              type: object
              properties:
                observedGeneration: {type: integer}
                clusterID: {type: string}
                replicas: {type: integer}
                readyReplicas: {type: integer}
                selector: {type: string}
                version: {description: The versions that the nodes run., type: string}
                schedule: {description: The KVStoreSchedule that is in force., type: string}
                members:
                  type: array
                  items:
                    type: object
                    properties:
                      name: {description: Also the name of its pod., type: string}
                      number: {type: integer}
                      state: {type: string}
                      liveness: {type: string}
                      zone: {type: string}
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      observedGeneration: {type: integer}
                      lastTransitionTime: {type: string, format: date-time}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvstorebackups.kvstore.io
spec:
  group: kvstore.io
  scope: Namespaced
  names: {kind: KVStoreBackup, plural: kvstorebackups, shortNames: [kvb], categories: [kvstore]}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.cluster}
        - {name: Phase, type: string, jsonPath: .status.phase}
        - {name: Keys, type: integer, jsonPath: .status.keys}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Message, type: string, jsonPath: .status.message}
      schema:
        openAPIV3Schema:
          description: One backup with this resource's name, or one restore. Deleting the resource keeps the backup.
          type: object
          required: [spec]
          properties:
            metadata:
              type: object
              properties:
                name: {type: string, maxLength: 128}
            spec:
              type: object
              required: [cluster]
              x-kubernetes-validations:
                - {rule: self == oldSelf, message: cannot be changed; create another KVStoreBackup}
                - {rule: '!(has(self.restore) && has(self.incremental))', message: 'give incremental or restore, not both'}
              properties:
                cluster: {description: A KVStoreCluster in this namespace., type: string, pattern: '^[a-z][a-z0-9-]*$'}
                incremental: {description: Saves only what has changed., type: boolean}
                restore:
                  description: Restores a backup, a time, or with neither the newest state.
                  type: object
                  x-kubernetes-validations:
                    - {rule: '!(has(self.backup) && has(self.toTime))', message: 'give backup or toTime, not both'}
                  properties:
                    backup: {type: string, minLength: 1}
                    toTime: {type: string, format: date-time}
                    keyspace: {description: All without it., type: string, minLength: 1}
                    as: {description: Another name for the keyspace., type: string, minLength: 1}
                    replace: {description: Replaces a keyspace that exists., type: boolean}
                    from:
                      description: The repository of another cluster.
                      type: object
                      required: [url]
                      properties:
                        url: {type: string, pattern: '^s3://[^/]+'}
                        key: {type: string}
            status:
              type: object
              properties:
                phase: {type: string, enum: [Pending, Running, Verifying, Complete, Failed]}
                message: {type: string}
                afterJob: {description: The server's job for this phase has a higher id., type: integer}
                bytes: {type: integer}
                keys: {type: integer}
                time: {description: The moment that was saved or restored., type: string, format: date-time}
                verified: {type: boolean}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvstoreschedules.kvstore.io
spec:
  group: kvstore.io
  scope: Namespaced
  names: {kind: KVStoreSchedule, plural: kvstoreschedules, shortNames: [kvs], categories: [kvstore]}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.cluster}
        - {name: Every, type: string, jsonPath: .spec.every}
        - {name: Archived, type: date, jsonPath: .status.lastSuccess}
        - {name: State, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
      schema:
        openAPIV3Schema:
          description: Archives a cluster's changes all the time, so that any moment can be restored.
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [cluster]
              properties:
                cluster: {description: A KVStoreCluster in this namespace., type: string, pattern: '^[a-z][a-z0-9-]*$'}
                every:
                  description: The interval between full backups.
                  type: string
                  default: 24h
                  pattern: &days '^([1-9][0-9]{0,3}[dhms]){1,4}$'
                keep: {description: How far back a restore may go., type: string, default: 30d, pattern: *days}
                suspend: {type: boolean}
            status:
              type: object
              properties:
                lastSuccess: {description: The newest moment in the archive., type: string, format: date-time}
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      observedGeneration: {type: integer}
                      lastTransitionTime: {type: string, format: date-time}
