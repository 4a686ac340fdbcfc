// Package api holds the resources of kvstore.io/v1alpha1.
//
// Their descriptions, defaults and rules stand in deploy/definitions.yaml and deploy/resources.yaml.
// A test holds the fields of both equal.
package api

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Cluster is a KVStoreCluster.
type Cluster struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              ClusterSpec   `json:"spec"`
	Status            ClusterStatus `json:"status"`
}

// ClusterSpec is the cluster that the user wants.
type ClusterSpec struct {
	Replicas         int      `json:"replicas"`
	Image            string   `json:"image"`
	ImagePullSecrets []string `json:"imagePullSecrets,omitempty"`
	Storage          struct {
		Size      resource.Quantity `json:"size"`
		ClassName *string           `json:"className,omitempty"`
		AutoGrow  *AutoGrow         `json:"autoGrow,omitempty"`
	} `json:"storage"`
	Resources      corev1.ResourceRequirements `json:"resources"`
	Config         map[string]any              `json:"config,omitempty"`
	EnvFromSecrets []string                    `json:"envFromSecrets,omitempty"`
	MountSecrets   []string                    `json:"mountSecrets,omitempty"`
	Auth           struct {
		Enabled        bool   `json:"enabled"`
		ExistingSecret string `json:"existingSecret,omitempty"`
	} `json:"auth"`
	TLS struct {
		ExistingSecret string     `json:"existingSecret,omitempty"`
		ExtraHosts     []string   `json:"extraHosts,omitempty"`
		PlainClients   bool       `json:"plainClients,omitempty"`
		RenewInPlace   bool       `json:"renewInPlace,omitempty"`
		IssuerRef      *IssuerRef `json:"issuerRef,omitempty"`
		KeyType        string     `json:"keyType,omitempty"`
	} `json:"tls"`
	Service struct {
		Type                     corev1.ServiceType `json:"type,omitempty"`
		Annotations              map[string]string  `json:"annotations,omitempty"`
		LoadBalancerSourceRanges []string           `json:"loadBalancerSourceRanges,omitempty"`
	} `json:"service,omitzero"`
	Metrics struct {
		ServiceMonitor bool              `json:"serviceMonitor,omitempty"`
		APIKeySecret   string            `json:"apiKeySecret,omitempty"`
		Labels         map[string]string `json:"labels,omitempty"`
	} `json:"metrics,omitzero"`
	NetworkPolicy struct {
		Enabled *bool `json:"enabled,omitempty"` // nil: true
	} `json:"networkPolicy,omitzero"`
	Sentinel struct {
		Enabled bool `json:"enabled,omitempty"`
	} `json:"sentinel,omitzero"`
	Mesh string `json:"mesh,omitempty"`
	Site string `json:"site,omitempty"`
	Zone struct {
		Enabled     bool   `json:"enabled"`
		TopologyKey string `json:"topologyKey"`
	} `json:"zone"`
	OneNodePerMachine  bool                `json:"oneNodePerMachine,omitempty"`
	NodeSelector       map[string]string   `json:"nodeSelector,omitempty"`
	Tolerations        []corev1.Toleration `json:"tolerations,omitempty"`
	PriorityClassName  string              `json:"priorityClassName,omitempty"`
	ServiceAccountName string              `json:"serviceAccountName,omitempty"`
	PodAnnotations     map[string]string   `json:"podAnnotations,omitempty"`
	UserID             *int64              `json:"userId"` // nil: the platform assigns it
	Backup             *Repository         `json:"backup,omitempty"`
	FinishUpgrades     bool                `json:"finishUpgrades"`
	ReadyTimeout       metav1.Duration     `json:"readyTimeout"`
	ReplaceAfter       metav1.Duration     `json:"replaceAfter"`
	Paused             bool                `json:"paused,omitempty"`
	DeletionPolicy     string              `json:"deletionPolicy"`
}

// RenewsInPlace says whether the nodes' certificates come from a Secret, and not from an init container.
func (s *ClusterSpec) RenewsInPlace() bool {
	return s.Auth.Enabled && (s.TLS.RenewInPlace || s.TLS.IssuerRef != nil)
}

// AutoGrow expands the volumes, up to Max, when one is At percent full.
type AutoGrow struct {
	At  int64             `json:"at"`
	Max resource.Quantity `json:"max"`
}

// IssuerRef names an issuer of cert-manager.
type IssuerRef struct {
	Name  string `json:"name"`
	Kind  string `json:"kind,omitempty"`
	Group string `json:"group,omitempty"`
}

// Repository says where backups are, and where the nodes find their key.
type Repository struct {
	URL string `json:"url"`
	Key string `json:"key,omitempty"`
}

// IsEncrypted is false also for the key "none", by which a user asks for plain backups.
func (r *Repository) IsEncrypted() bool { return r.Key != "" && r.Key != "none" }

// ClusterStatus is what the operator saw last.
type ClusterStatus struct {
	ObservedGeneration int64              `json:"observedGeneration,omitempty"`
	ClusterID          string             `json:"clusterID,omitempty"`
	Replicas           int                `json:"replicas"`
	ReadyReplicas      int                `json:"readyReplicas"`
	Selector           string             `json:"selector,omitempty"`
	Version            string             `json:"version,omitempty"`
	Members            []Member           `json:"members,omitempty"`
	Schedule           string             `json:"schedule,omitempty"`
	Conditions         []metav1.Condition `json:"conditions,omitempty"`
}

// Member is a node of the cluster. Its pod has the same name.
type Member struct {
	Name     string `json:"name"`
	Number   int    `json:"number"`
	State    string `json:"state"`
	Liveness string `json:"liveness"`
	Zone     string `json:"zone,omitempty"`
}

// Backup is a KVStoreBackup: one backup, or one restore.
type Backup struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              BackupSpec   `json:"spec"`
	Status            BackupStatus `json:"status"`
}

// BackupSpec never changes.
type BackupSpec struct {
	Cluster     string   `json:"cluster"`
	Incremental bool     `json:"incremental,omitempty"`
	Restore     *Restore `json:"restore,omitempty"`
}

// Restore names a backup or a time. With neither it means the newest state.
type Restore struct {
	Backup   string      `json:"backup,omitempty"`
	ToTime   string      `json:"toTime,omitempty"`
	Keyspace string      `json:"keyspace,omitempty"`
	As       string      `json:"as,omitempty"`
	Replace  bool        `json:"replace,omitempty"`
	From     *Repository `json:"from,omitempty"`
}

// The phases of a Backup.
const (
	Pending   = "Pending"
	Running   = "Running"
	Verifying = "Verifying"
	Complete  = "Complete"
	Failed    = "Failed"
)

// BackupStatus follows the server's jobs.
type BackupStatus struct {
	Phase    string       `json:"phase,omitempty"`
	Message  string       `json:"message,omitempty"`
	AfterJob int64        `json:"afterJob,omitempty"`
	Bytes    int64        `json:"bytes,omitempty"`
	Keys     int64        `json:"keys,omitempty"`
	Time     *metav1.Time `json:"time,omitempty"`
	Verified bool         `json:"verified,omitempty"`
}

// HasEnded says whether the status is final.
func (s BackupStatus) HasEnded() bool { return s.Phase == Complete || s.Phase == Failed }

// Schedule is a KVStoreSchedule.
type Schedule struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              ScheduleSpec   `json:"spec"`
	Status            ScheduleStatus `json:"status"`
}

// ScheduleSpec holds the arguments of `kvstore backup start`.
type ScheduleSpec struct {
	Cluster string `json:"cluster"`
	Every   string `json:"every"`
	Keep    string `json:"keep"`
	Suspend bool   `json:"suspend,omitempty"`
}

// ScheduleStatus follows the server's archive.
type ScheduleStatus struct {
	LastSuccess *metav1.Time       `json:"lastSuccess,omitempty"`
	Conditions  []metav1.Condition `json:"conditions,omitempty"`
}
