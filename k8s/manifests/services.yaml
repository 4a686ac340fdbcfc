# Made from k8s/helm/kvstore by `./dev kubernetes manifests`.
---
# For clients. The label kvstore.io/serving=false takes a pod out before its decommission.
apiVersion: v1
kind: Service
metadata:
  name: "kvstore"
  labels:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kvstore
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/component: node
    kvstore.io/serving: "true"
  ports:
    - {name: http, port: 8080, targetPort: http}
    - {name: grpc, port: 9090, targetPort: grpc}
    - {name: redis, port: 6379, targetPort: redis}
---
# Gives each pod its name. Founders must find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: kvstore-nodes
  labels:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kvstore
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: kvstore
    app.kubernetes.io/instance: "kvstore"
    app.kubernetes.io/component: node
  ports:
    - {name: http, port: 8080, targetPort: http}
    - {name: peer, port: 7070, targetPort: peer}
