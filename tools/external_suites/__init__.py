"""Tests with other projects' software, such as Redis, etcd, Kafka and Kubernetes."""
