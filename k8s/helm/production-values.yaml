# A starting point for production: five nodes, each on a machine of its own.
replicaCount: 5
oneNodePerMachine: true
storage:
  size: 100Gi
resources:
  requests: {cpu: "2", memory: 8Gi}
  limits: {memory: 8Gi}
