package objects

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/diff"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/kubetest"
)

// manifest decodes a document of k8s/manifests, and refuses unknown fields.
func manifest[T any](t *testing.T, file string, number int) (object T) {
	documents := bytes.Split(kubetest.Must(os.ReadFile("../../../manifests/"+file)), []byte("\n---\n"))
	if err := yaml.UnmarshalStrict(documents[number], &object); err != nil {
		t.Fatal(err)
	}
	return object
}

func TestTheOperatorAndTheChartMakeTheSameObjects(t *testing.T) {
	charts := manifest[appsv1.StatefulSet](t, "statefulset.yaml", 1).Spec.Template.Spec
	c := &api.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "kvstore"}}
	c.Spec.Image, c.Spec.Resources = charts.Containers[0].Image, charts.Containers[0].Resources
	c.Spec.Auth.Enabled, c.Spec.Zone.Enabled, c.Spec.Zone.TopologyKey = true, true, corev1.LabelTopologyZone
	c.Spec.UserID = ptr.To[int64](65532)
	ours := podSpec(c)
	// They differ in where the founders stand, and in how long a certificate lasts.
	for _, pod := range []corev1.PodSpec{charts, ours} {
		server, signer := &pod.Containers[0], &pod.InitContainers[0]
		server.Env = slices.DeleteFunc(server.Env, func(v corev1.EnvVar) bool { return v.Name == "KVSTORE_INITIAL_CLUSTER" })
		signer.Args = slices.DeleteFunc(signer.Args, func(word string) bool { return strings.HasPrefix(word, "--expires=") })
	}

	for _, pair := range [][2]any{
		{charts, ours},
		{manifest[corev1.Service](t, "services.yaml", 1).Spec.Selector, ClientService(c).Spec.Selector},
		{manifest[corev1.Service](t, "services.yaml", 1).Spec.Ports, ClientService(c).Spec.Ports},
		{manifest[corev1.Service](t, "services.yaml", 2).Spec, NodeService(c).Spec},
		{manifest[policyv1.PodDisruptionBudget](t, "disruption-budget.yaml", 1).Spec, Budget(c).Spec},
		{manifest[networkingv1.NetworkPolicy](t, "network-policy.yaml", 1).Spec, NetworkPolicy(c).Spec},
	} {
		if !equality.Semantic.DeepEqual(pair[0], pair[1]) {
			t.Error(diff.Diff(pair[0], pair[1]))
		}
	}
}

func TestPodsUseTheGivenServiceAccount(t *testing.T) {
	var c api.Cluster
	c.Spec.ServiceAccountName = "backups"
	if got := podSpec(&c).ServiceAccountName; got != "backups" {
		t.Errorf("the account is %q", got)
	}
}

func TestPodsRunAsTheGivenUserOrLeaveItToThePlatform(t *testing.T) {
	for text, want := range map[string]*int64{"userId: 1000680000": ptr.To[int64](1000680000), "userId: null": nil} {
		var c api.Cluster
		if err := yaml.UnmarshalStrict([]byte(text), &c.Spec); err != nil {
			t.Fatal(err)
		}
		got := podSpec(&c).SecurityContext
		if !ptr.Equal(got.RunAsUser, want) || !ptr.Equal(got.RunAsGroup, want) || !ptr.Equal(got.FSGroup, want) || !*got.RunAsNonRoot {
			t.Errorf("%s gives %v", text, got)
		}
	}
}

func TestPodsGetTheAllowedHostsAndListenAddressesAsVariables(t *testing.T) {
	c := &api.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}
	c.Spec.Mesh, c.Spec.TLS.ExtraHosts = "istio", []string{"lb.example", "*.example", "::1"}
	c.Spec.Config = map[string]any{"http": map[string]any{"allowed_hosts": []any{"a", "b"}}, "resp.addr": "127.0.0.1:6379"}
	variables := map[string]string{}
	for _, variable := range podSpec(c).Containers[0].Env {
		variables[variable.Name] = variable.Value
	}
	hosts := variables["KVSTORE_HTTP_ALLOWED_HOSTS"]
	if !strings.HasPrefix(hosts, "shop,shop.$(POD_NAMESPACE),") || !strings.HasSuffix(hosts, ",lb.example,a,b") {
		t.Errorf("the allowed hosts are %q", hosts)
	}
	if got := variables["KVSTORE_RESP_ADDR"]; got != "127.0.0.1:6379" {
		t.Errorf("the Redis address is %q", got)
	}
}

// The hashes are those of release 57c8529. A different template would restart every pod when the operator is upgraded.
func TestThePodsOfReleasedSpecsStayTheSame(t *testing.T) {
	for spec, want := range map[string]string{
		`{auth: {enabled: true}, zone: {enabled: true, topologyKey: zone}, userId: 65532}`:                              "bf272cf8d7f63667",
		`{auth: {enabled: false}, config: {http: {allowed_hosts: [a]}}, podAnnotations: {a: b}, imagePullSecrets: [c]}`: "9307c4138df23960",
		`{auth: {enabled: true}, tls: {extraHosts: [lb], plainClients: true}, mountSecrets: [a], envFromSecrets: [b]}`:  "a0a7d739979f2f80",
	} {
		c := &api.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "shop", Namespace: "test"}}
		if err := yaml.UnmarshalStrict([]byte(spec), &c.Spec); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%.8x", sha256.Sum256(kubetest.Must(yaml.Marshal(podTemplate(c, "ca"))))); got != want {
			t.Errorf("%s: the hash is %s, not %s", spec, got, want)
		}
	}
}

func TestTheOperatorAndTheChartHaveTheSameMeshTables(t *testing.T) {
	ours := map[string]any{
		"labels": meshLabels, "sentinelAnnotations": meshSentinelAnnotations, "annotations": meshAnnotations, "protocols": meshProtocols,
	}
	charts := kubetest.Must(yaml.YAMLToJSON(kubetest.Must(os.ReadFile("../../../helm/kvstore/files/mesh.yaml"))))
	if got := kubetest.Must(yaml.YAMLToJSON(kubetest.Must(yaml.Marshal(ours)))); !bytes.Equal(got, charts) {
		t.Errorf("the operator has\n%s\nand the chart\n%s", got, charts)
	}
}

func TestSentinelClientsReachTheServiceAndEachPod(t *testing.T) {
	var c api.Cluster
	if err := yaml.UnmarshalStrict([]byte(`{sentinel: {enabled: true}, mesh: linkerd}`), &c.Spec); err != nil {
		t.Fatal(err)
	}
	pod := podTemplate(&c, "")
	server := pod.Spec.Containers[0]
	if !slices.Contains(server.Args, "--sentinel-addr=[::]:26379") ||
		!slices.Contains(server.Ports, corev1.ContainerPort{Name: "sentinel", ContainerPort: 26379}) {
		t.Errorf("the server has %v and %v", server.Args, server.Ports)
	}
	if got := pod.Annotations["config.linkerd.io/opaque-ports"]; got != "6379,26379" {
		t.Errorf("the opaque ports are %q", got)
	}
	for _, service := range []*corev1.Service{ClientService(&c), NodeService(&c)} {
		var got []string
		for _, port := range service.Spec.Ports[2:] {
			got = append(got, fmt.Sprint(port.Port, " ", port.TargetPort.StrVal, " ", *port.AppProtocol))
		}
		if !slices.Equal(got, []string{"6379 redis linkerd.io/opaque", "26379 sentinel linkerd.io/opaque"}) {
			t.Errorf("the Service %q has %v", service.Name, got)
		}
	}
	var public []int32
	for _, port := range NetworkPolicy(&c, LinkerdPort).Spec.Ingress[0].Ports {
		public = append(public, port.Port.IntVal)
	}
	if !slices.Equal(public, []int32{8080, 9090, 6379, 26379, 4143}) {
		t.Errorf("the policy opens %v", public)
	}
}

func TestSettingsMustAgreeWithTheSentinelField(t *testing.T) {
	for spec, want := range map[string]string{
		`{config: {resp: {close_isolated: 5s}}}`:                                         "<nil>",
		`{sentinel: {enabled: true}, config: {sentinel.name: shop, resp.addr: ":6379"}}`: "<nil>",
		`{config: {sentinel: {name: shop}}}`:                                             "sentinel.name needs spec.sentinel.enabled",
		`{config: {sentinel.addr: ":26379"}}`:                                            "sentinel.addr needs spec.sentinel.enabled",
		`{sentinel: {enabled: true}, config: {sentinel.addr: ":1"}}`:                     "sentinel.addr is set by the operator",
		`{sentinel: {enabled: true}, config: {resp.addr: "127.0.0.1:6379"}}`:             "resp.addr must be",
	} {
		var c api.Cluster
		if err := yaml.UnmarshalStrict([]byte(spec), &c.Spec); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(CheckConfig(&c)); !strings.Contains(got, want) {
			t.Errorf("%s gives %s", spec, got)
		}
	}
}

func TestAMeshLearnsTheProtocolsAndLeavesThePeerPortAlone(t *testing.T) {
	for spec, want := range map[string]string{
		`{mesh: istio}`:                        "http grpc tcp",
		`{mesh: istio, auth: {enabled: true}}`: "tcp tcp tcp",
		`{mesh: linkerd}`:                      "http kubernetes.io/h2c linkerd.io/opaque",
		`{mesh: linkerd, auth: {enabled: true}, tls: {plainClients: true}}`: "- - linkerd.io/opaque",
		`{}`: "- - -",
	} {
		var c api.Cluster
		if err := yaml.UnmarshalStrict([]byte(spec), &c.Spec); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, port := range ClientService(&c).Spec.Ports {
			got = append(got, ptr.Deref(port.AppProtocol, "-"))
		}
		annotations := fmt.Sprint(podTemplate(&c, "").Annotations)
		if strings.Join(got, " ") != want || (strings.Count(annotations, ":7070") == 2) != (c.Spec.Mesh != "") {
			t.Errorf("%s gives %v and %s", spec, got, annotations)
		}
	}
}
