# The resources for objects within a cluster. They are one List, so that they can share anchors.
apiVersion: v1
kind: List
items:
  - apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata:
      name: kvstorekeyspaces.kvstore.io
    spec:
      group: kvstore.io
      scope: Namespaced
      names: {kind: KVStoreKeyspace, plural: kvstorekeyspaces, shortNames: [kvk], categories: [kvstore]}
      versions:
        - name: v1alpha1
          served: true
          storage: true
          subresources: {status: {}}
          additionalPrinterColumns: &columns
            - {name: Cluster, type: string, jsonPath: .spec.cluster}
            - {name: State, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
            - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
            - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
          schema:
            openAPIV3Schema:
              description: A keyspace, with its tables and indexes.
              type: object
              required: [spec]
              properties:
                metadata: &metadata
                  type: object
                  properties:
                    name: {type: string, maxLength: 63}
                spec:
                  type: object
                  required: [cluster]
                  x-kubernetes-validations:
                    - &sameName
                      rule: has(self.name) == has(oldSelf.name) && (!has(self.name) || self.name == oldSelf.name)
                      fieldPath: .name
                      message: cannot be changed; create another resource
                    - {rule: '!has(self.eviction) || has(self.maxMemory)', fieldPath: .eviction, message: needs maxMemory}
                  properties:
                    cluster: &cluster
                      description: A KVStoreCluster in this namespace.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                        - {rule: "self.matches('^[a-z][a-z0-9-]*$')", message: must be the name of a KVStoreCluster in this namespace}
                        - {rule: self == oldSelf, message: cannot be changed; create another resource}
                    name:
                      description: The keyspace's name. By default, that of this resource.
                      type: string
                      maxLength: 128
                      pattern: &keyspaceName '^[A-Za-z0-9._-]+(/[A-Za-z0-9._-]+)*$'
                    adopt: &adopt
                      description: Takes over an object that this resource did not create, and changes it to match the spec.
                      type: boolean
                    deletionPolicy: &deletionPolicy
                      description: What becomes of the object in the cluster when this resource is deleted.
                      type: string
                      enum: [Retain, Delete]
                      default: Retain
                    replication: {description: Cannot be changed., type: string, enum: [strong, quorum]}
                    replicationFactor: &copies {type: integer, minimum: 1, maximum: 7}
                    engine: {description: Cannot be changed., type: string, enum: [lsm, memory]}
                    history:
                      description: How long earlier values are kept, such as 10m.
                      type: string
                      pattern: &span '^([0-9]{1,5}(d|h|ms|m|s)){1,5}$'
                    split:
                      description: Whether shards split and merge automatically; auto or off. YAML reads a bare off as false.
                      x-kubernetes-preserve-unknown-fields: true
                      enum: [auto, "off", false]
                      default: "off"
                    compression: {type: string, enum: [default, none, lz4, zstd, zstd-dict]}
                    maxMemory:
                      description: Makes the keyspace a cache of this size, such as 512Mi.
                      type: string
                      pattern: &size '^[1-9][0-9]{0,5}(Ki|Mi|Gi|Ti)$'
                    eviction:
                      type: string
                      enum: [noeviction, allkeys-lru, allkeys-lfu, allkeys-random, volatile-lru, volatile-lfu, volatile-random, volatile-ttl]
                    etcd: {description: Serves the etcd API from this keyspace., type: boolean}
                    readQuorum: *copies
                    writeQuorum: *copies
                    grace: {description: How long a quorum keyspace keeps tombstones., type: string, pattern: *span}
                    tables:
                      description: A table that is removed from this list is dropped. Its keys are kept.
                      type: array
                      maxItems: 256
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      items:
                        type: object
                        required: [name]
                        properties:
                          name: &identifier {type: string, pattern: '^[A-Za-z0-9_][A-Za-z0-9._-]{0,63}$'}
                          prefix: {description: 'By default, the name and a colon. Empty for all keys.', type: string}
                          schema: {description: A JSON Schema for the values., type: object, x-kubernetes-preserve-unknown-fields: true}
                          skipCheck: {description: Changes the schema without checking the existing keys., type: boolean}
                          indexes:
                            description: The table's other indexes are dropped.
                            type: array
                            maxItems: 64
                            x-kubernetes-list-type: map
                            x-kubernetes-list-map-keys: [name]
                            items:
                              type: object
                              required: [name, fields]
                              properties:
                                name: *identifier
                                fields: {type: array, minItems: 1, maxItems: 4, items: {type: string, minLength: 1}}
                status: &status
                  type: object
                  properties:
                    ownedIn: {description: The ID of the cluster in which this resource owns its object., type: string}
                    tables: {description: The tables that a KVStoreKeyspace owns., type: array, items: {type: string}}
                    secretVersion: {description: The version of the Secret that a webhook or a link was last given., type: string}
                    credentials: {description: The kinds of credentials that a link was given., type: array, items: {type: string}}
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

  - apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata:
      name: kvstoreusers.kvstore.io
    spec:
      group: kvstore.io
      scope: Namespaced
      names: {kind: KVStoreUser, plural: kvstoreusers, shortNames: [kvu], categories: [kvstore]}
      versions:
        - name: v1alpha1
          served: true
          storage: true
          subresources: {status: {}}
          additionalPrinterColumns: *columns
          schema:
            openAPIV3Schema:
              description: A user, and a Secret with its login.
              type: object
              required: [spec]
              properties:
                metadata: *metadata
                spec:
                  type: object
                  required: [cluster]
                  x-kubernetes-validations:
                    - *sameName
                    - rule: has(self.secretName) == has(oldSelf.secretName) && (!has(self.secretName) || self.secretName == oldSelf.secretName)
                      fieldPath: .secretName
                      message: cannot be changed, since applications would keep reading the old Secret
                  properties:
                    cluster: *cluster
                    name:
                      description: The user's name. By default, that of this resource.
                      type: string
                      maxLength: 128
                      pattern: '^[A-Za-z0-9._@-]+$'
                    adopt: *adopt
                    deletionPolicy: *deletionPolicy
                    roles:
                      description: The user's other roles are revoked.
                      type: array
                      maxItems: 64
                      items:
                        type: object
                        required: [role]
                        properties:
                          role: {type: string, minLength: 1}
                          keyspace: {description: Restricts the role to a keyspace., type: string, minLength: 1}
                          prefix: {description: Restricts the role to a prefix., type: string}
                    disabled: {type: boolean}
                    secretName:
                      description: The Secret that gets username, password, host and ca.crt. By default, this resource's name and -login.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations: &secretRules
                        - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                          message: must be the name of a Secret in this namespace
                status: *status

  - apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata:
      name: kvstorefeeds.kvstore.io
    spec:
      group: kvstore.io
      scope: Namespaced
      names: {kind: KVStoreFeed, plural: kvstorefeeds, shortNames: [kvf], categories: [kvstore]}
      versions:
        - name: v1alpha1
          served: true
          storage: true
          subresources: {status: {}}
          additionalPrinterColumns: *columns
          schema:
            openAPIV3Schema:
              description: A change feed for a reader, a webhook or Kafka. Only paused, reader, kafka and webhook can be changed.
              type: object
              required: [spec]
              properties:
                metadata: *metadata
                spec:
                  type: object
                  required: [cluster]
                  x-kubernetes-validations:
                    - *sameName
                    - rule: '(has(self.reader) ? 1 : 0) + (has(self.webhook) ? 1 : 0) + (has(self.kafka) ? 1 : 0) <= 1'
                      message: a feed has one consumer; give only one of reader, webhook and kafka
                  properties:
                    cluster: *cluster
                    name: &shortName
                      description: The name in the cluster. By default, that of this resource.
                      type: string
                      maxLength: 64
                      pattern: '^[A-Za-z0-9][A-Za-z0-9._-]*$'
                    adopt: *adopt
                    deletionPolicy: *deletionPolicy
                    keyspace: &keyspace {type: string, default: default, pattern: *keyspaceName}
                    prefix: &prefix {description: All keys without it., type: string, maxLength: 1024}
                    start: {description: 'copy, the default, delivers the existing keys first.', type: string, enum: [copy, now]}
                    hold: {description: How long unread changes are kept; 24h by default., type: string, pattern: *span}
                    holdBytes: {description: The same limit in bytes for each shard; 10Gi by default., type: string, pattern: *size}
                    expandClear: {description: Delivers FLUSHDB as a delete of each key., type: boolean}
                    collections: {description: '`changes` adds the changed elements of a collection to its events, and `whole` all of them.', type: string, enum: [summary, whole, changes]}
                    paused: {type: boolean}
                    reader: {description: 'The user, or key:NAME, that may read the feed; admin by default.', type: string, minLength: 1}
                    webhook:
                      type: object
                      required: [url, secret]
                      properties:
                        url: {description: Its host must be in the setting feeds.allowed_hosts., type: string, pattern: '^https?://\S+$'}
                        secret:
                          description: A Secret whose `key` signs the requests. An optional ca.crt is the CA of the URL.
                          type: string
                          maxLength: 253
                          x-kubernetes-validations: *secretRules
                        keepOldSecret: {description: How long a replaced key also signs requests; 24h by default., type: string, pattern: *span}
                        maxBody: {description: The largest body of a request; 1Mi by default., type: string, pattern: *size}
                        largeTransactions: {description: '`split` sends a transaction above maxBody in several requests.', type: string, enum: [whole, split]}
                    kafka:
                      description: Runs kvstore-kafka, with the flags of the same names.
                      type: object
                      required: [image, brokers, topic]
                      properties:
                        image: {type: string, pattern: '^\S+$'}
                        brokers: {type: array, minItems: 1, items: {type: string, pattern: '^[A-Za-z0-9._:\[\]-]+:[0-9]{1,5}$'}}
                        topic: &topic {type: string, pattern: '^[A-Za-z0-9._-]{1,249}$'}
                        loginSecret:
                          description: The Secret of a KVStoreUser that may read the keys. That user becomes the reader.
                          type: string
                          maxLength: 253
                          x-kubernetes-validations: *secretRules
                        format: {type: string, enum: [value, envelope]}
                        oversize: {type: string, enum: [stop, reference, divide]}
                        positionsTopic: *topic
                        atLeastOnce: {type: boolean}
                        acceptGap: {type: boolean}
                        tls: {description: Uses TLS to Kafka with the public CAs., type: boolean}
                        caSecret:
                          description: Uses TLS to Kafka, and trusts this Secret's ca.crt.
                          type: string
                          maxLength: 253
                          x-kubernetes-validations: *secretRules
                        certificateSecret:
                          description: Logs in to Kafka with this Secret's tls.crt and tls.key.
                          type: string
                          maxLength: 253
                          x-kubernetes-validations: *secretRules
                        sasl:
                          type: object
                          required: [mechanism, secret]
                          properties:
                            mechanism: {type: string, enum: [plain, scram-sha-256, scram-sha-512]}
                            secret:
                              description: A Secret with username and password.
                              type: string
                              maxLength: 253
                              x-kubernetes-validations: *secretRules
                        resources:
                          type: object
                          default: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}
                          properties:
                            requests: &quantities
                              type: object
                              additionalProperties:
                                x-kubernetes-int-or-string: true
                                pattern: '^[0-9]+(\.[0-9]+)?([mkMGT]|[KMGT]i)?$'
                            limits: *quantities
                status: *status

  - apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata:
      name: kvstorelinks.kvstore.io
    spec:
      group: kvstore.io
      scope: Namespaced
      names: {kind: KVStoreLink, plural: kvstorelinks, shortNames: [kvl], categories: [kvstore]}
      versions:
        - name: v1alpha1
          served: true
          storage: true
          subresources: {status: {}}
          additionalPrinterColumns: *columns
          schema:
            openAPIV3Schema:
              description: A link that copies a prefix to or from another site. The direction, keyspaces, prefix and keepDeletes cannot be changed.
              type: object
              required: [spec]
              properties:
                metadata: *metadata
                spec:
                  type: object
                  required: [cluster, to, direction]
                  x-kubernetes-validations: [*sameName]
                  properties:
                    cluster: *cluster
                    name: *shortName
                    adopt: *adopt
                    deletionPolicy: *deletionPolicy
                    to:
                      description: The URL of the other site's load balancer, or those of its nodes.
                      type: array
                      minItems: 1
                      maxItems: 16
                      items: {type: string, pattern: '^https?://[^\s,]+$'}
                    direction: {type: string, enum: [both, pull, push]}
                    keyspace: *keyspace
                    prefix: *prefix
                    remoteKeyspace: {description: 'By default, the same as keyspace.', type: string, pattern: *keyspaceName}
                    remoteSecret:
                      description: A Secret whose `key` is an API key of the other site. An optional ca.crt is that site's CA.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations: *secretRules
                    keepDeletes: {description: How long deletes are remembered; 7d by default., type: string, pattern: *span}
                    clockSkewMax: {type: string, default: 5s, pattern: *span}
                    rate: {description: Bytes per second in each direction; no limit by default., type: string, pattern: *size}
                    paused: {type: boolean}
                status: *status
