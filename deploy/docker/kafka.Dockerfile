# kvstore-kafka: the connector and the public certificate authorities, and nothing else.
# From the root of the repository:
#
#   docker build -f deploy/docker/kafka.Dockerfile -t kvstore/kafka:latest .
#
# connectors/kafka/README.md says how to run it.

FROM debian:12 AS build
WORKDIR /src
COPY dev .python-version ./
COPY tools ./tools
RUN ./dev setup --server
COPY . .
RUN ./dev connector && deploy/docker/kafka-rootfs.sh build/kafka /rootfs

FROM scratch
ARG VERSION=unknown
ARG REVISION=unknown
LABEL org.opencontainers.image.title="kvstore-kafka" \
      org.opencontainers.image.description="Copies a change feed of kvstore into a Kafka topic" \
      org.opencontainers.image.licenses="MIT" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
COPY --from=build /rootfs /
USER 65532:65532
ENTRYPOINT ["/usr/bin/kvstore-kafka"]
