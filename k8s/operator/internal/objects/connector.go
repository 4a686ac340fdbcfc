package objects

import (
	"crypto/sha256"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
)

// ConnectorName names the Deployment of a KVStoreFeed.
func ConnectorName(resource metav1.Object) string { return resource.GetName() + "-kafka" }

// Connector runs kvstore-kafka for a feed. It never runs two, since they would fence each other.
// A change of `users` replaces the pod, which reads those names only when it starts.
func Connector(c *api.Cluster, resource metav1.Object, feed string, k *api.Kafka, users []string) *appsv1.Deployment {
	digest := fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", users)))
	annotations := labels.Merge(meshAnnotations[c.Spec.Mesh], labels.Set{"kvstore.io/users": digest})
	selector := labels.Set{nameLabel: "kvstore-kafka", kube.InstanceLabel: resource.GetName()}
	return &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{
			Name:            ConnectorName(resource),
			Labels:          labels.Merge(selector, labels.Set{kube.ManagerLabel: kube.Manager}),
			OwnerReferences: OwnedBy(kube.Feeds, resource),
		},
		Spec: appsv1.DeploymentSpec{
			Replicas: ptr.To[int32](1),
			Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType},
			Selector: &metav1.LabelSelector{MatchLabels: selector},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels.Merge(meshLabels[c.Spec.Mesh], selector), Annotations: annotations},
				Spec:       connectorPod(c, feed, k),
			},
		},
	}
}

func connectorPod(c *api.Cluster, feed string, k *api.Kafka) corev1.PodSpec {
	pod := basePod(c)
	pod.NodeSelector, pod.Tolerations = c.Spec.NodeSelector, c.Spec.Tolerations
	connector := corev1.Container{
		Name:  "connector",
		Image: k.Image,
		Args: []string{
			"--feed=" + feed, "--topic=" + k.Topic, "--brokers=" + strings.Join(k.Brokers, ","),
			fmt.Sprintf("--endpoints=%s:%d", ServiceHost(c), grpcPort), fmt.Sprint("--http-addr=:", HTTPPort),
		},
		Ports:                    []corev1.ContainerPort{{Name: "http", ContainerPort: HTTPPort}},
		ReadinessProbe:           &corev1.Probe{ProbeHandler: asking("/readyz"), PeriodSeconds: 5, TimeoutSeconds: 5, FailureThreshold: 3},
		Resources:                k.Resources,
		SecurityContext:          confined(),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
	add := func(isWanted bool, args ...string) {
		if isWanted {
			connector.Args = append(connector.Args, args...)
		}
	}
	add(k.Format != "", "--format="+k.Format)
	add(k.Oversize != "", "--oversize="+k.Oversize)
	add(k.PositionsTopic != "", "--positions-topic="+k.PositionsTopic)
	add(k.AtLeastOnce, "--at-least-once")
	add(k.AcceptGap, "--accept-gap")
	add(k.TLS, "--kafka-tls")
	// The connector reads its files again when it reconnects, so a new password or CA needs no restart.
	mount := func(secret, folder string, args ...string) {
		if secret != "" {
			addVolume(&pod, &connector, folder, folder, secretVolume(secret))
			add(true, args...)
		}
	}
	nameFrom := func(variable, secret string) {
		source := &corev1.SecretKeySelector{LocalObjectReference: named(secret), Key: UserKey}
		connector.Env = append(connector.Env, corev1.EnvVar{Name: variable, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: source}})
	}
	mount(k.CASecret, "kafka-ca", "--kafka-cacert=/etc/kvstore/kafka-ca/ca.crt")
	mount(k.CertificateSecret, "kafka-tls", "--kafka-cert=/etc/kvstore/kafka-tls/tls.crt", "--kafka-cert-key=/etc/kvstore/kafka-tls/tls.key")
	if k.LoginSecret != "" {
		nameFrom("KVSTORE_USER", k.LoginSecret)
		mount(k.LoginSecret, "login", "--password-file=/etc/kvstore/login/password", "--cacert=/etc/kvstore/login/ca.crt")
	}
	if k.SASL != nil {
		nameFrom("SASL_USER", k.SASL.Secret)
		mount(k.SASL.Secret, "sasl", "--sasl="+k.SASL.Mechanism, "--sasl-user=$(SASL_USER)", "--sasl-password-file=/etc/kvstore/sasl/password")
	}
	pod.Containers = []corev1.Container{connector}
	return pod
}
