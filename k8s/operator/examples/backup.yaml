apiVersion: kvstore.io/v1alpha1
kind: KVStoreBackup
metadata:
  name: before-sale
spec:
  cluster: shop
