# One node for development: ./kvstore server --config dev-config.yaml
# It listens on this machine only, and needs no login. `./kvstore server --help` lists all settings.
data_dir: ./data
grpc:
  addr: 127.0.0.1:9090
http:
  addr: 127.0.0.1:8080
resp:
  addr: 127.0.0.1:6379
