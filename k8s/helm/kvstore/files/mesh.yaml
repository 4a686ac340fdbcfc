# What the value `mesh` adds. The operator's internal/objects/mesh.go has the same tables, and gives the reasons.
labels:
  istio: {sidecar.istio.io/inject: "true"}
annotations:
  istio:
    sidecar.istio.io/nativeSidecar: "true"
    proxy.istio.io/config: '{"holdApplicationUntilProxyStarts": true}'
    traffic.sidecar.istio.io/excludeInboundPorts: "7070"
    traffic.sidecar.istio.io/excludeOutboundPorts: "7070"
  linkerd:
    linkerd.io/inject: enabled
    config.alpha.linkerd.io/proxy-enable-native-sidecar: "true"
    config.linkerd.io/proxy-await: enabled
    config.linkerd.io/skip-inbound-ports: "7070"
    config.linkerd.io/skip-outbound-ports: "7070"
sentinelAnnotations:
  linkerd: {config.linkerd.io/opaque-ports: "6379,26379"}
protocols:
  istio: {http: http, grpc: grpc, opaque: tcp, either: kvstore.io/detect}
  linkerd: {http: http, grpc: kubernetes.io/h2c, opaque: linkerd.io/opaque}
