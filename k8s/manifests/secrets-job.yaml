# Made from k8s/helm/kvstore by `./dev kubernetes manifests`.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kvstore-secrets
  labels:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kvstore
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kvstore-secrets
  labels:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kvstore
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kvstore-secrets
  labels:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kvstore
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kvstore-secrets}
subjects:
  - {kind: ServiceAccount, name: kvstore-secrets}
---
# Creates the password and the authority unless they exist. Like the volumes, they outlive all else.
# A Job cannot be changed, so its name follows its content.
apiVersion: batch/v1
kind: Job
metadata:
  name: kvstore-secrets-854c28
  labels:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kvstore
spec:
  template:
    spec:
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      serviceAccountName: kvstore-secrets
      restartPolicy: OnFailure
      containers:
        - name: secrets
          image: "kvstore/operator:0.4.0"
          args:
            - create-secrets
            - --admin=kvstore-admin
            - --ca=kvstore-ca
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 128Mi}
