# A small node for an edge site: kvstore server --config edge.yaml
# It listens on this machine only. Its links to the hub need no open port.
data_dir: ./edge-data
cores: 1
lsm:
  memory_bytes: 64MiB  # for rows; the rest is read from disk
wal:
  segment_bytes: 4MiB
limits:
  client_bytes_max: 64MiB
  proposal_bytes_max: 64MiB
