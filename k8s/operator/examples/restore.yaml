apiVersion: kvstore.io/v1alpha1
kind: KVStoreBackup
metadata:
  name: look-back
spec:
  cluster: shop
  restore:
    backup: before-sale
    keyspace: default
    as: before-sale
