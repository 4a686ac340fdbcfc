# kvstore: built in Debian 12, run in an image that holds the program, its libraries and nothing else
# (no shell, no package manager). From the root of the repository:
#
#   docker build -f deploy/docker/Dockerfile -t kvstore/kvstore:latest .
#
# docs/operate/deploy.md says how to run it.

FROM debian:12 AS build
WORKDIR /src
# Packages are a layer of their own: they change seldom. The clients' tools are not needed.
COPY dev .python-version ./
COPY tools ./tools
RUN ./dev setup --server --optimized
COPY . .
RUN ./dev build optimized kvstore && deploy/docker/rootfs.sh build/optimized/kvstore /rootfs \
    && deploy/docker/check-size.sh /rootfs

FROM scratch
ARG VERSION=unknown
ARG REVISION=unknown
LABEL org.opencontainers.image.title="kvstore" \
      org.opencontainers.image.description="A distributed key-value store: Redis protocol, gRPC and HTTP over Raft" \
      org.opencontainers.image.licenses="MIT" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
COPY --from=build /rootfs /
# Other machines may reach these addresses, so the node requires logins from its first start.
# KVSTORE_INSECURE=true leaves it open. [::] is every interface of IPv4 and IPv6, or of IPv4 alone
# if the kernel has no IPv6.
ENV KVSTORE_DATA_DIR=/var/lib/kvstore \
    KVSTORE_SECURITY_BOOTSTRAP=public \
    KVSTORE_HTTP_ADDR=[::]:8080 \
    KVSTORE_GRPC_ADDR=[::]:9090 \
    KVSTORE_RESP_ADDR=[::]:6379 \
    KVSTORE_PEER_ADDR=[::]:7070
USER 65532:65532
WORKDIR /var/lib/kvstore
VOLUME /var/lib/kvstore
# Sentinel listens only with KVSTORE_SENTINEL_ADDR=[::]:26379.
EXPOSE 8080 9090 6379 26379 7070
# Hands leaderships over, finishes what was accepted, and ends with exit code 0.
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s --retries=3 \
    CMD ["/usr/bin/kvstore", "endpoint", "health", "--probe"]
ENTRYPOINT ["/usr/bin/kvstore"]
CMD ["server"]
