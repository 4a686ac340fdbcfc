apiVersion: v1
kind: Namespace
metadata:
  name: kvstore-system
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: kvstore-operator, namespace: kvstore-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: kvstore-operator}
rules:
  - {apiGroups: [kvstore.io], resources: [kvstoreclusters], verbs: [get, list, watch, patch]}
  - {apiGroups: [kvstore.io], resources: [kvstorebackups, kvstoreschedules], verbs: [list, watch]}
  - apiGroups: [kvstore.io]
    resources: [kvstoreclusters/status, kvstorebackups/status, kvstoreschedules/status]
    verbs: [update]
  - {apiGroups: [kvstore.io], resources: [kvstorekeyspaces, kvstoreusers, kvstorefeeds, kvstorelinks], verbs: [list, watch, patch]}
  - apiGroups: [kvstore.io]
    resources: [kvstorekeyspaces/status, kvstoreusers/status, kvstorefeeds/status, kvstorelinks/status]
    verbs: [update]
  - {apiGroups: [""], resources: [pods, persistentvolumeclaims], verbs: [list, watch, patch, delete]}
  - {apiGroups: [""], resources: [services, configmaps], verbs: [get, list, watch, create, patch]}
  - {apiGroups: [""], resources: [secrets], verbs: [get, create, update, delete]}
  - {apiGroups: [""], resources: [nodes], verbs: [get, list]}
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
  - {apiGroups: [apps], resources: [statefulsets, deployments], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [cert-manager.io], resources: [certificates], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [monitoring.coreos.com], resources: [servicemonitors], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list, watch, create, patch]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [policy.linkerd.io], resources: [servers], verbs: [get, list, watch, create, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: kvstore-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kvstore-operator}
subjects:
  - {kind: ServiceAccount, name: kvstore-operator, namespace: kvstore-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: kvstore-operator, namespace: kvstore-system}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: kvstore-operator, namespace: kvstore-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kvstore-operator}
subjects:
  - {kind: ServiceAccount, name: kvstore-operator, namespace: kvstore-system}
---
apiVersion: v1
kind: Service
metadata:
  name: kvstore-operator
  namespace: kvstore-system
  labels: {app.kubernetes.io/name: kvstore-operator, app.kubernetes.io/part-of: kvstore}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: kvstore-operator}
  ports:
    - {name: metrics, port: 8081, targetPort: metrics}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kvstore-operator
  namespace: kvstore-system
  labels: {app.kubernetes.io/name: kvstore-operator, app.kubernetes.io/part-of: kvstore}
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kvstore-operator}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kvstore-operator}
    spec:
      serviceAccountName: kvstore-operator
      securityContext:
        runAsNonRoot: true # The image names its user, and the platform may assign another.
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: operator
          image: kvstore/operator:0.4.0
          args: [run, --log-level=info]
          ports:
            - {name: metrics, containerPort: 8081}
          livenessProbe:
            httpGet: {path: /livez, port: 8081}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
