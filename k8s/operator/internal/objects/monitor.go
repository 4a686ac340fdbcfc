package objects

import (
	"k8s.io/apimachinery/pkg/labels"

	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/authority"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
)

// ServiceMonitor lets Prometheus scrape each node, with the labels that the dashboards and alerts expect.
func ServiceMonitor(c *api.Cluster) *Foreign {
	endpoint := kube.Fields{"port": "http", "interval": "15s", "relabelings": []kube.Fields{
		{"targetLabel": "job", "replacement": "kvstore"},
		{"targetLabel": "cluster", "replacement": c.Namespace + "/" + c.Name},
		{"targetLabel": "instance", "sourceLabels": []string{"__meta_kubernetes_pod_name"}},
	}}
	if c.Spec.Auth.Enabled {
		trusted := AuthoritySecretName(c)
		if c.Spec.TLS.IssuerRef != nil {
			trusted = CertificatesSecretName(c)
		}
		endpoint["scheme"] = "https"
		endpoint["tlsConfig"] = kube.Fields{"serverName": c.Name, "ca": kube.Fields{"secret": kube.Fields{"name": trusted, "key": authority.Trusted}}}
		endpoint["authorization"] = kube.Fields{"credentials": kube.Fields{"name": c.Spec.Metrics.APIKeySecret, "key": TokenKey}}
	}
	meta := ownedBy(c, "")
	meta.Labels = labels.Merge(c.Spec.Metrics.Labels, meta.Labels)
	return &Foreign{meta, kube.Fields{"selector": ownPods(c), "endpoints": []kube.Fields{endpoint}}}
}
