apiVersion: v2
name: kvstore
description: A distributed key-value store with the Redis protocol, HTTP and gRPC
type: application
version: 0.4.0
appVersion: "0.4.0"
kubeVersion: ">=1.30.0-0"
keywords: [database, key-value, raft, redis]
