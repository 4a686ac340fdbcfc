# Settings of kvstore.service. `man kvstore-server` lists them all.
# After a change, run `systemctl restart kvstore`.

# Give each node of a cluster its own name before its first start.
id: node1

# The service may write only here. Another folder needs ReadWritePaths= in `systemctl edit kvstore`.
data_dir: /var/lib/kvstore

# Addresses other than loopback need a secured cluster: see `man kvstore-security`.
grpc:
  addr: 127.0.0.1:9090
http:
  addr: 127.0.0.1:8080
resp:
  addr: 127.0.0.1:6379
peer:
  addr: 127.0.0.1:7070
