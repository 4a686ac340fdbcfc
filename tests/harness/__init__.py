"""Code that several test folders share: real nodes, clusters, clients and faults. See tests/README.md."""
