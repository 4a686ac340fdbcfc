apiVersion: kvstore.io/v1alpha1
kind: KVStoreSchedule
metadata:
  name: daily
spec:
  cluster: shop
  every: 24h
  keep: 30d
