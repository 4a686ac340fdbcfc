# Three nodes behind one gateway, with Prometheus and Grafana. docs/operate/deploy.md explains it.
#
#   docker-compose up -d
#   docker-compose up -d --scale kvstore=5
#
# No client logs in, so all ports are published on this machine's loopback alone.

x-settings: &settings
  KVSTORE_SLOTS: "true"
  KVSTORE_REJOIN: "true"
  KVSTORE_INSECURE: "true"
  # By default each node would count on half of the machine's memory.
  KVSTORE_LSM_MEMORY_BYTES: 512MiB

x-confined: &confined
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped

x-node: &node
  <<: *confined
  build:
    context: .
    dockerfile: deploy/docker/Dockerfile
  read_only: true
  stop_grace_period: 120s
  volumes: ["data:/var/lib/kvstore"]

services:
  kvstore:
    <<: *node
    scale: 3
    environment: *settings

  # Replicas cannot share a published port. This node holds no keys and passes requests on.
  gateway:
    <<: *node
    environment:
      <<: *settings
      KVSTORE_ID: gateway
      KVSTORE_LEARNER: "true"
      # Sentinel sends Redis clients to the published ports. For clients in containers, advertise the host `gateway`.
      KVSTORE_SENTINEL_ADDR: "[::]:26379"
      KVSTORE_ADVERTISE_RESP: 127.0.0.1:6379
      KVSTORE_ADVERTISE_SENTINEL: 127.0.0.1:26379
    ports: ["127.0.0.1:8080:8080", "127.0.0.1:9090:9090", "127.0.0.1:6379:6379", "127.0.0.1:26379:26379"]

  prometheus:
    <<: *confined
    image: prom/prometheus:v2.53.4
    volumes:
      - ./deploy/compose/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./monitoring/prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    ports: ["127.0.0.1:9091:9090"]

  grafana:
    <<: *confined
    image: grafana/grafana:11.6.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
    volumes:
      - ./monitoring/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./monitoring/grafana/dashboards:/var/lib/grafana/dashboards:ro
    ports: ["127.0.0.1:3000:3000"]

volumes:
  data: {}
  prometheus: {}
