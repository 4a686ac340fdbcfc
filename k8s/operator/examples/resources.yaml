apiVersion: kvstore.io/v1alpha1
kind: KVStoreKeyspace
metadata:
  name: orders
spec:
  cluster: shop
  history: 1h
  tables:
    - name: orders
      prefix: "order:"
      schema: {type: object, required: [status]}
      indexes:
        - {name: by_status, fields: [status, created_at]}
---
apiVersion: kvstore.io/v1alpha1
kind: KVStoreUser
metadata:
  name: checkout
spec:
  cluster: shop
  roles:
    - {role: writer, keyspace: orders}
---
apiVersion: kvstore.io/v1alpha1
kind: KVStoreFeed
metadata:
  name: order-changes
spec:
  cluster: shop
  keyspace: orders
  prefix: "order:"
  reader: checkout
