# Made from k8s/helm/kvstore by `./dev kubernetes manifests`.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "kvstore"
  labels:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kvstore
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/name: kvstore
      app.kubernetes.io/instance: "kvstore"
      app.kubernetes.io/component: node
