# Three nodes on one machine, each with a volume of its own:
#
#   docker-compose -f deploy/compose/docker-compose.yml up --build
#
# Their ports are published on this machine's loopback alone, since there is neither TLS nor
# authentication; --insecure says that the containers' network is trusted.
# Sentinel sends Redis clients to the published ports, so it serves clients on this machine, not in containers.
version: "3.8"

x-node: &node
  image: kvstore
  build:
    context: ../..
    dockerfile: deploy/docker/Dockerfile
  user: "65532:65532"
  read_only: true
  tmpfs: /tmp
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 1048576
  restart: unless-stopped
  # A node hands its leaderships over and finishes what it has accepted.
  stop_grace_period: 120s
  networks: [kvstore]
  healthcheck:
    test: ["CMD", "/usr/bin/kvstore", "endpoint", "health", "--probe"]
    interval: 5s
    timeout: 3s
    start_period: 30s
    retries: 3

services:
  n1:
    <<: *node
    hostname: n1
    command: ["server", "--id", "n1", "--data-dir", "/var/lib/kvstore",
              "--http-addr", "0.0.0.0:8080", "--grpc-addr", "0.0.0.0:9090",
              "--resp-addr", "0.0.0.0:6379", "--peer-addr", "0.0.0.0:7070",
              "--sentinel-addr", "0.0.0.0:26379",
              "--advertise-resp", "127.0.0.1:6379", "--advertise-sentinel", "127.0.0.1:26379",
              "--advertise", "n1:7070", "--insecure",
              "--initial-cluster", "n1=n1:7070,n2=n2:7070,n3=n3:7070"]
    volumes: ["n1:/var/lib/kvstore"]
    ports: ["127.0.0.1:8080:8080", "127.0.0.1:9090:9090", "127.0.0.1:6379:6379", "127.0.0.1:26379:26379"]
  n2:
    <<: *node
    hostname: n2
    command: ["server", "--id", "n2", "--data-dir", "/var/lib/kvstore",
              "--http-addr", "0.0.0.0:8080", "--grpc-addr", "0.0.0.0:9090",
              "--resp-addr", "0.0.0.0:6379", "--peer-addr", "0.0.0.0:7070",
              "--sentinel-addr", "0.0.0.0:26379",
              "--advertise-resp", "127.0.0.1:6380", "--advertise-sentinel", "127.0.0.1:26380",
              "--advertise", "n2:7070", "--insecure",
              "--initial-cluster", "n1=n1:7070,n2=n2:7070,n3=n3:7070"]
    volumes: ["n2:/var/lib/kvstore"]
    ports: ["127.0.0.1:8081:8080", "127.0.0.1:9091:9090", "127.0.0.1:6380:6379", "127.0.0.1:26380:26379"]
  n3:
    <<: *node
    hostname: n3
    command: ["server", "--id", "n3", "--data-dir", "/var/lib/kvstore",
              "--http-addr", "0.0.0.0:8080", "--grpc-addr", "0.0.0.0:9090",
              "--resp-addr", "0.0.0.0:6379", "--peer-addr", "0.0.0.0:7070",
              "--sentinel-addr", "0.0.0.0:26379",
              "--advertise-resp", "127.0.0.1:6381", "--advertise-sentinel", "127.0.0.1:26381",
              "--advertise", "n3:7070", "--insecure",
              "--initial-cluster", "n1=n1:7070,n2=n2:7070,n3=n3:7070"]
    volumes: ["n3:/var/lib/kvstore"]
    ports: ["127.0.0.1:8082:8080", "127.0.0.1:9092:9090", "127.0.0.1:6381:6379", "127.0.0.1:26381:26379"]

networks:
  kvstore: {}

volumes:
  n1: {}
  n2: {}
  n3: {}
