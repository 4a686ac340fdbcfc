apiVersion: kvstore.io/v1alpha1
kind: KVStoreCluster
metadata:
  name: shop
spec:
  image: kvstore/kvstore:0.4.0
  replicas: 3
  storage:
    size: 10Gi
