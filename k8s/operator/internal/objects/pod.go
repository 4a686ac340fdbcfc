package objects

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/authority"
)

const (
	// CertificateLifetime is that of a node's certificate.
	CertificateLifetime = 90 * 24 * time.Hour
	// ServerContainer names the container of `kvstore server`.
	ServerContainer = "kvstore"

	configAnnotation       = "kvstore.io/config"
	secretMode       int32 = 0o440
)

func podTemplate(c *api.Cluster, fingerprint string) corev1.PodTemplateSpec {
	config := []byte("{}")
	if c.Spec.Config != nil {
		config, _ = json.Marshal(c.Spec.Config) // It was read from JSON.
	}
	ofMesh := meshAnnotations[c.Spec.Mesh]
	if c.Spec.Sentinel.Enabled {
		ofMesh = labels.Merge(ofMesh, meshSentinelAnnotations[c.Spec.Mesh])
	}
	annotations := labels.Merge(labels.Merge(ofMesh, c.Spec.PodAnnotations), labels.Set{
		configAnnotation: string(config), "kvstore.io/authority": fingerprint,
		"kubectl.kubernetes.io/default-container": ServerContainer,
	})
	return corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: labels.Merge(meshLabels[c.Spec.Mesh], servingLabels(c)), Annotations: annotations},
		Spec:       podSpec(c),
	}
}

// basePod is what nodes and connectors have in common.
func basePod(c *api.Cluster) corev1.PodSpec {
	pod := corev1.PodSpec{
		EnableServiceLinks:            ptr.To(false),
		AutomountServiceAccountToken:  ptr.To(false),
		TerminationGracePeriodSeconds: ptr.To[int64](120),
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: ptr.To(true), RunAsUser: c.Spec.UserID, RunAsGroup: c.Spec.UserID, FSGroup: c.Spec.UserID,
			FSGroupChangePolicy: ptr.To(corev1.FSGroupChangeOnRootMismatch),
			SeccompProfile:      &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
	}
	for _, name := range c.Spec.ImagePullSecrets {
		pod.ImagePullSecrets = append(pod.ImagePullSecrets, named(name))
	}
	return pod
}

func podSpec(c *api.Cluster) corev1.PodSpec {
	pod := basePod(c)
	pod.Containers = []corev1.Container{serverContainer(c)}
	server := &pod.Containers[0]
	addVolume(&pod, server, "config", "config", corev1.VolumeSource{DownwardAPI: &corev1.DownwardAPIVolumeSource{
		Items: []corev1.DownwardAPIVolumeFile{{
			Path:     "kvstore.yaml",
			FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.annotations['" + configAnnotation + "']"},
		}},
	}})
	place(c, &pod)
	if c.Spec.Sentinel.Enabled {
		server.Args = append(server.Args, fmt.Sprint("--sentinel-addr=[::]:", sentinelPort))
		server.Ports = append(server.Ports, corev1.ContainerPort{Name: "sentinel", ContainerPort: sentinelPort})
	}
	if c.Spec.Auth.Enabled {
		secure(c, &pod)
	} else {
		server.Args = append(server.Args, "--insecure")
	}
	for _, name := range c.Spec.EnvFromSecrets {
		source := &corev1.SecretEnvSource{LocalObjectReference: named(name)}
		server.EnvFrom = append(server.EnvFrom, corev1.EnvFromSource{SecretRef: source})
	}
	for i, name := range c.Spec.MountSecrets {
		addVolume(&pod, server, fmt.Sprint("secret-", i), "secrets/"+name, secretVolume(name))
	}
	return pod
}

func serverContainer(c *api.Cluster) corev1.Container {
	founders := corev1.EnvVar{Name: "KVSTORE_INITIAL_CLUSTER", ValueFrom: &corev1.EnvVarSource{
		ConfigMapKeyRef: &corev1.ConfigMapKeySelector{
			LocalObjectReference: named(Founders(c).Name), Key: foundersKey, Optional: ptr.To(true),
		},
	}}
	return corev1.Container{
		Name:  ServerContainer,
		Image: c.Spec.Image,
		Args: []string{
			"server",
			"--config=/etc/kvstore/config/kvstore.yaml",
			"--id=$(POD_NAME)",
			"--data-dir=/var/lib/kvstore/data",
			"--advertise=$(POD_NAME).$(DOMAIN):7070",
			fmt.Sprintf("--join=%s-0.$(DOMAIN):7070,%[1]s-1.$(DOMAIN):7070,%[1]s-2.$(DOMAIN):7070", c.Name),
			"--rejoin",
			"--shutdown-delay=5s",
		},
		Env: slices.Concat(identity(c), networkVariables(c), []corev1.EnvVar{founders}),
		Ports: []corev1.ContainerPort{
			{Name: "http", ContainerPort: HTTPPort}, {Name: "grpc", ContainerPort: grpcPort},
			{Name: "redis", ContainerPort: redisPort}, {Name: "peer", ContainerPort: peerPort},
		},
		StartupProbe:             &corev1.Probe{ProbeHandler: asking("/livez"), PeriodSeconds: 2, TimeoutSeconds: 5, FailureThreshold: 30},
		LivenessProbe:            &corev1.Probe{ProbeHandler: asking("/livez"), PeriodSeconds: 10, TimeoutSeconds: 5, FailureThreshold: 6},
		ReadinessProbe:           &corev1.Probe{ProbeHandler: asking("/readyz"), PeriodSeconds: 2, TimeoutSeconds: 5, FailureThreshold: 2},
		Resources:                c.Spec.Resources,
		SecurityContext:          confined(),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		VolumeMounts:             []corev1.VolumeMount{{Name: DataVolume, MountPath: "/var/lib/kvstore"}},
	}
}

// place chooses machines, and tells the server its zone.
func place(c *api.Cluster, pod *corev1.PodSpec) {
	pod.NodeSelector, pod.Tolerations, pod.PriorityClassName = c.Spec.NodeSelector, c.Spec.Tolerations, c.Spec.PriorityClassName
	pod.ServiceAccountName = c.Spec.ServiceAccountName
	spreadOver := func(key string) {
		pod.TopologySpreadConstraints = append(pod.TopologySpreadConstraints, corev1.TopologySpreadConstraint{
			TopologyKey: key, MaxSkew: 1, WhenUnsatisfiable: corev1.ScheduleAnyway, LabelSelector: ownPods(c),
		})
	}
	spreadOver(corev1.LabelHostname)
	if key := c.Spec.Zone.TopologyKey; c.Spec.Zone.Enabled && key != corev1.LabelHostname {
		spreadOver(key)
		pod.Containers[0].Env = append(pod.Containers[0].Env, fromField("KVSTORE_ZONE", "metadata.labels['"+key+"']"))
	}
	if c.Spec.OneNodePerMachine {
		apart := []corev1.PodAffinityTerm{{TopologyKey: corev1.LabelHostname, LabelSelector: ownPods(c)}}
		pod.Affinity = &corev1.Affinity{
			PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: apart},
		}
	}
}

// secure adds logins and TLS. Only the init container sees the authority's key.
func secure(c *api.Cluster, pod *corev1.PodSpec) {
	server, trusted := &pod.Containers[0], "/etc/kvstore/login/ca.crt"
	if c.Spec.TLS.IssuerRef != nil {
		// An issuer signs for others too, so its certificates must not be logins.
		server.Args = append(server.Args, "--tls-client-ca="+trusted)
		trusted = "/etc/kvstore/tls/ca.crt"
	}
	server.Args = append(server.Args,
		"--security-bootstrap=always",
		"--tls-cert=/etc/kvstore/tls/$(POD_NAME).crt",
		"--tls-key=/etc/kvstore/tls/$(POD_NAME).key",
		"--tls-ca="+trusted,
		"--tls-peers=required")
	if c.Spec.TLS.PlainClients {
		server.Args = append(server.Args, "--security-plain-clients=allow")
	}
	server.Env = append(server.Env,
		corev1.EnvVar{Name: "KVSTORE_USER", Value: "admin"},
		corev1.EnvVar{Name: "KVSTORE_PASSWORD_FILE", Value: "/etc/kvstore/login/password"},
		corev1.EnvVar{Name: "KVSTORE_CACERT", Value: trusted})

	file := func(secret, key string) corev1.VolumeProjection {
		items := []corev1.KeyToPath{{Key: key, Path: key}}
		return corev1.VolumeProjection{Secret: &corev1.SecretProjection{LocalObjectReference: named(secret), Items: items}}
	}
	addVolume(pod, server, "login", "login", corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{
		DefaultMode: ptr.To(secretMode),
		Sources:     []corev1.VolumeProjection{file(AdminSecretName(c), PasswordKey), file(AuthoritySecretName(c), authority.Trusted)},
	}})
	if c.Spec.RenewsInPlace() {
		addVolume(pod, server, "tls", "tls", secretVolume(CertificatesSecretName(c)))
		return
	}
	signer := certificateContainer(c)
	addVolume(pod, &signer, "ca", "ca", secretVolume(AuthoritySecretName(c),
		corev1.KeyToPath{Key: authority.Certificate, Path: "ca.crt"}, corev1.KeyToPath{Key: authority.Key, Path: "ca.key"}))
	addVolume(pod, server, "tls", "tls", corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}})
	signer.VolumeMounts = append(signer.VolumeMounts, corev1.VolumeMount{Name: "tls", MountPath: "/etc/kvstore/tls"})
	pod.InitContainers = []corev1.Container{signer}
}

func certificateContainer(c *api.Cluster) corev1.Container {
	hosts := hostsOf(c, "$(POD_NAME).$(DOMAIN)", "$(POD_NAMESPACE)")
	memory := resource.MustParse("128Mi")
	return corev1.Container{
		Name:  "certificate",
		Image: c.Spec.Image,
		Args: []string{
			"cert", "create-node", "$(POD_NAME)", "--ca-dir=/etc/kvstore/ca", "--dir=/etc/kvstore/tls", "--overwrite",
			"--hosts=" + strings.Join(hosts, ","), fmt.Sprintf("--expires=%.0fh", CertificateLifetime.Hours()),
		},
		Env:             identity(c),
		SecurityContext: confined(),
		Resources: corev1.ResourceRequirements{
			Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("50m"), corev1.ResourceMemory: memory},
			Limits:   corev1.ResourceList{corev1.ResourceMemory: memory},
		},
	}
}

// addVolume lets the container read the volume at /etc/kvstore/FOLDER.
func addVolume(pod *corev1.PodSpec, container *corev1.Container, name, folder string, source corev1.VolumeSource) {
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, VolumeSource: source})
	mount := corev1.VolumeMount{Name: name, MountPath: "/etc/kvstore/" + folder, ReadOnly: true}
	container.VolumeMounts = append(container.VolumeMounts, mount)
}

func secretVolume(name string, items ...corev1.KeyToPath) corev1.VolumeSource {
	return corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name, DefaultMode: ptr.To(secretMode), Items: items}}
}

func identity(c *api.Cluster) []corev1.EnvVar {
	return []corev1.EnvVar{
		fromField("POD_NAME", "metadata.name"),
		fromField("POD_NAMESPACE", "metadata.namespace"),
		{Name: "DOMAIN", Value: c.Name + "-nodes.$(POD_NAMESPACE).svc"},
	}
}

func fromField(name, path string) corev1.EnvVar {
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: path}}}
}

func named(name string) corev1.LocalObjectReference { return corev1.LocalObjectReference{Name: name} }

func asking(path string) corev1.ProbeHandler {
	return corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromString("http")}}
}

func confined() *corev1.SecurityContext {
	return &corev1.SecurityContext{
		AllowPrivilegeEscalation: ptr.To(false),
		ReadOnlyRootFilesystem:   ptr.To(true),
		Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
}
