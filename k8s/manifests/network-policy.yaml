# Made from k8s/helm/kvstore by `./dev kubernetes manifests`.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "kvstore"
  labels:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kvstore
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kvstore
      app.kubernetes.io/instance: "kvstore"
      app.kubernetes.io/component: node
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 8080}, {port: 9090}, {port: 6379}]
    - ports: [{port: 7070}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvstore
              app.kubernetes.io/instance: "kvstore"
              app.kubernetes.io/component: node
