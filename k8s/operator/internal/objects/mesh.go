package objects

import (
	"k8s.io/apimachinery/pkg/labels"

	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
)

// LinkerdPort receives the traffic of meshed clients. The proxy forwards it to any port of its pod.
const LinkerdPort = 4143

// The chart's files/mesh.yaml has the same tables, and a test compares them.
var (
	meshLabels = map[string]labels.Set{"istio": {"sidecar.istio.io/inject": "true"}}
	// A native sidecar starts before the other containers, and stops after them. Port 7070 has its own TLS.
	meshAnnotations = map[string]labels.Set{
		"istio": {
			"sidecar.istio.io/nativeSidecar":                "true",
			"proxy.istio.io/config":                         `{"holdApplicationUntilProxyStarts": true}`,
			"traffic.sidecar.istio.io/excludeInboundPorts":  "7070",
			"traffic.sidecar.istio.io/excludeOutboundPorts": "7070",
		},
		"linkerd": {
			"linkerd.io/inject": "enabled",
			"config.alpha.linkerd.io/proxy-enable-native-sidecar": "true",
			"config.linkerd.io/proxy-await":                       "enabled",
			"config.linkerd.io/skip-inbound-ports":                "7070",
			"config.linkerd.io/skip-outbound-ports":               "7070",
		},
	}
	// Linkerd takes the protocol of a connection to a pod's own name from the pod, not from a Service.
	// The list replaces Linkerd's default, which has 6379.
	meshSentinelAnnotations = map[string]labels.Set{"linkerd": {"config.linkerd.io/opaque-ports": "6379,26379"}}
	// "either" is a port that takes TLS and plaintext, so the sidecar must detect the protocol.
	// Istio does that for a value that it does not know; without one, it would go by the port's name.
	meshProtocols = map[string]map[string]string{
		"istio":   {"http": "http", "grpc": "grpc", "opaque": "tcp", "either": "kvstore.io/detect"},
		"linkerd": {"http": "http", "grpc": "kubernetes.io/h2c", "opaque": "linkerd.io/opaque"},
	}
)

func appProtocol(c *api.Cluster, port string) *string {
	switch {
	case port != "http" && port != "grpc", c.Spec.Auth.Enabled && !c.Spec.TLS.PlainClients:
		port = "opaque"
	case c.Spec.Auth.Enabled:
		port = "either"
	}
	if protocol, ok := meshProtocols[c.Spec.Mesh][port]; ok {
		return &protocol
	}
	return nil
}

// LinkerdServer makes the proxy refuse the port for peers, since nothing authorizes this Server.
// The nodes bypass the proxy on that port.
func LinkerdServer(c *api.Cluster) *Foreign {
	return &Foreign{ownedBy(c, "-peer"), kube.Fields{"podSelector": ownPods(c), "port": peerPort}}
}
