// Package objects builds the Kubernetes objects of a cluster. They mirror the
// Helm chart's, and a test compares the two.
package objects

import (
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
)

const (
	// ServingLabel is "true" on the pods that the clients' Service may use.
	ServingLabel = "kvstore.io/serving"
	// DataVolume names the claims: DataVolume-POD.
	DataVolume = "data"
	// HTTPPort takes the operator's calls.
	HTTPPort = 8080

	grpcPort     = 9090
	redisPort    = 6379
	sentinelPort = 26379
	peerPort     = 7070

	nameLabel   = "app.kubernetes.io/name"
	foundersKey = "founders"
	foundersMax = 3
)

// Selector returns the labels of a cluster's pods and claims.
func Selector(c *api.Cluster) labels.Set {
	return labels.Set{nameLabel: "kvstore", kube.InstanceLabel: c.Name, "app.kubernetes.io/component": "node"}
}

// PodName is also the name of the member.
func PodName(c *api.Cluster, ordinal int) string { return fmt.Sprintf("%s-%d", c.Name, ordinal) }

func ownPods(c *api.Cluster) *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchLabels: Selector(c)}
}

func servingLabels(c *api.Cluster) labels.Set {
	return labels.Merge(Selector(c), labels.Set{ServingLabel: "true"})
}

func ownedBy(c *api.Cluster, suffix string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Name:            c.Name + suffix,
		Labels:          labels.Set{nameLabel: "kvstore", kube.InstanceLabel: c.Name, kube.ManagerLabel: kube.Manager},
		OwnerReferences: OwnedBy(kube.Clusters, c),
	}
}

// OwnedBy makes Kubernetes delete an object with the resource.
func OwnedBy(kind kube.Kind, resource metav1.Object) []metav1.OwnerReference {
	return []metav1.OwnerReference{{
		APIVersion: kind.APIVersion, Kind: kind.Name, Name: resource.GetName(), UID: resource.GetUID(), Controller: ptr.To(true),
	}}
}

func servicePort(c *api.Cluster, name string, number int32) corev1.ServicePort {
	return corev1.ServicePort{Name: name, Port: number, TargetPort: intstr.FromString(name), AppProtocol: appProtocol(c, name)}
}

// ClientService leads to the ready pods.
func ClientService(c *api.Cluster) *corev1.Service {
	meta := ownedBy(c, "")
	meta.Annotations = c.Spec.Service.Annotations
	ports := []corev1.ServicePort{servicePort(c, "http", HTTPPort), servicePort(c, "grpc", grpcPort), servicePort(c, "redis", redisPort)}
	if c.Spec.Sentinel.Enabled {
		ports = append(ports, servicePort(c, "sentinel", sentinelPort))
	}
	return &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{
		Type:                     c.Spec.Service.Type,
		LoadBalancerSourceRanges: c.Spec.Service.LoadBalancerSourceRanges,
		Selector:                 servingLabels(c),
		Ports:                    ports,
	}}
}

// NodeService gives each pod its name, also before it is ready.
func NodeService(c *api.Cluster) *corev1.Service {
	meta := ownedBy(c, "-nodes")
	meta.Labels = labels.Merge(meta.Labels, Selector(c))
	ports := []corev1.ServicePort{servicePort(c, "http", HTTPPort), servicePort(c, "peer", peerPort)}
	if c.Spec.Sentinel.Enabled {
		// Sentinel sends clients to the pods' own names, and a mesh routes only the ports that are listed.
		ports = append(ports, servicePort(c, "redis", redisPort), servicePort(c, "sentinel", sentinelPort))
	}
	return &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{
		ClusterIP:                corev1.ClusterIPNone,
		PublishNotReadyAddresses: true,
		Selector:                 Selector(c),
		Ports:                    ports,
	}}
}

// Budget lets evictions take one pod at a time.
func Budget(c *api.Cluster) *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{ObjectMeta: ownedBy(c, ""), Spec: policyv1.PodDisruptionBudgetSpec{
		MaxUnavailable:             ptr.To(intstr.FromInt32(1)),
		UnhealthyPodEvictionPolicy: ptr.To(policyv1.IfHealthyBudget),
		Selector:                   ownPods(c),
	}}
}

// NetworkPolicy opens the port for peers to the cluster's own pods only, and the clients' ports and `proxyPorts` to all.
func NetworkPolicy(c *api.Cluster, proxyPorts ...int32) *networkingv1.NetworkPolicy {
	ports := func(numbers ...int32) (list []networkingv1.NetworkPolicyPort) {
		for _, number := range numbers {
			list = append(list, networkingv1.NetworkPolicyPort{Port: ptr.To(intstr.FromInt32(number))})
		}
		return list
	}
	public := ports(HTTPPort, grpcPort, redisPort)
	if c.Spec.Sentinel.Enabled {
		public = append(public, ports(sentinelPort)...)
	}
	return &networkingv1.NetworkPolicy{ObjectMeta: ownedBy(c, ""), Spec: networkingv1.NetworkPolicySpec{
		PodSelector: *ownPods(c),
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
		Ingress: []networkingv1.NetworkPolicyIngressRule{
			{Ports: append(public, ports(proxyPorts...)...)},
			{Ports: ports(peerPort), From: []networkingv1.NetworkPolicyPeer{{PodSelector: ownPods(c)}}},
		},
	}}
}

// Founders lists the pods that found the cluster. It is empty once the cluster
// exists, so that pods which lost their volumes never found a second one. It
// stands outside the pod template so that emptying it restarts nothing.
func Founders(c *api.Cluster) *corev1.ConfigMap {
	founders := &corev1.ConfigMap{ObjectMeta: ownedBy(c, "-"+foundersKey)}
	if c.Status.ClusterID == "" {
		var list []string
		for i := range min(c.Spec.Replicas, foundersMax) {
			list = append(list, fmt.Sprintf("%s=%[1]s.%s-nodes.%s.svc:%d", PodName(c, i), c.Name, c.Namespace, peerPort))
		}
		founders.Data = map[string]string{foundersKey: strings.Join(list, ",")}
	}
	return founders
}

// StatefulSet leaves it to the operator to replace pods. `fingerprint` is the authority's.
func StatefulSet(c *api.Cluster, size int, fingerprint string) *appsv1.StatefulSet {
	return &appsv1.StatefulSet{ObjectMeta: ownedBy(c, ""), Spec: appsv1.StatefulSetSpec{
		Replicas:            ptr.To(int32(size)),
		ServiceName:         c.Name + "-nodes",
		PodManagementPolicy: appsv1.ParallelPodManagement,
		UpdateStrategy:      appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType},
		Selector:            ownPods(c),
		Template:            podTemplate(c, fingerprint),
		VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{
			ObjectMeta: metav1.ObjectMeta{Name: DataVolume},
			Spec: corev1.PersistentVolumeClaimSpec{
				AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				StorageClassName: c.Spec.Storage.ClassName,
				Resources: corev1.VolumeResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceStorage: c.Spec.Storage.Size},
				},
			},
		}},
	}}
}
