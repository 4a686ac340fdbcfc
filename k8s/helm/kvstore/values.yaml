# docs/operate/kubernetes.md is the guide to this chart.

replicaCount: 3
# The number of initial members that bootstrap the cluster: 1, 3 or 5. All other pods join it.
# Later it may only become 0, which means that the cluster exists.
founders: 3
# To lower replicaCount, decommission the highest pods, and then set the new count here too.
decommissionedTo: 0
# The name of the Service, and the prefix of all other names. Empty: from the release's name and the chart's alias.
fullnameOverride: ""

image:
  repository: kvstore/kvstore
  tag: ""  # empty: the chart's appVersion
  digest: ""  # wins over the tag
  pullPolicy: ""  # Always, IfNotPresent or Never; empty: the default of Kubernetes
  pullSecrets: []
# Runs once to create the two Secrets below. It is not used if you bring both.
secretsImage:
  repository: kvstore/operator
  tag: ""
  digest: ""
  pullPolicy: ""

auth:
  # false: no logins and no TLS. It cannot be changed later.
  enabled: true
  # A Secret whose key `password` is the first password of the user admin.
  existingSecret: ""
tls:
  # A Secret with a CA: tls.crt and tls.key sign, and ca.crt is trusted.
  existingSecret: ""
  # Further names and addresses in the nodes' certificates, such as a load balancer's.
  extraHosts: []
  # Lets clients log in without TLS.
  plainClients: false

storage:
  size: 10Gi  # or such as 100G, 1.5Ti
  className: ""  # empty: the default class
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}
# Settings of `kvstore server`, as in its YAML file. For example, `resp: {close_isolated: 5s}` makes a node
# that is cut off close its Redis connections, so that clients reconnect through the Service.
config: {}
# Secrets whose keys become variables, such as AWS_ACCESS_KEY_ID.
envFromSecrets: []
# Secrets whose keys become files in /etc/kvstore/secrets/NAME/.
mountSecrets: []

service:
  type: ClusterIP
  # With the type LoadBalancer: the networks that may connect, such as 10.0.0.0/8. Empty: all.
  loadBalancerSourceRanges: []
  annotations: {}
# Answers Redis Sentinel clients within Kubernetes on port 26379. The service name is mymaster, or config.sentinel.name.
sentinel:
  enabled: false
# istio or linkerd: the pods get that mesh's sidecar, and the Services declare their protocols. Empty: no mesh.
mesh: ""
# For HTTP. Configure the controller to call the pods with TLS, or set tls.plainClients.
ingress:
  enabled: false
  className: ""
  host: ""
  tlsSecret: ""
  annotations: {}
# Opens port 7070 to the cluster's own pods only.
networkPolicy:
  enabled: true
pdb:
  enabled: true

zone:
  enabled: true
  topologyKey: topology.kubernetes.io/zone
# true: a pod waits rather than share a machine. `affinity` may replace this rule.
oneNodePerMachine: false
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# An existing account of the nodes, to which a cloud role for backups can be bound.
serviceAccountName: ""
podLabels: {}
podAnnotations: {}
# The user and group of all pods; keep it once the volumes hold data. null: the platform assigns them, as OpenShift does.
userId: 65532

metrics:
  # These two need the resource definitions of the Prometheus operator.
  serviceMonitor: false
  rules: false
  # A ConfigMap with the label grafana_dashboard.
  dashboards: false
  # A Secret whose key `key` is an API key with the permission `observe`.
  apiKeySecret: ""
  labels: {}
