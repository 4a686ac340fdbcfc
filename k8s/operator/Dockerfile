# docker build -t kvstore/operator:0.4.0 k8s/operator

FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags=-s -o /kvstore-operator .

FROM scratch
LABEL org.opencontainers.image.title="kvstore operator" \
      org.opencontainers.image.licenses="MIT"
COPY --from=build /kvstore-operator /usr/bin/kvstore-operator
USER 65532:65532
ENTRYPOINT ["/usr/bin/kvstore-operator"]
CMD ["run"]
